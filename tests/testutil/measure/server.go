package measure

// The servers under measurement. Only the test's goroutine may use them.

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// A Program is the executable of a server.
type Program struct {
	Name  string // in tables
	Path  string
	Evald bool // otherwise it takes the arguments of redis-server
}

// Find resolves an element of Programs. A path that ends in -server is a Redis or Valkey, and any other an evald.
func Find(tb testing.TB, program string) Program {
	tb.Helper()
	switch program {
	case "evald":
		return Program{"evald", Evald(tb), true}
	case "previous":
		return Program{"previous", previousRelease(tb), true}
	case "redis70":
		return Program{"Redis 7.0", Run(tb, "which", "redis-server"), false}
	case "redis88", "valkey91":
		name := map[string]string{"redis88": "Redis", "valkey91": "Valkey"}[program]
		return Program{name, existing(tb, ".peers/"+program+"/bin/redis-server", "run make peers"), false}
	}
	path := existing(tb, program, "a peer is redis70, redis88, valkey91, previous or the path of a server")
	return Program{program, path, !strings.HasSuffix(program, "-server")}
}

// Evald returns the executable under measurement.
func Evald(tb testing.TB) string {
	if *proctest.Binary != "" {
		return *proctest.Binary
	}
	return proctest.Build(tb)
}

// Module returns the absolute path of -module.
func Module(tb testing.TB) string {
	if *module == "" {
		tb.Fatal("the peers need their C module: set MODULE to its path, or PEERS to none")
	}
	return existing(tb, *module, "check MODULE")
}

// existing returns the absolute path of a file, which may be relative to the checkout.
func existing(tb testing.TB, path, advice string) string {
	if !filepath.IsAbs(path) {
		path, _ = filepath.Abs(filepath.Join(Root, path))
	}
	if _, err := os.Stat(path); err != nil {
		tb.Fatalf("%v: %s", err, advice)
	}
	return path
}

// previousRelease builds the last release from the git history, with that release's PGO profile. It is cached for each version of Go
// in the git directory.
func previousRelease(tb testing.TB) string {
	if *previous != "" {
		return existing(tb, *previous, "check PREVIOUS")
	}
	releases, err := os.ReadFile(Root + "/tests/compat/testdata/releases.txt")
	if err != nil {
		tb.Fatal(err)
	}
	words := strings.Fields(string(releases))
	release := words[len(words)-1]
	path := Run(tb, "git", "rev-parse", "--path-format=absolute", "--git-common-dir") + "/bench/evald-" + release + "-" + runtime.Version()
	if _, err := os.Stat(path); err == nil {
		return path
	}
	dir := tb.TempDir()
	if out, err := exec.Command("git", "-C", Root, "archive", "-o", dir+"/source.tar", release).CombinedOutput(); err != nil {
		tb.Fatalf("release %s: %srun git fetch --unshallow, or set PREVIOUS to a binary or to none", release, out)
	}
	Run(tb, "tar", "-xf", dir+"/source.tar", "-C", dir)
	Run(tb, "env", "CGO_ENABLED=0", "go", "build", "-C", dir, "-trimpath", "-buildvcs=false", "-pgo=default.pgo", "-o", path+".new", ".")
	Run(tb, "mv", path+".new", path)
	return path
}

// Run runs a program that must succeed, and returns its standard output without surrounding space.
func Run(tb testing.TB, program string, args ...string) string {
	tb.Helper()
	var stderr strings.Builder
	cmd := proctest.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s %.200q: %v\n%s%s", program, args, err, out[max(0, len(out)-2000):], &stderr)
	}
	return strings.TrimSpace(string(out))
}

// A Config says how to start the servers of a comparison. The zero value runs them in memory.
type Config struct {
	Fsync      string            // appendfsync; "" runs without persistence
	Parameters map[string]string // for every server
	Evald      []string          // further arguments of evald serve
	Redis      []string          // further arguments of Redis and Valkey
	Module     bool              // Redis and Valkey load -module
}

// String labels a row.
func (c Config) String() string { return cmp.Or(c.Fsync, "in memory") }

// Args returns the arguments that configure a program, without its address and directory.
func (c Config) Args(tb testing.TB, p Program) (args []string) {
	if c.Fsync != "" {
		args = append(args, "--appendfsync", c.Fsync)
	}
	if p.Evald {
		if c.Fsync == "" {
			args = append(args, "--in-memory")
		}
		for name, value := range c.Parameters {
			args = append(args, "--set", name+"="+value)
		}
		return append(args, c.Evald...)
	}
	if c.Fsync != "" {
		args = append(args, "--appendonly", "yes")
	}
	for name, value := range c.Parameters {
		args = append(args, "--"+name, value)
	}
	if c.Module {
		args = append(args, "--loadmodule", Module(tb))
	}
	return append(args, c.Redis...)
}

// A Server is a running server, with a connection to it.
type Server struct {
	*proctest.Conn
	Program
	PID int

	node *proctest.Process // nil unless Start or StartGroup has started an evald
}

// Start runs an element of Programs with an empty directory until the test ends.
func (c Config) Start(tb testing.TB, program string) *Server {
	tb.Helper()
	p := Find(tb, program)
	if !p.Evald {
		return Connect(tb, p, redistest.StartServer(tb, p.Path, c.Args(tb, p)...))
	}
	node := proctest.StartNode(tb, p.Path, c.Args(tb, p)...)
	s := Connect(tb, p, node.Addr)
	s.node = node.Process
	return s
}

// StartGroup runs a Raft group of three evalds, and returns the leader first.
func (c Config) StartGroup(tb testing.TB, program string) (nodes []*Server) {
	tb.Helper()
	p := Find(tb, program)
	group := proctest.StartCluster(tb, p.Path, 3, append(c.Args(tb, p), proctest.DefaultTimeouts)...)
	leader := group.Leader(tb)
	for i := range group.Nodes {
		node := group.Nodes[(leader+i)%len(group.Nodes)]
		s := Connect(tb, p, node.Addr)
		s.node, s.PID = node, node.PID()
		nodes = append(nodes, s)
	}
	return nodes
}

// StartAll starts Programs(own...).
func (c Config) StartAll(tb testing.TB, own ...string) (all []*Server) {
	tb.Helper()
	for _, program := range Programs(own...) {
		all = append(all, c.Start(tb, program))
	}
	return all
}

// Connect is for a server that the caller has started.
func Connect(tb testing.TB, p Program, addr string) *Server {
	s := &Server{Conn: proctest.Dial(tb, addr), Program: p}
	s.Timeout = 10 * time.Minute
	s.PID = int(s.Section("server").Int("process_id"))
	return s
}

// Names returns the names in tables of Programs(own...).
func Names(tb testing.TB, own ...string) (names []string) {
	for _, program := range Programs(own...) {
		names = append(names, Find(tb, program).Name)
	}
	return names
}

// Addrs returns the addresses of servers.
func Addrs(servers []*Server) (addrs []string) {
	for _, s := range servers {
		addrs = append(addrs, s.Addr)
	}
	return addrs
}

// Section returns one section of INFO, which costs the server less than all of them.
func (s *Server) Section(name string) reply.Info { return reply.ParseInfo(s.Do("INFO", name).Text) }

// CPU returns the CPU time of all threads of the server, without that of its child processes.
func (s *Server) CPU() time.Duration {
	cpu := s.Section("cpu")
	return time.Duration(1e9 * (cpu.Float("used_cpu_sys") + cpu.Float("used_cpu_user")))
}

// Cost returns the server's CPU time in microseconds for each of the calls that work makes.
func (s *Server) Cost(calls int, work func()) float64 {
	before := s.CPU()
	work()
	return Micros(s.CPU()-before) / float64(calls)
}

// Log returns what an evald of Start or StartGroup has printed, and "" for another server.
func (s *Server) Log() string {
	if s.node == nil {
		return ""
	}
	return s.node.Log()
}

// Stop shuts an evald of Start down cleanly, so that it writes its CPU profile.
func (s *Server) Stop() {
	s.node.Signal(syscall.SIGTERM)
	<-s.node.Done
}
