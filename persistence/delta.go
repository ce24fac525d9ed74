package persistence

// A small collection is one row, so a change of one field would put kilobytes into the WAL. If the write buffer has the row's
// previous value, the WAL gets a delta instead. Since store format 7.
//
// A delta is a row of Pebble's kind Merge, and never reaches Pebble. Its base is the row's value before the commit. Its
// value is a sequence of varints and bytes:
//
//	length of the base, then any number of: n, n literal bytes, offset in the base, number of bytes to copy from there

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

const (
	minDelta   = 256 // shorter values are logged whole
	minCopy    = 24  // bytes worth a copy
	maxCopies  = 16
	probeBytes = 48
	maxShift   = 1024 // how far a part of the value is searched from its expected place
)

// deltas encodes commits. The goroutine that commits uses it.
type deltas struct{ out, delta []byte }

// encode returns the WAL record for a batch. It is valid until the next call.
func (d *deltas) encode(batch []byte, bases *writeBuffer) []byte {
	if len(batch) > maxQueue {
		return batch
	}
	d.out = d.out[:0]
	done := 0 // bytes of the batch that out stands for
	for rows := batchrepr.Read(batch); len(rows) >= minDelta; {
		at := len(batch) - len(rows)
		kind, key, value, _, err := rows.Next()
		if err != nil {
			panic(err)
		}
		if kind != pebble.InternalKeyKindSet || len(value) < minDelta || len(value) > maxPaged {
			continue
		}
		base, ok := bases.current(key)
		if !ok {
			continue
		}
		if d.delta, ok = appendDelta(d.delta[:0], base, value); ok {
			d.out = append(append(d.out, batch[done:at]...), byte(pebble.InternalKeyKindMerge))
			d.out = appendCounted(appendCounted(d.out, key), d.delta)
			done = len(batch) - len(rows)
		}
	}
	if done == 0 {
		return batch
	}
	d.out = append(d.out, batch[done:]...)
	return d.out
}

func appendCounted(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// appendDelta appends a delta that turns base into value. It returns false if that saves less than half.
func appendDelta(dst, base, value []byte) ([]byte, bool) {
	dst = binary.AppendUvarint(dst, uint64(len(base)))
	done, literal := 0, 0
	emit := func(at, from, n int) {
		literal += at - done
		if 2*literal <= len(value) {
			dst = binary.AppendUvarint(binary.AppendUvarint(appendCounted(dst, value[done:at]), uint64(from)), uint64(n))
		}
		done = at + n
	}
	suffix := commonSuffix(base, value)
	body := value[:len(value)-suffix]
	for shift, copies := 0, 0; copies < maxCopies; copies++ {
		at, from, n := nextCopy(base, body, done, shift)
		if n == 0 {
			break
		}
		emit(at, from, n)
		shift = from - at
	}
	emit(len(body), len(base)-suffix, suffix)
	return dst, 2*literal <= len(value)
}

// nextCopy finds n bytes of value, at or after done, that base has at offset from. It looks near the same place plus shift,
// in growing steps. n is 0 if it finds none.
func nextCopy(base, value []byte, done, shift int) (at, from, n int) {
	if n = commonPrefix(base[done+shift:], value[done:]); n >= minCopy {
		return done, done + shift, n
	}
	for skip := 16; skip <= maxShift && done+skip+probeBytes <= len(value); skip *= 4 {
		at, from = done+skip, done+skip+shift
		probe := value[at : at+probeBytes]
		if !bytes.HasPrefix(base[min(from, len(base)):], probe) {
			low := min(max(done+shift-maxShift, 0), len(base))
			i := bytes.Index(base[low:min(from+maxShift, len(base))], probe)
			if from = low + i; i < 0 {
				continue
			}
		}
		back := commonSuffix(base[:from], value[done:at])
		return at - back, from - back, back + commonPrefix(base[from:], value[at:])
	}
	return 0, 0, 0
}

// compareBlock is how many bytes the vectorized comparison takes at once.
const compareBlock = 256

func commonPrefix(a, b []byte) (n int) {
	end := min(len(a), len(b))
	for n+compareBlock <= end && string(a[n:n+compareBlock]) == string(b[n:n+compareBlock]) {
		n += compareBlock
	}
	for ; n+8 <= end; n += 8 {
		if x := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < end && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) int {
	end := min(len(a), len(b))
	a, b = a[len(a)-end:], b[len(b)-end:]
	i := end
	for i >= compareBlock && string(a[i-compareBlock:i]) == string(b[i-compareBlock:i]) {
		i -= compareBlock
	}
	for ; i >= 8; i -= 8 {
		if x := binary.LittleEndian.Uint64(a[i-8:]) ^ binary.LittleEndian.Uint64(b[i-8:]); x != 0 {
			return end - i + bits.LeadingZeros64(x)/8
		}
	}
	for i > 0 && a[i-1] == b[i-1] {
		i--
	}
	return end - i
}

var errBadDelta = errors.New("its delta in the WAL does not fit its previous value")

// applyDelta appends the value that a delta makes of base.
func applyDelta(dst, base, delta []byte) ([]byte, error) {
	ok := true
	number := func(limit int) int {
		v, n := binary.Uvarint(delta)
		if ok = ok && n > 0 && v <= uint64(limit); !ok {
			return 0
		}
		delta = delta[n:]
		return int(v)
	}
	if number(len(base)) != len(base) {
		return nil, errBadDelta
	}
	for ok && len(delta) > 0 {
		n := number(len(delta))
		if n > len(delta) {
			return nil, errBadDelta
		}
		dst, delta = append(dst, delta[:n]...), delta[n:]
		from := number(len(base))
		dst = append(dst, base[from:][:number(len(base)-from)]...)
	}
	if !ok {
		return nil, errBadDelta
	}
	return dst, nil
}

// decode returns the batch that a WAL record stands for. base returns a row's value before the commit. The batch is valid
// until the next call.
func (d *deltas) decode(record []byte, base func(key []byte) ([]byte, error)) ([]byte, error) {
	d.out = d.out[:0]
	done := 0
	for rows := batchrepr.Read(record); len(rows) > 0; {
		at := len(record) - len(rows)
		kind, key, delta, _, err := rows.Next()
		if err != nil {
			return nil, err
		}
		if kind != pebble.InternalKeyKindMerge {
			continue
		}
		old, err := base(key)
		if err != nil {
			return nil, err
		}
		if d.delta, err = applyDelta(d.delta[:0], old, delta); err != nil {
			return nil, fmt.Errorf("row %.80q: %w", key, err)
		}
		d.out = append(append(d.out, record[done:at]...), byte(pebble.InternalKeyKindSet))
		d.out = appendCounted(appendCounted(d.out, key), d.delta)
		done = len(record) - len(rows)
	}
	if done == 0 {
		return record, nil
	}
	d.out = append(d.out, record[done:]...)
	return d.out, nil
}
