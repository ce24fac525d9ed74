package engine

// DUMP, RESTORE and COPY of module values.

import (
	"bytes"
	"fmt"
	"maps"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

// ModuleCodec converts between the buffers of a type and the fields that its Redis module stores. Background saves
// call it too, so it must be safe for concurrent use.
type ModuleCodec struct {
	// Save must not change m. The fields may alias its buffers.
	Save func(m *ModuleValue) (rdb.ModuleData, error)
	// Load validates untrusted fields and returns a value made by NewModuleValue.
	Load func(d rdb.ModuleData) (*ModuleValue, error)
	// LoadWithin is optional. It is Load for a type whose values can be much larger than their fields: it fails rather than
	// let the value grow to a size that fits refuses.
	LoadWithin func(d rdb.ModuleData, fits func(bytes int64) bool) (*ModuleValue, error)
	// Write and Read are optional. They are Save and LoadWithin without a list of all fields. Write calls out.BeginModule and
	// out.ModuleField. Both call yield as they go, which may panic. fits may be nil.
	Write func(m *ModuleValue, out *rdb.Writer, yield func(bytes int)) error
	Read  func(in *rdb.ModuleReader, fits func(bytes int64) bool, yield func(bytes int)) (*ModuleValue, error)
	// Copy is optional. It adjusts the value that COPY or RESTORE has made, before that gets its key. restoredAs is the key of a
	// RESTORE, and nil for COPY.
	Copy func(m *ModuleValue, restoredAs []byte) error
	// Exclusive refuses the type in evald's own format, so that every restored value has passed Load.
	Exclusive bool
	// Scripted says that only Lua code interprets the buffers, so that wrong bytes cannot harm the server.
	Scripted bool
}

// partial reports whether a user has written the codec. It may then leave out parts of a value, or change them.
func (c ModuleCodec) partial() bool { return c.Scripted && !c.Exclusive }

// ModuleCodecs are codecs by type name. A map in use is replaced, never modified.
type ModuleCodecs map[string]ModuleCodec

// Native returns the codecs that are not Scripted. With only these, the values of Lua modules keep their exact bytes.
func (c ModuleCodecs) Native() ModuleCodecs {
	native := maps.Clone(c)
	maps.DeleteFunc(native, func(_ string, codec ModuleCodec) bool { return codec.Scripted })
	return native
}

// Bundled returns the codecs that come with the server. With only these, any evald restores a value as it was.
func (c ModuleCodecs) Bundled() ModuleCodecs {
	bundled := maps.Clone(c)
	maps.DeleteFunc(bundled, func(_ string, codec ModuleCodec) bool { return codec.partial() })
	return bundled
}

// ForPrimary returns the codecs for a payload that this server's primary has sent.
func (c ModuleCodecs) ForPrimary(payload []byte) ModuleCodecs {
	if _, own := rdb.AttributesOf(payload).Get(attribute.ModuleParts); own || OnlyEvaldReads(payload) {
		return c.Native()
	}
	return c
}

// rawModuleType is evald's own format, for types without a codec: the typeHeader, then the id and bytes of each buffer.
// Each map follows as one or more records like those of an inline value.
const rawModuleType = "evald-raw"

// The bundled arrays, which package rdb writes as a core type of Redis. Up to evald 0.3 this name was free, so a value of another version
// is one of a user's type.
const arrayType, arrayVersion = "array", 880

// CanHaveCodec reports whether a payload can carry the name of a valid type to its codec.
func CanHaveCodec(name string) bool {
	if name == arrayType {
		return true
	}
	_, err := rdb.Decode(new(rdb.Writer).Module(rdb.ModuleData{Name: name}))
	return len(name) == rdb.ModuleNameLength && name != rawModuleType && err == nil
}

func noYield(int) {}

// dump returns the payload of a value. If its codec fails, it returns the cause, and a payload in evald's own format.
func (c ModuleCodecs) dump(m *ModuleValue, w *rdb.Writer, yield func(bytes int)) ([]byte, error) {
	name := string(m.header().name())
	codec, ok := c[name]
	if !ok {
		return dumpRaw(m, w, yield), nil
	}
	payload, err := codec.dump(m, w, yield)
	if err != nil {
		return dumpRaw(m, w, yield), fmt.Errorf("the save callback of %s failed for key %.80q: %w", name, m.Key(), err)
	}
	return payload, nil
}

func (c ModuleCodec) dump(m *ModuleValue, w *rdb.Writer, yield func(bytes int)) ([]byte, error) {
	if c.Write == nil {
		d, err := c.Save(m)
		return w.Module(d), err
	}
	if err := c.Write(m, w, yield); err != nil {
		return nil, err
	}
	return w.EndModule(), nil
}

func dumpRaw(m *ModuleValue, w *rdb.Writer, yield func(bytes int)) []byte {
	h := m.header()
	w.BeginModule(rawModuleType, 0)
	w.ModuleField(rdb.ModuleField{Tag: rdb.StringField, String: h[:h.size()]})
	record := func(id uint64, b []byte) {
		w.ModuleField(rdb.ModuleField{Tag: rdb.IntField, Int: id})
		w.ModuleField(rdb.ModuleField{Tag: rdb.StringField, String: b})
		yield(len(b))
	}
	for id, b := range m.Buffers() {
		record(uint64(id), b)
	}
	for id, x := range m.Maps() {
		x.pack(1<<20, func(p packedMap) { record(mapRecord+uint64(id), p) })
	}
	return w.EndModule()
}

// Decode is rdb.DecodePacked for DB.Restore: it also converts a module's value. A type without a codec gives an
// rdb.UnsupportedError, and a codec's error matches rdb.ErrFormat.
func (c ModuleCodecs) Decode(payload []byte) (rdb.Value, error) { return c.DecodeWithin(payload, nil) }

// DecodeWithin is Decode, but fails with rdb.ErrTooLarge if fits refuses the expanded size of the payload, or the size of
// a module's value. fits may be nil.
func (c ModuleCodecs) DecodeWithin(payload []byte, fits func(bytes int64) bool) (rdb.Value, error) {
	return c.DecodeInSteps(payload, fits, nil)
}

// Load is Decode in less memory: the result may lack the list of a module's fields.
func (c ModuleCodecs) Load(payload []byte) (rdb.Value, error) {
	return c.DecodeInSteps(payload, nil, noYield)
}

// DecodeInSteps is DecodeWithin if yield is nil. Otherwise it calls yield while it converts a module's value, and its result is as Load's.
func (c ModuleCodecs) DecodeInSteps(payload []byte, fits func(bytes int64) bool, yield func(bytes int)) (rdb.Value, error) {
	v, err := rdb.DecodeLazily(payload, fits, yield)
	if yield == nil {
		yield = noYield
	}
	if err != nil || v.Kind != rdb.Module {
		return v, err
	}
	codec, ok := c[v.Module.Name]
	if own, found := v.Attributes.Get(attribute.ModuleParts); found && !codec.Exclusive && v.Module.Name != rawModuleType {
		if !OnlyEvaldReads(own) {
			return v, rdb.ErrFormat
		}
		exact, err := c.DecodeInSteps(own, fits, yield)
		v.Loaded, v.Written = exact.Loaded, exact.Written
		return v, err
	}
	if v.Module.Name == rawModuleType {
		codec.Load = func(d rdb.ModuleData) (*ModuleValue, error) { return c.loadRaw(d, yield) }
	} else if !ok {
		return v, rdb.UnsupportedError{What: "a value of the module type " + v.Module.Name}
	}
	m, err := codec.load(v.Module, fits, yield)
	switch {
	case err == nil:
		v.Loaded, v.Written = m, m.typeVersion()
	case err != rdb.ErrFormat && err != rdb.ErrTooLarge:
		err = codecError{v.Module.Name, err}
	}
	return v, err
}

// Sample is Load for a caller that wants only the error. It checks the structure of the whole payload, but a codec that reads fields one by
// one stops when the value has so many bytes.
func (c ModuleCodecs) Sample(payload []byte, bytes int64) error {
	name, _, _ := rdb.ModuleType(payload)
	if _, own := rdb.AttributesOf(payload).Get(attribute.ModuleParts); own || c[name].Read == nil {
		_, err := c.Load(payload)
		return err
	}
	v, err := rdb.DecodeLazily(payload, nil, noYield)
	if err != nil {
		return err
	}
	if _, err = c[name].load(v.Module, func(n int64) bool { return n <= bytes }, noYield); err != nil && err != rdb.ErrTooLarge {
		return codecError{name, err}
	}
	return nil
}

// load fills the fields of d, unless the codec reads them one by one.
func (c ModuleCodec) load(d *rdb.ModuleData, fits func(bytes int64) bool, yield func(bytes int)) (m *ModuleValue, err error) {
	refused, within := false, fits
	if fits != nil {
		within = func(bytes int64) bool {
			refused = refused || !fits(bytes)
			return !refused
		}
	}
	if c.Read == nil {
		if *d, err = d.Reader().All(); err != nil {
			return nil, err
		}
	}
	switch {
	case c.Read != nil:
		m, err = c.Read(d.Reader(), within, yield)
	case c.LoadWithin != nil && fits != nil:
		m, err = c.LoadWithin(*d, within)
	default:
		m, err = c.Load(*d)
	}
	if refused || err == nil && fits != nil && !fits(m.o.memory()) {
		return nil, rdb.ErrTooLarge
	}
	if err == nil {
		m.o.settle(yield)
	}
	return m, err
}

// AdjustRestored passes a module's value from Decode to its codec's Copy, if there is one.
func (c ModuleCodecs) AdjustRestored(v *rdb.Value, key []byte) error {
	m := v.Loaded.(*ModuleValue)
	if adjust := c[string(m.header().name())].Copy; adjust != nil {
		return adjust(m, append([]byte{}, key...)) // not nil, even if it is empty
	}
	return nil
}

// CopyAdjusted is Copy, but passes a module's value through its codec's Copy. An error changes nothing.
func (db *DB) CopyAdjusted(from []byte, dst *DB, to []byte) error {
	e := db.find(from)
	var adjust func(*ModuleValue, []byte) error
	m := db.moduleAt(from, e)
	if e != nil && entryKind(e).Type() == TypeModule {
		adjust = db.ks.Codecs[string(m.header().name())].Copy
	}
	if adjust == nil {
		db.Copy(from, dst, to)
		return nil
	}
	copied, expire, dirty := m.Clone(), entryExpire(e), db.ks.stats.Dirty
	if err := adjust(copied, nil); err != nil {
		return err
	}
	if old := dst.find(to); old != nil {
		dst.remove(to, old)
	}
	dst.SetModule(to, copied)
	if expire != NoTTL {
		dst.SetExpire(to, expire)
	}
	db.ks.stats.Dirty = dirty + 1
	return nil
}

type codecError struct {
	typeName string
	err      error
}

func (e codecError) Error() string {
	return fmt.Sprintf("Bad data format for %s: %v", e.typeName, e.err)
}
func (codecError) Is(target error) bool { return target == rdb.ErrFormat }

func (c ModuleCodecs) loadRaw(d rdb.ModuleData, yield func(bytes int)) (*ModuleValue, error) {
	if d.Version != 0 || len(d.Fields)%2 == 0 || !typeHeader(d.Fields[0].String).valid() {
		return nil, rdb.ErrFormat
	}
	t := typeHeader(d.Fields[0].String).decode()
	m := NewModuleValue(t)
	for f := d.Fields[1:]; len(f) > 0; f = f[2:] {
		if f[0].Tag != rdb.IntField || f[0].Int > mapRecord+uint64(LastTable) || f[1].Tag != rdb.StringField ||
			len(f[1].String) > MaxModuleBuffer {
			return nil, rdb.ErrFormat
		}
		yield(len(f[1].String))
		switch id, b := f[0].Int, f[1].String; {
		case id < mapRecord:
			m.o.fill(uint32(id), b)
		case packedMap(b).valid(MapID(id - mapRecord)):
			m.o.unpack(MapID(id-mapRecord), b)
		default:
			return nil, rdb.ErrFormat
		}
	}
	if c[t.Name].Exclusive && (t.Name != arrayType || t.Version == arrayVersion) {
		return nil, fmt.Errorf("a value of type %s must come in that type's format", t.Name)
	}
	return m, nil
}

// WrittenAs returns the type of a module's value, if its payload has evald's own form of it. It does not build the value.
func WrittenAs(payload []byte) (t rdb.TypeVersion, ok bool) {
	if own, found := rdb.AttributesOf(payload).Get(attribute.ModuleParts); found && !OnlyEvaldReads(payload) {
		payload = own
	}
	if !OnlyEvaldReads(payload) {
		return t, false
	}
	v, err := rdb.DecodeLazily(payload, nil, noYield)
	if err != nil {
		return t, false
	}
	first, _ := v.Module.Reader().Next()
	if h := typeHeader(first.String); h.valid() {
		return rdb.TypeVersion{Name: string(h.name()), Version: h.version()}, true
	}
	return t, false
}

// OnlyEvaldReads reports whether a DUMP payload is a module's value in evald's own format.
func OnlyEvaldReads(payload []byte) bool {
	return bytes.HasPrefix(payload, rawPrefix)
}

// rawPrefix is the RDB type and the module's id.
var rawPrefix = new(rdb.Writer).Module(rdb.ModuleData{Name: rawModuleType})[:10]
