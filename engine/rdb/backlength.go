package rdb

// This file keeps a server from getting a listpack that it misreads. Servers differ in the back length of elements of three sizes
// (see listpack.BackLengths), and no encoding suits both kinds. By default they load a listpack unchecked, and crash when a command
// walks it. The RDB version does not tell the kinds apart. Every type but the stream also has a form without listpacks.

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/evald/evald/engine/listpack"
)

// ErrBackLength says that only some servers can read a value. It matches errors.ErrUnsupported.
var ErrBackLength error = backLengthError{}

type backLengthError struct{}

func (backLengthError) Error() string {
	return "it has an element of 16,378, 2,097,146 or 268,435,450 bytes, which Redis 8.8 and Valkey 9.1 encode differently from " +
		"earlier versions, and a server crashes on the other encoding"
}

func (backLengthError) Is(target error) bool { return target == errors.ErrUnsupported }

// BackLengthsReadBy returns the encodings that a server reads, from the fields of its INFO. Without a version it returns none.
func BackLengthsReadBy(info map[string]string) listpack.BackLengths {
	if info["evald_version"] != "" {
		return listpack.Padded | listpack.Short
	}
	text, changedIn := info["redis_version"], []int{8, 8}
	if info["valkey_version"] != "" {
		text, changedIn = info["valkey_version"], []int{9, 1}
	}
	var major, minor int
	if _, err := fmt.Sscanf(text, "%d.%d", &major, &minor); err != nil {
		return 0
	}
	if slices.Compare([]int{major, minor}, changedIn) < 0 {
		return listpack.Padded
	}
	return listpack.Short
}

// BackLengthsIn returns the encodings that a server must read to load a payload: for most payloads, none.
func BackLengthsIn(payload []byte) (found listpack.BackLengths) {
	if len(payload) <= footerSize {
		return 0
	}
	kind, r := payload[0], decoder{rest: payload[1 : len(payload)-footerSize]}
	if kind >= firstDivergentType && dialectOf(PayloadVersion(payload)) == Valkey {
		return 0
	}
	switch kind {
	case typeHashListpackEx:
		r.uint64() // the earliest expiry
		return r.backLengths()
	case typeHashListpack, typeHashListpackExPre, typeZSetListpack, typeSetListpack:
		return r.backLengths()
	case typeListQuicklist2:
		for n := r.count(1); n > 0 && !r.bad; n-- {
			if r.length() == nodePacked {
				found |= r.backLengths()
			} else {
				r.skipString()
			}
		}
	case typeStreamListpacks, typeStreamListpacks2, typeStreamListpacks3, typeStreamListpacks4, typeStreamListpacks5:
		for n := r.count(2); n > 0 && !r.bad; n-- {
			r.skipString() // the node's ID
			found |= r.backLengths()
		}
	}
	return found
}

// backLengths reads a listpack. It does not expand a small one.
func (r *decoder) backLengths() listpack.BackLengths {
	before := *r
	if size := r.skipString(); r.bad || !listpack.MayHaveBoundary(size) {
		return 0
	}
	return listpack.BackLengthsIn(before.string())
}

// skipString returns the length that the string has without compression.
func (r *decoder) skipString() uint64 {
	r.measures, r.expanded = true, 0
	text := r.string()
	r.measures = false
	return uint64(len(text)) + uint64(r.expanded)
}

// ForAnyVersion returns a payload in a form that does not depend on the encoding of back lengths. That is payload itself, which must
// not come from w, unless it has to change. The errors are ErrBackLength, for a stream, and those of Decode.
func (w *Writer) ForAnyVersion(payload []byte) ([]byte, error) {
	if BackLengthsIn(payload) == 0 {
		return payload, nil
	}
	v, err := Decode(payload)
	if err != nil {
		return nil, err
	}
	switch v.Kind {
	case List:
		payload = w.List(slices.Values(v.Items), DefaultListNode)
	case Set:
		payload = w.Set(len(v.Items), slices.Values(v.Items))
	case ZSet:
		payload = w.ZSet(len(v.Members), func(yield func([]byte, float64) bool) {
			for _, m := range slices.Backward(v.Members) {
				if !yield(m.Name, m.Score) {
					return
				}
			}
		})
	default: // a hash, or a stream, in which only deleted entries may have such an element
		payload = w.divergent(v, Redis)
	}
	if BackLengthsIn(payload) != 0 {
		return nil, ErrBackLength
	}
	return w.AddAttributes(v.Attributes), nil
}

// countPairs returns the length of a sequence.
func countPairs[V any](pairs iter.Seq2[[]byte, V]) (n int) {
	for range pairs {
		n++
	}
	return n
}
