package module

// Converting the stored values of a type to its version, in the background. Each leader scans the keys once for every declaration with an
// upgrade callback, and takes each old value through one step (upgrade.go). The engine lists those that need more.

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/lua"
)

// conversion is the progress of that scan.
type conversion struct {
	db      int
	cursor  uint64
	found   [][]byte // old values in database foundIn
	foundIn int
	ended   bool

	scanned, converted, failed, steps int
	lastError                         string

	cursors  map[engine.ModuleRef]uint64 // of the scans for stale rows. A new leader scans from the beginning
	failures map[engine.ModuleRef]string // the error replies for large values, so that no call converts them again
	left     map[engine.ModuleRef]int    // what upgrade has reported
	older    map[int]Isolate             // by the type's version: see Type.needsOlderCode
}

func setIn[T any](m *map[engine.ModuleRef]T, ref engine.ModuleRef, v T) {
	if *m == nil {
		*m = map[engine.ModuleRef]T{}
	}
	(*m)[ref] = v
}

// convertScan is the number of steps that NextOld scans.
const convertScan = 64

// Scanning reports whether old values may be left that no step has found.
func (t *Type) Scanning() bool { return !t.upgrade.IsNil() && !t.conversion.ended }

// TypeInfo has the fields of scripting.TypeInfo.
type TypeInfo struct {
	Name, Library              string
	Version, Unreadable        int
	RDBVersion, RDBNewest      int
	Conversion                 string
	Scanned, Converted, Failed int
	Unfinished, Steps          int
	RowsLeft                   int
	LastError                  string
}

// Info describes a type of that library.
func (hs *API) Info(t *Type, library string) TypeInfo {
	p := &t.conversion
	info := TypeInfo{Name: t.Name, Library: library, Version: t.Version, Unreadable: t.unreadable, RDBVersion: -1, RDBNewest: -1,
		Scanned: p.scanned, Converted: p.converted, Failed: p.failed, Steps: p.steps, LastError: p.lastError}
	if has, _ := t.RDB(); has {
		info.RDBVersion, info.RDBNewest = t.rdbVersion, t.rdbNewest
	}
	running := t.Scanning()
	for m := range hs.ks.Converting {
		if string(m.TypeName()) != t.Name {
			continue
		}
		info.Unfinished, running = info.Unfinished+1, running || hs.WillConvert(&m, engine.NeedsIndexes)
		stale := 0
		for _, table := range t.tables {
			rows, _ := table.staleRows(&m, false)
			stale += rows
		}
		info.RowsLeft += max(stale, p.left[m.Ref()])
	}
	switch {
	case running:
		info.Conversion = "running"
	case p.failed+info.Unfinished > 0:
		info.Conversion = "failed"
	case t.upgrade.IsNil():
		info.Conversion = "none"
	default:
		info.Conversion = "done"
	}
	return info
}

// NextUnfinished returns a value whose conversion can continue, or the zero ModuleRef.
func (hs *API) NextUnfinished() (ref engine.ModuleRef) {
	hs.ks.Converting(func(m engine.ModuleValue) bool {
		if hs.WillConvert(&m, engine.NeedsIndexes) {
			ref = m.Ref()
		}
		return ref == engine.ModuleRef{}
	})
	return ref
}

// NextOld looks for a value to convert among a few keys. db is nil if it has found none. It returns the same key until SkipOld.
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
	return ks.DB(p.foundIn), p.found[0]
}

// SkipOld follows the step for a result of NextOld.
func (t *Type) SkipOld() { t.conversion.found = t.conversion.found[1:] }

// A Step is one step of a value's conversion.
type Step struct {
	Type *Type
	DB   *engine.DB
	Key  []byte

	// Older iterates over the retained versions of the type's library.
	Older iter.Seq[Isolate]

	// Bytes is the size of the value if the step calls upgrade. Otherwise it is 0, and the step is short.
	Bytes int
	large engine.ModuleRef
}

// NewStep returns the next step for a key, and false if its value needs none.
func (hs *API) NewStep(db *engine.DB, key []byte) (s Step, ok bool) {
	m := db.AnyModule(key)
	if !m.Exists() {
		return s, false
	}
	s = Step{Type: hs.Layouts.types[string(m.TypeName())], DB: db, Key: key}
	_, converting := m.Conversion()
	if s.Type == nil || m.Version() > s.Type.Version || s.Type.upgraded(&m) && !converting || s.Type.conversion.failures[m.Ref()] != "" {
		return s, false
	}
	if !s.Type.upgraded(&m) {
		s.Bytes = m.Size()
	}
	if converting || m.Size() > largeValue {
		s.large = m.Ref()
	}
	return s, true
}

// Convert takes the step. The host has begun a run, and passes its result to Converted.
func (hs *API) Convert(s Step) *lua.Error {
	return hs.callWithKey(callback.Upgrade, s.DB, s.Key, func(c *lua.Call, f *Frame) {
		h, _ := hs.lookUp(c, f, s.Type) // NewStep has seen it
		hs.requireRows(c, h)
		if s.Type.needsOlderCode(&h.m) && hs.resumeOlder(c, h, s) {
			return
		}
		hs.requireConvertible(c, h)
		hs.convert(c, h, s.large != engine.ModuleRef{} && hs.ks.RequireFormat(storeformat.V14) == nil)
	})
}

// resumeOlder takes one step with the code that has begun the value's upgrade. It returns false if no retained version has that code.
func (hs *API) resumeOlder(c *lua.Call, h *valueHandle, s Step) bool {
	p, version := &s.Type.conversion, h.m.Version()
	for isolate := range s.Older {
		if p.older[version] != nil { // found now, or by an earlier step
			break
		}
		_ = isolate(0, noYield, func(_ *API, _ *lua.Call, t *Type) { // a version that no longer loads is not the one
			if t.Version == version && !t.upgrade.IsNil() {
				p.older = map[int]Isolate{version: isolate}
			}
		})
	}
	if p.older[version] == nil {
		return false
	}
	m, firstTouch := hs.mutable(c, h), hs.ks.UnitTouches()
	err := (&luaCodec{isolate: p.older[version]}).run(0, noYield, func(older *API, c *lua.Call, h *valueHandle) {
		h.m, h.writable = *m, true
		older.convert(c, h, true)
	})
	if err != nil {
		hs.host.Abort(command.Error("ERR " + err.Error()))
	}
	if s.Type.needsOlderCode(m) {
		hs.sendNothing(h, firstTouch)
	} else if _, converting := m.Conversion(); !converting { // it stays listed, because the scan may have passed it
		m.SetConversion(&reserved.Conversion{})
	}
	return true
}

// Converted records the result of Convert. A timeout ends the scan for the type's values.
func (hs *API) Converted(s Step, err error, timedOut bool) {
	t, p := s.Type, &s.Type.conversion
	p.steps++
	if err == nil {
		if m := s.DB.AnyModule(s.Key); !m.NeedsUpkeep(0) {
			p.converted++
		}
		return
	}
	p.failed++
	p.lastError, p.ended = fmt.Sprintf("key %s: %.200s", quote.Append(nil, s.Key[:min(len(s.Key), 100)]), err), p.ended || timedOut
	if s.large != (engine.ModuleRef{}) {
		setIn(&p.failures, s.large, fmt.Sprintf("%.1000s (the conversion of this value has failed: deploy a correction)", err))
	}
	if p.failed == 1 || timedOut {
		hs.host.Warn("Type " + t.Name + " cannot convert a stored value, see INFO modules: " + p.lastError)
	}
}
