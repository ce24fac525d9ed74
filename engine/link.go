package engine

import (
	"encoding/binary"
	"errors"
	"strings"
)

// A keyspace can be the replica of a Redis primary. Its position is a state row, so that it commits with the data. As a
// named row it would make every reply wait for the next commit.

// linkRow holds: stage u8, database u8, offset u64, and Primary, Configured and ID on a line each.
const linkRow = "!link"

// LinkStage is the role of a keyspace towards a primary.
type LinkStage uint8

// The stages, numbered as the row stores them.
const (
	Unlinked    LinkStage = iota
	Linked                // expired keys and fields are hidden until the primary deletes them
	LinkLoading           // as Linked, but a full sync has dropped the old data and is not complete
)

// Link is the durable state of replication from a primary. No text in it contains a line break.
type Link struct {
	Stage      LinkStage
	Primary    string // host:port; it stays after a promotion
	Configured string // the last address that came from the configuration
	ID         string // replication ID; empty if a full sync is needed
	Offset     int64
	DB         int // that the stream has selected
}

// Link returns the state of replication.
func (ks *Keyspace) Link() Link { return ks.link }

// Linked reports whether the keyspace is a replica.
func (ks *Keyspace) Linked() bool { return ks.link.Stage != Unlinked }

// SetLink changes the state as part of the running unit.
func (ks *Keyspace) SetLink(l Link) {
	old := ks.link
	ks.record(touch{kind: touchShape, undo: func() { ks.link = old }})
	ks.link = l
}

// Passed reports whether a command that sets the expiry at, in unix ms, must delete the key or field instead.
func (ks *Keyspace) Passed(at int64) bool { return at <= ks.now && !(ks.Replaying && at > 0) }

// passive reports whether another server deletes what has expired, or this one does so later.
func (ks *Keyspace) passive() bool {
	return ks.Following || ks.Linked() || ks.Replaying || ks.ExpirePaused && ks.Watched
}

func (ks *Keyspace) encodeLink(w RowWriter) {
	l := &ks.link
	if *l == ks.storedLink {
		return
	}
	v := binary.BigEndian.AppendUint64(append(ks.rowBuf.val[:0], byte(l.Stage), byte(l.DB)), uint64(l.Offset))
	ks.rowBuf.val, ks.storedLink = append(v, l.Primary+"\n"+l.Configured+"\n"+l.ID...), *l
	w.Set([]byte(linkRow), ks.rowBuf.val)
}

// EncodePromotion ends the link outside a unit, and writes only the row that says so. It is for a store that no server has open.
func (ks *Keyspace) EncodePromotion(w RowWriter) {
	ks.link = Link{Primary: ks.link.Primary, Configured: ks.link.Configured}
	ks.encodeLink(w)
}

func (ks *Keyspace) applyLink(v []byte) error {
	if len(v) < 10 {
		return errShortRow
	}
	texts := strings.Split(string(v[10:]), "\n")
	if len(texts) != 3 || LinkStage(v[0]) > LinkLoading {
		return errors.New("bad replication state")
	}
	ks.link = Link{LinkStage(v[0]), texts[0], texts[1], texts[2], int64(binary.BigEndian.Uint64(v[2:])), int(v[1])}
	ks.storedLink = ks.link
	return nil
}
