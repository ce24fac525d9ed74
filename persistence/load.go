package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/engine"
)

// Loading the rows into an empty keyspace. Several goroutines read and decode ranges of rows. The caller's goroutine adds the keys to
// the keyspace, and answers clients in between.

// Load fills the empty ks with all rows. It calls progress after each block of rows, and periodically while a large collection is
// assembled, with the rows done and an estimate of the total. An error from progress ends the load and is returned.
func (s *Store) Load(ks *engine.Keyspace, progress func(done, total int) error) error {
	defer s.unflushed.drop()
	newest, _ := s.Applied()
	err := s.applyThrough(s.wal.Newest())
	switch {
	case err == nil:
		_, err = s.load(nil, ks, progress)
	case s.unflushed.rows != nil && s.unflushed.newest == newest:
		_, err = s.load(s.unflushed.rows, ks, progress)
	}
	return err
}

// Load is like Store.Load. The rows are those that the entries up to index have left, even if Apply goes on meanwhile.
func (t *Tables) Load(ks *engine.Keyspace, progress func(done, total int) error) (index uint64, err error) {
	newest, _ := t.Applied()
	_ = t.applyThrough(newest) // without room for that, the index is older, and the caller takes the rest from its log
	return t.load(nil, ks, progress)
}

// load reads the tables, or an overlay of them. The first load also samples the live rows.
func (t *Tables) load(overlay *pebble.Batch, ks *engine.Keyspace, progress func(done, total int) error) (index uint64, err error) {
	defer t.compactor.wake.send()
	defer t.compactions.wake()
	t.live.mu.Lock()
	first := !t.live.known
	t.live.mu.Unlock()
	if first || overlay != nil { // a flush could replace a row that is not yet in the sample
		t.applier.applying.Lock()
		defer t.applier.applying.Unlock()
	}
	total, tables, err := t.tables()
	if err != nil {
		return 0, t.openError(err)
	}
	var rows pebble.Reader = overlay
	if overlay == nil {
		rows = t.snapshot()
		defer rows.Close()
	}
	if index, err = t.readNumber(rows, commitRow); err != nil {
		return 0, err
	}
	secret, err := t.readNumber(rows, saltRow)
	if err != nil {
		return 0, err
	}
	l := load{t: t, rows: rows, Loader: ks.NewLoader(), progress: func(done int) error {
		if progress == nil {
			return nil
		}
		return progress(done, max(total, done))
	}}
	l.UseSecret(secret)
	for _, table := range tables {
		if first {
			l.sampled += table.raw
		}
	}
	for _, section := range engine.Sections() {
		if section.Parallel {
			err = l.parallel(divide(section, tables, rangeBlocks*t.opts.LoadBlockSize))
		} else {
			err = l.serial(section)
		}
		if err != nil {
			return 0, err
		}
	}
	if err := l.Finish(); err != nil {
		return 0, t.damaged(err)
	}
	if first {
		t.setSamples(l.samples, tables)
	}
	return index, nil
}

// setSamples replaces the sample of the live rows by that of a load. Each row is taken to compress like the table in which it lies.
func (t *Tables) setSamples(samples []sample, tables []table) {
	tables = slices.DeleteFunc(tables, func(t table) bool { return t.raw < 4*fileBlock })
	for i := range samples {
		if j := sort.Search(len(tables), func(j int) bool { return bytes.Compare(tables[j].first, samples[i].at) > 0 }); j > 0 {
			compress(samples[i:i+1], float64(tables[j-1].size)/float64(tables[j-1].raw))
		}
	}
	t.live.mu.Lock()
	defer t.live.mu.Unlock()
	t.live.samples, t.live.known = nil, true
	t.live.add(samples)
	if !t.opts.ReadOnly {
		t.survey()
	}
}

func (t *Tables) damaged(err error) error {
	return fmt.Errorf("the store in %s is corrupt: %w", t.opts.Dir, err)
}

// A table is the first key and the size of one of Pebble's tables.
type table struct {
	first []byte
	size  uint64
	raw   int64 // bytes of its rows before compression
}

// tables returns the tables in the order of their first rows, and how many rows they say they have. Rows that are only in the write
// buffer are not counted.
func (t *Tables) tables() (rows int, list []table, err error) {
	levels, err := t.db.SSTables(pebble.WithProperties())
	if err != nil {
		return 0, nil, err
	}
	n := int64(0)
	for _, tables := range levels {
		for _, t := range tables {
			n += int64(t.Properties.NumEntries) - 2*int64(t.Properties.NumPointDeletions())
			list = append(list, table{t.Smallest.UserKey, t.Size, int64(t.Properties.RawKeySize + t.Properties.RawValueSize)})
		}
	}
	slices.SortFunc(list, func(a, b table) int { return bytes.Compare(a.first, b.first) })
	return int(max(n, 0)), list, nil
}

// rangeBlocks is how many blocks of rows a range of a parallel section has at least: enough that an iterator's start does not count.
const rangeBlocks = 4

// divide cuts a section where tables begin, into ranges of at least so many bytes.
func divide(section engine.Section, tables []table, least int) []engine.Section {
	var list []engine.Section
	from, size := section.From, uint64(0)
	for _, t := range tables {
		if cut := engine.Cut(t.first); size >= uint64(least) && bytes.Compare(cut, from) > 0 && bytes.Compare(cut, section.To) < 0 {
			list = append(list, engine.Section{From: from, To: cut})
			from, size = bytes.Clone(cut), 0
		}
		size += t.size
	}
	return append(list, engine.Section{From: from, To: section.To})
}

// load is one run of Load.
type load struct {
	t    *Tables
	rows pebble.Reader
	*engine.Loader
	progress func(done int) error

	sampled int64      // about how many bytes of rows are sampled; 0: none
	mu      sync.Mutex // guards samples
	samples []sample
}

// serial loads the rows of a section on the caller's goroutine.
func (l *load) serial(section engine.Section) error {
	before := l.Rows
	if err := l.eachRow(section, l.Load); err != nil || l.Rows == before {
		return err
	}
	return l.progress(l.Rows)
}

// eachRow calls f for every row of a range. An error of f means that the row is damaged; errQuit ends the walk.
func (l *load) eachRow(r engine.Section, f func(key, value []byte) error) error {
	if r.To == nil {
		r.To = []byte{pieceRow}
	}
	it, err := l.rows.NewIter(&pebble.IterOptions{LowerBound: r.From, UpperBound: r.To})
	if err != nil {
		return l.t.openError(err)
	}
	defer it.Close()
	s := newSampler(l.sampled)
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.samples = append(l.samples, s.taken...)
	}()
	for ok := it.First(); ok; ok = it.Next() {
		stored, err := it.ValueAndErr()
		if err != nil {
			return l.t.openError(err)
		}
		value, err := l.t.whole(l.rows, stored)
		if err != nil {
			return err
		}
		if key := it.Key(); l.sampled > 0 {
			s.add(key, len(stored), key, len(stored))
			if l.t.pieces.isReference(stored) {
				l.t.eachPiece(l.t.pieces.number(stored), key, value, func(at, piece []byte) { s.add(at, len(piece), key, len(value)) })
			}
		}
		if err := f(it.Key(), value); err == errQuit {
			return err
		} else if err != nil {
			return l.t.damaged(err)
		}
	}
	if err := it.Error(); err != nil {
		return l.t.openError(err)
	}
	return nil
}

// crew is the group of goroutines that decode a parallel section.
type crew struct {
	load   *load
	ranges []engine.Section
	next   atomic.Int64       // index of the next range
	full   chan *engine.Batch // what was decoded
	free   chan *engine.Batch
	quit   chan struct{}
	run    sync.WaitGroup
	mu     sync.Mutex
	err    error // the first
}

var errQuit = errors.New("the load has ended")

// parallel loads ranges concurrently. It returns only when every goroutine has ended, because their iterators must be closed before
// the store.
func (l *load) parallel(ranges []engine.Section) error {
	workers := min(runtime.GOMAXPROCS(0), len(ranges))
	if _, ok := l.rows.(*pebble.Batch); ok { // it is for one goroutine
		workers = 1
	}
	c := &crew{load: l, ranges: ranges, full: make(chan *engine.Batch, 2*workers), free: make(chan *engine.Batch, 3*workers), quit: make(chan struct{})}
	for range 3 * workers {
		c.free <- new(engine.Batch)
	}
	for range workers {
		c.run.Go(c.work)
	}
	go func() {
		c.run.Wait()
		close(c.full)
	}()
	err := c.attach()
	close(c.quit)
	for range c.full { // until they have ended
	}
	if err == nil {
		err = c.err
	}
	return err
}

// attach gives the keyspace what the goroutines decode, until they have ended.
func (c *crew) attach() error {
	t := time.NewTicker(100 * time.Millisecond)
	defer t.Stop()
	for {
		select {
		case b, ok := <-c.full:
			if !ok {
				return nil
			}
			if err := c.load.Attach(b); err != nil {
				return c.load.t.damaged(err)
			}
			c.free <- b
		case <-t.C:
		}
		if err := c.load.progress(c.load.Rows); err != nil {
			return err
		}
	}
}

// work decodes one range after the other.
func (c *crew) work() {
	d := c.load.NewDecoder()
	for {
		i := int(c.next.Add(1)) - 1
		if i >= len(c.ranges) {
			return
		}
		if err := c.decode(d, c.ranges[i]); err != nil {
			c.mu.Lock()
			if err != errQuit && c.err == nil {
				c.err = err
			}
			c.mu.Unlock()
			c.next.Store(int64(len(c.ranges))) // the others need not begin another one
			return
		}
	}
}

func (c *crew) decode(d *engine.Decoder, r engine.Section) error {
	size := 0
	err := c.load.eachRow(r, func(key, value []byte) error {
		if err := d.Decode(key, value); err != nil {
			return err
		}
		if size += len(key) + len(value); size >= c.load.t.opts.LoadBlockSize {
			size = 0
			return c.handOver(d)
		}
		return nil
	})
	if err != nil {
		return err
	}
	d.Close()
	if d.Rows == 0 {
		return nil
	}
	return c.handOver(d)
}

// handOver passes what d has decoded to the goroutine that owns the keyspace.
func (c *crew) handOver(d *engine.Decoder) error {
	select {
	case b := <-c.free:
		*b, d.Batch = d.Batch, *b
		c.full <- b // taken in any case: parallel reads until all have ended
		return nil
	case <-c.quit:
		return errQuit
	}
}
