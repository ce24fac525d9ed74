package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/evald/evald/persistence/wal"
)

// The log of stores of versions 1 and 2. It is read once. Then its commits are in tables, and a log of today's form takes
// its place. It had two files, which were filled in turn. Each began with a head, in version 1 without one.

// A record of the old log had a header of big-endian numbers, and then Pebble's batch: magic u32, length u32, checksum u64,
// number of the commit u64, and newest commit known to be on disk u64.
const (
	oldMagic     = 0xe7a1d10c
	oldHeader    = 32
	oldHeadMagic = 0xe7a1d10d
	oldHeadSize  = 512
)

// oldRecord is a commit in the old log.
type oldRecord struct {
	number, synced uint64
	batch          []byte
}

func (t *Tables) oldChecksum(b []byte) uint64 {
	var d xxhash.Digest
	d.ResetWithSeed(t.salt)
	_, _ = d.Write(b)
	return d.Sum64()
}

// readOldLog reads the commits that Pebble lacks from a log of the old form.
func (s *Store) readOldLog() (found logContents, err error) {
	next := s.applier.applied + 1
	var all []oldRecord
	for i := range 2 {
		data, err := s.readFile(fmt.Sprintf("wal.%d", i))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return found, fmt.Errorf("read the WAL in %s: %w", s.dir, reason(err))
		}
		if s.newLog().HasHead(i, data) { // a crash came when all was in tables and the new log was made
			return logContents{newest: next - 1}, nil
		}
		if fault := s.oldFault(i, data, err == nil); fault != "" && (s.version > 1 || next > 1 && err != nil) {
			return found, s.damagedLog(wal.Damage(fmt.Sprintf("wal.%d %s", i, fault)))
		}
		all = append(all, s.scanOld(data, next)...)
	}
	slices.SortStableFunc(all, func(a, b oldRecord) int { return bytes.Compare(u64(a.number), u64(b.number)) })
	found.newest = next - 1
	for _, r := range all {
		found.newest = max(found.newest, r.number)
		if r.number == next {
			found.commits = append(found.commits, wal.Record{Data: r.batch, At: wal.Place{Number: r.number}})
			next++
		}
	}
	// A record beyond a gap: after a power failure the file system may have kept the younger blocks only, of those never synced.
	for _, r := range all {
		if r.number > next && r.synced >= next {
			return found, fmt.Errorf("the store in %s is corrupt: commit %d is missing from its WAL; restore a backup", s.opts.Dir, next)
		}
	}
	return found, nil
}

func u64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// oldFault says what is wrong with the head of a file, "" if nothing is.
func (t *Tables) oldFault(i int, data []byte, exists bool) string {
	switch {
	case !exists:
		return "is missing"
	case len(data) < oldHeadSize:
		return "was emptied"
	case !bytes.HasPrefix(data, t.oldHead(i)):
		return "belongs to another store"
	}
	return ""
}

func (t *Tables) oldHead(i int) []byte {
	head := make([]byte, oldHeadSize)
	binary.BigEndian.PutUint32(head, oldHeadMagic)
	binary.BigEndian.PutUint32(head[4:], uint32(i))
	binary.BigEndian.PutUint64(head[8:], t.oldChecksum(head[:8]))
	return head
}

// scanOld returns the whole records in data with numbers from first on. What a torn or damaged record left is passed over.
func (t *Tables) scanOld(data []byte, first uint64) (records []oldRecord) {
	magic := binary.BigEndian.AppendUint32(nil, oldMagic)
	for {
		at := bytes.Index(data, magic)
		if at < 0 || len(data)-at < oldHeader {
			return records
		}
		data = data[at:]
		n := int64(binary.BigEndian.Uint32(data[4:]))
		r := oldRecord{number: binary.BigEndian.Uint64(data[16:]), synced: binary.BigEndian.Uint64(data[24:])}
		if n > int64(len(data)-oldHeader) || t.oldChecksum(data[16:oldHeader+n]) != binary.BigEndian.Uint64(data[8:]) {
			data = data[1:]
			continue
		}
		if r.number >= first {
			r.batch = data[oldHeader : oldHeader+n : oldHeader+n]
			records = append(records, r)
		}
		data = data[oldHeader+n:]
	}
}

func (t *Tables) readFile(name string) ([]byte, error) {
	f, err := t.fs.Open(t.fs.PathJoin(t.dir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data := make([]byte, info.Size())
	_, err = io.ReadFull(f, data)
	return data, err
}
