package scripting

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/types"
	sources "github.com/evald/evald/scripts/modules"
)

func newModuleWorld(t testing.TB) *world {
	w := newWorld(t)
	for _, name := range sources.Names() {
		w.ctx.Env.Table.AddModule(w.r.BundleDeclared(sources.Declarations(name), sources.Source))
	}
	return w
}

func TestModuleAPIIsDescribed(t *testing.T) {
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", `#!lua name=m
		local m = redis.register_module{}
		redis.register_function('names', function()
			local list = {}
			for name in pairs(m) do list[#list + 1] = name end
			table.sort(list)
			return {ok = table.concat(list, ' ')}
		end)`)
	if got := w.do("FCALL", "names", "0"); got != "+"+strings.Join(slices.Sorted(slices.Values(types.ModuleAPI())), " ")+"\r\n" {
		t.Error(got)
	}
}

// moduleCall returns a function that runs a command with another number as its second argument each time.
func moduleCall(t testing.TB, line string) func() {
	w := newModuleWorld(t)
	w.do("BF.RESERVE", "k", "0.01", "10000000")
	w.do(strings.Fields("ARSET a 0" + strings.Repeat(" value", 10000))...)
	args, n := bytes.Fields([]byte(strings.Replace(line, "#", "0000000000", 1))), int64(0)
	return func() {
		n++
		args[2], w.out.Buf = strconv.AppendInt(args[2][:0], n, 10), w.out.Buf[:0]
		w.run(args)
	}
}

// hotAllocations returns the allocations of a call after its code has been compiled, which allocates once.
func hotAllocations(call func()) float64 {
	for range 3000 {
		call()
	}
	return testing.AllocsPerRun(200, call)
}

func TestModuleCallsDoNotAllocate(t *testing.T) {
	for _, line := range []string{"BF.ADD k #", "BF.EXISTS k #", "ARGET a #", "ARSET a # other"} {
		if n := hotAllocations(moduleCall(t, line)); n > 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}

func BenchmarkModuleCall(b *testing.B) {
	for _, line := range []string{"BF.ADD k #", "BF.EXISTS k #", "TS.ADD s # 21.5", "ARGET a #", "ARSET a # other"} {
		b.Run(strings.Fields(line)[0], func(b *testing.B) {
			call := moduleCall(b, line)
			for b.Loop() {
				call()
			}
		})
	}
}

// BenchmarkBundleModule measures what the bundled modules add to a start.
func BenchmarkBundleModule(b *testing.B) {
	for b.Loop() {
		for _, name := range sources.Names() {
			(*Runtime)(nil).BundleDeclared(sources.Declarations(name), sources.Source)
		}
	}
}

// Tools list the commands without a server.
func TestNilRuntimeDeclaresCommands(t *testing.T) {
	var none *Runtime
	r, bundled := newWorld(t).r, []string{sources.Source("bloom"), sources.Source("cms")}
	if len(none.Commands()) != len(r.Commands()) || len(none.BundleModule(bundled...).Commands) != len(r.BundleModule(bundled...).Commands) {
		t.Error("a nil Runtime declares other commands")
	}
}

func TestPrimarysCommandWritesUndeclaredKey(t *testing.T) {
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", `#!lua name=m
		local m = redis.register_module{}
		local T = m.type{name = 'm'}
		m.command{syntax = 'MAKE name', callback = function(name) T.create(name) return 1 end}`)
	w.ctx.KS.Replaying, w.ctx.Env.ReadOnlyReplica = true, true
	w.ctx.Args = [][]byte{[]byte("MAKE"), []byte("k")}
	cmd := w.r.libs.byName["m"].commands[0]
	w.ctx.Spec = &cmd.spec
	w.ks.Begin(false)
	defer w.ks.End()
	if err := w.r.modules.call(&w.ctx, cmd); err != nil || w.ctx.DB.Len() != 1 {
		t.Errorf("%v, %d keys", err, w.ctx.DB.Len())
	}
}
