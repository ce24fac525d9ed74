package catalog

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

type memory struct {
	version Version
	rows    map[string]string
}

func (m *memory) Version() Version     { return m.version }
func (m *memory) SetVersion(v Version) { m.version = v }
func (m *memory) Names() []string      { return slices.Sorted(maps.Keys(m.rows)) }
func (m *memory) clone() memory        { return memory{m.version, maps.Clone(m.rows)} }

func (m *memory) Get(name string) ([]byte, bool) {
	value, ok := m.rows[name]
	return []byte(value), ok
}

func (m *memory) offer() *Offer {
	o := &Offer{Version: m.version}
	for _, name := range m.Names() {
		o.Rows = append(o.Rows, Row{Name: name, Value: []byte(m.rows[name])})
	}
	return o
}

func (m *memory) Put(r Row) {
	m.rows[r.Name] = string(r.Value)
	if r.Deleted {
		delete(m.rows, r.Name)
	}
}

type node struct{ live, disk memory }

type message struct {
	shard  int
	have   Version
	update *Update // nil: a request
	offer  *Offer  // with a request
}

// world is a cluster whose messages are lost, repeated and reordered, and whose shards lose what is not on disk.
type world struct {
	*rand.Rand
	bug          string
	markLimit    int
	nodes        []*node
	source       *Source
	flying, held []message // the latter wait for shard 0's disk
	unsynced     []memory
	committed    map[Version]map[string]string
	waiting      []uint64 // changes without a reply
	confirmed    uint64   // the newest with an OK
	merges       int
	overridden   []string // by all merges
}

func newWorld(seed, shards int, bug string) *world {
	w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), bug: bug, markLimit: []int{4, maxMarks}[seed%2],
		committed: map[Version]map[string]string{{}: nil}}
	for range shards {
		w.join()
	}
	w.crash(0)
	return w
}

func (w *world) join() {
	empty := memory{rows: map[string]string{}}
	w.nodes = append(w.nodes, &node{empty, empty.clone()})
}

func (w *world) crash(i int) {
	n := w.nodes[i]
	n.live = n.disk.clone()
	if i == 0 {
		w.source, w.held, w.waiting, w.unsynced = NewSource(&n.live, w.Uint64), nil, nil, nil
		w.source.limit, w.source.markLimit = 8, w.markLimit
	}
}

func (w *world) sync(i int) {
	w.nodes[i].disk = w.nodes[i].live.clone()
	if i == 0 {
		for _, m := range w.unsynced {
			w.committed[m.version] = m.rows
		}
		w.flying, w.held, w.unsynced = append(w.flying, w.held...), nil, nil
	}
}

func (w *world) change(rows ...Row) {
	for _, r := range rows {
		w.nodes[0].live.Put(r)
		w.source.Changed(r.Name)
	}
	w.waiting = append(w.waiting, w.nodes[0].live.version.Number)
}

func (w *world) deliver(m message) {
	if m.update != nil {
		u, state := *m.update, &w.nodes[m.shard].live
		switch w.bug {
		case "stale update applied":
			state.version = u.From
		case "deleted rows kept":
			u.Full = false
		}
		u.Apply(state)
		if disk := &w.nodes[m.shard].disk; u.Wanted {
			w.flying = append(w.flying, message{shard: m.shard, have: disk.version, offer: disk.offer()})
		}
		return
	}
	w.merge(m.offer)
	u := w.source.Pull(m.shard, m.have)
	w.unsynced, w.held = append(w.unsynced, w.nodes[0].live.clone()), append(w.held, message{shard: m.shard, update: &u})
	if w.bug == "sent before durable" {
		w.flying, w.held = append(w.flying, w.held...), nil
	}
}

func (w *world) step() {
	row := func() Row { return Row{fmt.Sprint("U", w.IntN(6)), fmt.Append(nil, w.Uint32()), w.IntN(3) == 0} }
	switch dice := w.IntN(100); {
	case dice < 5:
		w.change(row(), row())
	case dice < 6 && len(w.nodes) < 5:
		w.join()
	default:
		w.exchange()
	}
}

// exchange lets a shard crash, sync or send its version, or delivers a message.
func (w *world) exchange() {
	switch i, dice := w.IntN(len(w.nodes)), w.IntN(94); {
	case dice < 5:
		w.crash(i)
	case dice < 29:
		w.sync(i)
	case dice < 49 && i != 0:
		have := w.nodes[i].disk.version
		if w.bug == "acknowledged before durable" {
			have = w.nodes[i].live.version
		}
		w.flying = append(w.flying, message{shard: i, have: have})
	case len(w.flying) > 0:
		k := w.IntN(len(w.flying))
		m := w.flying[k]
		if w.IntN(5) > 0 {
			w.flying = slices.Delete(w.flying, k, k+1)
		}
		if w.IntN(8) > 0 {
			w.deliver(m)
		}
	}
}

func (w *world) check() error {
	for len(w.waiting) > 0 && w.source.Lagging(len(w.nodes), w.waiting[0]) == nil {
		w.confirmed, w.waiting = w.waiting[0], w.waiting[1:]
	}
	for i, n := range w.nodes {
		if v := n.live.version.Number; v != 0 && v < w.confirmed || v < n.disk.version.Number {
			return fmt.Errorf("shard %d serves version %d after the OK for %d", i, v, w.confirmed)
		}
		if rows, ok := w.committed[n.live.version]; i != 0 && (!ok || !maps.Equal(rows, n.live.rows)) {
			return fmt.Errorf("shard %d has a catalog that shard 0 never committed", i)
		}
	}
	return nil
}

// round lets shards pull once without faults, and returns the traffic on connections that are already open.
func (w *world) round(first int) (messages, size int) {
	var wire bytes.Buffer
	out := gob.NewEncoder(&wire)
	out.Encode(Update{})
	wire.Reset()
	for i := first; i < len(w.nodes); i++ {
		have := w.nodes[i].live.version
		u := w.source.Pull(i, have)
		if u.Wanted {
			w.merge(w.nodes[i].live.offer())
			u = w.source.Pull(i, have)
		}
		u.Apply(&w.nodes[i].live)
		out.Encode(have)
		out.Encode(u)
		messages += 2
	}
	return messages, wire.Len()
}

func (w *world) converge() error {
	for range 3 {
		w.round(1)
	}
	want := w.nodes[0].live
	for i, n := range w.nodes {
		if n.live.version != want.version || !maps.Equal(n.live.rows, want.rows) {
			return fmt.Errorf("shard %d has not caught up", i)
		}
	}
	if lagging := w.source.Lagging(len(w.nodes), want.version.Number); lagging != nil {
		return LagError(lagging)
	}
	return nil
}

func simulate(bug string) error {
	for seed := range testseed.Range(200) {
		w := newWorld(seed, 2, bug)
		for range 500 {
			w.step()
			if err := w.check(); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
		}
		if err := w.converge(); err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		if w.merges > 0 {
			return fmt.Errorf("seed %d: shard 0 has asked for a catalog, although it has lost no commit", seed)
		}
	}
	return nil
}

func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	if err := simulate(""); err != nil {
		t.Fatal(err)
	}
}

func TestSimulatePlantedBugs(t *testing.T) {
	for _, bug := range []string{"stale update applied", "deleted rows kept", "sent before durable", "acknowledged before durable"} {
		if simulate(bug) == nil && testseed.AtLeast(200) {
			t.Errorf("not caught: %s", bug)
		}
	}
}

func TestSimulateTraffic(t *testing.T) {
	testtier.Slow(t)
	const size = 10_000
	t.Log("a catalog of 50 libraries of 10 kB, each with one version; a deploy replaces one")
	for _, shards := range []int{3, 10, 30, 100} {
		w := newWorld(1, shards, "")
		deploy := func(library, version int) {
			code := []byte(strings.Repeat(fmt.Sprint(version), size))
			w.change(Row{Name: fmt.Sprint("Flib", library), Value: code}, Row{Name: fmt.Sprint("Vlib", library, "/", version), Value: code})
		}
		for i := range 50 {
			deploy(i, 1)
		}
		w.round(1)
		idle, idleBytes := w.round(1)
		deploy(0, 2)
		deploys, deployBytes := w.round(1)
		w.join()
		joins, joinBytes := w.round(shards)
		seconds := int(pollTime.Seconds())
		t.Logf("%3d shards: deploy %3d messages, %7d bytes; join %d messages, %d bytes; idle %2d messages/s, %4d bytes/s",
			shards, deploys, deployBytes, joins, joinBytes, idle/seconds, idleBytes/seconds)
		if deployBytes > (shards-1)*(2*size+200) || idleBytes > shards*100 {
			t.Error("the traffic is not in proportion to the change")
		}
	}
}
