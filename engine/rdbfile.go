package engine

// This file writes a keyspace as the key section of an RDB file: from memory, or from the rows of a store.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/slots"
)

// WriteRDB writes every live key to w. It notes no access. No unit may be preempted: its writes are not final.
// It fails at a value that could not be loaded again.
func (ks *Keyspace) WriteRDB(w *rdb.FileWriter) error {
	owned := slots.All()
	if ks.shard != nil {
		owned = ks.shard.owned
	}
	return ks.writeRDB(w, &owned)
}

func (ks *Keyspace) writeRDB(w *rdb.FileWriter, owned *slots.Set) (err error) {
	for _, db := range ks.dbs {
		if db.Len() == 0 || err != nil {
			continue
		}
		w.SelectDB(db.index, uint64(db.Len()), uint64(db.Expires()))
		db.dict.All(func(e entry) bool {
			if db.over(e) || db.foreign(e) {
				return true
			}
			var expire int64
			if entryHas(e, flagTTL) {
				expire = entryExpire(e)
			}
			key := entryKey(e)
			payload, cause := db.dumpEntry(key, e)
			if entryKind(e).Type() != TypeString { // any string loads
				if _, err = ks.Codecs.Load(payload); err != nil {
					err = fmt.Errorf("key %.80q of database %d could not be loaded again: %w", key, db.index, cmp.Or(cause, err))
					return false
				}
			}
			err = w.Key(key, expire, payload)
			return err == nil
		})
	}
	if err != nil {
		return err
	}
	return ks.writeRecords(w, owned)
}

// RowScanner calls f for the rows from <= row < to of one snapshot of a store, in order. f may call the scanner again.
type RowScanner func(from, to []byte, f func(key, value []byte) error) error

// convertBytes is how many bytes of rows RowsToRDB decodes before it writes them out.
const convertBytes = 1 << 20

// RowsToRDB writes the keys in a store's rows to w. It needs no live keyspace, so any goroutine may call it. It holds
// convertBytes and one value in memory.
func RowsToRDB(w *rdb.FileWriter, scan RowScanner, databases int, codecs ModuleCodecs) error {
	var swap []byte
	err := scan(swapRow, prefixEnd(nil, swapRow), func(_, value []byte) error {
		swap = bytes.Clone(value)
		return nil
	})
	if err != nil {
		return err
	}
	own := Ownership{Slots: slots.All()}
	err = scan([]byte(ownershipRow), prefixEnd(nil, []byte(ownershipRow)), func(_, value []byte) error {
		return json.Unmarshal(value, &own)
	})
	if err != nil {
		return err
	}
	var l *Loader // of the keys that are decoded and not yet written
	size := 0
	load := func(key, value []byte) error {
		size += len(key) + len(value)
		return l.Load(key, value)
	}
	flush := func() error {
		if l != nil {
			if err := l.Finish(); err != nil {
				return err
			}
			if err := l.ks.writeRDB(w, &own.Slots); err != nil {
				return err
			}
		}
		l, size = New(Options{Databases: databases, Random: func() uint64 { return 0 }}).NewLoader(), 0
		l.ks.Codecs = codecs
		if swap == nil {
			return nil
		}
		return l.ks.applySwap(swap)
	}
	err = scan([]byte{rowHeader}, []byte{rowHeader + 1}, func(key, value []byte) error {
		// The slot in the row of a hidden record is not always the one with which it moves.
		if len(key) >= 4 && key[1] != hiddenID && !own.Slots.Has(int(binary.BigEndian.Uint16(key[2:])%Slots)) {
			return nil
		}
		if l == nil || size >= convertBytes {
			if err := flush(); err != nil {
				return err
			}
		}
		if err := load(key, value); err != nil || !Kind(value[0]).big() {
			return err
		}
		h, _ := l.ks.parseHeader(key, value) // load has accepted it
		prefix := h.home.rowPrefix(nil, h.id)
		for _, prefix[0] = range []byte{rowChunk, rowElement} {
			if err := scan(prefix, prefixEnd(nil, prefix), load); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}
