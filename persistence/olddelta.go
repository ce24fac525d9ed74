package persistence

// Deltas in the WAL of store formats up to 11, which a start replays. A delta is a row of Pebble's kind Merge that describes a row's new
// value by its previous one, the base. The base is in the replay's write buffer, or else in the tables.
//
// A delta consists of varints and bytes:
//
//	0, and the CRC-32C of the result as u32    since store format 8; the length that follows is never 0
//	length of the base
//	any number of: n, n literal bytes, offset in the base, number of bytes to copy from there

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/evald/evald/persistence/rowbatch"
)

// deltas decodes commits.
type deltas struct{ out, delta []byte }

func appendCounted(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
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
