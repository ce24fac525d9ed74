package scripting

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
)

// comparisons returns n bytes of the source that makes the most code for its size. The code does not run.
func comparisons(n int) string {
	return "local function unused() a = " + strings.Repeat("a<", n/2) + "a end "
}

func libraryOf(body string) string {
	return "#!lua name=l\n" + body + " redis.register_function('f', function() return 1 end)"
}

func bytesAllocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// waysToCompile returns a command for each way in which a client can have body compiled.
func waysToCompile(body string) [][]string {
	dump := new(rdb.Writer).Functions(func(yield func([]byte) bool) { yield([]byte(libraryOf(body))) })
	return [][]string{
		{"EVAL", body, "0"},
		{"SCRIPT", "LOAD", body},
		{"SCRIPT", "DEPLOY", "name", body},
		{"FUNCTION", "LOAD", libraryOf(body)},
		{"FUNCTION", "RESTORE", string(dump)},
		{"EVAL", "assert(loadstring(ARGV[1]))", "0", body},
	}
}

func TestCompilingAllocatesLittleMoreThanTheCode(t *testing.T) {
	for name, c := range map[string]struct {
		source  string
		perByte int
	}{
		"comparisons": {comparisons(200_000), 45},
		"functions":   {strings.Repeat("f = function(a) return a end\n", 10_000), 25},
		"string":      {"return '" + strings.Repeat("x", 1<<20) + "'", 6},
	} {
		w := newWorld(t)
		if n := bytesAllocated(func() { w.do("SCRIPT", "LOAD", c.source) }) / len(c.source); n > c.perByte || len(w.r.scripts.bySHA) != 1 {
			t.Errorf("%s: %d bytes were allocated for each byte of source, want at most %d", name, n, c.perByte)
		}
	}
}

func TestCompilingStopsAtItsMemoryLimit(t *testing.T) {
	for _, args := range waysToCompile(comparisons(2 << 20)) {
		w := newWorld(t)
		w.r.Limits.MaxMemory = minCompileMemory
		var got string
		n := bytesAllocated(func() { got = w.do(args...) })
		if !strings.Contains(got, "script-max-memory") || n > minCompileMemory {
			t.Errorf("%.30q replied %.100q after allocating %d bytes", args[:2], got, n)
		}
	}
}

func TestCompilingStopsBeforeTheProcessHasNoMemory(t *testing.T) {
	w := newWorld(t)
	w.r.opt.Afford = func(int64, bool) (bool, func()) { return false, nil }
	if got := w.do("SCRIPT", "LOAD", comparisons(200_000)); !strings.Contains(got, "close to the memory limit") {
		t.Errorf("SCRIPT LOAD replied %.100q", got)
	}
}

func TestCompilingStopsAtItsStepLimit(t *testing.T) {
	// Each global is looked for among the locals of all enclosing functions.
	level := "local " + strings.Repeat("x, ", 190) + "x local function f() "
	source := strings.Repeat(level, 80) + strings.Repeat("a=a ", 20_000) + strings.Repeat("end ", 80)
	if got := newWorld(t).do("SCRIPT", "LOAD", source); !strings.Contains(got, "too long to compile") {
		t.Errorf("SCRIPT LOAD replied %.100q", got)
	}
}

func TestLongSourceIsRefusedAtOnce(t *testing.T) {
	w, source := newWorld(t), []byte("#!lua\n"+comparisons(1<<20))
	w.r.Limits.MaxSource = 1000
	for _, args := range [][][]byte{{[]byte("EVAL"), source, []byte("0")}, {[]byte("SCRIPT"), []byte("LOAD"), source}} {
		w.out.Buf = nil
		n := bytesAllocated(func() { w.run(args) })
		if got := string(w.out.Buf); !strings.Contains(got, "exceeds lua-max-script-size (1000 bytes)") || n > len(source)/10 {
			t.Errorf("%s replied %q after allocating %d bytes", args[0], got, n)
		}
	}
}

func TestAcceptedSourcesHaveNoLimits(t *testing.T) {
	body := comparisons(600_000)
	var sum [40]byte
	shaOf(&sum, []byte(body+"return 1"))
	sha := string(sum[:])
	for name, receive := range map[string]func(w *world){
		"rows": func(w *world) {
			n := bytesAllocated(func() { (*scriptSource)(w.r).SetRow([]byte(string(scriptRows)+sha), []byte(body+"return 1")) })
			if n > 4*len(body) {
				t.Errorf("the row of a script took %d bytes: it was compiled before its first call", n)
			}
			(*librarySource)(w.r).SetRow([]byte(string(libraryRows)+"l"), []byte(libraryOf(body)))
			w.r.Changed()
		},
		"primary": func(w *world) {
			w.ks.Replaying = true
			w.do("SCRIPT", "LOAD", body+"return 1")
			w.do("FUNCTION", "LOAD", libraryOf(body))
			w.ks.Replaying = false
		},
	} {
		w := newWorld(t)
		w.r.Limits.MaxSource, w.r.Limits.MaxMemory = 1000, 1<<20
		receive(w)
		for _, args := range [][]string{{"EVALSHA", sha, "0"}, {"EVAL", body + "return 1", "0"}, {"FCALL", "f", "0"}} {
			if got := w.do(args...); got != ":1\r\n" {
				t.Errorf("%s: %s replied %.100q, want 1", name, args[0], got)
			}
		}
	}
}

func TestCacheOfEvalHasAMemoryLimit(t *testing.T) {
	w := newWorld(t)
	w.r.Limits.MaxMemory = minCompileMemory
	for i := range 5 {
		w.do("EVAL", fmt.Sprint(comparisons(200_000), "return ", i), "0") // 6 MB of code
	}
	if n := len(w.r.scripts.bySHA); n != 2 {
		t.Errorf("the cache has %d scripts, want 2", n)
	}
}

func TestHeadersHaveAMemoryLimit(t *testing.T) {
	w := newWorld(t)
	w.r.Limits.MaxMemory = minCompileMemory
	w.r.opt.KeyChecks = func(string) KeyChecks {
		return func(_, _ []string) ([]func(string, [][]byte, [][]byte) error, error) {
			return nil, errors.New("they were read")
		}
	}
	source := "#!lua name=l\nlocal n = " + strings.Repeat("1+", 600_000) + "1 " +
		"redis.register_function{function_name = 'f', callback = function() end, flags = {'check-keys'}}"
	if got := w.do("FUNCTION", "LOAD", source); !strings.Contains(got, "script-max-memory") {
		t.Errorf("FUNCTION LOAD replied %.100q", got)
	}
}

// Whatever the source consists of, the server gets a chance to serve others after each part of it.
func TestCompilingYields(t *testing.T) {
	const size = 1 << 20
	for name, source := range map[string]string{
		"string": "return '" + strings.Repeat("x", size) + "'", "comment": "--" + strings.Repeat("x", size),
		"space": strings.Repeat(" ", size), "constants": "return " + strings.Repeat("1+", size/2) + "1",
	} {
		w, yields := newWorld(t), 0
		w.r.opt.Compiling = func() { yields++ }
		if w.do("SCRIPT", "LOAD", source); yields < size/2048 {
			t.Errorf("%s: %d yields in %d bytes", name, yields, size)
		}
	}
}

// What another client does during a preemption must neither be lost nor count twice.
func TestCompilingSeesWhatOthersHaveLoaded(t *testing.T) {
	w, source := newWorld(t), comparisons(1000)+"return 1"
	w.r.opt.Compiling = func() {
		w.r.opt.Compiling = func() {}
		s, _, _ := w.r.scriptOf([]byte(source))
		w.r.keepScript(s)
	}
	if got := w.do("EVAL", source, "0"); got != ":1\r\n" || w.r.scripts.recent.Len() != 0 {
		t.Errorf("EVAL replied %q, and has made %d loaded scripts evictable", got, w.r.scripts.recent.Len())
	}
}
