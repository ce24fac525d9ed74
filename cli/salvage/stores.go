package salvage

// Reading the stores that survive, and writing the new ones.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/cluster/shard/catalog"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
)

// A store is the files of a copy that does not run.
type store struct {
	dir         string
	source      string // the entry of Job.From
	scratch     bool   // dir is the job's own: a restored archive, or a node's store with its Raft log applied
	unsharded   bool
	keys        int
	primary     string // of which it is a replica, or ""
	unconfirmed uint64
	databases   int
	known       []topo.Update
	catalog     []recovery.Row
}

// namedRows keeps the rows that are not keys without interpreting them. It implements engine.RowSource.
type namedRows map[string][]byte

func (r namedRows) Row(name []byte) ([]byte, bool) {
	value, ok := r[string(name)]
	return value, ok
}

func (r namedRows) LoadRow(name, value []byte) error {
	r.SetRow(name, value)
	return nil
}

func (r namedRows) SetRow(name, value []byte) { r[string(name)] = bytes.Clone(value) }
func (r namedRows) DropRow(name []byte)       { delete(r, string(name)) }

func newKeyspace(databases int) (*engine.Keyspace, namedRows) {
	ks, rows := engine.New(engine.Options{Databases: databases, Random: rand.Uint64}), namedRows{}
	for prefix := byte('A'); prefix <= 'Z'; prefix++ {
		ks.RegisterRows(prefix, rows)
	}
	return ks, rows
}

// load verifies a store, and reads it into memory.
func load(dir string) (*engine.Keyspace, namedRows, error) {
	ks, rows := newKeyspace(0)
	r, err := persistence.Check(persistence.Options{Dir: dir}, ks)
	if err == nil && len(r.Faults) > 0 {
		err = fmt.Errorf("the store is corrupt: %s", r.Faults[0])
	}
	return ks, rows, err
}

// storeDirs returns the directories of a machine or a backup that have a store.
func storeDirs(root string) []string {
	dirs := []string{root}
	entries, _ := os.ReadDir(root) // the caller reports that there is no store
	for _, e := range entries {
		if i, _ := strconv.Atoi(strings.TrimPrefix(e.Name(), "shard-")); i > 0 && backup.Dir(root, i) == filepath.Join(root, e.Name()) {
			dirs = append(dirs, backup.Dir(root, i))
		}
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return !persistence.Exists(dir) })
}

// Sharded reports whether a directory is that of shards, or a backup of shards.
func Sharded(root string) bool {
	return slices.ContainsFunc(storeDirs(root), func(dir string) bool {
		state, _ := mesh.ReadState(dir) // the store can tell too
		if state.Number() >= 0 {
			return true
		}
		row, _, _ := persistence.Peek(persistence.Options{Dir: dir}, "!slots") // the recovery reports errors
		return row != nil
	})
}

func (j *Job) examineAll(ctx context.Context) (copies []*recovery.Copy, err error) {
	j.stores = map[*recovery.Copy]*store{}
	for _, archives := range []bool{false, true} { // a refused directory should not cost a download first
		for _, source := range j.From {
			if (j.Archives[source] != nil) == archives {
				found, err := j.examineSource(ctx, source)
				if err != nil {
					return nil, err
				}
				copies = append(copies, found...)
			}
		}
	}
	return copies, j.checkKinds(copies)
}

func (j *Job) examineSource(ctx context.Context, source string) (copies []*recovery.Copy, err error) {
	root, fetch := source, j.Archives[source]
	if fetch != nil {
		root = j.scratch("archive-" + strconv.Itoa(len(j.stores)))
		if err := fetch(ctx, root); err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
	}
	dirs := storeDirs(root)
	for _, dir := range dirs {
		name, st := dir, &store{dir: dir, source: source, scratch: fetch != nil}
		if fetch != nil {
			name = source + strings.TrimPrefix(dir, root)
		}
		c, err := j.examine(name, st, len(dirs) == 1)
		switch {
		case errors.Is(err, persistence.ErrInUse):
			return nil, fmt.Errorf("%w: stop it, or name it with --addr", err)
		case err != nil:
			return nil, fmt.Errorf("%s: %w (to recover without it, move its store away)", name, err)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case c == nil:
			continue
		case fetch == nil && !j.Until.IsZero() && !time.UnixMicro(c.Time).Before(j.Until):
			return nil, fmt.Errorf("%s was last written %s, which is not before --until. Only an archive can be rewound: leave out --from %s",
				name, instant(c.Time), source)
		case st.unsharded:
			fmt.Fprintf(j.Out, "%s: %d keys, last written %s\n", name, st.keys, instant(c.Time))
		default:
			fmt.Fprintf(j.Out, "%s: shard %d with %d slots, last written %s\n", name, c.Shard, c.Slots.Len(), instant(c.Time))
		}
		copies = append(copies, c)
	}
	if len(copies) == 0 {
		return nil, fmt.Errorf("%s has no store of a shard or a server", source)
	}
	if m, err := backup.Read(root); err == nil && m.Verify(root) != nil {
		fmt.Fprintln(j.Out, "warning:", m.Verify(root))
	}
	return copies, nil
}

// examine returns nil for an empty store that has never become a shard, unless it is the only one of its source.
func (j *Job) examine(name string, st *store, alone bool) (*recovery.Copy, error) {
	dir, at := st.dir, Position{}
	node, err := persistence.NeedsRaftLog(dir)
	if err != nil {
		return nil, err
	}
	self, err := peer.StoredIdentity(dir)
	if node = node || !errors.Is(err, fs.ErrNotExist); node {
		st.dir, st.scratch = j.scratch("copy-"+strconv.Itoa(len(j.stores))), true
		if err := os.RemoveAll(st.dir); err != nil {
			return nil, err
		}
		if at, err = j.Replay(dir, st.dir); err != nil {
			return nil, err
		}
	}
	ks, rows, err := load(st.dir)
	if err != nil {
		return nil, err
	}
	state, _ := mesh.ReadState(dir) // a corrupt one only leaves less known of the topology
	c := &recovery.Copy{Ownership: engine.Ownership{Slots: slots.All()}, Time: ks.NowMicros()}
	if st.unsharded = ks.Ownership() == nil; !st.unsharded {
		c = recovery.Examine(ks)
	} else if !alone || state.Number() >= 0 {
		if hasData, err := persistence.HasData(persistence.Options{Dir: st.dir}); err != nil || !hasData {
			return nil, err
		}
	}
	for i := range ks.Databases() {
		st.keys += ks.DB(i).Len()
	}
	if ks.Linked() {
		st.primary = ks.Link().Primary
	}
	c.Name, c.Backup, c.Group, c.Term, c.Index = name, state.Group == "" && !node, self.Cluster, at.Term, at.Index
	c.Catalog = catalog.ParseVersion(rows[catalog.VersionRow]).Number
	var member mesh.Membership
	if text := rows[string(mesh.MemberRow)]; text != nil {
		if err := json.Unmarshal(text, &member); err != nil {
			return nil, err
		}
	}
	c.Lineage, c.Committed = member.Runs(), at.Committed
	st.known, st.databases, st.unconfirmed = []topo.Update{state.Known, {Registry: member.Registry}}, ks.Databases(), at.Unconfirmed
	for name, value := range rows {
		if j.inCatalog(name) {
			st.catalog = append(st.catalog, recovery.Row{Name: []byte(name), Value: value})
		}
	}
	j.stores[c] = st
	return c, nil
}

func (j *Job) inCatalog(name string) bool {
	return namedrow.Of(name).Sharing != namedrow.PerShard && (name[0] != namedrow.Parameter || j.SharesParameter(name[1:]))
}

// An editor changes a store that no server uses.
type editor struct {
	ks    *engine.Keyspace
	rows  namedRows
	store *persistence.Store
}

// commit runs f as a unit, and writes its rows.
func (e *editor) commit(f func()) {
	e.ks.Begin(false)
	f()
	e.ks.End()
	e.store.Commit(e.ks.EncodeTurn(e.store.Batch()))
}

// setRow deletes the row if value is nil.
func (e *editor) setRow(name string, value []byte) {
	e.ks.TouchRow([]byte(name), nil)
	if e.rows[name] = value; value == nil {
		delete(e.rows, name)
	}
}

// open creates the store of a shard in dir, as its base has it.
func (j *Job) open(s *recovery.Shard, dir string) (e *editor, err error) {
	e = new(editor)
	if base := j.stores[s.Base]; base == nil {
		databases := 0
		for _, st := range j.stores {
			databases = max(databases, st.databases)
		}
		for _, n := range j.running.nodes {
			databases = max(databases, n.Databases)
		}
		e.ks, e.rows = newKeyspace(databases)
	} else {
		// A scratch copy need not be copied again. The new store still has its foreign keys, which other shards may need.
		if base.scratch && !slices.ContainsFunc(s.Pieces, func(p recovery.Piece) bool { return len(p.Sources()) > 1 }) {
			err = errors.Join(os.MkdirAll(dir, files.PrivateDir), os.Rename(filepath.Join(base.dir, "store"), filepath.Join(dir, "store")))
			base.dir = dir
		} else {
			err = files.CopyTree(filepath.Join(base.dir, "store"), filepath.Join(dir, "store"))
		}
		if err == nil {
			e.ks, e.rows, err = load(dir)
		}
	}
	if err == nil {
		e.store, err = persistence.Open(persistence.Options{Dir: dir, BallastBytes: -1})
	}
	return e, err
}

// rebuild writes the store of a shard, and returns its number of keys.
func (j *Job) rebuild(ctx context.Context, plan *recovery.Plan, s *recovery.Shard, dir string) (keys int, err error) {
	e, err := j.open(s, dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, e.store.Sync(), e.store.Close()) }()
	e.ks.BeginTurn(plan.Time)
	imports := slices.DeleteFunc(slices.Clone(s.Pieces), func(p recovery.Piece) bool {
		return len(p.Sources()) == 1 && p.Sources()[0] == s.Base
	})
	hidden := s.Ownership
	for _, p := range imports {
		hidden.Slots = hidden.Slots.Without(p.Slots)
	}
	e.commit(func() { e.ks.SetOwnership(&hidden) })
	for _, p := range imports {
		for scan, done := new(engine.SlotScan), false; !done; {
			e.commit(func() { done = e.ks.Purge(scan, &p.Slots) })
		}
		for _, from := range p.Sources() {
			if err := e.copySlots(ctx, j.stores[from].dir, &p.Slots); err != nil {
				return 0, fmt.Errorf("copy from %s: %w", from.Name, err)
			}
		}
	}
	var member mesh.Membership
	if s.Base != nil { // the rebuild is a run of its own
		member.Lineage = (&mesh.Membership{Lineage: &s.Base.Lineage}).Resumed(e.ks, s.Base.Time)
	}
	if s.Shard == 0 {
		member.Registry = plan.Registry
		if err := j.replaceCatalog(ctx, e, plan); err != nil {
			return 0, err
		}
	}
	own := s.Ownership
	own.Leftover = recovery.Examine(e.ks).Held.Without(own.Slots) // the shard purges them
	text, _ := json.Marshal(member)                               // plain data
	e.commit(func() {
		e.ks.SetOwnership(&own)
		e.setRow(string(mesh.MemberRow), text)
	})
	return e.ks.Usage(&own.Slots).Keys, ctx.Err()
}

// copySlots adds the keys of some slots from another store, as a move does.
func (e *editor) copySlots(ctx context.Context, from string, set *slots.Set) error {
	source, _, err := load(from)
	if err != nil {
		return err
	}
	out, in := source.Export(set), e.ks.Import(set)
	defer out.Close()
	for {
		p, err := out.Progress()
		if err != nil || p.Scanned && p.Changed+p.Copying == 0 {
			return err
		}
		e.commit(func() { err = in.Apply(out.Next(1 << 20)) })
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
}

func (j *Job) replaceCatalog(ctx context.Context, e *editor, plan *recovery.Plan) error {
	from := plan.Catalog
	rows, err := j.catalogOf(ctx, from)
	if err != nil {
		return err
	}
	e.commit(func() {
		for name := range e.rows {
			if j.inCatalog(name) {
				e.setRow(name, nil)
			}
		}
		for _, row := range rows {
			if len(row.Name) == 0 || !j.inCatalog(string(row.Name)) {
				err = fmt.Errorf("the catalog of %s has the unknown row %q: use the same release of evald", from.Name, row.Name)
				return
			}
			e.setRow(string(row.Name), append([]byte{}, row.Value...))
		}
		if plan.Reverted != 0 { // a new stamp begins a new history, which supersedes every lower number
			e.setRow(catalog.VersionRow, catalog.Version{Number: plan.Reverted, Stamp: rand.Uint64() | 1}.Encode())
		}
	})
	return err
}
