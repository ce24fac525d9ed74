package lint

// Who may import whom.

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers are the root directories with Go code, lowest first. Outside tests, a package imports only its own and lower layers.
func layers() []string {
	return strings.Fields("internal scripts client engine persistence cluster scripting server evaldtest bench cli examples tests")
}

// libraries says where each other module may be imported outside tests. A program that imports a package compiles its libraries too.
func libraries() map[string]string {
	return map[string]string{
		"github.com/blevesearch/snowballstem":     "engine/datatype/search",
		"github.com/cespare/xxhash":               "cluster/peer persistence",
		"github.com/cockroachdb/pebble":           "cluster/replica persistence",
		"github.com/dustin/go-humanize":           "cli/rebalance server/console",
		"github.com/fsnotify/fsnotify":            "cli",
		"github.com/go-json-experiment/json":      "cli engine internal/jsonfile scripting server",
		"github.com/HdrHistogram/hdrhistogram-go": "bench",
		"github.com/klauspost/compress":           "persistence/archive",
		"github.com/minio/minio-go":               "persistence/archive/bucket",
		"github.com/peterstace/simplefeatures":    "engine/datatype/search",
		"github.com/prometheus":                   "server/metrics",
		"github.com/prometheus/procfs":            "cluster/peer",
		"github.com/redis/go-redis":               "client examples internal/wire/safecall",
		"github.com/RoaringBitmap/roaring":        "engine/datatype/search",
		"github.com/robfig/cron":                  "scripting/trigger",
		"github.com/rogpeppe/go-internal":         "cli",
		"github.com/tidwall/btree":                "engine/datatype/search",
		"github.com/tidwall/resp":                 "bench cli cluster evaldtest internal scripting",
		"github.com/urfave/cli":                   "cli",
		"github.com/xtaci/smux":                   "cluster/peer",
		"github.com/zeebo/xxh3":                   "engine scripting server",
		"go.etcd.io/raft":                         "cluster/peer cluster/replica persistence/raftlog",
		"golang.org/x/sys":                        "bench internal scripting server",
		"golang.org/x/term":                       "cli",
		"golang.org/x/text":                       "cli/line internal/textfile",
		"google.golang.org/protobuf":              "cluster/peer cluster/replica persistence/raftlog",
	}
}

// keptApart lists, for a directory, the lower layers or siblings that it may not import either.
func keptApart() map[string]string {
	return map[string]string{
		"persistence":   "engine/command engine/datatype", // it stores rows, whatever wrote them
		"scripting":     "persistence cluster",            // a script cannot tell how its writes become durable
		"scripting/lua": "engine scripts",                 // the VM knows nothing about Redis
		"server":        "cluster/replica cluster/peer",   // the loop sees Raft as a store, so evaldtest need not compile it
		"bench":         "persistence server",             // it measures Redis and evald in the same way
	}
}

// isStructure reports whether a directory is a data structure or an encoding that the keyspace is built from.
func isStructure(dir string) bool {
	return in(dir, "engine/") && !in(dir, "engine/command") && !in(dir, "engine/datatype")
}

func inAny(dir, list string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(d string) bool { return in(dir, d) })
}

func layerOf(dir string) int {
	if dir == "." { // main.go
		dir = "cli"
	}
	root, _, _ := strings.Cut(dir, "/")
	return slices.Index(layers(), root)
}

// refusal says why source in dir may not import a package, or is empty.
func refusal(dir, imported string) string {
	own, isOwn := strings.CutPrefix(imported, module+"/")
	switch host, _, _ := strings.Cut(imported, "/"); {
	case layerOf(dir) < 0:
		return "its directory belongs to no layer"
	case imported == "C", imported == "unsafe" && in(dir, "engine/command"):
		return "it must be plain Go"
	case in(dir, "tests"), !strings.Contains(host, "."):
		return ""
	case !isOwn:
		for library, users := range libraries() {
			if in(imported, library) && inAny(dir, users) {
				return ""
			}
		}
		return "that library is not listed for it"
	case layerOf(own) > layerOf(dir):
		return "that is a higher layer"
	case isStructure(dir) && in(own, "engine") && !isStructure(own):
		return "a data structure knows neither the keyspace nor commands"
	}
	for d, others := range keptApart() {
		if in(dir, d) && inAny(own, others) {
			return "they are kept apart"
		}
	}
	return ""
}

func TestImports(t *testing.T) {
	for _, f := range moduleFiles(t) {
		for _, spec := range f.tree.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if why := refusal(path.Dir(f.path), imported); why != "" && !f.test {
				t.Errorf("%s: may not import %s: %s", f.at(spec), imported, why)
			}
		}
	}
}

func TestImportRules(t *testing.T) {
	for _, tt := range []struct {
		dir, imported string
		want          bool
	}{
		{"engine", module + "/engine/dict", true},
		{"engine", module + "/server", false},
		{"engine", "github.com/yuin/gopher-lua/parse", false},
		{"engine/dict", module + "/engine", false},
		{"engine/dict", module + "/engine/command", false},
		{"engine/dict", module + "/engine/glob", true},
		{"engine/command", module + "/engine", true},
		{"engine/command", module + "/scripting", false},
		{"engine/command", "unsafe", false},
		{"engine/datatype/jsondoc", module + "/scripting/lua", false},
		{"internal/wire/reply", module + "/engine/glob", false},
		{"scripting/lua", module + "/engine", false},
		{"persistence", "github.com/cockroachdb/pebble/v2/vfs", true},
		{"persistence", module + "/engine/command", false},
		{"server", "github.com/cockroachdb/pebble/v2", false},
		{"server", module + "/cluster/replica", false},
		{"server", module + "/tests/testutil/testwait", false},
		{"bench", module + "/server/resp", false},
		{"client", module + "/engine", false},
		{"scripts", "github.com/tidwall/resp", false},
		{"scripts", "embed", true},
		{"helpers", "fmt", false},
		{".", module + "/cli/app", true},
		{".", "github.com/cockroachdb/pebble/v2", false},
	} {
		if why := refusal(tt.dir, tt.imported); (why == "") != tt.want {
			t.Errorf("%s imports %s: refusal %q, want allowed = %v", tt.dir, tt.imported, why, tt.want)
		}
	}
}
