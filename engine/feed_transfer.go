package engine

// Changes of big values that leave their contents alone: a new name, database or expiry. A feed reports them without the value.

import "bytes"

// A Transfer says that a key has got the unchanged value that another had before the unit, by RENAME or MOVE.
type Transfer struct {
	FromDB, ToDB int
	From, To     []byte
}

// transferNote is recorded before the touches of a transfer.
type transferNote struct {
	src, dst *DB
	from, to []byte
	object   uint64 // its id
}

func (db *DB) noteTransfer(from []byte, e entry, dst *DB, to []byte) {
	n := &transferNote{db, dst, bytes.Clone(from), bytes.Clone(to), db.ks.objects.at(entryObject(e)).id}
	db.ks.record(touch{kind: touchShape, db: uint8(db.id), undo: n})
}

// markExpiry says that the unit's touches from first on have changed only an expiry.
func (ks *Keyspace) markExpiry(first int) {
	for i := first; i < ks.turn.touches.Len(); i++ {
		ks.turn.touches.At(i).expiry = true
	}
}

// keepTransfers fills Transfers. The notes are of keys that the unit had not changed before.
func (f *Feed) keepTransfers(notes []*transferNote) {
	if len(f.Swaps)+len(f.Flushed) > 0 || !f.ks.unit.undo {
		return
	}
	for _, n := range notes {
		c, e := f.change(n.dst, n.to, true), n.dst.dict.Find(n.to)
		if e != nil && entryKind(e).big() && f.ks.objects.at(entryObject(e)).id == n.object && !c.edited {
			c.Transferred = true
			f.Transfers = append(f.Transfers, Transfer{n.src.index, n.dst.index, n.from, n.to})
		}
	}
}

// SameContents reports whether only the expiry of a big module value can have changed.
func (c *Change) SameContents() bool { return c.patchable && len(c.moduleTouches) == 0 }
