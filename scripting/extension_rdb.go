package scripting

// Where a module's RDB callbacks run. DUMP may run inside a script, and a background save on any goroutine, so the
// callbacks get a Runtime of their own, which has the library but no data.

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// Nothing can kill a callback in the background, so it has a budget: a base, and more for each byte of its input. A byte may hold several
// compressed elements.
const (
	codecSteps, codecStepsPerByte   = 20_000_000, 512
	codecMemory, codecMemoryPerByte = 256 << 20, 16
)

// sliceEffort is what a slice of Lua steps counts for a yield point, in bytes.
const sliceEffort = 16 << 10

var (
	errCodecSteps   = errors.New("the RDB callback ran too long")
	errCodecAborted = errors.New("the RDB callback was aborted")
)

type luaCodec struct {
	library, typeName string
	sources           map[string]string
	bundle            func() Bundle
	zones             *calendar.Active
	compiles          *compileMode
	now               func() int64 // see Options.Now
	covered           *[]*library  // nil, or gets the library of each runtime, which then notes the lines that run
	runtimes          sync.Pool
	logged            atomic.Int64 // when a failure was last logged, in Unix seconds
}

// newCodec returns the codec of a type. copies says whether it has the callback copy.
func (ms *modules) newCodec(library, typeName string, copies bool, sources map[string]string, bundle func() Bundle,
	zones *calendar.Active) engine.ModuleCodec {
	k := &luaCodec{library: library, typeName: typeName, sources: sources, bundle: bundle, zones: zones, compiles: &ms.compiles}
	if ms.interpreter != nil {
		k.now = ms.opt.Now
	}
	codec := module.NewCodec(typeName, copies, k.run)
	if ms.interpreter == nil || ms.opt.Warn == nil { // a tool reports the error itself
		return codec
	}
	write, log := codec.Write, ms.opt.Warn
	codec.Write = func(m *engine.ModuleValue, out *rdb.Writer, yield func(bytes int)) error {
		err := write(m, out, yield)
		if err != nil && k.mayLog() { // a snapshot or a replica gets evald's own format, and has nobody to tell
			log("The save callback of a module failed", "type", typeName, "key", string(m.Key()[:min(len(m.Key()), 100)]), "error", err)
		}
		return err
	}
	return codec
}

func (k *luaCodec) time() (micros int64) {
	if k.now == nil {
		return time.Now().UnixMicro()
	}
	return k.now()
}

// mayLog allows one message a second.
func (k *luaCodec) mayLog() bool {
	now := time.Now().Unix()
	return k.logged.Swap(now) != now
}

func (k *luaCodec) runtime() (*Runtime, error) {
	if r, ok := k.runtimes.Get().(*Runtime); ok {
		return r, nil
	}
	r := isolatedRuntime()
	r.loader.unread, r.loader.stored, r.opt.Zones = k.bundle, maps.Clone(k.sources), k.zones
	l := loadBatch{loader: &r.loader, limits: func(string) loadLimits { return r.loader.isolatedLimits() }}
	r.covering = k.covered != nil
	if l.load(k.library); r.covering && l.err == nil {
		*k.covered = append(*k.covered, r.libs.byName[k.library])
	}
	return r, l.err
}

// run implements module.Isolate.
func (k *luaCodec) run(size int, yield func(bytes int), body func(*module.API, *lua.Call, *module.Type)) error {
	r, err := k.runtime()
	if err != nil {
		return err
	}
	lib := r.libs.byName[k.library]
	if lib.module == nil || lib.module.Type(k.typeName) == nil {
		return errors.New("the library does not declare the type at every load")
	}
	r.SetCompile(k.compiles.get())
	r.opt.KS.SetClock(k.time())
	r.run.maxMemory, r.run.once = codecMemory+codecMemoryPerByte*int64(size), lib.keeps
	// yield can raise an error of the Lua state that has called DUMP. This state must not catch it.
	var raised any
	tryYield := func(bytes int) {
		if raised == nil {
			defer func() { raised = recover() }()
			yield(bytes)
		}
	}
	r.modules.api.Yield = func(bytes int) {
		if tryYield(bytes); raised != nil {
			r.state.Stop(errCodecAborted)
		}
	}
	r.state.SetBudget(lua.Budget{Memory: r.run.maxMemory, OnSlice: func() error {
		if tryYield(sliceEffort); raised != nil {
			return errCodecAborted
		}
		if r.state.Steps() > codecSteps+codecStepsPerByte*int64(size) {
			return errCodecSteps
		}
		return nil
	}})
	r.run.frames.Push()
	failure := r.state.CallFunction(r.state.NewNative("rdb", func(c *lua.Call) int {
		body(r.modules.api, c, lib.module.Type(k.typeName))
		return 0
	}), nil)
	r.run.popFrame()
	r.modules.api.Fits, r.modules.api.Yield = nil, nil
	r.state.SetBudget(lua.Budget{})
	if failure != nil {
		err = errors.New(oneLine(strings.TrimPrefix(r.errorMessage(failure), "ERR ")))
	}
	k.runtimes.Put(r)
	if raised != nil {
		panic(raised)
	}
	return err
}
