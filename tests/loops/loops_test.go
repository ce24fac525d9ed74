// Package loops runs loop-heavy Lua programs with and without the compiler, and measures them against Redis and LuaJIT.
//
// Each file in testdata prepares its input and returns a function that computes an integer checksum. It may call array(type, count),
// buffer(size) and random(n), which returns the same numbers from 1 to n in every Lua.
package loops

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// driver wraps a program. measure warms it up, repeats it, and returns its checksum and the milliseconds per run.
const driver = `
local function program(array, buffer, random)
%s
end
local function measure(seconds)
  local seed = 1
  local run = program(array, buffer, function(n)
    seed = seed * 48271 %% 2147483647
    return seed %% n + 1
  end)
  local checksum = run()
  local start, runs = os.clock(), 0
  repeat
    assert(run() == checksum, 'the checksum changed between runs')
    runs = runs + 1
  until os.clock() - start >= seconds
  return string.format('%%.0f %%f', checksum, (os.clock() - start) * 1000 / runs)
end
`

// These preludes define array and buffer. A program accesses each buffer with one width, at aligned offsets.
const (
	withModule = `local module = redis.register_module{}
local array, buffer = module.array, module.buffer`
	withTables = `local function array(_, n)
  local a = {}
  for i = 1, n do a[i] = 0 end
  return a
end
local function get(b, at) return b[at + 1] end
local function set(b, at, x) b[at + 1] = x end
local function buffer(n)
  local b = array('u8', n)
  b.u8, b.u32, b.set_u8, b.set_u32 = get, get, set, set
  return b
end`
	withFFI = `local ffi = require('ffi')
local types = {u8 = ffi.typeof('uint8_t[?]'), u32 = ffi.typeof('uint32_t[?]'), f32 = ffi.typeof('float[?]')}
local function array(type, n) return types[type](n + 1) end
local words = ffi.typeof('uint32_t *')
local buffer = ffi.metatype('struct { uint8_t bytes[?]; }', {__index = {
  u8 = function(b, at) return b.bytes[at] end,
  set_u8 = function(b, at, x) b.bytes[at] = x end,
  u32 = function(b, at) return ffi.cast(words, b.bytes + at)[0] end,
  set_u32 = function(b, at, x) ffi.cast(words, b.bytes + at)[0] = x end,
}})`
)

type program struct{ name, source string }

type result struct {
	checksum int64
	millis   float64
}

// A runner repeats a program for at least the given time in one implementation of Lua.
type runner func(program, time.Duration) result

func programs(t *testing.T) (list []program) {
	paths, _ := filepath.Glob("testdata/*.lua")
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if name := strings.TrimSuffix(filepath.Base(path), ".lua"); measure.Selected(name) {
			list = append(list, program{name, fmt.Sprintf(driver, source)})
		}
	}
	if len(list) == 0 {
		t.Fatal("no programs found in testdata")
	}
	return list
}

func parse(t *testing.T, p program, output string, err error) (r result) {
	if err == nil {
		_, err = fmt.Sscan(output, &r.checksum, &r.millis)
	}
	if err != nil {
		t.Fatalf("%s: %v: %s", p.name, err, output)
	}
	return r
}

func server(t *testing.T, addr, prelude string) runner {
	for _, p := range programs(t) {
		const library = "#!lua name=loop_%s\n%s%sredis.register_function('loop_%[1]s', function(_, args) return measure(tonumber(args[1])) end)"
		if got, err := proctest.Do(addr, "FUNCTION", "LOAD", fmt.Sprintf(library, p.name, prelude, p.source)); got != "loop_"+p.name {
			t.Fatalf("loading %s: %s %v", p.name, got, err)
		}
	}
	return func(p program, d time.Duration) result {
		output, err := proctest.Do(addr, "FCALL", "loop_"+p.name, "0", fmt.Sprint(d.Seconds()))
		return parse(t, p, output, err)
	}
}

func evald(t *testing.T, bin string) runner { return server(t, proctest.Start(t, bin), withModule) }

func interpreter(t *testing.T, bin string) runner {
	addr := proctest.Start(t, bin)
	if got, err := proctest.Do(addr, "CONFIG", "SET", "lua-compile", "no"); got != "OK" {
		t.Fatalf("setting lua-compile: %s %v", got, err)
	}
	return server(t, addr, withModule)
}

// luaJIT reports the faster of tables and FFI arrays.
func luaJIT(t *testing.T) runner {
	return func(p program, d time.Duration) result {
		run := func(prelude string) result {
			output, err := proctest.Command("luajit", "-e", fmt.Sprintf("%s%sprint(measure(%f))", prelude, p.source, d.Seconds())).CombinedOutput()
			return parse(t, p, string(output), err)
		}
		tables, ffi := run(withTables), run(withFFI)
		if tables.checksum != ffi.checksum {
			t.Errorf("%s: checksum with FFI = %d, with tables %d", p.name, ffi.checksum, tables.checksum)
		}
		return result{tables.checksum, min(tables.millis, ffi.millis)}
	}
}

func TestCompiledMatchesInterpreted(t *testing.T) {
	testtier.Slow(t)
	bin := proctest.Build(t)
	compiled, interpreted := evald(t, bin), interpreter(t, bin)
	for _, p := range programs(t) {
		if got, want := compiled(p, 0).checksum, interpreted(p, 0).checksum; got != want {
			t.Errorf("%s: compiled checksum = %d, interpreted %d", p.name, got, want)
		}
	}
}

func TestSpeed(t *testing.T) {
	measure.Only(t, "loops")
	var names []string
	var runners []runner
	for _, s := range (measure.Config{}).StartAll(t, "previous", "redis88") {
		names, runners = append(names, s.Name), append(runners, server(t, s.Addr, map[bool]string{true: withModule, false: withTables}[s.Evald]))
	}
	names, runners = slices.Insert(names, 1, "`lua-compile no`"), slices.Insert(runners, 1, interpreter(t, measure.Evald(t)))
	if _, err := exec.LookPath("luajit"); err == nil {
		names, runners = append(names, "LuaJIT"), append(runners, luaJIT(t))
	}
	measure.Header("ms per run (ratio) | " + strings.Join(names, " | "))
	row := func(name string, millis measure.Result, of func(measure.Sample) float64) {
		cells := []any{name, of(millis[0])}
		for _, ms := range millis[1:] {
			cells = append(cells, fmt.Sprintf("%.2f (%.2fx)", of(ms), of(ms)/of(millis[0])))
		}
		measure.Row(cells...)
	}
	var medians measure.Result
	for _, p := range programs(t) {
		want := runners[0](p, 0).checksum
		var millis measure.Result
		var middle []float64
		for _, r := range measure.Alternate(measure.Rounds(5), runners, func(run runner, _ int) []float64 {
			r := run(p, measure.Time(30*time.Millisecond))
			if r.checksum != want {
				t.Fatalf("%s: checksum = %d, on evald %d", p.name, r.checksum, want)
			}
			return []float64{r.millis}
		}) {
			millis, middle = append(millis, r[0]), append(middle, r[0].Median())
		}
		row(p.name, millis, measure.Sample.Median)
		medians.Add(middle...)
	}
	row("geometric mean", medians, measure.Sample.GeometricMean)
}
