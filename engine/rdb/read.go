package rdb

// This file reads payloads, which are untrusted bytes.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"math/bits"
	"strconv"

	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/stream"
)

// Decode reads the payload of a value. The error is ErrFooter, ErrFormat, a VersionError or an UnsupportedError.
func Decode(payload []byte) (Value, error) {
	v, err := DecodePacked(payload)
	v.unpack()
	return v, err
}

// DecodePacked is Decode, but a list's items may be missing from Items: EachItem visits them. That saves a slice for each.
func DecodePacked(payload []byte) (Value, error) { return DecodeWithin(payload, nil) }

// ErrTooLarge says that a value does not fit the memory that the caller of DecodeWithin allows.
var ErrTooLarge = errors.New("rdb: the value is too large")

// DecodeWithin is DecodePacked, but before it expands a compressed string it asks fits about the bytes of all so far.
// fits may be nil.
func DecodeWithin(payload []byte, fits func(bytes int64) bool) (Value, error) {
	return DecodeLazily(payload, fits, nil)
}

// DecodeLazily is DecodeWithin, but unless yield is nil it leaves a module's fields in the payload, for ModuleData.Reader. It calls
// yield for each of them.
func DecodeLazily(payload []byte, fits func(bytes int64) bool, yield func(bytes int)) (Value, error) {
	b, err := body(payload)
	if err != nil {
		return Value{}, err
	}
	if len(b) == 0 {
		return Value{}, ErrFormat
	}
	if what := reassignedType(b[0], PayloadVersion(payload)); what != "" {
		return Value{}, UnsupportedError{what}
	}
	r := &decoder{rest: b[1:], fits: fits, yield: yield}
	var v Value
	if b[0] >= firstDivergentType && dialectOf(PayloadVersion(payload)) == Valkey {
		v = r.valkeyValue(b[0])
	} else {
		v = r.value(b[0])
	}
	if r.tooLarge {
		return Value{}, ErrTooLarge
	}
	if version := PayloadVersion(payload); r.bad && r.unsupported == "" && isNewer(version) {
		return Value{}, fmt.Errorf("an encoding of RDB type %d is unknown: %w", b[0], VersionError{version})
	}
	if r.unsupported != "" {
		return Value{}, UnsupportedError{r.unsupported}
	}
	if r.bad {
		return Value{}, ErrFormat
	}
	if v.Attributes, err = decodeAttributes(r.rest); err != nil { // other bytes behind the value are ignored, as in Redis
		return Value{}, err
	}
	return v, nil
}

// DecodeString returns the value of an intact payload of a string. It does no work for another type.
func DecodeString(payload []byte) (Value, bool) {
	if len(payload) == 0 || payload[0] != typeString {
		return Value{}, false
	}
	v, err := DecodePacked(payload)
	return v, err == nil
}

// decoder consumes a payload's body. After an error it is bad and returns zero values.
type decoder struct {
	fits     func(bytes int64) bool // see DecodeWithin
	expanded int64
	tooLarge bool
	yield    func(bytes int) // see DecodeLazily
	measures bool            // compressed strings are only counted in expanded

	rest   []byte
	bad    bool
	digits []byte // texts of numbers

	unsupported string // see refuse
}

func (r *decoder) fail() { r.bad, r.rest = true, nil }

// take returns the next n bytes.
func (r *decoder) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *decoder) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *decoder) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// header reads a length. If special is set, n is the encoding of a string.
func (r *decoder) header() (n uint64, special bool) {
	switch c := r.byte(); {
	case c>>6 == encoded:
		return uint64(c & 0x3F), true
	case c>>6 == len6:
		return uint64(c), false
	case c>>6 == len14:
		return uint64(c&0x3F)<<8 | uint64(r.byte()), false
	case c == len32:
		if b := r.take(4); b != nil {
			return uint64(binary.BigEndian.Uint32(b)), false
		}
	case c == len64:
		if b := r.take(8); b != nil {
			return binary.BigEndian.Uint64(b), false
		}
	default:
		r.fail()
	}
	return 0, false
}

func (r *decoder) length() uint64 {
	n, special := r.header()
	if special {
		r.fail()
		return 0
	}
	return n
}

// count reads a number of elements of at least size bytes each. It fails if the rest cannot hold so many.
func (r *decoder) count(size int) int {
	n := r.length()
	if n > uint64(len(r.rest)/size) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *decoder) string() []byte {
	n, special := r.header()
	if !special {
		return r.take(n)
	}
	switch n {
	case encInt8:
		return r.int(int64(int8(r.byte())))
	case encInt16:
		if b := r.take(2); b != nil {
			return r.int(int64(int16(binary.LittleEndian.Uint16(b))))
		}
	case encInt32:
		if b := r.take(4); b != nil {
			return r.int(int64(int32(binary.LittleEndian.Uint32(b))))
		}
	case encLZF:
		packed, size := r.length(), r.length()
		source := r.take(packed)
		if r.expanded += int64(min(size, lzfMaxRatio*uint64(len(source)))); r.fits != nil && !r.bad && !r.fits(r.expanded) {
			r.tooLarge = true
			r.fail()
			return nil
		}
		if r.measures {
			return nil
		}
		text, ok := decompress(source, size)
		if r.bad || !ok {
			r.fail()
			return nil
		}
		return text
	default:
		r.fail()
	}
	return nil
}

// oldDouble reads the text form of a score: a length byte, where the largest values stand for NaN and the
// infinities.
func (r *decoder) oldDouble() float64 {
	switch n := r.byte(); n {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		return r.parseScore(r.take(uint64(n)))
	}
}

func (r *decoder) parseScore(text []byte) float64 {
	if n, ok := decimal.ParseInt(text); ok {
		return float64(n)
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		r.fail()
	}
	return f
}

// value reads a value of the type.
func (r *decoder) value(kind byte) Value {
	switch kind {
	case typeString:
		return Value{Kind: String, String: r.string()}
	case typeList:
		return r.list(r.strings())
	case typeListQuicklist:
		return r.list(r.quicklist())
	case typeListQuicklist2:
		return r.packedList()
	case typeListZiplist:
		return r.list(r.ziplist(r.string()))
	case typeSet:
		return r.set(r.strings())
	case typeSetListpack:
		return r.set(r.listpack(r.string()))
	case typeSetIntset:
		return r.set(r.intset(r.string()))
	case typeZSet, typeZSet2:
		return r.zset(r.members(kind == typeZSet2))
	case typeZSetZiplist:
		return r.zset(r.memberPairs(r.ziplist(r.string())))
	case typeZSetListpack:
		return r.zset(r.memberPairs(r.listpack(r.string())))
	case typeHash:
		return r.hash(r.fields())
	case typeHashZipmap:
		return r.hash(r.fieldPairs(r.zipmap(r.string())))
	case typeHashZiplist:
		return r.hash(r.fieldPairs(r.ziplist(r.string())))
	case typeHashListpack:
		return r.hash(r.fieldPairs(r.listpack(r.string())))
	case typeHashMetadata, typeHashMetadataPre:
		return r.hash(r.expiringFields(kind == typeHashMetadata))
	case typeHashListpackEx, typeHashListpackExPre:
		if kind == typeHashListpackEx {
			r.uint64() // the earliest expiry, which the fields repeat
		}
		return r.hash(r.fieldTriples(r.listpack(r.string())))
	case typeStreamListpacks, typeStreamListpacks2, typeStreamListpacks3, typeStreamListpacks4, typeStreamListpacks5:
		return Value{Kind: Stream, Stream: r.stream(kind)}
	case typeModule, typeArray:
		return r.module(kind)
	case typeTemplateListpack, typeTemplateArray:
		return r.templateHash(kind)
	case opKeyMeta:
		return r.refuse("a key with module metadata")
	}
	r.fail()
	return Value{}
}

// strings reads a count and that many strings.
func (r *decoder) strings() [][]byte {
	items := make([][]byte, 0, r.count(1))
	for range cap(items) {
		items = append(items, r.string())
	}
	return items
}

func (r *decoder) list(items [][]byte) Value {
	if len(items) == 0 {
		r.fail()
	}
	return Value{Kind: List, Items: items}
}

func (r *decoder) set(items [][]byte) Value {
	r.unique(len(items), func(i int) []byte { return items[i] })
	return Value{Kind: Set, Items: items}
}

func (r *decoder) zset(members []Member) Value {
	r.unique(len(members), func(i int) []byte { return members[i].Name })
	for _, m := range members {
		if math.IsNaN(m.Score) {
			r.fail()
		}
	}
	return Value{Kind: ZSet, Members: members}
}

func (r *decoder) hash(fields []Field) Value {
	r.unique(len(fields), func(i int) []byte { return fields[i].Name })
	return Value{Kind: Hash, Fields: fields}
}

// unique checks that there are names and that no two are the same.
func (r *decoder) unique(n int, name func(int) []byte) {
	if r.bad || n == 0 {
		r.fail()
		return
	}
	// An open-addressing table without pointers. A slot has the upper bits of a name's hash, and its number from 1.
	table, seed := make([]uint64, 1<<bits.Len(uint(n+n/2))), maphash.MakeSeed()
	mask := uint64(len(table) - 1)
	var hashes [64]uint64 // computed ahead, so that the cache misses in the table overlap
	for first := 0; first < n; first += len(hashes) {
		group := hashes[:min(len(hashes), n-first)]
		for i := range group {
			group[i] = maphash.Bytes(seed, name(first+i))
		}
		for i, h := range group {
			at := h & mask
			for ; table[at] != 0; at = (at + 1) & mask {
				if table[at]&^mask == h&^mask && bytes.Equal(name(int(table[at]&mask)-1), name(first+i)) {
					r.fail()
					return
				}
			}
			table[at] = h&^mask | uint64(first+i+1)
		}
	}
}

// quicklist reads the nodes of a list of ziplists.
func (r *decoder) quicklist() (items [][]byte) {
	for n := r.count(1); n > 0 && !r.bad; n-- {
		node := r.string()
		if len(node) == 0 {
			r.fail()
			break
		}
		items = append(items, r.ziplist(node)...)
	}
	return items
}

func (r *decoder) members(binaryScores bool) []Member {
	members := make([]Member, 0, r.count(2))
	for range cap(members) {
		m := Member{Name: r.string()}
		if binaryScores {
			m.Score = math.Float64frombits(r.uint64())
		} else {
			m.Score = r.oldDouble()
		}
		if r.bad {
			return nil
		}
		members = append(members, m)
	}
	return members
}

func (r *decoder) memberPairs(items [][]byte) []Member {
	if len(items)%2 != 0 {
		r.fail()
		return nil
	}
	members := make([]Member, 0, len(items)/2)
	for i := 0; i < len(items); i += 2 {
		members = append(members, Member{items[i], r.parseScore(items[i+1])})
	}
	return members
}

func (r *decoder) fields() []Field {
	fields := make([]Field, 0, r.count(2))
	for range cap(fields) {
		fields = append(fields, Field{Name: r.string(), Value: r.string()})
	}
	return fields
}

func (r *decoder) fieldPairs(items [][]byte) []Field {
	if len(items)%2 != 0 {
		r.fail()
		return nil
	}
	fields := make([]Field, 0, len(items)/2)
	for i := 0; i < len(items); i += 2 {
		fields = append(fields, Field{Name: items[i], Value: items[i+1]})
	}
	return fields
}

// expiringFields reads fields, each with its expiry in front. The expiry is relative to the earliest one
// and counts from 1. In early versions it is absolute.
func (r *decoder) expiringFields(relative bool) []Field {
	var earliest uint64
	if relative {
		earliest = r.uint64()
	}
	fields := make([]Field, 0, r.count(3))
	for range cap(fields) {
		at := r.length()
		if at != 0 && relative {
			at += earliest - 1
			if at < earliest {
				r.fail()
			}
		}
		fields = append(fields, Field{ExpireAt: r.expiry(at), Name: r.string(), Value: r.string()})
	}
	return fields
}

// expiry checks a time: Redis keeps the expiries of fields in 48 bits.
func (r *decoder) expiry(at uint64) int64 {
	if at > maxFieldExpiry {
		r.fail()
		return 0
	}
	return int64(at)
}

func (r *decoder) fieldTriples(items [][]byte) []Field {
	if len(items)%3 != 0 {
		r.fail()
		return nil
	}
	fields := make([]Field, 0, len(items)/3)
	for i := 0; i < len(items); i += 3 {
		at, err := strconv.ParseUint(string(items[i+2]), 10, 64)
		if err != nil {
			r.fail()
		}
		fields = append(fields, Field{items[i], items[i+1], r.expiry(at)})
	}
	return fields
}

// id reads a stream ID given as two lengths.
func (r *decoder) id() stream.ID {
	ms := r.length()
	return stream.ID{Ms: ms, Seq: r.length()}
}

// rawID reads a stream ID given as 16 bytes.
func (r *decoder) rawID() stream.ID {
	if b := r.take(stream.IDSize); b != nil {
		return stream.DecodeID(b)
	}
	return stream.ID{}
}
