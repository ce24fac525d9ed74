package redistest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A Peer is a release of Redis or Valkey with which evald exchanges data.
type Peer struct {
	Name   string // names a subtest, and the peer's directory under .peers
	Valkey bool
}

// Redis70 is the redis-server on PATH, which in CI is Debian's. `make peers` installs the others.
var (
	Redis70  = Peer{Name: "redis70"}
	Redis88  = Peer{Name: "redis88"}
	Valkey91 = Peer{Name: "valkey91", Valkey: true}
	Peers    = []Peer{Redis70, Redis88, Valkey91}
)

// workDir is read before any test can change it.
var workDir, _ = os.Getwd()

// Path finds one of the peer's programs, such as "redis-server" or "redis-cli"; Valkey has these names too.
// The test is skipped if the peer is not installed, which fails CI.
func (p Peer) Path(tb testing.TB, program string) string {
	tb.Helper()
	if p != Redis70 {
		program = filepath.Join(checkout(), ".peers", p.Name, "bin", program)
	}
	path, err := exec.LookPath(program)
	if err != nil {
		tb.Skipf("needs %s, see the Makefile's target peers (%v)", p.Name, err)
	}
	return path
}

// Start runs the peer without persistence on a free port until the test ends, and returns its address.
// Extra arguments override the defaults ("--dir", dir).
func (p Peer) Start(tb testing.TB, args ...string) string {
	tb.Helper()
	return StartServer(tb, p.Path(tb, "redis-server"), args...)
}

// checkout returns the nearest directory that holds a go.mod.
func checkout() string {
	for dir := workDir; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil || dir == filepath.Dir(dir) {
			return dir
		}
	}
}
