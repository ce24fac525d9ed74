package callid

// The value of a record, which is part of the store format:
//
//	a call that wrote or published   fingerprint (u64), RESP version (u8), reply
//	a stamped call without effect    inverted fingerprint (u64), RESP version + noEffect (u8), stamp (u64), reply
//
// The second kind needs storeformat.V14. The replication link has no format, so it can still reach a replica that knows only the first.
// Because the fingerprint is inverted, that replica takes it for the id of another call, and never says that the call has run.

import "encoding/binary"

const (
	headerSize = 9
	stampSize  = 8
	noEffect   = 0x80
)

// A record is the outcome of a call.
type record struct {
	sum   uint64 // the call's fingerprint
	proto int
	stamp int64  // positive if the call changed nothing, and otherwise 0
	reply []byte // empty if it was too large
}

// yieldsTo reports whether a copy with this stamp runs as a new call.
func (r record) yieldsTo(stamp int64) bool { return r.stamp > 0 && stamp > r.stamp }

func (r record) append(dst []byte) []byte {
	if r.stamp == 0 {
		dst = append(binary.LittleEndian.AppendUint64(dst, r.sum), byte(r.proto))
	} else {
		dst = append(binary.LittleEndian.AppendUint64(dst, ^r.sum), byte(r.proto)|noEffect)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(r.stamp))
	}
	return append(dst, r.reply...)
}

// decodeRecord returns false for a value that is no call's outcome, such as the state of a session. The reply lies in value.
func decodeRecord(value []byte) (record, bool) {
	if len(value) < headerSize {
		return record{}, false
	}
	sum, kind, rest := binary.LittleEndian.Uint64(value), value[headerSize-1], value[headerSize:]
	if kind&noEffect == 0 {
		return record{sum: sum, proto: int(kind), reply: rest}, true
	}
	if len(rest) < stampSize {
		return record{}, false
	}
	return record{sum: ^sum, proto: int(kind &^ noEffect), stamp: int64(binary.LittleEndian.Uint64(rest)), reply: rest[stampSize:]}, true
}
