// Package lint holds the house rules that a machine can check, as tests: who may import whom, how long a file may be,
// and what does not belong where.
package lint

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/evald/evald"

// room is a folder and what its files may import beyond the standard library. Tests may import more, see testImports.
type room struct {
	dir string // relative to the module; "" is its root
	// imports are the module's packages (relative) and other modules; a trailing /... takes all below.
	imports []string
}

// structure is what any pure data structure under engine/ may import: other structures.
const structure = "below engine"

// rooms is the import order of CONTRIBUTING.md: left may be imported by right, never back. The first entry whose dir a
// file's folder is in applies.
func rooms() []room {
	return []room{
		{"command", []string{"engine", structure, "github.com/zeebo/xxh3"}},
		{"engine/command", []string{"command"}},
		{"engine/xxh3", []string{"github.com/zeebo/xxh3"}},
		{"engine/hll", []string{"internal/kernel", "internal/murmur"}},
		{"engine/rdb", []string{"internal/kernel", structure}},
		{"engine/bitops", []string{"internal/kernel"}},
		{"engine/", []string{"internal/siphash", structure}},
		{"engine", []string{"internal/siphash", "engine/namedrow", "engine/reserved", "engine/rowblock",
			"engine/slots", "engine/storeformat", "internal/fair", structure}},
		{"scripting/internal/jit", []string{"golang.org/x/sys/cpu"}},
		{"scripting/lua", []string{"internal/libm", "scripting/internal/jit", "scripting/lua/...", "github.com/yuin/gopher-lua/..."}},
		{"scripting/check", []string{"command", "internal/calendar", "engine/datatype/jsondoc", "engine/datatype/search",
			"scripting/trigger", "scripting/luasource", "project", "scripting/...", "scripts"}},
		{"scripting/types", []string{"command", "scripting/luasource", "scripting/lua/..."}},
		{"scripting", []string{"command", "engine", "internal/calendar", "internal/cputime", "internal/kernel",
			"internal/murmur", "engine/namedrow", "engine/reserved", "engine/storeformat",
			"engine/datatype/jsondoc", "engine/datatype/vectors", "scripting/delay", "engine/command/disclose",
			"scripting/trigger", "scripting/internal/luaextra", "scripting/luasource", "internal/wire/reply", "scripting/...", structure,
			"server/internal/output", "scripting/statements",
			"github.com/yuin/gopher-lua/...", "github.com/zeebo/xxh3"}},
		{"persistence/wal", []string{"internal/files", "github.com/cespare/xxhash/v2", "github.com/cockroachdb/pebble/v2/vfs"}},
		{"persistence/raftlog", []string{"internal/files", "persistence/wal", "github.com/cockroachdb/pebble/v2/vfs",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/..."}},
		{"persistence", []string{"engine", "internal/files", "internal/gcphase", "persistence/rowbatch", "engine/rowblock",
			"engine/storeformat", "persistence/wal", structure, "github.com/cespare/xxhash/v2",
			"github.com/cockroachdb/pebble/v2/...", "golang.org/x/sys/unix"}},
		{"cluster", nil},
		{"cluster/peer", []string{"cluster", "internal/ctxtime", "internal/files", "internal/handoff",
			"internal/redial", "internal/tcpconn", "github.com/cespare/xxhash/v2", "github.com/prometheus/procfs",
			"github.com/xtaci/smux", "go.etcd.io/raft/v3/raftpb", "google.golang.org/protobuf/proto"}},
		{"replica", []string{"cluster", "engine", "internal/backlog", "internal/bigcopy", "internal/files", "persistence/rowbatch",
			"engine/rowblock", "engine/storeformat", "persistence/...", "github.com/cockroachdb/pebble/v2/...",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/..."}},
		{"server/resp", []string{"command", structure}},
		{"server/acl", []string{"command", "engine/storeformat", "internal/textfile", structure}},
		{"server/certs", []string{"internal/textfile"}},
		{"internal/clock", []string{"golang.org/x/sys/unix"}},
		{"server/internal/gctuner", nil},
		{"server/internal/proxy", []string{"internal/redial"}},
		{"server/internal/replication", []string{"command", "engine/...", "internal/clock", "internal/files", "engine/namedrow",
			"internal/tcpconn", "server/redisrepl", "scripting/trigger", "scripting", "server/certs", "server/config",
			"server/internal/info", "server/internal/output", "server/internal/rdbfile", "server/poll", "server/resp"}},
		{"server/internal/sentinel", []string{"cluster", "command", "engine/glob", "internal/clock", "server/config",
			"internal/printable", "server/internal/help", "server/internal/info"}},
		{"server/internal/info", []string{"internal/printable"}},
		{"server/internal/account", []string{"command", "engine", "internal/clock", "engine/namedrow", "server/acl",
			"server/config", "server/internal/help", "server/internal/listen"}},
		{"server/internal/topology", []string{"cluster", "command", "engine", "engine/slots", "cluster/shard", "server/config",
			"server/internal/info", "server/internal/sharding"}},
		{"server/internal/output", []string{"command", "internal/bigcopy", "server/resp"}},
		{"server/internal/pubsub", []string{"cluster", "command", "engine/...", "engine/command/disclose", "server/internal/live",
			"server/internal/output", "server/internal/help", "server/internal/session", "server/resp"}},
		{"server/internal/bundled", []string{"engine"}},
		{"server/internal/session", []string{"command", "engine", "scripting/trigger", "server/acl"}},
		{"server/internal/transport", []string{"server/internal/proxy", "server/internal/stats", "server/poll", "server/resp",
			"golang.org/x/sys/unix"}},
		{"server/internal/simulation", []string{"cluster", "engine", "replica", "server", "server/internal/transport", "server/logs",
			"server/poll", "go.etcd.io/raft/v3/raftpb", "google.golang.org/protobuf/proto"}},
		{"server/internal/rest", []string{"internal/fair", "internal/redial", "server/resp"}},
		{"server/internal/rdbfile", []string{"engine/...", "internal/files", "persistence"}},
		{"server/internal/sharding", []string{"cluster", "command", "engine", "internal/clock", "engine/namedrow",
			"engine/slots", "engine/storeformat", "engine/datatype/search", "engine/command/disclose",
			"cluster/shard/...", "internal/wire/reply", "server/config", "server/internal/route"}},
		{"server/internal", []string{"command", "internal/clock", "scripting/check", "server/acl", "server/config",
			"server/internal/...", "server/poll", "golang.org/x/sys/unix"}},
		{"server/config", []string{"command", "engine", "engine/glob", "internal/wire/quote", "internal/files", "engine/datatype/searchsetting",
			"internal/textfile", "server/certs", "server/resp"}},
		{"server/poll", []string{"golang.org/x/sys/unix"}},
		{"server", []string{"cluster", "command", "engine/...", "internal/bigcopy", "internal/clock", "internal/files",
			"internal/backlog", "internal/fair", "internal/printable",
			"internal/handoff", "engine/namedrow", "engine/slots", "engine/storeformat", "internal/tcpconn",
			"internal/textfile", "internal/version", "engine/datatype/jsondoc", "scripts/modules",
			"engine/datatype/search", "persistence/archive/host", "server/internal/callid", "scripting/delay",
			"engine/command/disclose", "server/internal/live", "server/redisrepl", "cluster/shard/...",
			"scripting/trigger", "server/internal/tzdata", "internal/wire/reply", "persistence", "scripting", "scripting/check",
			"server/internal/output", "server/internal/keycheck",
			"scripting/lua", "scripts", "server/...", "github.com/prometheus/client_golang/...", "github.com/prometheus/client_model/...",
			"golang.org/x/sys/unix"}},
		{"console", []string{"internal/wire/respclient", "command", "scripting/trigger", "scripting/project/breaking", "internal/wire/reply",
			"scripting", "scripting/check", "scripts", "server", "internal/httporigin", "github.com/tidwall/resp"}},
		{"metrics", []string{"command", "console", "scripting/delay", "scripting/trigger", "internal/wire/reply", "server",
			"internal/httporigin", "github.com/prometheus/..."}},
		{"scripts", nil},
		{"generate", []string{"internal/wire", "scripts"}},
		{"scripting/internal/luaextra", []string{"internal/calendar", "scripting/lua"}},
		{"scripting/project/luatest", []string{"internal/wire/respclient", "internal/calendar", "scripting/internal/luaextra", "internal/wire/reply",
			"project", "scripting/check", "scripting/lua", "scripts", "github.com/tidwall/resp"}},
		{"project", []string{"internal/termtext", "internal/textfile", "scripting/luasource", "scripting/project/projectfile",
			"scripting/lua/..."}},
		{"examples", []string{"client/...", "examples/tickets/functions", "github.com/redis/go-redis/v9/..."}},
		{"internal/wire/respclient", []string{"internal/tcpconn", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"client", []string{"client/...", "internal/ctxtime", "internal/wire/safecall", "scripts", "github.com/redis/go-redis/v9/...",
			"github.com/tidwall/resp"}},
		{"bench", []string{"client/...", "internal/tcpconn", "scripting/delay", "cluster/remote", "bench/reqgen",
			"bench/ownkeys",
			"internal/wire/reply", "scripts", "github.com/HdrHistogram/hdrhistogram-go", "github.com/schollz/progressbar/v3",
			"github.com/tidwall/resp", "golang.org/x/sys/unix"}},
		{"cli/line", []string{"internal/termtext", "golang.org/x/text/width"}},
		{"cli/prompt", []string{"cli/line", "internal/wire/respclient", "internal/ctxtime", "internal/tcpconn", "internal/termtext",
			"internal/textfile", "cluster/remote", "internal/wire/reply", "scripting/check", "scripts"}},
		{"cli", []string{"bench", "cli/line", "cli/prompt", "client/...", "command", "generate", "internal/calendar",
			"internal/ctxtime", "internal/files", "engine/slots", "internal/tcpconn", "internal/textfile",
			"internal/version", "persistence/archive/bucket", "persistence/archive/host", "cluster/shard/backup",
			"scripting/project/breaking", "scripting/luasource", "bench/benchreport", "cli/migrate",
			"bench/monitorlog", "cli/pitr", "cli/rebalance", "cluster/remote", "cli/replay",
			"bench/ownkeys", "cli/record", "cli/verify",
			"cli/transfer", "internal/wire/reply", "project/...", "scripting", "scripting/check", "scripting/types", "scripts",
			"scripting/project/projectfile", "github.com/fsnotify/fsnotify", "github.com/rogpeppe/go-internal/diff",
			"scripting/statements", "cli/scriptdump", "internal/termtext",
			"github.com/tidwall/resp", "github.com/urfave/cli/v2", "golang.org/x/term"}},
		{"evaldtest/disk", []string{"evaldtest", "persistence", "server"}},
		{"evaldtest", []string{"internal/wire/respclient", "project", "server", "server/logs", "github.com/tidwall/resp"}}, // its users compile these
		{"cli/app", []string{"bench", "cli", "client/...", "cluster", "command", "console", "engine", "engine/rdb",
			"internal/ctxtime", "internal/files", "internal/version", "persistence/archive/...",
			"cluster/shard/...", "scripting/trigger", "cli/aof", "cli/pitr", "cli/salvage",
			"cli/transfer", "metrics", "persistence", "replica", "cluster/peer", "scripting", "scripts", "server", "server/...",
			"github.com/urfave/cli/v2"}},
		{"bench/benchreport", []string{"bench", "internal/textfile"}},
		{"persistence/archive/host", nil},
		{"persistence/archive/bucket", []string{"internal/ctxtime", "internal/files", "internal/textfile",
			"github.com/minio/minio-go/v7/..."}},
		{"persistence/archive", []string{"engine", "internal/files", "engine/storeformat", "persistence/archive/...",
			"persistence", "github.com/cespare/xxhash/v2", "github.com/klauspost/compress/s2"}},
		{"cli/pitr", []string{"engine/...", "engine/slots", "persistence/archive/...", "cluster/shard/...",
			"persistence"}},
		{"bench/monitorlog", []string{"bench", "command", "internal/textfile", "scripting/luasource",
			"internal/wire/reply"}},
		{"cli/record", []string{"internal/wire/respclient", "command", "internal/wire/quote", "internal/textfile",
			"bench/monitorlog", "cluster/remote", "cli/transfer", "internal/wire/reply"}},
		{"scripting/project/changes", []string{"scripting/lua/syntax"}},
		{"scripting/luasource", nil},
		{"scripting/statements", []string{"scripting/luasource", "scripting/lua/..."}},
		{"cli/scriptdump", []string{"internal/textfile", "scripting/luasource", "project", "scripting/lua/syntax"}},
		{"scripting/project/projectfile", []string{"internal/textfile", "github.com/go-json-experiment/json/jsontext"}},
		{"bench/ownkeys", []string{"internal/wire/respclient", "cluster/remote", "internal/wire/reply"}},
		{"bench/reqgen", []string{"internal/wire/respclient"}},
		{"engine/datatype/jsondoc", []string{"command", "engine/...", "internal/libm", "scripting/lua",
			"github.com/go-json-experiment/json/jsontext", "github.com/zeebo/xxh3"}},
		{"engine/datatype/vectors", []string{"engine", "internal/kernel", "engine/reserved", "engine/datatype/search/ann"}},
		{"engine/datatype/search/ann", []string{"internal/kernel"}},
		{"engine/datatype/search", []string{"command", "engine/...", "internal/cputime", "internal/fair", "internal/libm",
			"engine/namedrow", "engine/datatype/searchsetting", "engine/storeformat", "engine/datatype/jsondoc",
			"engine/datatype/search/ann", "internal/wire/reply", "github.com/RoaringBitmap/roaring/v2",
			"github.com/blevesearch/snowballstem/...", "github.com/peterstace/simplefeatures/geom", "github.com/tidwall/btree"}},
		{"engine/command/disclose", []string{"command"}},
		{"server/internal/keycheck", []string{"command", "scripting/check", "scripts"}},
		{"scripting/project/breaking", []string{"scripting/check", "scripting/lua/syntax", "scripts"}},
		{"server/internal/live", []string{"command", "engine", "internal/fair", "engine/command/disclose"}},
		{"server/internal/tzdata", []string{"command", "internal/calendar", "engine/namedrow", "engine/storeformat"}},
		{"scripting/trigger", []string{"command", "engine/...", "internal/calendar", "engine/namedrow",
			"engine/storeformat", "engine/datatype/jsondoc", "engine/command/disclose", "github.com/robfig/cron/v3"}},
		{"cluster/shard/move", []string{"cluster", "command", "engine", "engine/slots", "cluster/shard"}},
		{"server/redisrepl", []string{"engine/...", "internal/tcpconn", "internal/wire/reply"}},
		{"cli/migrate", []string{"internal/wire/respclient", "engine/...", "internal/ctxtime", "engine/slots",
			"internal/tcpconn", "server/redisrepl", "cli/rebalance", "cluster/remote", "internal/wire/reply",
			"scripting", "github.com/go-json-experiment/json/jsontext", "github.com/tidwall/resp"}},
		{"cli/replay", []string{"internal/wire/reply", "scripting", "server/resp"}},
		{"cluster/remote", []string{"internal/wire/respclient", "cluster", "engine", "engine/slots", "internal/tcpconn",
			"cluster/shard", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"cli/transfer", []string{"internal/wire/respclient", "engine/...", "internal/files", "engine/slots",
			"internal/tcpconn", "server/redisrepl",
			"internal/textfile", "cluster/remote", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"cli/verify", []string{"internal/wire/respclient", "command", "engine/...", "cli/migrate", "bench/monitorlog",
			"evaldtest", "scripting/project/changes", "scripting/luasource", "internal/wire/reply", "project", "tests/diff",
			"github.com/go-json-experiment/json/jsontext"}},
		{"engine/command/nosocket", []string{"command"}},
		{"cli/rebalance", []string{"internal/wire/respclient", "cluster", "internal/ctxtime", "engine/slots",
			"cluster/remote", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"cli/salvage", []string{"internal/wire/respclient", "engine", "internal/ctxtime", "internal/files",
			"engine/namedrow", "engine/slots", "cluster/shard/...", "cluster/remote", "persistence",
			"cluster/peer"}},
		{"cluster/shard/recovery", []string{"engine", "engine/slots", "cluster/shard/topo"}},
		{"cluster/shard/topo", []string{"cluster", "engine/slots", "engine/storeformat", "cluster/shard"}},
		{"cluster/shard/mesh", []string{"cluster", "engine", "internal/clock", "internal/ctxtime", "internal/files",
			"engine/namedrow", "internal/redial", "engine/storeformat", "internal/tcpconn",
			"cluster/shard", "cluster/shard/topo"}},
		{"cluster/shard/catalog", []string{"internal/redial", "cluster/shard"}},
		{"internal/redial", []string{"internal/ctxtime"}},
		{"scripting/delay", []string{"internal/gcphase"}},
		{"cluster/shard/forward", []string{"cluster", "internal/redial", "internal/tcpconn", "cluster/shard",
			"internal/wire/reply"}},
		{"cluster/shard/backup", []string{"internal/files", "engine/slots", "internal/tcpconn",
			"internal/textfile", "cluster/shard"}},
		{"cluster/shard", []string{"cluster", "engine/slots", "engine/storeformat"}},
		{"internal/ctxtime", nil},
		{"engine/slots", nil},
		{"engine/namedrow", []string{"engine/storeformat"}},
		{"engine/storeformat", nil},
		{"engine/datatype/searchsetting", nil},
		{"internal/files", nil},
		{"internal/termtext", nil},
		{"internal/textfile", nil},
		{"internal/murmur", nil},
		{"internal/siphash", nil},
		{"internal/libm", nil},
		{"internal/calendar", nil},
		{"internal/kernel", []string{"golang.org/x/sys/cpu"}},
		{"scripts/modules", nil},
		{"internal/wire/reply", []string{"internal/wire/quote"}},
		{"internal/wire/safecall", []string{"github.com/redis/go-redis/v9"}},
		{"internal/wire", nil},
		{"server/internal/callid", []string{"command", "engine", "internal/fair", "server/internal/output", "internal/wire/reply",
			"github.com/zeebo/xxh3"}},
		{"internal/backlog", nil},
		{"internal/bigcopy", nil},
		{"internal/fair", nil},
		{"internal/httporigin", nil},
		{"internal/printable", nil},
		{"persistence/rowbatch", []string{"github.com/cockroachdb/pebble/v2/..."}},
		{"engine/rowblock", []string{"internal/bigcopy"}},
		{"internal/tcpconn", []string{"golang.org/x/sys/unix"}},
		{"internal/cputime", []string{"golang.org/x/sys/unix"}},
		{"internal/gcphase", nil},
		{"internal/handoff", []string{"golang.org/x/sys/unix"}},
		{"internal/version", nil},
		{"tests/testutil/crashfs", []string{"github.com/cockroachdb/pebble/v2/vfs"}},
		{"tests/testutil/netlab", []string{"golang.org/x/net/dns/dnsmessage", "golang.org/x/sys/unix"}},
		{"tests/testutil/measure", []string{"tests/testutil/proctest", "tests/testutil/redistest", "internal/wire/reply",
			"golang.org/x/sys/unix"}},
		{"tests/testutil/tcpproxy", []string{"internal/wire/respclient", "tests/testutil/testwait", "internal/wire/reply"}},
		{"tests/testutil/testtier", nil},
		{"tests/testutil/testwait", nil},
		{"tests/testutil/redistest", []string{"internal/wire/respclient", "tests/testutil/proctest", "tests/testutil/testwait"}},
		{"tests/testutil/exampletest", []string{"client/...", "tests/testutil/redistest", "github.com/redis/go-redis/v9/..."}},
		{"internal", []string{"client/...", "command", "engine/...", "internal/...", "persistence", "scripting/...", "scripts",
			"server/...", "github.com/tidwall/resp"}},
		{"tests", []string{"..."}},
		{"", []string{"cli/app"}},
	}
}

// testImports is what a _test.go file may import besides what its folder may: helpers, and what black-box tests need.
// The order above holds for tests too, except that the engine's may use what stands beside it.
func testImports() []string {
	return []string{"internal/...", "client/...", "github.com/rogpeppe/go-internal/testscript", "github.com/redis/go-redis/v9/...",
		"github.com/tidwall/resp", "github.com/cockroachdb/pebble/v2/vfs/...", "golang.org/x/sys/unix", "server/resp",
		"github.com/creack/pty"}
}

// maxLines is the ceiling for a file, maxTestLines for a test; longFiles are the exceptions, each with its reason.
const (
	maxLines     = 600
	maxTestLines = 1000
)

func longFiles() map[string]string {
	return map[string]string{
		"examples/tickets/functions/functions.go": "written by evald generate",

		"scripting/lua/vm.go": "one function: the opcode switch, whose variables must stay in registers",
	}
}

// file is one Go file of the module.
type file struct {
	path string // relative to the module's root, with slashes
	test bool
	src  []byte
	tree *ast.File
	fset *token.FileSet
}

func (f file) at(n ast.Node) string {
	return f.path + ":" + strconv.Itoa(f.fset.Position(n.Pos()).Line)
}

// in reports whether the file's folder is dir or below it; "engine/" is only what is below.
func in(folder, dir string) bool {
	if strings.HasSuffix(dir, "/") {
		return strings.HasPrefix(folder, dir)
	}
	return dir == "" || folder == dir || strings.HasPrefix(folder, dir+"/")
}

func moduleFiles(t *testing.T) []file {
	t.Helper()
	if parsedModule == nil {
		parsedModule = parseModule(t)
	}
	return slices.Clone(parsedModule)
}

var parsedModule []file

func parseModule(t *testing.T) []file {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil {
		t.Fatal(err)
	}
	var files []file
	err = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || d.Name() == "node_modules" || name != root && strings.HasPrefix(d.Name(), ".")) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		src, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		f := file{path: filepath.ToSlash(rel), test: strings.HasSuffix(name, "_test.go"), src: src, fset: token.NewFileSet()}
		f.tree, err = parser.ParseFile(f.fset, name, src, parser.ParseComments|parser.SkipObjectResolution)
		files = append(files, f)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 10 {
		t.Fatalf("found only %d Go files under %s", len(files), root)
	}
	return files
}

// allowed reports whether an import is in a list as rooms has them.
func allowed(imp string, list []string) bool {
	rel, own := strings.CutPrefix(imp, module+"/")
	if !own && !strings.Contains(strings.Split(imp, "/")[0], ".") {
		return true // standard library
	}
	if own {
		imp = rel
	}
	return slices.ContainsFunc(list, func(entry string) bool {
		if entry == structure {
			return own && (strings.HasPrefix(imp, "engine/") || imp == "internal/bigcopy")
		}
		prefix, tree := strings.CutSuffix(entry, "...")
		return imp == entry || tree && (imp+"/" == prefix || strings.HasPrefix(imp, prefix))
	})
}

// pure reports whether a file is the engine's or a data command's: these have no goroutine, lock, I/O, clock or randomness of their own.
func pure(f file) bool { return in(path.Dir(f.path), "engine") || in(path.Dir(f.path), "command") }

func roomOf(folder string) (room, bool) {
	for _, r := range rooms() {
		if r.dir == "" && folder != "." {
			continue
		}
		if in(folder, r.dir) {
			return r, true
		}
	}
	return room{}, false
}

func TestImports(t *testing.T) {
	for _, f := range moduleFiles(t) {
		r, ok := roomOf(path.Dir(f.path))
		if !ok {
			t.Errorf("%s: no room of that name in the import order", f.path)
			continue
		}
		may := r.imports
		if f.test {
			may = append(slices.Clip(may), testImports()...)
			may = append(may, path.Dir(f.path)) // the package under test, from its external test
			if pure(f) {
				may = append(may, "engine/...")
			}
			if path.Dir(f.path) == "client" {
				may = append(may, "evaldtest")
			}
		}
		for _, spec := range f.tree.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if !allowed(imp, may) {
				t.Errorf("%s: %s may not import %s", f.at(spec), path.Dir(f.path), imp)
			}
			if imp == "C" || imp == "unsafe" && in(path.Dir(f.path), "command") {
				t.Errorf("%s: imports %s", f.at(spec), imp)
			}
		}
	}
}

// TestAllowed makes sure that the table refuses what it is there to refuse.
func TestAllowed(t *testing.T) {
	for _, tt := range []struct {
		folder, imp string
		want        bool
	}{
		{"engine", module + "/engine/dict", true},
		{"engine", module + "/command", false},
		{"engine", module + "/server", false},
		{"engine/dict", module + "/engine", false},
		{"engine/dict", module + "/engine/glob", true},
		{"command", module + "/engine", true},
		{"command", module + "/scripting", false},
		{"scripting", "github.com/yuin/gopher-lua", true},
		{"scripting/lua", module + "/engine", false},
		{"engine", "github.com/yuin/gopher-lua/parse", false},
		{"persistence", "github.com/cockroachdb/pebble/v2/vfs", true},
		{"persistence", module + "/command", false},
		{"server", "github.com/cockroachdb/pebble/v2", false},
		{"server", module + "/server/resp", true},
		{"server/resp", module + "/server", false},
		{"server/acl", module + "/command", true},
		{"server/acl", module + "/engine", false},
		{"server/acl", module + "/server/resp", false},
		{"bench", module + "/server/resp", false},
		{"client", module + "/engine", false},
		{"cli", module + "/server", false},
		{"scripts", "github.com/tidwall/resp", false},
		{"scripts", "embed", true},
		{".", "github.com/cockroachdb/pebble/v2", false},
	} {
		r, ok := roomOf(tt.folder)
		if got := ok && allowed(tt.imp, r.imports); got != tt.want {
			t.Errorf("%s imports %s: allowed %v, want %v", tt.folder, tt.imp, got, tt.want)
		}
	}
	if _, ok := roomOf("helpers"); ok {
		t.Error("a folder outside the import order passes")
	}
}

func TestFileLength(t *testing.T) {
	long := longFiles()
	for _, f := range moduleFiles(t) {
		n, limit := bytes.Count(f.src, []byte("\n")), maxLines
		if f.test {
			limit = maxTestLines
		}
		reason, excepted := long[f.path]
		delete(long, f.path)
		switch {
		case n > limit && !excepted:
			t.Errorf("%s has %d lines, at most %d", f.path, n, limit)
		case n <= limit && excepted:
			t.Errorf("%s has only %d lines: take it off the list (%s)", f.path, n, reason)
		}
	}
	for name := range long {
		t.Errorf("the list of long files names %s, which does not exist", name)
	}
}

// TestState refuses init functions and package-level state that changes: maps and slices written outside their
// declaration, or package variables assigned anywhere.
func TestState(t *testing.T) {
	packages := map[string][]file{}
	for _, f := range moduleFiles(t) {
		if !f.test {
			packages[path.Dir(f.path)] = append(packages[path.Dir(f.path)], f)
		}
	}
	for _, files := range packages {
		vars := map[string]bool{}
		for _, f := range files {
			for _, d := range f.tree.Decls {
				switch d := d.(type) {
				case *ast.FuncDecl:
					if d.Name.Name == "init" && d.Recv == nil {
						t.Errorf("%s: init function", f.at(d))
					}
				case *ast.GenDecl:
					if d.Tok == token.VAR {
						for _, s := range d.Specs {
							for _, n := range s.(*ast.ValueSpec).Names {
								vars[n.Name] = n.Name != "_"
							}
						}
					}
				}
			}
		}
		for _, f := range files {
			for _, d := range f.tree.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
					checkWrites(t, f, fn, vars)
				}
			}
		}
	}
}

// checkWrites reports assignments of one function to package variables. It knows scopes only roughly: a name the
// function declares anywhere counts as its own.
func checkWrites(t *testing.T, f file, fn *ast.FuncDecl, vars map[string]bool) {
	own := map[string]bool{}
	declare := func(list *ast.FieldList) {
		if list == nil {
			return
		}
		for _, field := range list.List {
			for _, n := range field.Names {
				own[n.Name] = true
			}
		}
	}
	declare(fn.Recv)
	ast.Inspect(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncType:
			declare(n.Params)
			declare(n.Results)
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				for _, e := range n.Lhs {
					own[base(e)] = true
				}
			}
		case *ast.RangeStmt:
			if n.Tok == token.DEFINE {
				own[base(n.Key)], own[base(n.Value)] = true, true
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				own[name.Name] = true
			}
		}
		return true
	})
	written := func(e ast.Expr) {
		if name := base(e); vars[name] && !own[name] {
			t.Errorf("%s: %s writes the package variable %s", f.at(e), fn.Name.Name, name)
		}
	}
	ast.Inspect(fn.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if n.Tok != token.DEFINE {
				for _, e := range n.Lhs {
					written(e)
				}
			}
		case *ast.IncDecStmt:
			written(n.X)
		}
		return true
	})
}

// base returns the variable an assignment to e changes: x of x, x[i], x.f; "" if there is none.
func base(e ast.Expr) string {
	for {
		switch x := e.(type) {
		case *ast.Ident:
			return x.Name
		case *ast.IndexExpr:
			e = x.X
		case *ast.SelectorExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		default:
			return ""
		}
	}
}

// banned are calls that have no place in some files, with the reason.
func banned() []struct {
	call, why string
	applies   func(f file) bool
} {
	engine := func(f file) bool { return pure(f) && !f.test }
	prints := func(f file) bool {
		return !f.test && slices.ContainsFunc([]string{"cli", "bench", "project", "internal/tool"}, func(dir string) bool {
			return in(path.Dir(f.path), dir)
		})
	}
	const unescaped = "print through cli.App, which escapes control characters"
	type ban = struct {
		call, why string
		applies   func(f file) bool
	}
	return []ban{
		{"os.Getenv", "options of tests are flags", func(f file) bool { return f.test }},
		{"os.LookupEnv", "options of tests are flags", func(f file) bool { return f.test }},
		{"os.Stdout", unescaped, prints},
		{"os.Stderr", unescaped, prints},
		{"fmt.Print", unescaped, prints},
		{"fmt.Printf", unescaped, prints},
		{"fmt.Println", unescaped, prints},
		{"time.Now", "the engine is told the time", engine},
		{"time.Since", "the engine is told the time", engine},
		{"time.Until", "the engine is told the time", engine},
	}
}

func TestBannedCalls(t *testing.T) {
	for _, f := range moduleFiles(t) {
		for _, b := range banned() {
			if !b.applies(f) {
				continue
			}
			pkg, name, _ := strings.Cut(b.call, ".")
			ast.Inspect(f.tree, func(n ast.Node) bool {
				sel, ok := n.(*ast.SelectorExpr)
				if !ok || sel.Sel.Name != name {
					return true
				}
				if id, ok := sel.X.(*ast.Ident); ok && id.Name == pkg {
					t.Errorf("%s: %s: %s", f.at(n), b.call, b.why)
				}
				return true
			})
		}
	}
}

func TestOnlyItsPackageIndexesTheOutput(t *testing.T) {
	for _, f := range moduleFiles(t) {
		for _, access := range []string{".Buffer()", ".Writer().Buf"} {
			if !f.test && !in(path.Dir(f.path), "server/internal/output") && bytes.Contains(f.src, []byte(access)) {
				t.Errorf("%s: %s: use an output.Mark or an output.Draft", f.path, access)
			}
		}
	}
}

func TestEngineIsPure(t *testing.T) {
	impure := []string{"math/rand", "math/rand/v2", "crypto/rand", "os", "net", "sync", "sync/atomic", "io/fs", "log"}
	for _, f := range moduleFiles(t) {
		if f.test || !pure(f) {
			continue
		}
		for _, spec := range f.tree.Imports {
			if imp, _ := strconv.Unquote(spec.Path.Value); slices.Contains(impure, imp) {
				t.Errorf("%s: the engine has no goroutine, lock, I/O, clock or randomness of its own, but imports %s", f.at(spec), imp)
			}
		}
		ast.Inspect(f.tree, func(n ast.Node) bool {
			if _, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: the engine starts no goroutine", f.at(n))
			}
			return true
		})
	}
}
