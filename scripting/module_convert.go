package scripting

// Converting the stored values of a type to its version, in the background. Nothing of it is stored: each leader scans the keys
// once for every declaration with an upgrade callback.

import (
	"bytes"
	"fmt"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine/quote"
	"github.com/evald/evald/scripting/lua"
)

// conversion is the progress of that scan.
type conversion struct {
	db      int
	cursor  uint64
	found   [][]byte // old values in database foundIn
	foundIn int
	ended   bool

	scanned, converted, failed int
	lastError                  string
}

const (
	convertRuntime = 1000 // ms for one value, during which no client is served
	convertScan    = 64   // steps of the scan in one call of Convert
)

func (t *dataType) converting() bool { return !t.upgrade.IsNil() && !t.conversion.ended }

func (t *dataType) conversionState() string {
	switch {
	case t.upgrade.IsNil():
		return "none"
	case t.converting():
		return "running"
	case t.conversion.failed > 0:
		return "failed"
	}
	return "done"
}

func (ms *modules) nextToConvert() (*library, *dataType) {
	for _, lib := range ms.published {
		for _, t := range lib.module.types {
			if t.converting() {
				return lib, t
			}
		}
	}
	return nil, nil
}

// Converting reports whether Convert has work.
func (r *Runtime) Converting() bool {
	_, t := r.modules.nextToConvert()
	return t != nil
}

// Convert converts one value within the open unit, or looks for the next among a few keys.
func (r *Runtime) Convert() {
	ms := &r.modules
	lib, t := ms.nextToConvert()
	if t == nil {
		return
	}
	ks, p := ms.opt.KS, &t.conversion
	for i := 0; i < convertScan && len(p.found) == 0 && p.db < ks.Databases(); i++ {
		p.foundIn = p.db
		p.cursor = ks.DB(p.db).ScanModules(p.cursor, t.Name, func(key []byte, version int) {
			if p.scanned++; version < t.Version {
				p.found = append(p.found, bytes.Clone(key))
			}
		})
		if p.cursor == 0 {
			p.db++
		}
	}
	if len(p.found) == 0 {
		p.ended = p.db >= ks.Databases()
		return
	}
	key := p.found[0]
	p.found = p.found[1:]
	timedOut, err := ms.convert(lib, t, key)
	if err == nil {
		p.converted++
		return
	}
	p.failed++
	p.lastError, p.ended = fmt.Sprintf("key %s: %.200s", quote.Append(nil, key[:min(len(key), 100)]), err), timedOut
	if p.failed == 1 || timedOut {
		ms.warn("Type " + t.Name + " cannot convert a stored value, see INFO modules: " + p.lastError)
	}
}

// convert opens a value for writing, which runs the upgrade callback.
func (ms *modules) convert(lib *library, t *dataType, key []byte) (timedOut bool, _ error) {
	ks, u := ms.opt.KS, &ms.run
	spec := &command.Spec{Name: "upgrade", Flags: command.SkipMonitor, Group: command.GroupScripting}
	c := &command.Ctx{KS: ks, Env: ms.opt.Env, DB: ks.DB(t.conversion.foundIn), Client: converter{}, Spec: spec, Mode: command.InMulti,
		Args: [][]byte{[]byte(spec.Name), key}}
	ms.opt.Env.Mark = 0
	ms.clearArgGlobals()
	ms.host.begin(c, lib.name, scriptLimits{flags: flagRollback, maxRuntime: convertRuntime}, false, nil, nil)
	u.function, u.nonPreemptible = true, true
	f := u.pushFrame()
	f.inScript, f.keys = true, append(f.keys, frameKey{name: key, db: c.DB, writable: true})
	ms.state.Hold()
	open := ms.state.NewNative("upgrade", func(c *lua.Call) int { return ms.handles.openValue(c, t, false) })
	name := ms.state.NewString(key)
	ms.state.Lift()
	failure := ms.state.CallFunction(open, func(*lua.Call) { ms.handles.checkUnit(f) }, name)
	return failure != nil && failure.Stop == errRuntime, ms.host.finish(failure)
}

// converter is the client of a conversion. No user has asked for that, so it may run no command and open no other key.
type converter struct{}

const errConverter command.Error = "NOPERM upgrade can use only its own value when it runs in the background"

func (converter) ID() uint64                        { return 0 }
func (converter) Select(*command.Ctx, int)          {}
func (converter) Block(*command.Ctx, command.Block) {}
func (converter) Allowed(*command.Ctx) error        { return errConverter }
func (converter) Refuses(*command.Ctx) error        { return nil }
func (converter) ReadsAllKeys(*command.Ctx) bool    { return false }
func (converter) Authenticated() bool               { return true }
