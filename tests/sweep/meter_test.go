package sweep

// What the scaling sweep measures, and the verdict. Tests count with the probe, and the benchmark takes the CPU time of the real build.

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A usage is the cost of a job. What was not measured is 0.
type usage struct {
	work      int64 // basic blocks executed
	allocated int64 // bytes
	memory    int64 // bytes that a server retains, or the peak RSS of a tool
	cpu       time.Duration
}

func (u usage) plus(v usage, sign int64) usage {
	return usage{u.work + sign*v.work, u.allocated + sign*v.allocated, u.memory + sign*v.memory, u.cpu + time.Duration(sign)*v.cpu}
}

// least combines two measurements of one job. Timers and background work can only add to a count.
func (u usage) least(v usage) usage {
	return usage{min(u.work, v.work), min(u.allocated, v.allocated), min(u.memory, v.memory), min(u.cpu, v.cpu)}
}

// A growth is the power of N that a job needs.
type growth float64

const (
	unaffected growth = -0.3 // the job has nothing to do with what grows, so it gets less slack than a constant one
	constant   growth = 0
	linear     growth = 1
)

// limit is the ratio that is allowed between 10N and N. It is halfway to the next power, which leaves slack for logarithms, for a
// change of encoding and for buffers that double.
func (g growth) limit() float64 { return math.Pow(10, float64(g)+0.5) }

// noiseFloor is what a server or a tool may use beyond its limit: a few timers, a buffer, the garbage between two collections.
var noiseFloor = usage{work: 10_000, allocated: 256 << 10, memory: 8 << 20}

// excess describes what has grown too fast between N and 10N, or is empty.
func excess(small, large, floor usage, work, memory growth) string {
	var found []string
	check := func(what string, small, large, floor int64, g growth) {
		if float64(large) > g.limit()*float64(max(small, 0))+float64(floor) {
			found = append(found, fmt.Sprintf("%s: %d at N, %d at 10N, want at most %.1f times as much", what, small, large, g.limit()))
		}
	}
	check("blocks executed", small.work, large.work, floor.work, work)
	check("bytes allocated", small.allocated, large.allocated, floor.allocated, work)
	check("bytes of memory", small.memory, large.memory, floor.memory, memory)
	return strings.Join(found, "; ")
}

// A meter has the executable under measurement.
type meter struct {
	bin   string
	timed bool // it is not the probe
}

// counted are the packages of others whose work counts: those that loop over what evald gives them.
const counted = "slices,maps,sort,bytes,strings,container/...,github.com/cockroachdb/pebble/v2," +
	"github.com/cockroachdb/pebble/v2/internal/keyspan/...,github.com/tidwall/btree," +
	"github.com/RoaringBitmap/...,github.com/go-json-experiment/...,go.etcd.io/raft/..."

// newMeter builds the probe, unless a benchmark runs.
func newMeter(t *testing.T) meter {
	if measure.Name() != "" {
		return meter{bin: measure.Evald(t), timed: true}
	}
	dir, err := os.MkdirTemp("", "probe") // t.TempDir can be too long for the path of a socket
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("GOCOVERDIR", dir)
	m := meter{bin: dir + "/evald"}
	packages := "./probe," + counted
	for layer := range strings.FieldsSeq("internal scripts client engine persistence cluster scripting server bench cli") {
		packages += ",github.com/evald/evald/" + layer + "/..."
	}
	measure.Run(t, "env", "CGO_ENABLED=0", "go", "build", "-pgo=off", "-buildvcs=false", "-cover", "-covermode=count",
		"-coverpkg="+packages, "-o", m.bin, "./probe")
	return m
}

func check(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// file returns the path of a file that the probe has for a process.
func (m meter) file(pid int, suffix string) string {
	return filepath.Join(filepath.Dir(m.bin), strconv.Itoa(pid)+suffix)
}

// tool runs the command line, which must end with this exit code, and returns its usage and output. prepare may set its input or directory.
func (m meter) tool(t *testing.T, exit int, prepare func(*exec.Cmd), args ...string) (u usage, output string) {
	t.Helper()
	cmd := proctest.Command(m.bin, args...)
	if prepare != nil {
		prepare(cmd)
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != exit {
		t.Fatalf("evald %.100q: %v, want exit status %d\n%.2000s", args[:min(len(args), 10)], err, exit, out)
	}
	if m.timed {
		return usage{cpu: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, string(out)
	}
	report, err := os.ReadFile(m.file(cmd.Process.Pid, ".report"))
	check(t, err)
	_, err = fmt.Sscan(string(report), &u.work, &u.allocated, &u.memory)
	check(t, err)
	return u, string(out)
}

// attempts is how often a job may be measured at 10N. A fault exceeds its limit every time.
const attempts = 4

// A timing is a row of the benchmark.
type timing struct {
	name         string
	n            int
	small, large time.Duration
	needs        growth
}

const timingHeader = "case | N | CPU us at N | CPU us at 10N | growth | limit"

func (r timing) ratio() float64 { return float64(r.large) / float64(max(r.small, 1)) }

func (r timing) cells() []any {
	return []any{r.name, r.n, measure.Micros(r.small), measure.Micros(r.large), r.ratio(), r.needs.limit()}
}

// A gauge reads the usage of one server process so far. The requests are those of the probe.
type gauge func(t *testing.T, request string) usage

// gauge connects to a server until owner ends.
func (m meter) gauge(owner *testing.T, pid int) gauge {
	if m.timed {
		return func(t *testing.T, _ string) usage { return usage{cpu: measure.ProcessCPU(t, pid)} }
	}
	conn, err := net.Dial("unix", m.file(pid, ".sock"))
	check(owner, err)
	check(owner, os.Remove(m.file(pid, ".sock"))) // a later process may get the same id
	owner.Cleanup(func() { conn.Close() })
	return func(t *testing.T, request string) (u usage) {
		fmt.Fprintln(conn, request)
		if _, err := fmt.Fscanln(conn, &u.work, &u.allocated, &u.memory); request != "exit" {
			check(t, err)
		}
		if request != "collect" {
			u.memory = 0
		}
		return u
	}
}

// busiest lists the blocks that a process, which has ended, has executed most often.
func (m meter) busiest(t *testing.T, pid int) string {
	dir, root := t.TempDir(), filepath.Dir(m.bin)
	for _, pattern := range []string{"covmeta.*", fmt.Sprintf("covcounters.*.%d.*", pid)} {
		paths, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, path := range paths {
			check(t, os.Symlink(path, filepath.Join(dir, filepath.Base(path))))
		}
	}
	lines := strings.Split(measure.Run(t, "go", "tool", "covdata", "textfmt", "-i", dir, "-o", "/dev/stdout"), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasSuffix(line, " 0") })
	count := func(line string) int {
		n, _ := strconv.Atoi(line[strings.LastIndexByte(line, ' ')+1:])
		return n
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Compare(count(b), count(a)) })
	var text strings.Builder
	for _, line := range lines[:min(len(lines), 12)] {
		place, _, _ := strings.Cut(strings.TrimPrefix(line, "github.com/evald/evald/"), ",")
		fmt.Fprintf(&text, "\n%10d  %s", count(line), place)
	}
	return text.String()
}

func TestExcess(t *testing.T) {
	const m = 1 << 24
	small := usage{work: m, allocated: m, memory: m}
	for _, c := range []struct {
		large        usage
		work, memory growth
		want         string
	}{
		{usage{work: 2 * m, allocated: 2 * m, memory: 2 * m}, constant, constant, ""},
		{usage{work: 14 * m, allocated: 20 * m, memory: 10 * m}, linear, linear, ""},
		{usage{work: 5 * m}, constant, linear, "blocks executed"},
		{usage{allocated: 50 * m}, linear, linear, "bytes allocated"},
		{usage{memory: 10 * m}, linear, constant, "bytes of memory"},
	} {
		if got, _, _ := strings.Cut(excess(small, c.large, noiseFloor, c.work, c.memory), ":"); got != c.want {
			t.Errorf("excess of %+v = %q, want %q", c.large, got, c.want)
		}
	}
}
