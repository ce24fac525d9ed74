// Package rdb reads and writes Redis's serialisation: of single values (DUMP, RESTORE), of function
// libraries, and of the files that hold them.
//
// A payload is a type byte, the value, a version (uint16 LE) and a CRC64 of all that. Writer makes payloads
// of version 10, which Redis 7.0 reads. Hashes with field expiry need version 12 (Redis 7.4), and streams
// with released entries or producers version 14 (Redis 8.8). Writer.Convert translates between Redis and Valkey.
//
// Decode reads Redis's versions up to 15 and Valkey's 80, and of newer ones the types that those have: both projects give a changed
// layout a new type number. It takes untrusted bytes, and checks all that it returns. It
// allocates in proportion to the bytes at hand, never to a length that they announce. FileReader and
// FileWriter pass payloads on without decoding them.
package rdb

import (
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/internal/kernel"
)

const (
	writeVersion      = 10 // Redis 7.0
	writeVersionField = 12 // Redis 7.4, for hashes with field expiry
	maxVersion        = 15 // Redis 8.10
	maxFieldExpiry    = 1<<48 - 1
	footerSize        = 10
)

// Value types.
const (
	typeString            = 0
	typeList              = 1
	typeSet               = 2
	typeZSet              = 3
	typeHash              = 4
	typeZSet2             = 5
	typeHashZipmap        = 9
	typeListZiplist       = 10
	typeSetIntset         = 11
	typeZSetZiplist       = 12
	typeHashZiplist       = 13
	typeListQuicklist     = 14
	typeStreamListpacks   = 15
	typeHashListpack      = 16
	typeZSetListpack      = 17
	typeListQuicklist2    = 18
	typeStreamListpacks2  = 19
	typeSetListpack       = 20
	typeStreamListpacks3  = 21
	typeHashMetadataPre   = 22
	typeHashListpackExPre = 23
	typeHashMetadata      = 24
	typeHashListpackEx    = 25
	typeStreamListpacks4  = 26 // adds idempotent producers
	typeStreamListpacks5  = 27 // adds released entries
	typeArray             = 28

	opKeyMeta   = 243 // in Valkey: a slot import
	opFunction2 = 245
)

// Lengths and string encodings: the top two bits of a length's first byte.
const (
	len6    = 0
	len14   = 1
	len32   = 0x80
	len64   = 0x81
	encoded = 3

	encInt8  = 0
	encInt16 = 1
	encInt32 = 2
	encLZF   = 3

	nodePlain  = 1
	nodePacked = 2
)

var (
	// ErrFooter says that a payload's checksum is wrong, or that it has an encoding of a newer version.
	ErrFooter = errors.New("rdb: version or checksum of the payload is wrong")
	// ErrFormat says that a payload's value is corrupt, empty or of an unknown type.
	ErrFormat = errors.New("rdb: bad data format")
)

// Kind is a type of value.
type Kind uint8

// Kinds of values.
const (
	String Kind = iota
	List
	Set
	ZSet
	Hash
	Stream
	Module
)

// Value is a decoded value. Which field is used depends on Kind. Slices may alias the payload.
type Value struct {
	Kind    Kind
	String  []byte
	Items   [][]byte // list elements in order, or set members, each once
	Members []Member
	Fields  []Field
	Stream  *stream.Stream
	Module  *ModuleData
	Loaded  any // Module as the engine holds it: see engine.ModuleCodecs.Decode

	Attributes Attributes
	Written    TypeVersion // of Loaded, before any callback has upgraded it

	nodes  []listNode // see DecodePacked
	packed int        // items in nodes
}

// Member is a sorted set's member; each occurs once and no score is NaN.
type Member struct {
	Name  []byte
	Score float64
}

// Field is a hash's field; each occurs once. ExpireAt is in unix milliseconds, 0 for never.
type Field struct {
	Name, Value []byte
	ExpireAt    int64
}

// crc has the polynomial of Jones.
var crc = kernel.NewCRC64(0x95ac9329ac4bc9b5)

func checksum(b []byte) uint64 { return crc.Update(0, b) }

// appendFooter appends the version and the checksum.
func appendFooter(b []byte, version uint16) []byte {
	b = binary.LittleEndian.AppendUint16(b, version)
	return binary.LittleEndian.AppendUint64(b, checksum(b))
}

// Intact reports whether a payload's checksum is right.
func Intact(payload []byte) bool {
	_, err := body(payload)
	return err == nil
}

// body checks a payload's footer and returns the bytes before it.
func body(payload []byte) ([]byte, error) {
	n := len(payload) - footerSize
	if n < 0 {
		return nil, ErrFooter
	}
	// Redis 8.10 replicates HIMPORT SET as a RESTORE without a checksum.
	sum := binary.LittleEndian.Uint64(payload[n+2:])
	if omitted := sum == 0 && carriesTemplate(payload[0]); !omitted && sum != checksum(payload[:n+2]) {
		return nil, ErrFooter
	}
	return payload[:n:n], nil
}
