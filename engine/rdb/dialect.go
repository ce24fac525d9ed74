package rdb

// This file has the differences between Redis and Valkey. Their formats are the same up to version 11. After that
// they give different meanings to the same type numbers.

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Dialect is the family of servers that reads or wrote some data.
type Dialect uint8

// Dialects.
const (
	Redis Dialect = iota
	Valkey
)

func (d Dialect) String() string {
	if d == Valkey {
		return "Valkey"
	}
	return "Redis"
}

const (
	valkeyMagic   = "VALKEY"
	valkeyVersion = 80 // Valkey 9.0, and the first version of its own

	firstDivergentType = 22
	typeValkeyHash     = 22 // each field has a name, a value and an expiry of 8 bytes
	valkeyNoExpiry     = ^uint64(0)
)

// isNewer reports whether a version can have encodings that this package does not know.
func isNewer(version int) bool { return version > maxVersion && version != valkeyVersion }

// A VersionError says that a file or an intact payload needs something of a version that is newer than this package. It matches ErrFooter.
type VersionError struct{ Version int }

func (e VersionError) Error() string {
	return fmt.Sprintf("RDB version %d is newer than this release reads in full: up to %d (Redis 8.10), and %d (Valkey 9.1)",
		e.Version, maxVersion, valkeyVersion)
}

// Is makes errors.Is(e, ErrFooter) true.
func (VersionError) Is(target error) bool { return target == ErrFooter }

// PayloadVersion returns the version in a payload's footer without checking it, or 0 if there is no footer.
func PayloadVersion(payload []byte) int {
	if len(payload) < footerSize {
		return 0
	}
	return int(binary.LittleEndian.Uint16(payload[len(payload)-footerSize:]))
}

func dialectOf(version int) Dialect {
	if version >= valkeyVersion {
		return Valkey
	}
	return Redis
}

// version returns the dialect's first version that has the type.
func (d Dialect) version(kind byte) uint16 {
	if d == Valkey && kind >= firstDivergentType {
		return valkeyVersion
	}
	return typeVersion(kind)
}

// Convert returns a value's payload in a form that servers of the dialect restore, with the lowest version from 10 on
// that has its type. The result may be payload itself, which must not come from w. The errors are those of Decode.
//
// Valkey has no released stream entries (XNACK). They become entries of the consumer "" that anyone can claim at once.
// It has no idempotent producers either, so their state is left out. A hash template becomes an ordinary hash.
func (w *Writer) Convert(payload []byte, to Dialect) ([]byte, error) {
	b, err := body(payload)
	if err != nil {
		return nil, err
	}
	if len(b) == 0 {
		return nil, ErrFormat
	}
	kind, from := b[0], dialectOf(PayloadVersion(payload))
	if kind == typeArray && from == Redis && to == Valkey {
		return nil, UnsupportedError{"in Valkey, an array"}
	}
	if isNewer(PayloadVersion(payload)) { // only what is known may get a lower version
		if _, err := DecodeLazily(payload, nil, func(int) {}); err != nil {
			return nil, err
		}
	}
	// Redis uses its newest stream type even for a stream that needs nothing of it.
	if kind >= firstDivergentType && (from != to || kind == typeStreamListpacks4 || kind == typeStreamListpacks5 || carriesTemplate(kind)) {
		v, err := Decode(payload)
		if err == nil {
			w.divergent(v, to)
			return w.AddAttributes(v.Attributes), nil
		}
		if from != to || err == ErrFormat {
			return nil, err
		}
	}
	version := max(to.version(kind), writeVersion)
	if kind == opKeyMeta || reassignedType(kind, PayloadVersion(payload)) != "" || PayloadVersion(payload) == int(version) {
		return payload, nil
	}
	w.buf = appendFooter(append(w.buf[:0], b...), version)
	return w.buf, nil
}

// divergent serialises a stream or a hash.
func (w *Writer) divergent(v Value, to Dialect) []byte {
	switch {
	case v.Kind == Stream:
		if to == Valkey {
			ownReleased(v)
			v.Stream.DropProducers()
		}
		return w.Stream(v.Stream)
	case !slices.ContainsFunc(v.Fields, func(f Field) bool { return f.ExpireAt != 0 }):
		return w.Hash(len(v.Fields), func(yield func(name, value []byte) bool) {
			for _, f := range v.Fields {
				if !yield(f.Name, f.Value) {
					return
				}
			}
		})
	case to == Redis:
		return w.HashExpiring(len(v.Fields), slices.Values(v.Fields))
	}
	w.begin(typeValkeyHash)
	w.length(uint64(len(v.Fields)))
	for _, f := range v.Fields {
		w.string(f.Name)
		w.string(f.Value)
		at := uint64(f.ExpireAt)
		if at == 0 {
			at = valkeyNoExpiry
		}
		w.buf = binary.LittleEndian.AppendUint64(w.buf, at)
	}
	w.buf = appendFooter(w.buf, valkeyVersion)
	return w.buf
}

func ownReleased(v Value) {
	for _, g := range v.Stream.Groups() {
		for _, p := range released(g) {
			p.Consumer, _ = g.CreateConsumer(nil, 0)
			g.SetPending(p)
		}
	}
}

// valkeyValue reads a value of one of Valkey's own types.
func (r *decoder) valkeyValue(kind byte) Value {
	if kind != typeValkeyHash {
		r.fail()
		return Value{}
	}
	fields := make([]Field, 0, r.count(10))
	for range cap(fields) {
		f := Field{Name: r.string(), Value: r.string()}
		switch at := int64(r.uint64()); {
		case at < -1:
			r.fail()
		case at >= 0:
			f.ExpireAt = min(expiry(at), maxFieldExpiry) // Valkey allows times after the year 10889
		}
		fields = append(fields, f)
	}
	return r.hash(fields)
}
