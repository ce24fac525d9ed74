package engine

// This file writes a keyspace as the key section of an RDB file: from memory, or from the rows of a store.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/evald/evald/engine/attribute"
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
	w.Layouts = ks.layouts()
	return cmp.Or(ks.writeRDB(w), ks.writeRecords(w, &owned))
}

func (ks *Keyspace) writeRDB(w *rdb.FileWriter) (err error) {
	parts := w.Medium.Holds(attribute.ModuleParts)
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
			payload, a, cause := db.dumpEntry(key, e, db.attributes(e, w.Layouts, ks.recognition.done), parts)
			if entryKind(e).Type() != TypeString { // any string loads
				if _, err = ks.Codecs.Load(payload); err != nil {
					err = fmt.Errorf("key %.80q of database %d could not be loaded again: %w", key, db.index, cmp.Or(cause, err))
					return false
				}
			}
			err = w.KeyWith(key, expire, payload, a)
			return err == nil
		})
	}
	return err
}

// RowScanner calls f for the rows from <= row < to of one snapshot of a store, in order. f may call the scanner again, for rows
// with another first byte. The ranges of each first byte should ascend: a step back may pass the same deleted rows again.
type RowScanner func(from, to []byte, f func(key, value []byte) error) error

const (
	convertBytes = 1 << 20  // of rows that RowsToRDB decodes before it writes them out
	sortBytes    = 16 << 20 // of headers of big values that it collects before it reads their elements
)

// RowsToRDB writes the keys in a store's rows to w. It needs no live keyspace, so any goroutine may call it. It holds
// convertBytes, sortBytes and one value in memory.
func RowsToRDB(w *rdb.FileWriter, scan RowScanner, databases int, codecs ModuleCodecs) error {
	c := rowConverter{w: w, scan: scan, databases: databases, codecs: codecs, own: Ownership{Slots: slots.All()}}
	if err := c.readProtection(); err != nil {
		return err
	}
	err := scan([]byte(ownershipRow), prefixEnd(nil, []byte(ownershipRow)), func(_, value []byte) error {
		return json.Unmarshal(value, &c.own)
	})
	if err != nil {
		return err
	}
	err = scan(swapRow, prefixEnd(nil, swapRow), func(_, value []byte) error {
		c.swap = bytes.Clone(value)
		return nil
	})
	if err != nil {
		return err
	}
	if err := c.newLoader(); err != nil {
		return err
	}
	if err := scan([]byte{rowHeader}, []byte{rowHeader + 1}, c.header); err != nil {
		return err
	}
	if err := c.loadBig(); err != nil {
		return err
	}
	return c.flush()
}

// A rowConverter is one run of RowsToRDB.
type rowConverter struct {
	w         *rdb.FileWriter
	scan      RowScanner
	databases int
	codecs    ModuleCodecs
	own       Ownership
	swap      []byte // the value of swapRow, or nil

	recognized bool                         // the store has recognizedRow
	pins       map[byte]map[string]struct{} // by the id of their database

	loader *Loader // of the keys that are decoded and not yet written
	loaded int     // bytes of their rows

	big      []bigHeader // whose elements are still to be read
	bigBytes int
}

// A bigHeader is the header row of a big value, and the prefix of its element rows.
type bigHeader struct{ key, value, prefix []byte }

// readProtection reads the state rows that say which keys are protected, beyond those with a mark.
func (c *rowConverter) readProtection() error {
	c.pins = map[byte]map[string]struct{}{}
	err := c.scan([]byte(pinRow), prefixEnd(nil, []byte(pinRow)), func(row, _ []byte) error {
		if name := row[len(pinRow):]; len(name) > 0 && int(name[0]) < c.databases {
			if c.pins[name[0]] == nil {
				c.pins[name[0]] = map[string]struct{}{}
			}
			c.pins[name[0]][string(name[1:])] = struct{}{}
		}
		return nil
	})
	return cmp.Or(err, c.scan([]byte(recognizedRow), prefixEnd(nil, []byte(recognizedRow)), func(_, _ []byte) error {
		c.recognized = true
		return nil
	}))
}

// header converts a key with an inline value, and collects one with a big value.
func (c *rowConverter) header(key, value []byte) error {
	// The slot in the row of a hidden record is not always the one with which it moves.
	if len(key) >= 4 && key[1] != hiddenID && !c.own.Slots.Has(int(binary.BigEndian.Uint16(key[2:])%Slots)) {
		return nil
	}
	if len(value) == 0 || !Kind(value[0]).big() {
		return c.loadHeader(key, value)
	}
	h, err := c.loader.ks.parseHeader(key, value)
	if err != nil {
		return rowError(key, err)
	}
	c.big = append(c.big, bigHeader{bytes.Clone(key), bytes.Clone(value), h.home.rowPrefix(nil, h.id)})
	const overhead = 100 // of a bigHeader and its prefix
	if c.bigBytes += len(key) + len(value) + overhead; c.bigBytes < sortBytes {
		return nil
	}
	return c.loadBig()
}

// loadBig converts the collected values in the order of their element rows, which is not that of their keys.
func (c *rowConverter) loadBig() error {
	slices.SortFunc(c.big, func(a, b bigHeader) int { return bytes.Compare(a.prefix, b.prefix) })
	for _, h := range c.big {
		if err := c.loadHeader(h.key, h.value); err != nil {
			return err
		}
		for _, h.prefix[0] = range []byte{rowChunk, rowElement} {
			if err := c.scan(h.prefix, prefixEnd(nil, h.prefix), c.load); err != nil {
				return err
			}
		}
	}
	c.big, c.bigBytes = nil, 0
	return nil
}

// loadHeader begins another key. It first writes the earlier ones if they fill convertBytes.
func (c *rowConverter) loadHeader(key, value []byte) error {
	if c.loaded >= convertBytes {
		if err := c.flush(); err != nil {
			return err
		}
		if err := c.newLoader(); err != nil {
			return err
		}
	}
	return c.load(key, value)
}

func (c *rowConverter) load(key, value []byte) error {
	c.loaded += len(key) + len(value)
	return c.loader.Load(key, value)
}

func (c *rowConverter) newLoader() error {
	ks := New(Options{Databases: c.databases, Random: func() uint64 { return 0 }})
	ks.Codecs = c.codecs
	c.loader, c.loaded = ks.NewLoader(), 0
	if c.swap == nil {
		return nil
	}
	return ks.applySwap(c.swap)
}

// flush writes the keys of the loader, which ends it.
func (c *rowConverter) flush() error {
	if err := c.loader.Finish(); err != nil {
		return err
	}
	ks := c.loader.ks
	ks.recognition.done = c.recognized
	for id, names := range c.pins {
		ks.byID[id].pins.names = names
	}
	return cmp.Or(ks.writeRDB(c.w), ks.writeRecords(c.w, &c.own.Slots))
}
