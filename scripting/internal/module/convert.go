package module

// Converting the stored values of a type to its version, in the background. Nothing of it is stored: each leader scans the keys
// once for every declaration with an upgrade callback.

import (
	"bytes"
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/quote"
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

// convertScan is the number of steps that NextOld scans.
const convertScan = 64

// Converting reports whether old values may be left.
func (t *Type) Converting() bool { return !t.upgrade.IsNil() && !t.conversion.ended }

func (t *Type) conversionState() string {
	switch {
	case t.upgrade.IsNil():
		return "none"
	case t.Converting():
		return "running"
	case t.conversion.failed > 0:
		return "failed"
	}
	return "done"
}

// TypeInfo has the fields of scripting.TypeInfo.
type TypeInfo struct {
	Name, Library              string
	Version, Unreadable        int
	RDBVersion, RDBNewest      int
	Conversion                 string
	Scanned, Converted, Failed int
	LastError                  string
}

// Info describes a type of that library.
func (t *Type) Info(library string) TypeInfo {
	p := &t.conversion
	saves, loads := -1, -1
	if has, _ := t.RDB(); has {
		saves, loads = t.rdbVersion, t.rdbNewest
	}
	return TypeInfo{t.Name, library, t.Version, t.unreadable, saves, loads, t.conversionState(), p.scanned, p.converted, p.failed, p.lastError}
}

// NextOld looks for a value to convert among a few keys. db is nil if it has found none.
func (hs *API) NextOld(t *Type) (db *engine.DB, key []byte) {
	ks, p := hs.ks, &t.conversion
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
		return nil, nil
	}
	key, p.found = p.found[0], p.found[1:]
	return ks.DB(p.foundIn), key
}

// Convert opens a value for writing, which runs the upgrade callback. The host has begun a run.
func (hs *API) Convert(t *Type, db *engine.DB, key []byte) *lua.Error {
	return hs.callWithKey("upgrade", db, key, func(c *lua.Call) int { return hs.openValue(c, t, false) })
}

// callWithKey calls body with a key as its argument, in a frame that may write that key.
func (hs *API) callWithKey(callback string, db *engine.DB, key []byte, body func(*lua.Call) int) *lua.Error {
	f := hs.run.Frames.Push()
	f.inScript, f.keys = true, append(f.keys, frameKey{name: key, db: db, writable: true})
	hs.state.Hold()
	native := hs.state.NewNative(callback, body)
	name := hs.state.NewString(key)
	hs.state.Lift()
	return hs.state.CallFunction(native, func(*lua.Call) { hs.CheckUnit(f) }, name)
}

// Converted records the result of Convert. A timeout ends the conversion of the type.
func (hs *API) Converted(t *Type, key []byte, err error, timedOut bool) {
	p := &t.conversion
	if err == nil {
		p.converted++
		return
	}
	p.failed++
	p.lastError, p.ended = fmt.Sprintf("key %s: %.200s", quote.Append(nil, key[:min(len(key), 100)]), err), timedOut
	if p.failed == 1 || timedOut {
		hs.host.Warn("Type " + t.Name + " cannot convert a stored value, see INFO modules: " + p.lastError)
	}
}
