package pitr

// Rebuilding stores from a checkpoint and the commits after it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

// Options say what to restore.
type Options struct {
	Bucket  bucket.Bucket
	History *History
	Until   int64  // as Choose has returned it
	Dir     string // an empty data directory. The caller removes it after an error
	// Progress is told how far a step is.
	Progress func(step string, done, total int64)
	Warn     func(error)
}

// A Result describes a restored data directory.
type Result struct {
	Instant int64 // before Options.Until if slots were changing hands then
	Stores  int
	Commits int // replayed
}

// Restore builds the data directory.
func Restore(ctx context.Context, o Options) (r Result, err error) {
	var stores []*store
	defer func() {
		for _, s := range stores {
			err = errors.Join(err, s.close())
		}
	}()
	for _, number := range slices.Sorted(maps.Keys(o.History.shards)) {
		s := &store{Options: &o, shard: number, dir: backup.Dir(o.Dir, len(stores))}
		sources := s.sources()
		if len(sources) == 0 { // it has no slots, or cut will miss them
			continue
		}
		stores = append(stores, s)
		if err := s.restore(ctx, sources); err != nil {
			return r, err
		}
	}
	r = Result{Instant: o.Until, Stores: len(stores)}
	if o.History.Shards() > 0 {
		if r.Instant, r.Stores, err = finishShards(stores, o.Until); err != nil {
			return r, err
		}
	}
	for _, s := range stores {
		r.Commits += s.commits
	}
	return r, nil
}

// A store is one that is being restored.
type store struct {
	*Options
	shard int
	dir   string
	from  int64 // the instant of its checkpoint

	db      *persistence.Store
	batch   engine.RowWriter // nil between two turns
	size    int              // of batch
	turns   uint64
	commits int
	held    []archive.Commit // of a shard: the newest ones, which may have to be left out
}

type source struct {
	*archive.Contents
	checkpoint archive.Checkpoint
}

// sources returns the checkpoints that lead to the instant, the best first.
func (s *store) sources() (list []source) {
	for _, c := range slices.Backward(s.History.shards[s.shard]) {
		for i, span := range slices.Backward(c.Reach()) {
			if span.Has(s.Until) {
				list = append(list, source{c, c.Checkpoints[i]})
			}
		}
		if len(list) > 0 {
			break
		}
	}
	if i := slices.IndexFunc(list, func(f source) bool { return f.checkpoint.From <= s.holdFrom() }); i > 0 {
		list = slices.Concat(list[i:], list[:i])
	}
	return list
}

// holdFrom returns the time from which commits are held.
func (s *store) holdFrom() int64 {
	if s.shard == host.Unsharded {
		return s.Until
	}
	return s.Until - maxRewind
}

func (s *store) progress(step string) func(done, total int64) {
	if s.shard != host.Unsharded {
		step = fmt.Sprintf("shard %d: %s", s.shard, step)
	}
	return func(done, total int64) { s.Progress(step, done, total) }
}

// restore uses the first checkpoint that is intact.
func (s *store) restore(ctx context.Context, sources []source) (err error) {
	from, show := sources[0], s.progress("checkpoint, KB")
	err = from.Download(ctx, s.Bucket, from.checkpoint, s.dir, func(done, total int64) { show(done>>10, total>>10) })
	if len(sources) > 1 && (errors.Is(err, archive.ErrCorrupt) || errors.Is(err, archive.ErrForeign)) {
		s.Warn(fmt.Errorf("using another checkpoint: %w", err))
		return cmp.Or(os.RemoveAll(s.dir+"/store"), s.restore(ctx, sources[1:]))
	}
	if err != nil {
		return err
	}
	s.from = from.checkpoint.From
	if s.db, err = persistence.Open(persistence.Options{Dir: s.dir, Policy: persistence.No, BallastBytes: -1}); err != nil {
		return err
	}
	defer s.commit()
	return from.Replay(ctx, s.Bucket, from.checkpoint, s.Until, func(c archive.Commit) error {
		if len(s.held) > 0 || c.Time >= s.holdFrom() {
			s.held = append(s.held, c)
			return nil
		}
		return s.apply(c)
	}, s.progress("commits, segments"))
}

// turnBytes is how many bytes of commits become one commit of the new store.
const turnBytes = 512 << 10

func (s *store) writer() engine.RowWriter {
	if s.batch == nil {
		s.batch = s.db.Batch()
	}
	return s.batch
}

func (s *store) apply(c archive.Commit) error {
	if err := s.db.WriteError(); err != nil {
		return fmt.Errorf("the disk of %s is nearly full", s.dir)
	}
	if err := persistence.WriteRows(s.writer(), c.Rows); err != nil {
		return fmt.Errorf("%w: the commit of %s: %w", archive.ErrCorrupt, host.FormatTime(c.Time), err)
	}
	s.commits++
	if s.size += len(c.Rows); s.size >= turnBytes {
		s.commit()
	}
	return nil
}

func (s *store) commit() {
	if s.batch != nil {
		s.turns++
		s.db.Commit(s.turns)
		s.batch, s.size = nil, 0
	}
}

// row returns the value of a row after the commits applied so far, or nil.
func (s *store) row(name string) (value []byte, err error) {
	s.commit()
	err = s.db.ReadRows(func(scan engine.RowScanner) error {
		return scan([]byte(name), []byte(name+"\x00"), func(_, v []byte) error {
			value = slices.Clone(v)
			return nil
		})
	})
	return value, err
}

func (s *store) close() error {
	db := s.db
	if db == nil {
		return nil
	}
	s.commit()
	s.db = nil
	return db.Close()
}
