package engine

// Module values: the data types that Lua libraries and Go packages define. The engine knows such a value only as a
// type, numbered byte buffers and numbered maps (module_map.go), so undo, recovery and followers need none of the module's code.
//
// A small value is inline: its type, then for each buffer in ascending order the id and length as uvarints, and the
// bytes. A value that outgrows this becomes a moduleObject and stays one.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"math/bits"
	"slices"
)

// Limits of module values.
const (
	MaxModuleBuffer   = math.MaxInt32 // bytes of one buffer
	MaxModuleTypeName = 32
	MaxModuleVersion  = 1023 // an RDB file has 10 bits for it

	minModulePage   = 64
	maxModulePage   = 4096
	maxInlineModule = 4096
)

// ModuleType is stored with every module value.
type ModuleType struct {
	Name    string // what TYPE replies
	Version int    // of the layout of the buffers
	// PageSize is a power of two from 64 to 4096. A value is inline up to 16 pages or 4 KB, whichever is less. It is also the
	// size of the rows of a value that was made before store format 12.
	PageSize int
}

// Valid reports whether values can have this type.
func (t ModuleType) Valid() bool {
	for _, c := range []byte(t.Name) {
		if lower := c | 0x20; (lower < 'a' || lower > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	for builtin := range TypeModule + 1 {
		if bytes.EqualFold([]byte(t.Name), []byte(builtin.String())) {
			return false
		}
	}
	return t.Name != "" && len(t.Name) <= MaxModuleTypeName && t.Version >= 0 && t.Version <= MaxModuleVersion &&
		t.PageSize >= minModulePage && t.PageSize <= maxModulePage && t.PageSize&(t.PageSize-1) == 0
}

// typeHeader begins with an encoded ModuleType: version u16, log2 of the page size u8, length of the name u8, name.
type typeHeader []byte

func (t ModuleType) appendHeader(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(t.Version))
	return append(append(dst, byte(bits.TrailingZeros(uint(t.PageSize))), byte(len(t.Name))), t.Name...)
}

func (h typeHeader) version() int   { return int(binary.BigEndian.Uint16(h)) }
func (h typeHeader) shift() int     { return int(h[2]) }
func (h typeHeader) pageSize() int  { return 1 << h[2] }
func (h typeHeader) size() int      { return 4 + int(h[3]) }
func (h typeHeader) name() []byte   { return h[4:h.size()] }
func (h typeHeader) maxInline() int { return min(16*h.pageSize(), maxInlineModule) }
func (h typeHeader) decode() ModuleType {
	return ModuleType{string(h.name()), h.version(), h.pageSize()}
}
func (h typeHeader) valid() bool { return len(h) >= 4 && len(h) >= h.size() && h.decode().Valid() }

var errModuleRow = errors.New("bad row of a module value")

func validInlineModule(b []byte) error {
	if !typeHeader(b).valid() {
		return errModuleRow
	}
	b = b[typeHeader(b).size():]
	for next := uint64(0); len(b) > 0; {
		id, i := binary.Uvarint(b)
		if i <= 0 || id < next || id == mapRecord+termsMap || id > mapRecord+uint64(LastTable) {
			return errModuleRow
		}
		n, j := binary.Uvarint(b[i:])
		if j <= 0 || n == 0 || n > uint64(len(b)-i-j) || id >= mapRecord && !packedMap(b[i+j:][:n]).valid(MapID(id-mapRecord)) {
			return errModuleRow
		}
		b, next = b[i+j+int(n):], id+1
	}
	return nil
}

// inlineRecord decodes the record at b[at:], whose buffer is b[from:to].
func inlineRecord(b []byte, at int) (id uint64, from, to int) {
	id, i := binary.Uvarint(b[at:])
	n, j := binary.Uvarint(b[at+i:])
	return id, at + i + j, at + i + j + int(n)
}

// inlineRecords iterates over the buffers and maps of an inline value.
func inlineRecords(b []byte) iter.Seq2[uint64, []byte] {
	return func(f func(uint64, []byte) bool) {
		for at := typeHeader(b).size(); at < len(b); {
			id, from, to := inlineRecord(b, at)
			if !f(id, b[from:to:to]) {
				return
			}
			at = to
		}
	}
}

func appendInlinePrefix(dst []byte, id uint64, n int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, id), uint64(n))
}

// findInline returns the record b[at:to] of a buffer b[from:to]. If there is none, all three are where it belongs.
func findInline(b []byte, id uint64) (at, from, to int) {
	for at = typeHeader(b).size(); at < len(b); at = to {
		var found uint64
		switch { // every access to a small value comes here
		case b[at]|b[at+1] < 0x80:
			found, from, to = uint64(b[at]), at+2, at+2+int(b[at+1])
		case b[at]|b[at+2] < 0x80:
			found, from, to = uint64(b[at]), at+3, at+3+int(b[at+1]&0x7f)+int(b[at+2])<<7
		default:
			found, from, to = inlineRecord(b, at)
		}
		if found == id {
			return at, from, to
		} else if found > id {
			break
		}
	}
	return at, at, at
}

// ModuleValue is an opened key of a module's type, or a value that has no key yet. Every buffer id has a buffer, at
// first an empty one, which costs nothing. The key remains when all buffers are empty.
//
// Slices that the methods return are valid until the value's next change. Once anything else may have changed the key,
// or a savepoint was set, call Refresh. The methods never yield; mutators can raise Conflict. The caller sends events.
type ModuleValue struct {
	v value
	o *moduleObject // nil: inline or absent

	// edited is the range that was touched last. Further changes in it need no touch while the undo scope lasts.
	edited struct {
		scope        uint64
		id, from, to uint32
	}
}

// Key returns the key that was opened, or nil for a value without one.
func (m *ModuleValue) Key() []byte { return m.v.key }

// NameKey sets what Key returns for a value that is in no keyspace, so that a codec can save it with its key's name.
func (m *ModuleValue) NameKey(key []byte) { m.v.key = key }

// NewModuleValue returns an empty value without a key, to be filled and passed to SetModule. t must be valid.
func NewModuleValue(t ModuleType) *ModuleValue {
	return &ModuleValue{o: newModuleObject(t.appendHeader(nil))}
}

// Module opens key, which must be absent or of the named type, for reading.
func (db *DB) Module(key []byte, typeName string) (ModuleValue, error) {
	m := db.moduleAt(key, db.findRead(key))
	return m, m.checkType(typeName)
}

// ModuleForUpdate is Module for a command that may change the key. It counts neither a hit nor a miss.
func (db *DB) ModuleForUpdate(key []byte, typeName string) (ModuleValue, error) {
	m := db.moduleAt(key, db.findWrite(key))
	return m, m.checkType(typeName)
}

// Open is Module or ModuleForUpdate without a copy of the result. After an error m is as it was.
func (m *ModuleValue) Open(db *DB, key []byte, typeName string, update bool) error {
	var e entry
	if update {
		e = db.findWrite(key)
	} else {
		e = db.findRead(key)
	}
	found := ModuleValue{o: db.moduleObject(e)}
	found.v.e = e
	if err := found.checkType(typeName); err != nil {
		return err
	}
	*m = ModuleValue{}
	m.v.db, m.v.key, m.v.e, m.o = db, key, e, found.o
	return nil
}

// Refresh looks the key up again, without noting an access.
func (m *ModuleValue) Refresh(typeName string) error {
	if db := m.v.db; db != nil {
		*m = db.moduleAt(m.v.key, db.find(m.v.key))
	}
	return m.checkType(typeName)
}

func (db *DB) moduleAt(key []byte, e entry) ModuleValue {
	return ModuleValue{v: value{db: db, key: key, e: e}, o: db.moduleObject(e)}
}

// moduleObject returns nil unless e, which may be nil, is a module's value that is not inline.
func (db *DB) moduleObject(e entry) *moduleObject {
	if e == nil || entryKind(e) != kindModuleBig {
		return nil
	}
	return db.ks.objects.at(entryObject(e)).v.(*moduleObject)
}

func (m *ModuleValue) checkType(name string) error {
	if e := m.v.e; e != nil && (entryKind(e).Type() != TypeModule || string(m.header().name()) != name) {
		return ErrWrongType
	}
	return nil
}

// TypeName returns what TYPE replies for key, whose type is t. It changes nothing, so Scan's callback may call it.
func (db *DB) TypeName(key []byte, t Type) string {
	if t != TypeModule {
		return t.String()
	}
	m := db.moduleAt(key, db.dict.Find(key))
	return string(m.header().name())
}

func (m *ModuleValue) header() typeHeader {
	if m.o != nil {
		return m.o.header
	}
	return m.v.inline()
}

// Exists reports whether there is a value. If not, only Create and Refresh may be called.
func (m *ModuleValue) Exists() bool { return m.v.e != nil || m.o != nil }

// Type returns the value's type.
func (m *ModuleValue) Type() ModuleType { return m.header().decode() }

// Version returns Type().Version without allocating.
func (m *ModuleValue) Version() int { return m.header().version() }

// Create makes the key an empty value of the valid type t. A previous value is dropped, but its expiry stays.
func (m *ModuleValue) Create(t ModuleType) {
	db := m.v.db
	if m.o != nil {
		m.v.e = db.change(m.v.e)
		db.ks.dropObject(entryObject(m.v.e))
		m.o = nil
	}
	m.count()
	m.v.setInline(kindModule, t.appendHeader(db.ks.scratch[:0]))
}

// SetModule stores m, which comes from NewModuleValue and must not be used again, under key, which must be absent.
// The store must be able to have its Format.
func (db *DB) SetModule(key []byte, m *ModuleValue) {
	db.ks.wantFormat = max(db.ks.wantFormat, m.Format())
	db.ks.stats.Dirty++
	if limit := m.o.header.maxInline(); m.o.bytes <= limit && m.o.maps[termsMap] == nil && m.o.deadline == 0 && !m.o.converting {
		b := append(db.ks.scratch[:0], m.o.header...)
		for id, buf := range m.Buffers() {
			b = append(appendInlinePrefix(b, uint64(id), len(buf)), buf...)
		}
		for id, x := range m.Maps() {
			x.pack(math.MaxInt, func(p packedMap) { b = append(appendInlinePrefix(b, mapRecord+uint64(id), len(p)), p...) })
		}
		if len(b) <= limit {
			(&value{db: db, key: key}).setInline(kindModule, b)
			return
		}
	}
	db.insertObject(key, kindModuleBig, m.o, NoTTL)
}

// Buffer returns a buffer for reading.
func (m *ModuleValue) Buffer(id uint32) []byte {
	if m.o != nil && int(id) < len(m.o.low) {
		return slices.Clip(m.o.low[id])
	}
	if m.o != nil {
		return slices.Clip(m.o.buffer(id))
	}
	b := m.v.inline()
	_, from, to := findInline(b, uint64(id))
	return b[from:to:to]
}

// Buffers iterates over the buffers that are not empty, by ascending id. The value must not change meanwhile.
func (m *ModuleValue) Buffers() iter.Seq2[uint32, []byte] {
	if m.o != nil {
		return m.o.each
	}
	b := m.v.inline()
	return func(f func(uint32, []byte) bool) {
		for id, buffer := range inlineRecords(b) {
			if id >= mapRecord || !f(uint32(id), buffer) {
				return
			}
		}
	}
}

// count counts all changes through one ModuleValue as one.
func (m *ModuleValue) count() {
	if !m.v.touched {
		m.v.db.ks.stats.Dirty++
	}
}

// touchKey records that the key is about to change.
func (m *ModuleValue) touchKey() {
	v := &m.v
	if m.o != nil {
		m.o.revision = 0
	}
	if v.touched || v.db == nil {
		return
	}
	if m.o == nil {
		v.e = v.db.change(v.e)
	} else {
		v.db.modified(v.key)
	}
	m.count()
	v.touched = true
}

// SetVersion changes the version, which must be valid.
func (m *ModuleValue) SetVersion(version int) {
	m.touchKey()
	if m.o != nil && m.v.db != nil {
		m.v.touch(nil)
	}
	binary.BigEndian.PutUint16(m.header(), uint16(version))
}

// Edit returns a whole buffer, in which the caller then changes the bytes from <= i < to. They must exist.
func (m *ModuleValue) Edit(id uint32, from, to int) []byte {
	m.touchKey()
	b := m.Buffer(id)
	if m.o != nil && m.v.db != nil && !m.isEdited(id, from, to) {
		m.touchPages(id, b, from, to)
	}
	return b
}

// Resize sets a buffer's length, up to MaxModuleBuffer. New bytes are zero. Length 0 deletes the buffer.
func (m *ModuleValue) Resize(id uint32, n int) {
	if n == len(m.Buffer(id)) {
		return
	}
	m.touchKey()
	if m.o == nil {
		if m.resizeInline(id, n) {
			return
		}
		m.promote()
	}
	old, before := m.o.buffers[id], m.o.memory()
	m.touchBuffer(id, old, min(n, len(old)), len(old), nil)
	m.o.resize(id, n)
	if db := m.v.db; db != nil {
		db.ks.objects.used += m.o.memory() - before
	}
}

// resizeInline returns false if the result would be too large.
func (m *ModuleValue) resizeInline(id uint32, n int) bool {
	old := m.v.inline()
	at, from, to := findInline(old, uint64(id))
	b := append(m.v.db.ks.scratch[:0], old[:at]...)
	if n > 0 {
		b = appendInlinePrefix(b, uint64(id), n)
	}
	if len(b)+n+len(old)-to > typeHeader(old).maxInline() {
		return false
	}
	kept := min(n, to-from)
	b = append(append(b, old[from:from+kept]...), make([]byte, n-kept)...)
	m.v.setInline(kindModule, append(b, old[to:]...))
	return true
}

// promote turns the inline value, which is touched already, into an object.
func (m *ModuleValue) promote() {
	db, o := m.v.db, m.clone()
	i := db.newObject(m.v.key, o)
	m.v.e = db.resize(m.v.e, kindModuleBig, 4, 0)
	binary.LittleEndian.PutUint32(entryValue(m.v.e), i)
	db.named(m.v.e)
	db.ks.record(touch{kind: touchWhole, obj: i, id: db.ks.objects.at(i).id})
	db.ks.unit.bytes += o.bytes + o.length()*rowOverhead
	m.o, o.scope = o, db.ks.undoScope()
}

// Size returns about how many bytes the value takes, in constant time.
func (m *ModuleValue) Size() int {
	if m.o != nil {
		return int(m.o.memory())
	}
	return m.v.size()
}

// Clone returns a copy without a key.
func (m *ModuleValue) Clone() *ModuleValue { return &ModuleValue{o: m.clone()} }

func (m *ModuleValue) clone() *moduleObject {
	h := m.header()
	o := newModuleObject(bytes.Clone(h[:h.size()]))
	if m.v.db != nil {
		o.hashKey = &m.v.db.ks.keys.tables
	}
	for id, b := range m.Buffers() {
		o.fill(id, b)
	}
	o.copyMaps(m)
	return o
}

// Write copies b, which must fit and must not lie in this value, into a buffer. It logs only the pages that differ.
func (m *ModuleValue) Write(id uint32, at int, b []byte) {
	m.touchKey()
	buf, page, end := m.Buffer(id), m.header().pageSize(), at+len(b)
	run := at // where the current run of differing pages begins
	flush := func(to int) {
		if run < to {
			copy(m.Edit(id, run, to)[run:to], b[run-at:])
		}
	}
	for from := at; from < end && m.o != nil; {
		to := min(from&^(page-1)+page, end)
		if bytes.Equal(buf[from:to], b[from-at:to-at]) {
			flush(from)
			run = to
		}
		from = to
	}
	flush(end)
}

// Set replaces a buffer by a copy of b, which must not lie in this value. It logs only the pages that differ.
func (m *ModuleValue) Set(id uint32, b []byte) {
	m.Resize(id, len(b))
	m.Write(id, 0, b)
}

// digest mixes the value into d, the same for both encodings.
func (m *ModuleValue) digest(d *ValueSum) {
	h := m.header()
	d.Mix(h[:h.size()])
	for id, b := range m.Buffers() {
		d.Mix(binary.BigEndian.AppendUint32(nil, id))
		d.Mix(b)
	}
	for id, x := range m.Maps() {
		x.Walk(0, false, func(key, value []byte) bool {
			d.Mix(appendEntrySub(nil, id, key))
			d.Mix(value)
			return true
		})
	}
}
