package wal

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// A record has a header of big-endian numbers, and then its data:
//
//	magic     u32
//	length    u32  of the data
//	checksum  u64  of everything behind it
//	number    u64  of the record
//	synced    u64  newest record known to be on disk when this one was written
//	first     u64  oldest record that was needed then
//	term      u64  \
//	index     u64   | of the record's owner
//	kind      u8    |
//	reserved  u8   /
//	group     u16  whose record it is, when several share the log
//
// The checksum is seeded with a number of the log's own. So neither a client's value nor another log's file can pass
// for a record.
const (
	recordMagic  = 0xe7a1d10e
	recordHeader = 60
)

// A Record is what the log keeps.
type Record struct {
	Kind        Kind
	Group       uint16
	Term, Index uint64
	Data        []byte
	At          Place // Append sets it
}

// Kind says what a record is. The log itself uses only Next.
type Kind uint8

// The kinds of records.
const (
	Commit       Kind = 1 // rows of a commit of a single server
	Next         Kind = 2 // the log goes on in the file whose number is Index
	Entry        Kind = 3 // of a replica, as are all below: persistence/raftlog
	ConfChange   Kind = 4
	ConfChangeV2 Kind = 5
	State        Kind = 6
	Begin        Kind = 7
)

// A Place is where a record is.
type Place struct {
	Number uint64
	file   uint32 // number of the file
	offset uint32 // in the file, behind the head
}

// Size returns how many bytes a record with n bytes of data takes.
func Size(n int) int64 { return recordHeader + int64(n) }

func (l *Log) checksum(parts ...[]byte) uint64 {
	var d xxhash.Digest
	d.ResetWithSeed(l.o.Seed)
	for _, b := range parts {
		_, _ = d.Write(b)
	}
	return d.Sum64()
}

// appendRecord appends the bytes of r to dst.
func (l *Log) appendRecord(dst []byte, r *Record) []byte {
	at := len(dst)
	dst = append(l.appendHeader(dst, r), r.Data...)
	binary.BigEndian.PutUint64(dst[at+8:], l.checksum(dst[at+16:]))
	return dst
}

// appendHeader appends the header of r to dst, without the checksum.
func (l *Log) appendHeader(dst []byte, r *Record) []byte {
	dst = binary.BigEndian.AppendUint32(dst, recordMagic)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Data)))
	dst = binary.BigEndian.AppendUint64(dst, 0)
	dst = binary.BigEndian.AppendUint64(dst, r.At.Number)
	dst = binary.BigEndian.AppendUint64(dst, l.synced.Load())
	dst = binary.BigEndian.AppendUint64(dst, l.first)
	dst = binary.BigEndian.AppendUint64(dst, r.Term)
	dst = binary.BigEndian.AppendUint64(dst, r.Index)
	dst = append(dst, byte(r.Kind), 0)
	return binary.BigEndian.AppendUint16(dst, r.Group)
}

// stamps are what a record says about the log.
type stamps struct{ synced, first uint64 }

// parse returns the record that b begins with. ok is false if there is none, or if it is not whole.
func (l *Log) parse(b []byte) (r Record, s stamps, ok bool) {
	if len(b) < recordHeader || binary.BigEndian.Uint32(b) != recordMagic {
		return r, s, false
	}
	size := Size(int(binary.BigEndian.Uint32(b[4:])))
	if size > int64(len(b)) || l.checksum(b[16:size]) != binary.BigEndian.Uint64(b[8:]) {
		return r, s, false
	}
	r.At.Number = binary.BigEndian.Uint64(b[16:])
	s.synced, s.first = binary.BigEndian.Uint64(b[24:]), binary.BigEndian.Uint64(b[32:])
	r.Term, r.Index = binary.BigEndian.Uint64(b[40:]), binary.BigEndian.Uint64(b[48:])
	r.Kind, r.Group = Kind(b[56]), binary.BigEndian.Uint16(b[58:])
	r.Data = b[recordHeader:size:size]
	return r, s, true
}
