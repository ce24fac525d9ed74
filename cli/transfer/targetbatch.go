package transfer

// This file sends short strings without an expiry by MSETNX or MSET, which costs the target far less than a RESTORE
// each (make bench-import). Both commands write all keys or none. So a refused batch is sent again by RESTORE, which
// either succeeds or names the key.

import "github.com/evald/evald/cluster/remote"

const (
	batchKeys    = 256
	maxBatchItem = 512 // bytes of key and payload
)

// stringBatch holds the key, value and payload of each of its strings.
type stringBatch struct {
	data []byte
	ends [][3]int // in data
}

// each calls f for every string.
func (b *stringBatch) each(f func(key, value, payload string)) {
	data, from := string(b.data), 0
	for _, end := range b.ends {
		f(data[from:end[0]], data[end[0]:end[1]], data[end[1]:end[2]])
		from = end[2]
	}
}

// addToBatch reports whether the key could join the batch.
func (t *target) addToBatch(e RDBEntry) bool {
	if t.stringOf == nil || e.ExpireAt != 0 || e.Idle >= 0 || e.Freq >= 0 || len(e.Key)+len(e.Payload) > maxBatchItem {
		return false
	}
	value, ok := t.stringOf(e.Key, e.Payload)
	if !ok || len(value) > maxBatchItem {
		return false
	}
	if t.batch == nil {
		t.batch = &stringBatch{make([]byte, 0, 64*batchKeys), make([][3]int, 0, batchKeys)}
	}
	b := t.batch
	var end [3]int
	for i, part := range [...][]byte{e.Key, value, e.Payload} {
		b.data = append(b.data, part...)
		end[i] = len(b.data)
	}
	b.ends = append(b.ends, end)
	if len(b.ends) == batchKeys {
		t.queueBatch()
		t.advance()
	}
	return true
}

func (t *target) queueBatch() {
	if t.batch == nil {
		return
	}
	args := append(make([]string, 0, 1+2*batchKeys), "MSETNX")
	if t.replace {
		args[0] = "MSET"
	}
	t.batch.each(func(key, value, _ string) { args = append(args, key, value) })
	t.c.Send(args...)
	t.waiting, t.batch = append(t.waiting, subject{batch: t.batch}), nil
}

// receiveBatch reads the reply to a batch. After a refusal no more batches are begun.
func (t *target) receiveBatch(b *stringBatch) {
	switch v, err := t.c.Receive(); {
	case err == nil && v.String() != "0":
		t.keys += len(b.ends)
	case err == nil || remote.Refused(err):
		t.stringOf = nil
		b.each(func(key, _, payload string) {
			t.queueRestore(RDBEntry{DB: t.db, Key: []byte(key), Payload: []byte(payload), Idle: -1, Freq: -1})
		})
	default:
		t.fail("", err)
	}
}
