package persistence

// Deltas in the WAL. A small collection is one row, so a change of one field would log kilobytes. If the active write buffer has the
// row's previous value, the WAL gets a delta against that base instead. A delta is a row of Pebble's kind Merge, and never reaches Pebble.
//
// A replay always finds the base. The active buffer holds the effect of every commit since the last flush began, so its value of a row
// is the row's value before the commit. (encode takes no base that a range delete may have removed.) A replay rebuilds the same state:
// it starts from the tables, which hold all commits up to some number and nothing later, because a flush is atomic. It then applies
// each later commit in order. So the base is in the replay's own buffer, or else in the tables.
//
// A delta consists of varints and bytes:
//
//	0, and the CRC-32C of the result as u32    since store format 8; the length that follows is never 0
//	length of the base
//	any number of: n, n literal bytes, offset in the base, number of bytes to copy from there

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"

	"github.com/evald/evald/persistence/rowbatch"
)

const (
	minDelta   = 256 // shorter values are logged whole
	minCopy    = 24  // bytes worth a copy
	maxCopies  = 16
	probeBytes = 48
	nearShift  = 128  // about one element: searched first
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
	for rows := rowbatch.Read(batch); rows.Len() >= minDelta; {
		at := len(batch) - rows.Len()
		if !rows.Next() {
			panic(rows.Err)
		}
		if rows.Kind != rowbatch.Set || len(rows.Value) < minDelta || len(rows.Value) > maxPaged {
			continue
		}
		base, ok := bases.current(rows.Key)
		if !ok {
			continue
		}
		if d.delta, ok = appendDelta(d.delta[:0], base, rows.Value); ok {
			d.out = append(append(d.out, batch[done:at]...), byte(rowbatch.Delta))
			d.out = appendCounted(appendCounted(d.out, rows.Key), d.delta)
			done = len(batch) - rows.Len()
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

func appendDeltaStart(dst, value []byte, baseSize int) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint32(append(dst, 0), deltaChecksum(value)), uint64(baseSize))
}

func appendDeltaPart(dst, literal []byte, from, n int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(appendCounted(dst, literal), uint64(from)), uint64(n))
}

// appendDelta appends a delta that turns base into value. It returns false if that saves less than half.
func appendDelta(dst, base, value []byte) ([]byte, bool) {
	dst = appendDeltaStart(dst, value, len(base))
	done, literal := 0, 0
	emit := func(at, from, n int) {
		literal += at - done
		if 2*literal <= len(value) {
			dst = appendDeltaPart(dst, value[done:at], from, n)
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
			near := from
			if from = indexIn(base, near-nearShift, near+nearShift+probeBytes, probe); from < 0 {
				from = indexIn(base, done+shift-maxShift, near+maxShift, probe)
			}
			if from < 0 {
				continue
			}
		}
		back := commonSuffix(base[:from], value[done:at])
		return at - back, from - back, back + commonPrefix(base[from:], value[at:])
	}
	return 0, 0, 0
}

// indexIn returns the offset in b of the first probe between from and to, which may lie outside of b, or -1.
func indexIn(b []byte, from, to int, probe []byte) int {
	from = min(max(from, 0), len(b))
	if i := bytes.Index(b[from:min(to, len(b))], probe); i >= 0 {
		return from + i
	}
	return -1
}

// Equal stretches are passed in large blocks, then in small ones. Comparing strings is vectorized.
const (
	largeBlock = 512
	smallBlock = 64
)

func commonPrefix(a, b []byte) (n int) {
	end := min(len(a), len(b))
	for n+largeBlock <= end && string(a[n:n+largeBlock]) == string(b[n:n+largeBlock]) {
		n += largeBlock
	}
	for n+smallBlock <= end && string(a[n:n+smallBlock]) == string(b[n:n+smallBlock]) {
		n += smallBlock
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
	for i >= largeBlock && string(a[i-largeBlock:i]) == string(b[i-largeBlock:i]) {
		i -= largeBlock
	}
	for i >= smallBlock && string(a[i-smallBlock:i]) == string(b[i-smallBlock:i]) {
		i -= smallBlock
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

func deltaChecksum(value []byte) uint32 {
	return crc32.Checksum(value, crc32.MakeTable(crc32.Castagnoli))
}

var errBadDelta = errors.New("WAL delta does not match its base value")

// applyDelta appends the value that a delta makes of base.
func applyDelta(dst, base, delta []byte) ([]byte, error) {
	var checksum []byte
	if len(delta) >= 5 && delta[0] == 0 {
		checksum, delta = delta[1:5], delta[5:]
	}
	start, ok := len(dst), true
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
	if !ok || checksum != nil && binary.BigEndian.Uint32(checksum) != deltaChecksum(dst[start:]) {
		return nil, errBadDelta
	}
	return dst, nil
}

// decode returns the batch that a WAL record stands for. base returns a row's value before the commit. The batch is valid
// until the next call.
func (d *deltas) decode(record []byte, base func(key []byte) ([]byte, error)) ([]byte, error) {
	d.out = d.out[:0]
	done := 0
	for rows := rowbatch.Read(record); rows.Len() > 0; {
		at := len(record) - rows.Len()
		if !rows.Next() {
			return nil, rows.Err
		}
		if rows.Kind != rowbatch.Delta {
			continue
		}
		old, err := base(rows.Key)
		if err != nil {
			return nil, err
		}
		if d.delta, err = applyDelta(d.delta[:0], old, rows.Value); err != nil {
			return nil, fmt.Errorf("row %.80q: %w", rows.Key, err)
		}
		d.out = append(append(d.out, record[done:at]...), byte(rowbatch.Set))
		d.out = appendCounted(appendCounted(d.out, rows.Key), d.delta)
		done = len(record) - rows.Len()
	}
	if done == 0 {
		return record, nil
	}
	d.out = append(d.out, record[done:]...)
	return d.out, nil
}
