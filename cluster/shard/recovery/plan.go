// Package recovery decides how the surviving copies of shards become one cluster again, in which every slot has one owner with the
// newest data that is left. It has no I/O, clock or goroutine. cli/salvage collects the copies and applies the plan.
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

// A Copy is one surviving state of a shard: a running leader, a stopped node's directory, or a part of a backup.
type Copy struct {
	engine.Ownership
	Name            string // an address or a path
	Running, Backup bool
	Held            slots.Set // the slots in which it has keys or records, owned or not
	Time            int64     // of its newest write, unix us
	Catalog         uint64    // version
	Lineage         topo.Lineage
	Preference      int `json:"-"` // the operator's, among diverged copies; the highest wins

	// The position of a stopped Raft node.
	Group       string
	Term, Index uint64
	Committed   int64 // time of the newest write that it knew to be committed
}

// An Action is what happens to a shard.
type Action int

// The actions.
const (
	Keep    Action = iota // it runs, and stays as it is
	Assign                // it runs, and takes a new ownership
	Rebuild               // it gets a new store
	Remove                // it leaves the cluster
)

// A Shard is one shard after the recovery.
type Shard struct {
	engine.Ownership
	Action Action
	Base   *Copy // its own newest copy, or nil
	Pieces []Piece
}

// A Piece is the slots of a shard whose keys come from the same copies. Without any, the keys are lost.
type Piece struct {
	Slots slots.Set
	Whole *Copy // has all keys as of Time, and may lack later writes
	Time  int64
	Owned bool // by Whole, which otherwise has them for a handover
	// Fragments have some keys, from an unfinished import or purge. The oldest is first, and Whole takes precedence over all.
	Fragments []*Copy
}

// A Plan lists the shards by number, without those that were removed earlier.
type Plan struct {
	Shards   []Shard
	Registry *topo.Registry // for a rebuilt shard 0
	Catalog  *Copy          // the same; nil if shard 0 runs
	Time     int64          // from which the clocks of rebuilt shards continue

	// Reverted is the version number with which Catalog replaces all newer catalogs. It is 0 unless the operator has asked for that.
	Reverted uint64

	Divergences []Divergence
}

// RevertCatalog makes all shards return to the newest catalog of the chosen copies, which are among all.
func (p *Plan) RevertCatalog(chosen, all []*Copy) error {
	if p.Catalog == nil {
		return errors.New("--catalog-from needs a new store for shard 0: stop its machines, and add the directory of one with --from")
	}
	byCatalog := func(a, b *Copy) int { return cmp.Compare(a.Catalog, b.Catalog) }
	p.Catalog = slices.MaxFunc(chosen, byCatalog)
	if p.Catalog.Catalog == 0 {
		return fmt.Errorf("--catalog-from: %s has no catalog", p.Catalog.Name)
	}
	p.Reverted = slices.MaxFunc(all, byCatalog).Catalog + leap
	return nil
}

// ErrMoving says that two running shards are in a handover, which they will complete by themselves.
var ErrMoving = errors.New("slots are being handed over between running shards")

// leap is added to the highest known epoch, registry version and catalog version. A lost shard may have used a few more than it
// has announced.
const leap = 1000

type planner struct {
	Plan
	copies []*Copy // of each shard, the newest first
	owner  *[slots.Count]uint16
	spare  *Shard // the first that is rebuilt, or nil

	cutoff        timeLimits // of the dropped copies: see diverge.go
	completeUntil timeLimits // from then on, a copy lacks commits of a history that was not kept
}

// New plans a recovery. The running copies must be from one instant. known is all that the survivors remember of the topology. With
// rebuild, every shard that does not run gets a new store. Otherwise it is removed, and the others take its slots.
func New(copies []*Copy, known *topo.Table, rebuild bool) (*Plan, error) {
	if len(copies) == 0 {
		return nil, errors.New("no copy of any shard was found")
	}
	p := &planner{copies: slices.Clone(copies), owner: &known.Topology().Owner}
	newestFirst := func(a, b *Copy) int { return cmp.Or(cmp.Compare(a.Shard, b.Shard), p.compare(b, a)) }
	slices.SortStableFunc(p.copies, newestFirst)
	p.resolveDivergences()
	slices.SortStableFunc(p.copies, newestFirst)
	if err := p.listShards(known.Registry, rebuild); err != nil {
		return nil, err
	}
	if err := p.checkRunning(); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(p.Shards, func(s Shard) bool { return s.Action == Rebuild }); i >= 0 {
		p.spare = &p.Shards[i]
	}
	for slot := range slots.Count {
		if err := p.place(slot); err != nil {
			return nil, err
		}
	}
	p.finish(known)
	return &p.Plan, nil
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// compareCopies orders two copies of one shard that have not diverged, the older first.
func compareCopies(a, b *Copy) int {
	if a.Group != "" && a.Group == b.Group {
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	}
	return cmp.Or(compareBools(a.Running, b.Running), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Time, b.Time))
}

func (p *planner) listShards(known *topo.Registry, rebuild bool) error {
	r := topo.Registry{Cluster: p.copies[0].Cluster, Entries: make([]topo.Entry, 1)}
	if known != nil {
		r = *known
		r.Entries = slices.Clone(r.Entries)
	}
	for _, c := range p.copies {
		if c.Cluster != r.Cluster {
			return fmt.Errorf("%s belongs to another cluster (%s, not %s)", c.Name, c.Cluster, r.Cluster)
		}
		if c.Shard < 0 || c.Shard >= topo.MaxShards {
			return fmt.Errorf("%s has an invalid shard number", c.Name)
		}
		for len(r.Entries) <= c.Shard { // of those in between, nothing is known
			r.Entries = append(r.Entries, topo.Entry{Removed: len(r.Entries) < c.Shard})
		}
	}
	r.Version += leap
	p.Registry = &r
	for number, e := range r.Entries {
		s := Shard{Ownership: engine.Ownership{Cluster: r.Cluster, Shard: number}, Action: Remove}
		if i := slices.IndexFunc(p.copies, func(c *Copy) bool { return c.Shard == number }); i >= 0 {
			s.Base = p.copies[i]
		}
		switch {
		case e.Removed:
			continue
		case s.Base != nil && s.Base.Running:
			s.Action = Keep
		case rebuild:
			s.Action = Rebuild
		case number == 0:
			return errors.New("shard 0 is lost and cannot be removed: add --dir, to rebuild it")
		}
		p.Shards = append(p.Shards, s)
	}
	return nil
}

// Shard returns the shard with a number, or nil.
func (p *Plan) Shard(number int) *Shard {
	if i, ok := sort.Find(len(p.Shards), func(i int) int { return number - p.Shards[i].Shard }); ok {
		return &p.Shards[i]
	}
	return nil
}

func (p *planner) does(number int, action Action) bool {
	s := p.Shard(number)
	return s != nil && s.Action == action
}

func (p *planner) checkRunning() error {
	p.copies = slices.DeleteFunc(p.copies, func(c *Copy) bool { return c.Running && p.Shard(c.Shard) == nil }) // about to exit
	for _, c := range p.copies {
		if !c.Running {
			continue
		}
		if base := p.Shard(c.Shard).Base; base != c {
			return fmt.Errorf("%s and %s both run shard %d: stop the outdated one", base.Name, c.Name, c.Shard)
		}
		for _, h := range c.handovers() {
			if p.does(h.Peer, Keep) {
				return ErrMoving
			}
		}
		for number, e := range p.Registry.Entries {
			if own := p.Registry.Entries[c.Shard]; p.does(number, Rebuild) && e.Machines == own.Machines && e.Index != own.Index {
				return fmt.Errorf("shard %d shares its machines with shard %d, which runs at %s: stop them, and pass their directory "+
					"with --from", number, c.Shard, c.Name)
			}
		}
	}
	return nil
}

// A version is a copy's complete state of one slot.
type version struct {
	*Copy
	owned, dropped bool
	time           int64
}

func (c *Copy) handovers() []*engine.Handover {
	return slices.DeleteFunc([]*engine.Handover{c.Released, c.Prepared}, func(h *engine.Handover) bool { return h == nil })
}

func (p *planner) version(c *Copy, slot int) (v version, ok bool) {
	if c.Slots.Has(slot) {
		return version{c, true, p.isDropped(c), p.cutoff.clamp(c, c.Time)}, true
	}
	for _, h := range c.handovers() {
		if h.Slots.Has(slot) { // release 0.2 did not store the time of a prepare
			return version{c, false, p.isDropped(c), p.cutoff.clamp(c, cmp.Or(h.Time, c.Time))}, true
		}
	}
	return v, false
}

// supersedes reports whether v is newer than w, which comes earlier in planner.copies. What a running shard serves is never given up
// for a directory. The epochs order a slot's owners. A handover has no epoch, but server time never falls when a slot moves.
func (v version) supersedes(w version) bool {
	switch serves := compareBools(v.owned && v.Running, w.owned && w.Running); {
	case v.Shard == w.Shard:
		return false
	case serves != 0:
		return serves > 0
	case v.owned && w.owned && v.Epoch != w.Epoch && !v.dropped && !w.dropped:
		return v.Epoch > w.Epoch
	}
	return cmp.Or(cmp.Compare(v.time, w.time), compareBools(v.owned, w.owned)) > 0
}

// sources returns where the keys of a slot come from.
func (p *planner) sources(slot int) (piece Piece) {
	var best version
	var fragments []*Copy
	for _, c := range p.copies {
		if v, ok := p.version(c, slot); ok && (best.Copy == nil || v.supersedes(best)) {
			best = v
		} else if !ok && c.Held.Has(slot) {
			fragments = append(fragments, c)
		}
	}
	piece.Whole, piece.Time, piece.Owned = best.Copy, p.completeUntil.clamp(best.Copy, best.time), best.owned
	// Next to a current copy, a fragment would only bring back deleted keys. A running shard is about to purge its fragments, and
	// they cannot be merged with others.
	for _, c := range fragments {
		if !c.Running && (best.Copy == nil || best.Backup && !c.Backup && p.cutoff.clamp(c, c.Time) > best.time) {
			piece.Fragments = append(piece.Fragments, c)
		}
	}
	if best.Copy == nil && piece.Fragments == nil && fragments != nil {
		piece.Fragments = fragments[:1]
	}
	slices.SortStableFunc(piece.Fragments, func(a, b *Copy) int { return cmp.Compare(a.Time, b.Time) })
	return piece
}

// Sources returns the copies of a piece in the order in which their keys are applied.
func (p *Piece) Sources() []*Copy {
	if p.Whole == nil {
		return p.Fragments
	}
	return append(slices.Clip(p.Fragments), p.Whole)
}

// place gives a slot to a shard: where its keys are, or else to its last owner.
func (p *planner) place(slot int) error {
	piece, to := p.sources(slot), p.Shard(int(p.owner[slot]))
	var from *Copy
	if list := piece.Sources(); len(list) > 0 {
		from = list[len(list)-1]
	}
	switch {
	case from != nil && p.Shard(from.Shard) != nil && p.Shard(from.Shard).Base == from:
		to = p.Shard(from.Shard)
	case to != nil && (to.Action == Rebuild || from == nil && to.Action == Keep):
	case p.spare != nil:
		to = p.spare
	case from != nil:
		return fmt.Errorf("only %s has slot %d, and a running shard cannot load it: stop one machine, and pass its directory with "+
			"--from too", from.Name, slot)
	default:
		to = p.Shard(0)
	}
	to.Slots.Add(slot)
	for i := range to.Pieces {
		if q := &to.Pieces[i]; q.Whole == piece.Whole && q.Time == piece.Time && q.Owned == piece.Owned &&
			slices.Equal(q.Fragments, piece.Fragments) {
			q.Slots.Add(slot)
			return nil
		}
	}
	piece.Slots.Add(slot)
	to.Pieces = append(to.Pieces, piece)
	return nil
}

// finish gives every shard that changes an epoch above all earlier ones. A lost shard that returns then finds itself outdated.
func (p *planner) finish(known *topo.Table) {
	var epoch uint64
	for _, c := range p.copies {
		epoch, p.Time = max(epoch, c.Epoch), max(p.Time, c.Time)
		// Only the other shards store a password that shard 0 had from a flag. A running one must not lose it.
		if p.does(0, Rebuild) && !p.isDropped(c) && (p.Catalog == nil || cmp.Or(cmp.Compare(c.Catalog, p.Catalog.Catalog),
			compareBools(c.Running, p.Catalog.Running)) > 0) {
			p.Catalog = c
		}
	}
	for number, e := range p.Registry.Entries {
		if epoch = max(epoch, e.Epoch); known.Record(number) != nil {
			epoch = max(epoch, known.Record(number).Epoch)
		}
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		s.Epoch = epoch + leap
		if s.Action != Keep {
			continue
		}
		if s.Slots != s.Base.Slots || s.Base.Prepared != nil || s.Base.Released != nil {
			s.Action = Assign
		} else {
			s.Ownership = s.Base.Ownership
		}
	}
}
