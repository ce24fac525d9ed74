// Compiled loops against the interpreter: make lua-compiled.
package lua

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

var loopTime = flag.Duration("loop-time", 0, "how long TestCompiledLoops generates programs; 0: a fixed number")

func needCompiler(t testing.TB) {
	if why := jit.Unavailable(); why == "unsupported_platform" {
		t.Skip("not applicable: this platform has no compiler")
	} else if why != "" {
		t.Skip("no machine code here: " + why)
	}
}

// compilingState returns a state in that mode, even in a build with the tag luaeager.
func compilingState(mode Compile, eager bool) *State {
	s := New()
	s.SetCompile(mode)
	s.compiles, s.compiler.eager = s.compiles&mode, eager
	return s
}

// compareLoops returns the first difference for a seed's program, or "".
func compareLoops(seed uint64) (difference string, traces int64) {
	r := rand.New(rand.NewPCG(seed, 3))
	source, slice := randomLoops(r), 20+r.IntN(3000)
	switch seed % 8 {
	case 0:
		source = randomProgram(r)
	case 2, 4, 6:
		source = randomOperations(r)
	}
	compiled := newLoopHost(CompileEverything, seed%8 != 1)
	want, got := newLoopHost(CompileNothing, false).run(source, slice), compiled.run(source, slice)
	if compiled.compiler.Failures > 0 {
		got = "a compilation has failed"
	} else if strings.Contains(want, unrecorded) {
		got = "the interpreter must record every write"
	}
	a, b := strings.Split(got+"\nend", "\n"), strings.Split(want+"\nend", "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("seed %d:\n%s\ncompiled:    %s\ninterpreted: %s", seed, source, a[i], b[i]), 0
		}
	}
	return "", compiled.compiler.Traces
}

func TestCompiledLoops(t *testing.T) {
	testtier.Slow(t)
	needCompiler(t)
	defer runtime.KeepAlive(make([]byte, 32<<20)) // with a tiny heap the collector would keep the loops interpreted
	var programs, traces int64
	for start := time.Now(); *loopTime == 0 && programs < int64(testseed.Count(1000)) || time.Since(start) < *loopTime; programs++ {
		difference, n := compareLoops(testseed.FirstOr(1) + uint64(programs))
		if difference != "" {
			t.Fatal(difference)
		}
		traces += n
	}
	if t.Logf("%d programs, %d traces", programs, traces); traces < programs && testseed.AtLeast(1000) {
		t.Error("too little was compiled")
	}
}

func TestCompilerLayouts(t *testing.T) {
	for _, pair := range [][2]any{{jit.Value{}, Value{}}, {jit.Table{}, Table{}}, {jit.Node{}, node{}}, {jit.String{}, String{}},
		{jit.Closure{}, closure{}}, {jit.Upvalue{}, upvalue{}}, {jit.Native{}, native{}}, {jit.Userdata{}, userdata{}}} {
		mirror, original := reflect.TypeOf(pair[0]), reflect.TypeOf(pair[1])
		for f := range mirror.Fields() {
			o, ok := original.FieldByName(strings.ToLower(f.Name))
			if f.Name != "_" && (!ok || o.Offset != f.Offset || o.Type.Size() != f.Type.Size()) {
				t.Errorf("%v.%s does not match %v", mirror, f.Name, original)
			}
		}
	}
	if s := new(State); unsafe.Add(unsafe.Pointer(&s.stamp), 8) != unsafe.Pointer(&s.stampMask) {
		t.Error("stampMask does not follow stamp")
	}
	if unsafe.Sizeof(jit.Parts{}) != unsafe.Sizeof(Parts{}) || unsafe.Offsetof(Parts{}.Buffers) != 0 {
		t.Error("jit.Parts does not match Parts")
	}
	got := []uintptr{unsafe.Sizeof(jit.Node{}), unsafe.Sizeof(jit.String{}), 0, jit.TagInt64, jit.MaxTag, uintptr(jit.Vararg)}
	if want := []uintptr{nodeSize, stringHeader, unsafe.Offsetof(upvalue{}.v), tagInt64, maxTag, opVararg}; !slices.Equal(got, want) {
		t.Errorf("the compiler's sizes and numbers are %v, want %v", got, want)
	}
}

// runHot runs a program often enough that the collector cannot have kept all its runs interpreted.
func runHot(t *testing.T, s *State, source string, library bool) *Proto {
	t.Helper()
	p, err := s.Load(source, "@user_script")
	if err != nil {
		t.Fatal(err)
	}
	if library {
		p.MarkLibrary()
	}
	for range 3 {
		runtime.GC()
		if e := s.Run(p, nil); e != nil {
			t.Fatal(e)
		}
	}
	return p
}

const hotSum = "local n = 0 for i = 1, 5000 do n = n + i end"

func TestCompileModes(t *testing.T) {
	needCompiler(t)
	for _, c := range []struct {
		mode              Compile
		source            string
		library, compiled bool
	}{
		{CompileNothing, hotSum, true, false}, {CompileLibraries, hotSum, true, true}, {CompileLibraries, hotSum, false, false},
		{CompileLibraries, "loadstring('" + hotSum + "')()", true, false}, {CompileEverything, hotSum, false, true},
	} {
		s := compilingState(c.mode, false)
		if runHot(t, s, c.source, c.library); s.CompilerInfo().Traces > 0 != c.compiled {
			t.Errorf("%+v: %+v", c, s.CompilerInfo())
		}
	}
}

func TestLoopReports(t *testing.T) {
	needCompiler(t)
	s := compilingState(CompileEverything, false)
	got := s.Loops(runHot(t, s, hotSum+"\nfor i = 1, 3 do end\nfor i = 1, 2000 do\nn = i .. ''\nend", false))
	if want := []Verdict{{1, true, "", 0}, {2, false, NotHot, 0}, {3, false, "it creates a string", 4}}; !slices.Equal(got, want) {
		t.Errorf("loops = %+v, want %+v", got, want)
	}
}

func TestCodeMemory(t *testing.T) {
	needCompiler(t)
	s := compilingState(CompileEverything, false)
	s.compiler.Limit = 200 << 10
	var kept []*Proto
	for range 20 {
		kept = append(kept, runHot(t, s, hotSum+" assert(n == 12502500)", false))
	}
	if info := s.CompilerInfo(); info.Status != "memory_full" || info.Bytes > s.compiler.Limit+4096 || s.Loops(kept[19])[0].Compiled {
		t.Errorf("at the limit: %+v", info)
	}
	if maps, err := os.ReadFile("/proc/self/maps"); err != nil || strings.Contains(string(maps), " rwx") {
		t.Errorf("memory is writable and executable: %v\n%s", err, maps)
	}
	runtime.KeepAlive(kept)
	runHot(t, s, "return", false)
	for start := time.Now(); s.CompilerInfo().Bytes > 0; runtime.GC() {
		if time.Since(start) > testwait.Timeout {
			t.Fatalf("unreachable code is not freed: %+v", s.CompilerInfo())
		}
	}
}

// The only references to young tables move between two arrays while the collector runs.
func TestCompiledLoopsMovePointers(t *testing.T) {
	testtier.Slow(t)
	needCompiler(t)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for tick := time.Tick(testwait.Workload(10 * time.Millisecond)); ; runtime.GC() {
			select {
			case <-done:
				return
			case <-tick:
			}
		}
	}()
	runHot(t, compilingState(CompileEverything, true), `local a, b, n = {}, {}, 20000
for i = 1, n do a[i], b[i] = {i}, false end
for round = 1, 150 do
  for i = 1, n do b[i], a[i] = a[i], false if b[i][1] ~= i then error('a table was freed') end end
  for i = round, n, 20 do b[i] = {i} end
  a, b = b, a
end`, false)
}

func BenchmarkLoopsThatExit(b *testing.B) {
	for name, mode := range map[string]Compile{"interpreted": CompileNothing, "default": CompileEverything, "eager": CompileEverything} {
		b.Run(name, func(b *testing.B) {
			s := compilingState(mode, name == "eager")
			p, _ := s.Load("local t, n = {a = 1, b = 2}, 0 for i = 1, 1000 do for k, v in pairs(t) do n = n + rawget(t, k) end end", "=b")
			for b.Loop() {
				s.Run(p, nil)
			}
		})
	}
}
