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
		{"engine/hll", []string{"internal/base/kernel", "internal/base/murmur"}},
		{"engine/rdb", []string{"internal/base/kernel", structure}},
		{"engine/bitops", []string{"internal/base/kernel"}},
		{"engine/", []string{"internal/base/siphash", structure}},
		{"engine", []string{"internal/base/siphash", "internal/base/namedrow", "internal/base/reserved", "internal/base/rowblock",
			"internal/base/slots", "internal/base/storeformat", "internal/base/fair", structure}},
		{"scripting/internal/jit", []string{"golang.org/x/sys/cpu"}},
		{"scripting/lua", []string{"internal/base/libm", "scripting/internal/jit", "scripting/lua/...", "github.com/yuin/gopher-lua/..."}},
		{"scripting/check", []string{"command", "internal/base/calendar", "internal/datatype/jsondoc", "internal/datatype/search",
			"internal/feature/trigger", "internal/lua/luasource", "project", "scripting/...", "scripts"}},
		{"scripting/types", []string{"command", "internal/lua/luasource", "scripting/lua/..."}},
		{"scripting", []string{"command", "engine", "internal/base/calendar", "internal/base/cputime", "internal/base/kernel",
			"internal/base/murmur", "internal/base/namedrow", "internal/base/reserved", "internal/base/storeformat",
			"internal/datatype/jsondoc", "internal/datatype/vectors", "internal/feature/delay", "internal/feature/disclose",
			"internal/feature/trigger", "internal/lua/luaextra", "internal/lua/luasource", "internal/wire/reply", "scripting/...", structure,
			"internal/feature/output", "internal/lua/statements",
			"github.com/yuin/gopher-lua/...", "github.com/zeebo/xxh3"}},
		{"persistence/wal", []string{"internal/base/files", "github.com/cespare/xxhash/v2", "github.com/cockroachdb/pebble/v2/vfs"}},
		{"persistence/raftlog", []string{"internal/base/files", "persistence/wal", "github.com/cockroachdb/pebble/v2/vfs",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/..."}},
		{"persistence", []string{"engine", "internal/base/files", "internal/base/gcphase", "internal/base/rowbatch", "internal/base/rowblock",
			"internal/base/storeformat", "persistence/wal", structure, "github.com/cespare/xxhash/v2",
			"github.com/cockroachdb/pebble/v2/...", "golang.org/x/sys/unix"}},
		{"cluster", nil},
		{"replica/peer", []string{"cluster", "internal/base/ctxtime", "internal/base/files", "internal/base/handoff",
			"internal/base/redial", "internal/base/tcpconn", "github.com/cespare/xxhash/v2", "github.com/prometheus/procfs",
			"github.com/xtaci/smux", "go.etcd.io/raft/v3/raftpb", "google.golang.org/protobuf/proto"}},
		{"replica", []string{"cluster", "engine", "internal/base/backlog", "internal/base/bigcopy", "internal/base/files", "internal/base/rowbatch",
			"internal/base/rowblock", "internal/base/storeformat", "persistence/...", "github.com/cockroachdb/pebble/v2/...",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/..."}},
		{"server/resp", []string{"command", structure}},
		{"server/acl", []string{"command", "internal/base/storeformat", "internal/base/textfile", structure}},
		{"server/certs", []string{"internal/base/textfile"}},
		{"internal/base/clock", []string{"golang.org/x/sys/unix"}},
		{"server/internal/gctuner", nil},
		{"server/internal/proxy", []string{"internal/base/redial"}},
		{"server/internal/replication", []string{"command", "engine/...", "internal/base/clock", "internal/base/files", "internal/base/namedrow",
			"internal/base/tcpconn", "internal/feature/redisrepl", "internal/feature/trigger", "scripting", "server/certs", "server/config",
			"server/internal/info", "internal/feature/output", "server/internal/rdbfile", "server/poll", "server/resp"}},
		{"server/internal/sentinel", []string{"cluster", "command", "engine/glob", "internal/base/clock", "server/config",
			"internal/base/printable", "server/internal/help", "server/internal/info"}},
		{"server/internal/info", []string{"internal/base/printable"}},
		{"server/internal/account", []string{"command", "engine", "internal/base/clock", "internal/base/namedrow", "server/acl",
			"server/config", "server/internal/help", "server/internal/listen"}},
		{"server/internal/topology", []string{"cluster", "command", "engine", "internal/base/slots", "internal/feature/shard", "server/config",
			"server/internal/info", "server/internal/sharding"}},
		{"internal/feature/output", []string{"command", "internal/base/bigcopy", "server/resp"}},
		{"server/internal/pubsub", []string{"cluster", "command", "engine/...", "internal/feature/disclose", "internal/feature/live",
			"internal/feature/output", "server/internal/help", "server/internal/session", "server/resp"}},
		{"server/internal/bundled", []string{"engine"}},
		{"server/internal/session", []string{"command", "engine", "internal/feature/trigger", "server/acl"}},
		{"server/internal/transport", []string{"server/internal/proxy", "server/internal/stats", "server/poll", "server/resp",
			"golang.org/x/sys/unix"}},
		{"server/internal/simulation", []string{"cluster", "engine", "replica", "server", "server/internal/transport", "server/logs",
			"server/poll", "go.etcd.io/raft/v3/raftpb", "google.golang.org/protobuf/proto"}},
		{"server/internal/rest", []string{"internal/base/fair", "internal/base/redial", "server/resp"}},
		{"server/internal/rdbfile", []string{"engine/...", "internal/base/files", "persistence"}},
		{"server/internal/sharding", []string{"cluster", "command", "engine", "internal/base/clock", "internal/base/namedrow",
			"internal/base/slots", "internal/base/storeformat", "internal/datatype/search", "internal/feature/disclose",
			"internal/feature/shard/...", "internal/wire/reply", "server/config", "server/internal/route"}},
		{"server/internal", []string{"command", "internal/base/clock", "scripting/check", "server/acl", "server/config",
			"server/internal/...", "server/poll", "golang.org/x/sys/unix"}},
		{"server/config", []string{"command", "engine", "engine/glob", "engine/quote", "internal/base/files", "internal/base/searchsetting",
			"internal/base/textfile", "server/certs", "server/resp"}},
		{"server/poll", []string{"golang.org/x/sys/unix"}},
		{"server", []string{"cluster", "command", "engine/...", "internal/base/bigcopy", "internal/base/clock", "internal/base/files",
			"internal/base/backlog", "internal/base/fair", "internal/base/printable",
			"internal/base/handoff", "internal/base/namedrow", "internal/base/slots", "internal/base/storeformat", "internal/base/tcpconn",
			"internal/base/textfile", "internal/base/version", "internal/datatype/jsondoc", "internal/datatype/modules",
			"internal/datatype/search", "internal/feature/archive/host", "internal/feature/callid", "internal/feature/delay",
			"internal/feature/disclose", "internal/feature/live", "internal/feature/redisrepl", "internal/feature/shard/...",
			"internal/feature/trigger", "internal/feature/tzdata", "internal/wire/reply", "persistence", "scripting", "scripting/check",
			"internal/feature/output", "internal/lua/keycheck",
			"scripting/lua", "scripts", "server/...", "github.com/prometheus/client_golang/...", "github.com/prometheus/client_model/...",
			"golang.org/x/sys/unix"}},
		{"console", []string{"client/respclient", "command", "internal/feature/trigger", "internal/lua/breaking", "internal/wire/reply",
			"scripting", "scripting/check", "scripts", "server", "internal/base/httporigin", "github.com/tidwall/resp"}},
		{"metrics", []string{"command", "console", "internal/feature/delay", "internal/feature/trigger", "internal/wire/reply", "server",
			"internal/base/httporigin", "github.com/prometheus/..."}},
		{"scripts", nil},
		{"generate", []string{"internal/wire", "scripts"}},
		{"internal/lua/luaextra", []string{"internal/base/calendar", "scripting/lua"}},
		{"project/luatest", []string{"client/respclient", "internal/base/calendar", "internal/lua/luaextra", "internal/wire/reply",
			"project", "scripting/check", "scripting/lua", "scripts", "github.com/tidwall/resp"}},
		{"project", []string{"internal/base/termtext", "internal/base/textfile", "internal/lua/luasource", "internal/lua/projectfile",
			"scripting/lua/..."}},
		{"examples", []string{"client/...", "examples/tickets/functions", "github.com/redis/go-redis/v9/..."}},
		{"client/respclient", []string{"internal/base/tcpconn", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"client", []string{"client/...", "internal/base/ctxtime", "internal/wire/safecall", "scripts", "github.com/redis/go-redis/v9/...",
			"github.com/tidwall/resp"}},
		{"bench", []string{"client/...", "internal/base/tcpconn", "internal/feature/delay", "internal/tool/remote", "internal/tool/reqgen",
			"internal/tool/ownkeys",
			"internal/wire/reply", "scripts", "github.com/HdrHistogram/hdrhistogram-go", "github.com/schollz/progressbar/v3",
			"github.com/tidwall/resp", "golang.org/x/sys/unix"}},
		{"cli/line", []string{"internal/base/termtext", "golang.org/x/text/width"}},
		{"cli/prompt", []string{"cli/line", "client/respclient", "internal/base/ctxtime", "internal/base/tcpconn", "internal/base/termtext",
			"internal/base/textfile", "internal/tool/remote", "internal/wire/reply", "scripting/check", "scripts"}},
		{"cli", []string{"bench", "cli/line", "cli/prompt", "client/...", "command", "generate", "internal/base/calendar",
			"internal/base/ctxtime", "internal/base/files", "internal/base/slots", "internal/base/tcpconn", "internal/base/textfile",
			"internal/base/version", "internal/feature/archive/bucket", "internal/feature/archive/host", "internal/feature/shard/backup",
			"internal/lua/breaking", "internal/lua/luasource", "internal/tool/benchreport", "internal/tool/migrate",
			"internal/tool/monitorlog", "internal/tool/pitr", "internal/tool/rebalance", "internal/tool/remote", "internal/tool/replay",
			"internal/tool/ownkeys", "internal/tool/record", "internal/tool/verify",
			"internal/tool/transfer", "internal/wire/reply", "project/...", "scripting", "scripting/check", "scripting/types", "scripts",
			"internal/lua/projectfile", "github.com/fsnotify/fsnotify", "github.com/rogpeppe/go-internal/diff",
			"internal/lua/statements", "internal/tool/scriptdump", "internal/base/termtext",
			"github.com/tidwall/resp", "github.com/urfave/cli/v2", "golang.org/x/term"}},
		{"evaldtest/disk", []string{"evaldtest", "persistence", "server"}},
		{"evaldtest", []string{"client/respclient", "project", "server", "server/logs", "github.com/tidwall/resp"}}, // its users compile these
		{"internal/app", []string{"bench", "cli", "client/...", "cluster", "command", "console", "engine", "engine/rdb",
			"internal/base/ctxtime", "internal/base/files", "internal/base/version", "internal/feature/archive/...",
			"internal/feature/shard/...", "internal/feature/trigger", "internal/tool/aof", "internal/tool/pitr", "internal/tool/salvage",
			"internal/tool/transfer", "metrics", "persistence", "replica", "replica/peer", "scripting", "scripts", "server", "server/...",
			"github.com/urfave/cli/v2"}},
		{"internal/tool/benchreport", []string{"bench", "internal/base/textfile"}},
		{"internal/feature/archive/host", nil},
		{"internal/feature/archive/bucket", []string{"internal/base/ctxtime", "internal/base/files", "internal/base/textfile",
			"github.com/minio/minio-go/v7/..."}},
		{"internal/feature/archive", []string{"engine", "internal/base/files", "internal/base/storeformat", "internal/feature/archive/...",
			"persistence", "github.com/cespare/xxhash/v2", "github.com/klauspost/compress/s2"}},
		{"internal/tool/pitr", []string{"engine/...", "internal/base/slots", "internal/feature/archive/...", "internal/feature/shard/...",
			"persistence"}},
		{"internal/tool/monitorlog", []string{"bench", "command", "internal/base/textfile", "internal/lua/luasource",
			"internal/wire/reply"}},
		{"internal/tool/record", []string{"client/respclient", "command", "engine/quote", "internal/base/textfile",
			"internal/tool/monitorlog", "internal/tool/remote", "internal/tool/transfer", "internal/wire/reply"}},
		{"internal/lua/changes", []string{"scripting/lua/syntax"}},
		{"internal/lua/luasource", nil},
		{"internal/lua/statements", []string{"internal/lua/luasource", "scripting/lua/..."}},
		{"internal/tool/scriptdump", []string{"internal/base/textfile", "internal/lua/luasource", "project", "scripting/lua/syntax"}},
		{"internal/lua/projectfile", []string{"internal/base/textfile", "github.com/go-json-experiment/json/jsontext"}},
		{"internal/tool/ownkeys", []string{"client/respclient", "internal/tool/remote", "internal/wire/reply"}},
		{"internal/tool/reqgen", []string{"client/respclient"}},
		{"internal/datatype/jsondoc", []string{"command", "engine/...", "internal/base/libm", "scripting/lua",
			"github.com/go-json-experiment/json/jsontext", "github.com/zeebo/xxh3"}},
		{"internal/datatype/vectors", []string{"engine", "internal/base/kernel", "internal/base/reserved", "internal/datatype/search/ann"}},
		{"internal/datatype/search/ann", []string{"internal/base/kernel"}},
		{"internal/datatype/search", []string{"command", "engine/...", "internal/base/cputime", "internal/base/fair", "internal/base/libm",
			"internal/base/namedrow", "internal/base/searchsetting", "internal/base/storeformat", "internal/datatype/jsondoc",
			"internal/datatype/search/ann", "internal/wire/reply", "github.com/RoaringBitmap/roaring/v2",
			"github.com/blevesearch/snowballstem/...", "github.com/peterstace/simplefeatures/geom", "github.com/tidwall/btree"}},
		{"internal/feature/disclose", []string{"command"}},
		{"internal/lua/keycheck", []string{"command", "scripting/check", "scripts"}},
		{"internal/lua/breaking", []string{"scripting/check", "scripting/lua/syntax", "scripts"}},
		{"internal/feature/live", []string{"command", "engine", "internal/base/fair", "internal/feature/disclose"}},
		{"internal/feature/tzdata", []string{"command", "internal/base/calendar", "internal/base/namedrow", "internal/base/storeformat"}},
		{"internal/feature/trigger", []string{"command", "engine/...", "internal/base/calendar", "internal/base/namedrow",
			"internal/base/storeformat", "internal/datatype/jsondoc", "internal/feature/disclose", "github.com/robfig/cron/v3"}},
		{"internal/feature/shard/move", []string{"cluster", "command", "engine", "internal/base/slots", "internal/feature/shard"}},
		{"internal/feature/redisrepl", []string{"engine/...", "internal/base/tcpconn", "internal/wire/reply"}},
		{"internal/tool/migrate", []string{"client/respclient", "engine/...", "internal/base/ctxtime", "internal/base/slots",
			"internal/base/tcpconn", "internal/feature/redisrepl", "internal/tool/rebalance", "internal/tool/remote", "internal/wire/reply",
			"scripting", "github.com/go-json-experiment/json/jsontext", "github.com/tidwall/resp"}},
		{"internal/tool/replay", []string{"internal/wire/reply", "scripting", "server/resp"}},
		{"internal/tool/remote", []string{"client/respclient", "cluster", "engine", "internal/base/slots", "internal/base/tcpconn",
			"internal/feature/shard", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"internal/tool/transfer", []string{"client/respclient", "engine/...", "internal/base/files", "internal/base/slots",
			"internal/base/tcpconn", "internal/feature/redisrepl",
			"internal/base/textfile", "internal/tool/remote", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"internal/tool/verify", []string{"client/respclient", "command", "engine/...", "internal/tool/migrate", "internal/tool/monitorlog",
			"evaldtest", "internal/lua/changes", "internal/lua/luasource", "internal/wire/reply", "project", "tests/diff",
			"github.com/go-json-experiment/json/jsontext"}},
		{"internal/tool/nosocket", []string{"command"}},
		{"internal/tool/rebalance", []string{"client/respclient", "cluster", "internal/base/ctxtime", "internal/base/slots",
			"internal/tool/remote", "internal/wire/reply", "github.com/tidwall/resp"}},
		{"internal/tool/salvage", []string{"client/respclient", "engine", "internal/base/ctxtime", "internal/base/files",
			"internal/base/namedrow", "internal/base/slots", "internal/feature/shard/...", "internal/tool/remote", "persistence",
			"replica/peer"}},
		{"internal/feature/shard/recovery", []string{"engine", "internal/base/slots", "internal/feature/shard/topo"}},
		{"internal/feature/shard/topo", []string{"cluster", "internal/base/slots", "internal/base/storeformat", "internal/feature/shard"}},
		{"internal/feature/shard/mesh", []string{"cluster", "engine", "internal/base/clock", "internal/base/ctxtime", "internal/base/files",
			"internal/base/namedrow", "internal/base/redial", "internal/base/storeformat", "internal/base/tcpconn",
			"internal/feature/shard", "internal/feature/shard/topo"}},
		{"internal/feature/shard/catalog", []string{"internal/base/redial", "internal/feature/shard"}},
		{"internal/base/redial", []string{"internal/base/ctxtime"}},
		{"internal/feature/delay", []string{"internal/base/gcphase"}},
		{"internal/feature/shard/forward", []string{"cluster", "internal/base/redial", "internal/base/tcpconn", "internal/feature/shard",
			"internal/wire/reply"}},
		{"internal/feature/shard/backup", []string{"internal/base/files", "internal/base/slots", "internal/base/tcpconn",
			"internal/base/textfile", "internal/feature/shard"}},
		{"internal/feature/shard", []string{"cluster", "internal/base/slots", "internal/base/storeformat"}},
		{"internal/base/ctxtime", nil},
		{"internal/base/slots", nil},
		{"internal/base/namedrow", []string{"internal/base/storeformat"}},
		{"internal/base/storeformat", nil},
		{"internal/base/searchsetting", nil},
		{"internal/base/files", nil},
		{"internal/base/termtext", nil},
		{"internal/base/textfile", nil},
		{"internal/base/murmur", nil},
		{"internal/base/siphash", nil},
		{"internal/base/libm", nil},
		{"internal/base/calendar", nil},
		{"internal/base/kernel", []string{"golang.org/x/sys/cpu"}},
		{"internal/datatype/modules", nil},
		{"internal/wire/reply", []string{"engine/quote"}},
		{"internal/wire/safecall", []string{"github.com/redis/go-redis/v9"}},
		{"internal/wire", nil},
		{"internal/feature/callid", []string{"command", "engine", "internal/base/fair", "internal/feature/output", "internal/wire/reply",
			"github.com/zeebo/xxh3"}},
		{"internal/base/backlog", nil},
		{"internal/base/bigcopy", nil},
		{"internal/base/fair", nil},
		{"internal/base/httporigin", nil},
		{"internal/base/printable", nil},
		{"internal/base/rowbatch", []string{"github.com/cockroachdb/pebble/v2/..."}},
		{"internal/base/rowblock", []string{"internal/base/bigcopy"}},
		{"internal/base/tcpconn", []string{"golang.org/x/sys/unix"}},
		{"internal/base/cputime", []string{"golang.org/x/sys/unix"}},
		{"internal/base/gcphase", nil},
		{"internal/base/handoff", []string{"golang.org/x/sys/unix"}},
		{"internal/base/version", nil},
		{"internal/testutil/crashfs", []string{"github.com/cockroachdb/pebble/v2/vfs"}},
		{"internal/testutil/netlab", []string{"golang.org/x/net/dns/dnsmessage", "golang.org/x/sys/unix"}},
		{"internal/testutil/measure", []string{"internal/testutil/proctest", "internal/testutil/redistest", "internal/wire/reply",
			"golang.org/x/sys/unix"}},
		{"internal/testutil/tcpproxy", []string{"client/respclient", "internal/testutil/testwait", "internal/wire/reply"}},
		{"internal/testutil/testtier", nil},
		{"internal/testutil/testwait", nil},
		{"internal/testutil/redistest", []string{"client/respclient", "internal/testutil/proctest", "internal/testutil/testwait"}},
		{"internal/testutil/exampletest", []string{"client/...", "internal/testutil/redistest", "github.com/redis/go-redis/v9/..."}},
		{"internal", []string{"client/...", "command", "engine/...", "internal/...", "persistence", "scripting/...", "scripts",
			"server/...", "github.com/tidwall/resp"}},
		{"tests", []string{"..."}},
		{"", []string{"internal/app"}},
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
			return own && (strings.HasPrefix(imp, "engine/") || imp == "internal/base/bigcopy")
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
			if !f.test && !in(path.Dir(f.path), "internal/feature/output") && bytes.Contains(f.src, []byte(access)) {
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
