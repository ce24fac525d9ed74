package transfer

// This file connects to all servers that a copy or an export must read: one, every primary of a Redis Cluster, or every shard of evald.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/slots"
)

// dataset is the set of servers that together hold all keys.
type dataset struct {
	from    Server
	shards  []*source
	ownForm bool           // only evald will load the snapshots
	slots   remote.SlotMap // of a Redis Cluster,
	moves   string         // and what shows that they have moved and come back

	stamp     string       // of evald's shards
	unchanged func() error // fails if stamp is out of date
	partial   bool         // shards that are down are left out,
	missing   slots.Set    // and these are their slots

	moduleData moduleData
}

// openDataset connects to e or, if e is a node of a cluster, to all nodes that own slots. partial leaves out evald's shards that are down.
func openDataset(ctx context.Context, e Server, partial bool) (_ *dataset, err error) {
	d := &dataset{from: e, partial: partial}
	defer func() {
		for _, s := range d.shards {
			if s.loading && err == nil { // its INFO may lack databases
				err = s.wrap(errors.New("it is loading its data: try again later"))
			}
		}
		if err != nil {
			d.close()
		}
	}()
	if err := d.connect(ctx, e.Dial, e.Addr); err != nil {
		return nil, err
	}
	first := d.shards[0]
	if !first.sharded {
		return d, d.connectShards(ctx, e)
	}
	if d.partial {
		return nil, errors.New("--partial is for the shards of evald, not for a Redis Cluster")
	}
	if d.slots, err = remote.ReadSlotMap(first.c, e.Addr); err != nil {
		return nil, fmt.Errorf("%s is a Redis Cluster node, and its primaries cannot be listed: %w", e.Addr, err)
	}
	if served := d.slots.Served(); served != slots.Count {
		return nil, fmt.Errorf("only %d of the %d slots have a primary: repair the cluster of %s first", served, slots.Count, e.Addr)
	}
	d.close()
	for _, addr := range d.slots.Primaries() {
		if err := d.connect(ctx, e.Dial, addr); err != nil {
			return nil, err
		}
	}
	d.moves, err = d.readMoves()
	return d, err
}

// shardsUnavailable says that not all shards of evald can be read.
type shardsUnavailable struct{ error }

func (e shardsUnavailable) Unwrap() error { return e.error }

// connectShards replaces the connection to a shard of evald by one to each.
func (d *dataset) connectShards(ctx context.Context, e Server) error {
	shards, err := remote.Discover(d.shards[0].c, e.Dial)
	if shards == nil {
		return err
	}
	addrs := shards.Owners()
	if d.partial {
		addrs, d.missing, d.stamp, err = shards.Available(ctx)
		d.unchanged = func() error {
			_, _, now, err := shards.Available(ctx)
			if err == nil && now != d.stamp {
				return remote.ErrMoved
			}
			return err
		}
	} else {
		d.stamp, err = shards.Stamp(ctx)
		d.unchanged = func() error { return shards.Unchanged(ctx, d.stamp) }
	}
	if err != nil {
		return shardsUnavailable{err}
	}
	d.close()
	for _, addr := range addrs {
		if err := d.connect(ctx, e.Dial, addr); err != nil {
			return err
		}
	}
	return nil
}

func (d *dataset) connect(ctx context.Context, dial remote.Dial, addr string) error {
	s, err := openSource(ctx, dial, addr)
	if errors.Is(err, errFollower) { // the user may not run CLIENT CAPA
		dialled := s.dialled
		if s, err = openSource(ctx, dial, s.leader); err == nil {
			s.dialled = dialled
		}
	}
	if err == nil {
		d.shards = append(d.shards, s)
	}
	return err
}

// openSource also returns the source with errFollower, but closed.
func openSource(ctx context.Context, dial remote.Dial, addr string) (*source, error) {
	c, err := dial.Client(ctx, addr)
	if err != nil {
		return nil, err
	}
	s := &source{c: c, addr: addr}
	if err := s.describe(); err != nil {
		c.Close()
		return s, s.wrap(err)
	}
	return s, nil
}

func (d *dataset) close() {
	d.dropSnapshots()
	for _, s := range d.shards {
		s.c.Close()
	}
	d.shards = nil
}

// checkStable fails if, since openDataset, a server has changed its leader or a slot has begun to move. SCAN misses a key that moves to a
// primary which it has already read.
func (d *dataset) checkStable() error {
	if d.unchanged != nil {
		if err := d.unchanged(); err != nil {
			return err
		}
	}
	if moves, err := d.readMoves(); err != nil {
		return err
	} else if moves != d.moves {
		return remote.ErrMoved
	}
	for _, s := range d.shards {
		if err := remote.AskOn(s.c).Unchanged(s.leadership); err != nil {
			return s.wrap(err)
		}
	}
	return nil
}

// readMoves fails unless the primaries of a Redis Cluster agree with d.slots, and are moving none. Its result changes if a slot moves
// away and back, which raises an epoch, or if the keys of an abandoned migration do.
func (d *dataset) readMoves() (moves string, _ error) {
	for i := 0; i < len(d.shards) && d.slots != nil; i++ {
		s := d.shards[i]
		now, err := remote.ReadSlotMap(s.c, s.addr)
		nodes, failed := remote.ReadNodes(s.c, s.addr)
		stats, lost := remote.ReadInfo(s.c, "all")
		if err := cmp.Or(err, failed, lost); err != nil {
			return "", s.wrap(err)
		}
		me := slices.IndexFunc(nodes, func(n remote.Node) bool { return n.Myself })
		if me < 0 || nodes[me].Moving || !slices.Equal(now, d.slots) {
			return "", s.wrap(remote.ErrMoved)
		}
		s.owned, s.databases = &nodes[me].Owned, databasesIn(stats)
		moves += fmt.Sprintln(nodes[me].Epoch, stats.Parts("cmdstat_restore-asking")["calls"])
	}
	return moves, nil
}

// id identifies the processes, their roles and their slots. SCAN cursors are valid as long as it stays the same.
func (d *dataset) id() string {
	var id strings.Builder
	for _, s := range d.shards {
		id.WriteString(s.leadership)
	}
	if d.slots != nil {
		fmt.Fprint(&id, d.slots, d.moves)
	}
	return id.String() + d.stamp
}

// includes reports whether the server with a run_id is one of the dataset's.
func (d *dataset) includes(runID string) bool {
	return runID != "" && slices.ContainsFunc(d.shards, func(s *source) bool { return s.runID == runID || s.dialled == runID })
}

// part is one database of one shard.
type part struct {
	database
	shard int
}

// parts returns the databases that have keys, ordered by number and then by shard, and the total of their keys.
func (d *dataset) parts(only int) (list []part, keys int) {
	for i, s := range d.shards {
		for _, db := range s.databases {
			if db.in(only) {
				list, keys = append(list, part{db, i}), keys+db.keys
			}
		}
	}
	slices.SortStableFunc(list, func(a, b part) int { return a.number - b.number })
	return list, keys
}

// progressKeys is the number of keys between two reports of progress.
const progressKeys = 256

// each calls visit for the keys of one database or of all, and fails if it may have missed any. SCAN may give a key twice within a part.
func (d *dataset) each(ctx context.Context, format RDBFormat, only int, progress func(done, total int),
	visit func(part, RDBEntry) error) error {
	parts, total := d.parts(only)
	done := 0
	count := func(p part, e RDBEntry) error {
		if done++; done%progressKeys == 0 {
			progress(min(done, total), total)
		}
		return cmp.Or(ctx.Err(), visit(p, e))
	}
	if d.scanned() {
		for _, p := range parts {
			if err := d.shards[p.shard].scan(p.number, func(e RDBEntry) error { return count(p, e) }); err != nil {
				return err
			}
		}
		return d.checkStable()
	}
	for i, s := range d.shards {
		p := part{database{number: -1}, i}
		err := s.readSnapshot(format, func(e RDBEntry) error {
			if e.DB != p.number {
				p.database = database{number: e.DB}
				if at := slices.IndexFunc(s.databases, func(db database) bool { return db.number == e.DB }); at >= 0 {
					p.database = s.databases[at]
				}
			}
			if e.Function || !p.in(only) || !s.serves(e) {
				return ctx.Err()
			}
			return count(p, e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// functions returns the libraries of all shards as a FUNCTION DUMP payload, nil if there are none. Redis Cluster does not
// keep them equal, so they are merged.
func (d *dataset) functions(format RDBFormat) ([]byte, error) {
	var all rdb.Libraries
	byName := map[string]string{}
	for _, s := range d.shards {
		l, err := s.libraries(format)
		if err != nil {
			return nil, err
		}
		all.Rows = append(all.Rows, l.Rows...)
		for _, source := range l.Code {
			code := string(source)
			name := libraryNameOf(code)
			if other, ok := byName[name]; !ok {
				all.Code, byName[name] = append(all.Code, source), code
			} else if other != code {
				return nil, s.wrap(fmt.Errorf("library %s differs between the primaries: load one version on all of them", name))
			}
		}
		if d.slots == nil {
			break
		}
	}
	if len(all.Code)+len(all.Rows) == 0 {
		return nil, nil
	}
	return new(rdb.Writer).Libraries(all), nil
}

// method ends the line that reports a copy.
func (d *dataset) method() string {
	if d.scanned() {
		return " (by SCAN, not a snapshot)"
	}
	return ""
}
