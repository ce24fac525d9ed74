package rdb

// This file reads RDB files as a stream. It finds keys and values and returns them as DUMP payloads,
// without decoding the values.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/bigcopy"
)

// The magic, the opcodes and the types of modules in a file.
const (
	fileMagic       = "REDIS"
	compressedMagic = "VCS" // the envelope of Valkey 9.2

	typeModulePre = 6
	typeModule    = 7

	firstOpcode    = 224 // types count up from 0, and opcodes down from 255
	opSlotInfo     = 244
	opFunctionPre  = 246
	opModuleAux    = 247
	opIdle         = 248
	opFreq         = 249
	opAux          = 250
	opResizeDB     = 251
	opExpireMillis = 252
	opExpireSecs   = 253
	opSelectDB     = 254
	opEOF          = 255
)

// maxItem limits the bytes of one key or value, which are held in memory.
const maxItem = 4 << 30

// Entry is one key of a file, one function library, the rows of all libraries, or one hidden record.
type Entry struct {
	Function bool   // a library or rows: only Payload counts, for FUNCTION RESTORE
	Record   bool   // see RecordsDB
	DB       int    // the key's database
	Key      []byte // valid until the next call of Next
	Payload  []byte // for RESTORE; valid until the next call of Next
	ExpireAt int64  // unix milliseconds, 0 for never
	Idle     int64  // seconds since the last access, -1 if not known
	Freq     int    // access frequency as OBJECT FREQ has it, -1 if not known
}

// FileReader reads a file of Redis or Valkey from untrusted bytes. It holds the hash templates and one entry. It
// allocates in proportion to the bytes that it has read, never to a length that the file announces. It
// skips the auxiliary data of modules. It also returns values that Decode refuses with an UnsupportedError.
type FileReader struct {
	// Preamble allows other data to follow, as in an append-only file. After io.EOF it starts at Offset.
	Preamble bool

	templates  map[uint64]template
	attributes Attributes // of the next key
	measures   bool       // only the end of a value is wanted, and buf has all of it

	aux     map[string]string
	skipped Skipped
	src     io.Reader
	buf     []byte // unread is buf[pos:]
	pos     int
	summed  int    // sum includes buf[:summed]
	sum     uint64 // the checksum so far
	base    int64  // place of buf[0] in the file
	version int
	db      int
	item    []byte // key and value in the form of the file
	key     []byte // the key's name
	err     error  // the first error
}

// NewFileReader reads a file from its start.
func NewFileReader(r io.Reader) *FileReader {
	return &FileReader{src: r, buf: make([]byte, 0, 256<<10), aux: map[string]string{}, templates: map[uint64]template{}}
}

// Offset returns how many bytes of the file have been read.
func (f *FileReader) Offset() int64 { return f.base + int64(f.pos) }

// Dialect returns the file's dialect, once Next has been called.
func (f *FileReader) Dialect() Dialect { return dialectOf(f.version) }

// Next returns the next entry. After the last one it returns io.EOF if the file's checksum is right.
func (f *FileReader) Next() (Entry, error) {
	if f.version == 0 && f.err == nil {
		f.header()
	}
	e := Entry{Idle: -1, Freq: -1}
	for f.err == nil {
		f.item = f.item[:0]
		switch op := f.byte(); op {
		case opAux:
			if f.readAux(&e) {
				return e, f.err
			}
		case opTemplate:
			if f.version < int(typeVersion(typeTemplateArray)) || f.Dialect() == Valkey {
				f.fail(fmt.Sprintf("unknown type or opcode %d", op))
			}
			f.readTemplate()
		case opSelectDB:
			f.selectDB()
		case opResizeDB:
			f.skipLengths(2)
		case opSlotInfo:
			f.skipLengths(3)
		case opExpireSecs:
			e.ExpireAt = expiry(int64(int32(f.little(4))) * 1000)
		case opExpireMillis:
			e.ExpireAt = expiry(int64(f.little(8)))
		case opIdle:
			e.Idle = int64(min(f.length(), 1<<40))
		case opFreq:
			e.Freq = int(f.byte())
		case opModuleAux:
			name, _ := moduleType(f.length())
			f.skipped = f.skipped.Add(name)
			f.skipLengths(2) // when the module loads the data
			f.moduleFields(false)
		case opKeyMeta:
			e.DB = f.db
			f.keyWithMetadata(&e)
			return e, f.err
		case opFunction2:
			f.string() // appended to the opcode, which f.byte has put into the item
			e.Function, e.Payload = true, f.seal(f.item, writeVersion)
			return e, f.err
		case opFunctionPre:
			f.fail("function libraries of a release candidate of Redis 7.0 cannot be read")
		case opEOF:
			f.end()
		default:
			e.DB = f.db
			f.entry(&e, op)
			return e, f.err
		}
	}
	return Entry{}, f.err
}

// expiry returns 1 for a time of 0: the epoch is long past, but 0 would mean no expiry.
func expiry(at int64) int64 {
	if at == 0 {
		return 1
	}
	return at
}

// entry reads a key and its value.
func (f *FileReader) entry(e *Entry, kind byte) {
	if kind >= firstOpcode {
		f.failUnknown(fmt.Sprintf("unknown type or opcode %d", kind))
	}
	f.item = f.item[:0]
	f.string()
	if f.err != nil {
		return
	}
	d := decoder{rest: f.item}
	key := d.string()
	if d.bad {
		f.fail("a key's name is corrupt")
		return
	}
	f.key = append(f.key[:0], key...) // it may alias the item
	if what := reassignedType(kind, f.version); what != "" {
		// This package does not know the layout, so it cannot skip the value.
		f.failUnknown("key " + shortQuote(f.key) + ": " + UnsupportedError{what}.Error())
		return
	}
	f.item = append(f.item[:0], kind)
	if f.value(kind); f.err != nil && isNewer(f.version) && !errors.Is(f.err, ErrFooter) { // it may be a new encoding within a known type
		f.err = fmt.Errorf("key %s, RDB type %d: %w", shortQuote(f.key), kind, f.err)
	}
	if takesAttributes(kind) {
		f.item = bigcopy.Append(f.item, f.attributes)
	}
	e.Key, e.Payload = f.key, f.seal(f.item, f.Dialect().version(f.item[0])) // resolving a template changes the type
}

// typeVersion returns the first version that has the type. Every server that can read the value accepts a
// payload of that version.
func typeVersion(kind byte) uint16 {
	switch {
	case kind >= typeTemplateListpack:
		return 15
	case kind >= typeStreamListpacks5:
		return 14
	case kind == typeStreamListpacks4:
		return 13
	case kind >= typeHashMetadataPre:
		return 12
	case kind >= typeSetListpack:
		return 11
	case kind >= typeHashListpack:
		return 10
	case kind == typeStreamListpacks:
		return 9
	case kind == typeZSet2, kind == typeModule:
		return 8
	case kind == typeListQuicklist:
		return 7
	}
	return 6
}

// seal turns the item into a payload.
func (f *FileReader) seal(item []byte, version uint16) []byte {
	if f.err != nil {
		return nil
	}
	f.item = appendFooter(item, version)
	return f.item
}

func (f *FileReader) header() {
	f.raw(uint64(len(fileMagic) + 4))
	if f.err != nil && !errors.Is(f.err, errTruncated) {
		return
	}
	digits, redis := strings.CutPrefix(string(f.item), fileMagic)
	valkey := false
	if !redis {
		digits, valkey = strings.CutPrefix(digits, valkeyMagic)
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	f.version = int(version)
	switch {
	case strings.HasPrefix(digits, compressedMagic):
		f.err = errors.New("rdb: Valkey has compressed the whole file: CONFIG SET rdbcompression yes there, and save again")
	case f.err != nil || err != nil || !redis && !valkey:
		f.err = errors.New("rdb: not an RDB file")
	case redis && version >= valkeyVersion: // such a number would mean Valkey's types
		f.err = VersionError{f.version}
	case version == 0 || valkey && version < valkeyVersion:
		f.err = fmt.Errorf("rdb: the file has version %d, which does not exist", version)
	}
}

func (f *FileReader) selectDB() {
	n := f.length()
	if n > 1<<31 {
		f.fail("the number of a database is corrupt")
		return
	}
	f.db = int(n)
}

// end checks the end of the file: its checksum, 0 for none, and that nothing follows.
func (f *FileReader) end() {
	if f.version >= 5 {
		f.addSum()
		sum := f.sum
		if stored := f.little(8); f.err == nil && stored != 0 && stored != sum {
			f.err = errors.New("rdb: the checksum of the file is wrong")
		}
	}
	if f.err == nil && f.Preamble {
		f.err = io.EOF
	}
	if f.err != nil {
		return
	}
	switch err := f.fill(); {
	case err == nil && f.pos < len(f.buf):
		f.fail("trailing data, as in an append-only file with an RDB preamble")
	case err != nil && err != io.EOF:
		f.err = err
	default:
		f.err = io.EOF
	}
}

// value reads a value of the type into the item.
func (f *FileReader) value(kind byte) {
	if kind >= firstDivergentType && f.Dialect() == Valkey {
		if kind != typeValkeyHash {
			f.unknownType(kind)
		}
		f.each(func() { f.strings(2); f.raw(8) })
		return
	}
	switch kind {
	case typeString, typeHashZipmap, typeListZiplist, typeSetIntset, typeZSetZiplist, typeHashZiplist, typeHashListpack,
		typeZSetListpack, typeSetListpack, typeHashListpackExPre:
		f.string()
	case typeHashListpackEx:
		f.raw(8)
		f.string()
	case typeList, typeSet, typeListQuicklist:
		f.each(f.string)
	case typeHash:
		f.each(func() { f.strings(2) })
	case typeZSet:
		f.each(func() { f.string(); f.oldDouble() })
	case typeZSet2:
		f.each(func() { f.string(); f.raw(8) })
	case typeListQuicklist2:
		f.each(func() { f.length(); f.string() })
	case typeHashMetadata:
		f.raw(8)
		fallthrough
	case typeHashMetadataPre:
		f.each(func() { f.length(); f.strings(2) })
	case typeStreamListpacks, typeStreamListpacks2, typeStreamListpacks3, typeStreamListpacks4, typeStreamListpacks5:
		f.stream(kind)
	case typeTemplateListpack, typeTemplateArray:
		f.templateHash(kind)
	case typeTemplateListpackRef:
		f.templateListpackRef()
	case typeTemplateArrayRef:
		f.templateArrayRef()
	case typeArray:
		f.array()
	case typeModule:
		f.length()
		f.moduleFields(true)
	case typeModulePre: // its fields have no tags, so its end cannot be found
		f.fail("the value of key " + shortQuote(f.key) + " belongs to a module")
	default:
		f.unknownType(kind)
	}
}

func (f *FileReader) stream(kind byte) {
	f.each(func() { f.strings(2) })
	f.lengths(3) // number of entries, last ID
	if kind != typeStreamListpacks {
		f.lengths(5) // first ID, greatest deleted ID, entries added
	}
	f.each(func() { // groups
		f.string()
		f.lengths(2)
		if kind != typeStreamListpacks {
			f.length()
		}
		f.each(func() { f.raw(16 + 8); f.length() })
		f.each(func() { // consumers
			f.string()
			f.raw(8)
			if kind >= typeStreamListpacks3 {
				f.raw(8)
			}
			f.each(func() { f.raw(16) })
		})
		if kind == typeStreamListpacks5 {
			f.each(func() { f.raw(16) }) // released entries
		}
	})
	if kind >= typeStreamListpacks4 {
		f.lengths(2)
		f.each(func() { // idempotent producers
			f.string()
			f.each(func() { f.string(); f.lengths(2) })
		})
		f.lengths(2)
	}
}

// each reads a count and calls read that many times. If the count is too large, reading stops at the end of
// the file.
func (f *FileReader) each(read func()) {
	for n := f.length(); n > 0 && f.err == nil; n-- {
		read()
	}
}

func (f *FileReader) strings(n int) {
	for range n {
		f.string()
	}
}

func (f *FileReader) lengths(n int) {
	for range n {
		f.length()
	}
}

// skipLengths reads fields that are not needed. The item does not grow.
func (f *FileReader) skipLengths(n int) {
	f.lengths(n)
	f.item = f.item[:0]
}

// string reads an encoded string into the item.
func (f *FileReader) string() {
	n, special := f.lengthOrEncoding()
	if !special {
		f.raw(n)
		return
	}
	switch n {
	case encInt8:
		f.raw(1)
	case encInt16:
		f.raw(2)
	case encInt32:
		f.raw(4)
	case encLZF:
		packed := f.length()
		f.length()
		f.raw(packed)
	default:
		f.fail("unknown encoding of a string")
	}
}

func (f *FileReader) oldDouble() {
	if n := f.byte(); n < 253 {
		f.raw(uint64(n))
	}
}

func (f *FileReader) length() uint64 {
	n, special := f.lengthOrEncoding()
	if special {
		f.fail("a length is corrupt")
		return 0
	}
	return n
}

func (f *FileReader) lengthOrEncoding() (n uint64, special bool) {
	switch c := f.byte(); {
	case c>>6 == encoded:
		return uint64(c & 0x3F), true
	case c>>6 == len6:
		return uint64(c), false
	case c>>6 == len14:
		return uint64(c&0x3F)<<8 | uint64(f.byte()), false
	case c == len32:
		if b := f.raw(4); b != nil {
			return uint64(binary.BigEndian.Uint32(b)), false
		}
	case c == len64:
		if b := f.raw(8); b != nil {
			return binary.BigEndian.Uint64(b), false
		}
	default:
		f.fail("a length is corrupt")
	}
	return 0, false
}

func (f *FileReader) byte() byte {
	if f.pos < len(f.buf) && f.err == nil && len(f.item) < cap(f.item) {
		c := f.buf[f.pos]
		f.item, f.pos = append(f.item, c), f.pos+1
		return c
	}
	if b := f.raw(1); b != nil {
		return b[0]
	}
	return 0
}

func (f *FileReader) little(n int) (v uint64) {
	for i, c := range f.raw(uint64(n)) {
		v |= uint64(c) << (8 * i)
	}
	return v
}

// raw appends the next n bytes to the item and returns them, nil after an error.
func (f *FileReader) raw(n uint64) []byte {
	if f.measures && f.err == nil && n <= uint64(len(f.buf)-f.pos) {
		f.pos += int(n)
		return f.buf[f.pos-int(n) : f.pos]
	}
	start := len(f.item)
	if n > maxItem-uint64(min(start, maxItem)) {
		f.fail("a key or value has more than 4 GB")
	}
	for n > 0 && f.err == nil {
		if f.pos == len(f.buf) {
			if err := f.fill(); err != nil {
				f.err = err
				if err == io.EOF {
					f.err = fmt.Errorf("%w after %d bytes", errTruncated, f.Offset())
				}
				break
			}
		}
		part := f.buf[f.pos:min(len(f.buf), f.pos+int(min(n, uint64(cap(f.buf)))))]
		if len(part) > cap(f.item)-len(f.item) {
			f.grow(len(part))
		}
		f.item = append(f.item, part...)
		f.pos += len(part)
		n -= uint64(len(part))
	}
	if f.err != nil {
		return nil
	}
	return f.item[start:]
}

// grow makes room for n more bytes of the item. Its length is not announced, so a large one is copied at each step. The steps are
// larger if the size of the file bounds them.
func (f *FileReader) grow(n int) {
	if file, ok := f.src.(*io.SectionReader); ok && file.Size() < math.MaxInt64 {
		n = max(n, int(min(7*int64(len(f.item)), file.Size()-f.Offset(), maxItem)))
	}
	f.item = bigcopy.Grow(f.item, n)
}

var errTruncated = errors.New("rdb: the file is truncated")

// fill reads the next part of the file when buf is used up. It returns io.EOF if there is none.
func (f *FileReader) fill() error {
	if f.pos < len(f.buf) {
		return nil
	}
	f.addSum()
	f.base += int64(f.pos)
	f.pos, f.summed = 0, 0
	n, err := io.ReadAtLeast(f.src, f.buf[:cap(f.buf)], 1)
	f.buf = f.buf[:n]
	switch {
	case n > 0:
		return nil
	case err == io.EOF:
		return io.EOF
	}
	return fmt.Errorf("rdb: read: %w", err)
}

// addSum adds to the checksum the bytes that have been read since its last call.
func (f *FileReader) addSum() {
	f.sum = crc.Update(f.sum, f.buf[f.summed:f.pos])
	f.summed = f.pos
}

// fail records the first error, with its place.
func (f *FileReader) fail(what string) {
	if f.err == nil {
		f.err = fmt.Errorf("rdb: byte %d: %s", f.Offset(), what)
	}
}

// shortQuote quotes the start of a name.
func shortQuote(b []byte) string {
	const most = 64
	if len(b) > most {
		return fmt.Sprintf("%q...", b[:most])
	}
	return fmt.Sprintf("%q", b)
}
