package mesh

// What a shard commits about its membership, and when the others hear of it. Only the event loop uses a Member.

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/ctxtime"
)

// MemberRow is the name of the row that every shard's store has.
const MemberRow = namedrow.Member

// Membership is the value of MemberRow. It is never changed: a new one replaces it.
type Membership struct {
	Registry *topo.Registry `json:",omitempty"` // in shard 0
	Leaving  bool           `json:",omitempty"` // the shard takes no more slots
	Lineage  *topo.Lineage  `json:",omitempty"`
	Usage    Usage          `json:",omitzero"`
}

// Usage is what a shard has seen of its clients that a rebalance would break.
type Usage struct {
	CrossedAt int64 `json:",omitempty"` // unix s of a recent call across slots
	Replica   bool  `json:",omitempty"` // a replica by REPLICAOF is connected, or may return
}

// Runs returns the lineage of the store. m may be nil.
func (m *Membership) Runs() topo.Lineage {
	if m == nil || m.Lineage == nil {
		return nil
	}
	return *m.Lineage
}

// Resumed returns the lineage with a run that begins in the current turn of a shard's keyspace.
func (m *Membership) Resumed(ks *engine.Keyspace, from int64) *topo.Lineage {
	l := m.Runs().With(topo.Run{ID: mathrand.Uint64(), From: from, At: ks.NowMicros(), Epoch: ks.Ownership().Epoch})
	return &l
}

// A Host is the server as a Member sees it.
type Host struct {
	KS      *engine.Keyspace
	Unit    func(func()) bool      // runs an execution unit
	Turn    func() uint64          // the commit that holds all changes so far
	Durable func(turn uint64) bool // reports whether that commit survives a power failure
	Moving  func() bool            // reports whether a slot move involves this shard
}

// A Member connects a keyspace to a Mesh. It is the engine.RowSource of MemberRow, also on unsharded servers.
type Member struct {
	Host
	Mesh *Mesh // nil: the server is not a shard

	row              *Membership
	pending, durable stored
	turn             uint64 // that makes pending durable
	announced        *cluster.View
	waiting          []func(error) // until everything is durable
	probing, reached atomic.Bool
}

type stored struct {
	own    *engine.Ownership
	row    *Membership
	format byte
}

// Row implements engine.RowSource.
func (m *Member) Row([]byte) ([]byte, bool) {
	value, _ := json.Marshal(m.row) // plain data
	return value, m.row != nil
}

// LoadRow implements engine.RowSource.
func (m *Member) LoadRow(_, value []byte) error {
	m.row = new(Membership)
	return json.Unmarshal(value, m.row)
}

// SetRow implements engine.RowSource.
func (m *Member) SetRow(name, value []byte) { _ = m.LoadRow(name, value) } // the leader's Row made it

// DropRow implements engine.RowSource.
func (m *Member) DropRow([]byte) { m.row = nil }

// Lineage returns that of the store.
func (m *Member) Lineage() topo.Lineage { return m.row.Runs() }

// Usage returns what SetUsage has stored.
func (m *Member) Usage() Usage {
	if m.row == nil {
		return Usage{}
	}
	return m.row.Usage
}

// SetUsage stores u in a unit of its own, once the leader has announced its shard.
func (m *Member) SetUsage(u Usage) {
	if m.announced != nil {
		row := *m.row
		row.Usage = u
		m.Unit(func() { m.store(row) })
	}
}

// Leaving reports whether the shard must refuse slots.
func (m *Member) Leaving() bool { return m.row != nil && m.row.Leaving }

// ErrUnsharded refuses to serve one shard as if it had all keys.
var ErrUnsharded = errors.New("the data directory belongs to a sharded cluster: start with --shards")

// Check returns an error if the keyspace is not the one that this process must serve.
func (m *Member) Check() (err error) {
	own := m.KS.Ownership()
	switch {
	case m.Mesh != nil && m.Mesh.contested() != nil:
		return m.Mesh.contested()
	case m.row == nil || own == nil:
		return nil
	case m.Mesh == nil:
		return ErrUnsharded
	case own.Shard != m.Mesh.number:
		return fmt.Errorf("the store holds shard %d, not shard %d: put it back in its own directory", own.Shard, m.Mesh.number)
	}
	if r := m.Mesh.Registry(); r != nil && r.Cluster != own.Cluster {
		return errors.New("the store belongs to another cluster")
	}
	// A copy brings its own old topology, so its age may show only after the start. A Raft node may just lag, and is
	// checked when it becomes the leader.
	if !m.Mesh.opts.Replicated {
		m.Mesh.Read(func(t *topo.Table) { err = t.CheckAge(own.Shard, own.Epoch, own.Slots) })
	}
	return err
}

// Whole reports whether a keyspace without an ownership row has all slots: it is about to become shard 0.
func (m *Member) Whole() bool { return m.Mesh.number == 0 && !m.divides() }

func (m *Member) divides() bool {
	for i := range m.KS.Databases() {
		if m.KS.DB(i).Len() > 0 {
			return false
		}
	}
	return m.Mesh.opts.Divide > 1
}

func (m *Member) store(row Membership) {
	old := m.row
	m.KS.TouchRow([]byte{MemberRow}, func() { m.row = old })
	m.row = &row
}

// Follow runs in every iteration of a follower, whose rows are all committed.
func (m *Member) Follow() {
	if m.announced != nil {
		m.announced = nil
		m.Mesh.Resign()
		m.finish(ErrRetry)
	}
	if m.row != m.durable.row && m.current() {
		m.Mesh.Merge(topo.Update{Registry: m.row.Registry})
	}
	m.pending, m.durable = stored{}, stored{row: m.row}
}

// current reports whether the rows exist and were not restored from another group's.
func (m *Member) current() bool {
	return m.row != nil && (m.Mesh.number != 0 || m.row.Registry.Find(m.Mesh.opts.Group) == 0)
}

// Lead runs in every iteration of a leader. After an error the server must stop.
func (m *Member) Lead(view *cluster.View) error {
	if m.pending.own == nil {
		if err := m.establish(view); err != nil || !m.current() || m.KS.Ownership() == nil {
			return err
		}
		m.beginRun()
	}
	now := stored{m.KS.Ownership(), m.row, m.format()}
	if m.pending.own == nil || m.pending == m.durable && now != m.pending {
		m.pending, m.turn = now, m.Turn()
	}
	fresh := m.pending != m.durable && m.Durable(m.turn)
	if fresh {
		m.durable = m.pending
		m.Mesh.Merge(topo.Update{Registry: m.durable.row.Registry})
	}
	if own := m.durable.own; own != nil && (fresh || !sameMembers(m.announced, view)) {
		m.announced = view
		m.Mesh.Lead(shard.Shard{Number: own.Shard, Term: view.Term, Leader: view.Self, Nodes: view.Nodes, Epoch: own.Epoch,
			Slots: own.Slots, Format: m.durable.format})
	}
	if now == m.durable {
		m.finish(nil)
	} else if fresh {
		return m.Lead(view)
	}
	return nil
}

// format returns the value for shard.Shard.Format. It is the format of the store, which keeps older releases out of the group. The
// turn of beginRun, which precedes every announcement, raises that to storeformat.Minimum.
func (m *Member) format() byte {
	if !m.Mesh.opts.Replicated {
		return storeformat.Current
	}
	return max(m.KS.Format(), storeformat.Minimum)
}

// beginRun records that this process continues the store, so that a recovery can tell it from another copy that did.
func (m *Member) beginRun() {
	m.Unit(func() {
		row := *m.row
		row.Lineage = row.Resumed(m.KS, m.KS.Timestamp())
		m.store(row)
	})
}

func sameMembers(a, b *cluster.View) bool {
	if a == nil || a.Term != b.Term || len(a.Nodes) != len(b.Nodes) {
		return false
	}
	for i := range a.Nodes {
		if x, y := &a.Nodes[i], &b.Nodes[i]; x.ID != y.ID || x.Alive != y.Alive || x.Learner != y.Learner {
			return false
		}
	}
	return true
}

func (m *Member) finish(err error) {
	for _, done := range m.waiting {
		done(err)
	}
	m.waiting = nil
}

// establish writes the rows of a new shard, or makes a restored shard 0 this group's. It may have to be called again.
func (m *Member) establish(view *cluster.View) (err error) {
	own, number, known := m.KS.Ownership(), m.Mesh.number, m.Mesh.Registry()
	m.Mesh.Read(func(t *topo.Table) {
		if own != nil {
			err = t.CheckAge(number, own.Epoch, own.Slots)
		} else if r := t.Record(number); number == 0 && known != nil || r != nil && r.Generation >= m.Mesh.generation(known) {
			err = topo.Lost(number)
		}
	})
	behind := number == 0 && m.current() && known != nil && known.Version > m.row.Registry.Version // an older store was put back
	if err != nil || m.current() && !behind || own == nil && number == 0 && !m.allSharded(view) {
		return err
	}
	var row Membership
	if m.row != nil {
		row.Lineage, row.Usage = m.row.Lineage, m.row.Usage
	}
	if number == 0 {
		known = m.takeOver(known)
		row.Registry = known
	}
	m.Unit(func() {
		m.store(row)
		if e := known.Entry(number); own == nil {
			m.KS.SetOwnership(&engine.Ownership{Cluster: known.Cluster, Shard: number, Epoch: e.Epoch, Slots: e.Slots})
		}
	})
	return nil
}

// takeOver returns the first registry of this group. known is the one in the state file, which a restored copy lacks.
func (m *Member) takeOver(known *topo.Registry) *topo.Registry {
	o, r, incarnation := &m.Mesh.opts, known, rand.Text()
	if known != nil {
		incarnation = known.Incarnation
	}
	switch {
	case m.row != nil && (known == nil || m.row.Registry.Version > known.Version):
		r = m.row.Registry
	case known != nil:
	case m.divides():
		r = topo.NewRegistry(o.Group, o.Divide)
	default:
		r = topo.NewRegistry(o.Group, 1)
	}
	return r.TakeOver(o.Group, incarnation)
}

// allSharded reports whether every member has been restarted with --shards. The others would stop at the new rows.
func (m *Member) allSharded(view *cluster.View) bool {
	allUp := view.Format != 0
	if len(view.Nodes) == 1 || allUp && m.reached.Swap(false) {
		return true
	}
	if allUp && !m.probing.Swap(true) {
		go func() {
			m.reached.Store(m.Mesh.Reach(view.Nodes) == nil)
			ctxtime.Sleep(m.Mesh.ctx, 250*time.Millisecond)
			m.probing.Store(false)
		}()
	}
	return false
}

// Decide carries out a request at the leader, and calls done when the result is durable.
func (m *Member) Decide(q Request, done func(error)) {
	if m.announced == nil {
		done(ErrRetry)
		return
	}
	row, err := m.decide(q)
	if err != nil {
		done(err)
		return
	}
	if row != *m.row {
		m.Unit(func() { m.store(row) })
	}
	m.waiting = append(m.waiting, done)
}

func (m *Member) decide(q Request) (row Membership, err error) {
	row = *m.row
	busy := fmt.Errorf("shard %d still owns slots, or slots are moving: run evald cluster rebalance --drain %[1]d", q.Remove)
	if row.Registry == nil {
		if q.Remove != m.Mesh.number || m.KS.Ownership().Slots.Len() > 0 || m.Moving() {
			return row, busy
		}
		row.Leaving = true
		return row, nil
	}
	m.Mesh.Read(func(t *topo.Table) {
		switch {
		case q.Enroll != nil:
			row.Registry, err = t.Enroll(row.Registry, *q.Enroll, func(number int) bool {
				r := t.Record(number)
				return r != nil && m.Mesh.heard[r.Leader] > 0
			})
		case q.Remove == 0 || row.Registry.Entry(q.Remove) == nil || t.Unclaimed(q.Remove).Len() > 0:
			err = busy
		default:
			row.Registry = row.Registry.Remove(q.Remove)
		}
	})
	return row, err
}
