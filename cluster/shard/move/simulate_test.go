package move

// A deterministic simulation of three shards. Each has a log whose entries become durable after a delay. A crash keeps any
// prefix of the others. A deposed leader keeps running its Machine, but commits nothing more.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const (
	simShards = 3
	simSlots  = 6
	ms        = time.Millisecond
)

// The keys of a slot. The value 0 stands for an absent key.
const (
	register = iota // clients set, delete and read it
	fence
	timer // the id of a pending timer
	slotKeys
)

// A state is an entry of a shard's log.
type state struct {
	own     *engine.Ownership
	keys    [simSlots][slotKeys]int
	catalog uint64
	time    int64
	at      time.Duration // true time

	// The number of each key's last write, in true order; and those numbers when an import was last prepared.
	writes, prepared [simSlots][slotKeys]int
}

// An operation is what a client did to a slot. It takes effect, and is acknowledged, when its entry is durable.
type operation struct {
	slot          int
	before, after [slotKeys]int
	fired         int // a timer
}

type entry struct {
	state
	op *operation
}

type simShard struct {
	durable        state
	leader, former *node         // either may be nil
	skew           time.Duration // of its wall clock
	time           int64         // server time minus true time in ns, when the last leader ended
	past           []state       // the durable ones
	gone           bool          // for good
	misdated       []int64       // times in Prepare that are not of its history: see loss.misdated
	told           []int64       // all times in Prepare
}

type packet struct {
	at       time.Duration
	from, to int
	Message
}

type world struct {
	rng     *rand.Rand
	bug     string
	faults  int // per 1,000 opportunities
	now     time.Duration
	shards  [simShards]simShard
	packets []packet
	arrival [simShards][simShards]time.Duration // of the last packet of a connection
	payload [][4]int                            // slot, key, value and write; a record is an index
	unique  int

	// What clients have been told.
	keys       [simSlots][slotKeys]int
	time       [simSlots]int64
	timeAt     [simSlots]time.Duration // when that time was read
	releasedAt [simSlots]time.Duration
	slack      [simSlots]time.Duration // what moves may have added to it since
	outage     time.Duration           // when a shard last resumed from its wall clock
	catalog    [simSlots]uint64
	epoch      [simSlots]uint64
	owner      [simSlots]int
	fired      map[int]bool

	acknowledged map[int]bool // by the numbers in state.writes

	seen map[string]int
	err  error
}

func (w *world) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf("at %v: %s", w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) chance(n int) bool     { return w.rng.IntN(n) == 0 }
func (w *world) fault(weight int) bool { return w.rng.IntN(1000) < w.faults*weight }

func (w *world) delay(most time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(most)))
}

// A node is a leader, and the Host of its Machine.
type node struct {
	*world
	number    int
	m         *Machine
	clock     clock.Clock
	sampled   time.Duration // when it last read the time of shard 0
	live      state
	log       []entry // not yet durable
	synced    uint64
	lastWrite int64 // a deposed leader does not see those of its successor
	frozen    slots.Set
	exporter  *simExporter
	flushes   int
	held      time.Duration // a slow script runs until then
}

func (n *node) write(op *operation) {
	n.NowMicros()
	n.lastWrite, n.live.at = n.live.time, n.now
	n.log = append(n.log, entry{n.live, op})
}

func (n *node) RoundTrip() time.Duration     { return 0 }
func (n *node) Uptime() time.Duration        { return n.now }
func (n *node) Random() uint64               { return n.rng.Uint64() }
func (n *node) Ownership() *engine.Ownership { return n.live.own }
func (n *node) LastWrite() int64             { return n.lastWrite }
func (n *node) Written() uint64              { return n.synced + uint64(len(n.log)) }
func (n *node) Freeze(set *slots.Set)        { n.frozen = *set }
func (n *node) Ended(s *Status)              { n.seen[string(s.State)]++ }

func (n *node) Catalog() uint64 {
	if n.bug == "catalog ignored" {
		return 0
	}
	return n.live.catalog
}

func (n *node) Durable() uint64 {
	if n.bug == "message before sync" {
		return n.Written()
	}
	return n.synced
}

func (n *node) Save(o *engine.Ownership) {
	switch {
	case n.bug == "former leader answers" && o == n.live.own:
		return
	case n.bug == "prepare not stored":
		o.Prepared = nil
	case n.bug == "leftovers forgotten":
		o.Leftover = slots.Set{}
	}
	if o.Prepared != n.live.own.Prepared {
		n.live.prepared = n.live.writes
	}
	n.live.own = o
	n.write(nil)
}

func (n *node) Admit(int64) error {
	if n.fault(1) {
		return errors.New("no memory")
	}
	return nil
}

func (n *node) Send(to int, m Message) {
	switch {
	case n.bug == "clock ignored" && m.Kind == Commit:
		m.Time = 0
	case n.bug == "skew ignored" && m.Echo != 0:
		m.Time = m.Echo
	case n.bug == "epoch ignored":
		m.Epoch = 0
	}
	if s := &n.shards[n.number]; m.Kind == Prepare {
		s.told = append(s.told, m.LastWrite)
		if s.leader != n && len(n.log) > 0 {
			s.misdated = append(s.misdated, m.LastWrite)
		}
	}
	last := &n.arrival[n.number][to]
	*last = max(*last, n.now+n.delay(3*ms))
	if !n.fault(3) {
		n.packets = append(n.packets, packet{*last, n.number, to, m})
	}
	for n.fault(10) { // a duplicate, or the lost message comes late
		n.packets = append(n.packets, packet{n.now + n.delay(10*ms<<n.rng.IntN(10)), n.number, to, m})
	}
}

func (n *node) Usage(set *slots.Set) (u engine.SlotUsage) {
	for slot := range set.Each {
		for _, v := range n.live.keys[slot] {
			u.Keys += min(v, 1)
		}
	}
	return u
}

func (n *node) Purge(set *slots.Set) bool {
	for slot := range set.Each {
		if n.live.keys[slot] != [slotKeys]int{} {
			n.live.keys[slot] = [slotKeys]int{}
			n.write(nil)
			return false
		}
	}
	return true
}

type simExporter struct {
	n             *node
	set           slots.Set
	flushes       int
	scan, changed [][2]int
}

func (n *node) Export(set *slots.Set) Exporter {
	n.exporter = &simExporter{n: n, set: *set, flushes: n.flushes}
	for slot := range set.Each {
		for key := range slotKeys {
			n.exporter.scan = append(n.exporter.scan, [2]int{slot, key})
		}
	}
	return n.exporter
}

func (x *simExporter) Close() { x.n.exporter = nil }

func (x *simExporter) Progress() (p engine.ExportProgress, err error) {
	if x.flushes != x.n.flushes {
		err = errors.New("flushed")
	}
	return engine.ExportProgress{Scanned: len(x.scan) == 0, Changed: int64(len(x.changed)) * freezeBytes}, err
}

func (x *simExporter) Next(int) (records []byte) {
	for _, list := range []*[][2]int{&x.changed, &x.scan, &x.scan} {
		if n := x.n; len(*list) > 0 {
			slot, key := (*list)[0][0], (*list)[0][1]
			records, *list = append(records, byte(len(n.payload)>>8), byte(len(n.payload))), (*list)[1:]
			n.payload = append(n.payload, [4]int{slot, key, n.live.keys[slot][key], n.live.writes[slot][key]})
		}
	}
	return records
}

type simImporter struct {
	n       *node
	flushes int
}

func (n *node) Import(*slots.Set) Importer { return simImporter{n, n.flushes} }

// Verify accepts everything, so that it hides no fault of the protocol.
func (simImporter) Verify(engine.SlotUsage) error { return nil }

func (im simImporter) Apply(records []byte) error {
	if im.flushes != im.n.flushes {
		return errors.New("flushed")
	}
	for ; len(records) > 0; records = records[2:] {
		r := im.n.payload[int(records[0])<<8|int(records[1])]
		im.n.live.keys[r[0]][r[1]], im.n.live.writes[r[0]][r[1]] = r[2], r[3]
		im.n.write(nil)
	}
	return nil
}

// serve runs a command or a timer. Now and then it writes to a frozen slot, like a script that has not declared its keys.
func (n *node) serve(slot int) {
	waits := n.m.Waits(slot, true) || n.frozen.Has(slot)
	if !n.live.own.Slots.Has(slot) || waits && !n.chance(8) {
		return
	}
	keys, key := &n.live.keys[slot], n.rng.IntN(slotKeys)
	op := &operation{slot: slot, before: *keys}
	n.unique++
	switch {
	case n.chance(4): // a read
	case key == fence:
		keys[fence]++
	case key == timer && keys[timer] != 0:
		op.fired, keys[timer] = keys[timer], 0
	case n.chance(3):
		keys[key] = 0
	default:
		keys[key] = n.unique
	}
	if op.after = *keys; op.after != op.before {
		n.live.writes[slot][key] = n.unique
	}
	n.write(op)
	if x := n.exporter; x != nil && x.set.Has(slot) && op.after != op.before && !(waits && n.bug == "late write missed") {
		x.changed = append(x.changed, [2]int{slot, key})
	}
}

func (n *node) flush() {
	if n.m.Prepared() && n.bug != "flush while prepared" {
		return
	}
	n.flushes++
	for slot, before := range n.live.keys {
		n.live.keys[slot] = [slotKeys]int{}
		if n.unique++; n.live.own.Slots.Has(slot) {
			n.live.writes[slot] = [slotKeys]int{n.unique, n.unique, n.unique}
			n.write(&operation{slot: slot, before: before})
		}
	}
	n.write(nil)
}

// sync makes the first count entries durable, and checks the invariants after each.
func (n *node) sync(count int) {
	for _, e := range n.log[:count] {
		n.shards[n.number].durable = e.state
		n.shards[n.number].remember()
		if e.op != nil {
			n.acknowledge(e)
		}
		for slot := range simSlots {
			if e.own.Slots.Has(slot) {
				n.checkOwner(slot, &e.state)
			}
		}
	}
	n.log, n.synced = n.log[count:], n.synced+uint64(count)
}

// acknowledge checks that the operations on a slot form one sequential history in the order of their commits. A commit lies
// between a call and its reply, so the history is linearizable.
func (w *world) acknowledge(e entry) {
	op, slot := e.op, e.op.slot
	switch {
	case op.before[fence] < w.keys[slot][fence]:
		w.failf("data: the fence of slot %d fell", slot)
	case w.fired[op.fired]:
		w.failf("data: timer %d fired twice", op.fired)
	case op.before != w.keys[slot]:
		w.failf("data: a client saw %v in slot %d after %v", op.before, slot, w.keys[slot])
	case e.time < w.time[slot]:
		w.failf("time fell in slot %d", slot)
	case e.catalog < w.catalog[slot]:
		w.failf("catalog version fell in slot %d", slot)
	}
	w.checkTTL(slot, e)
	for _, write := range e.writes[slot] {
		w.acknowledged[write] = true
	}
	w.keys[slot], w.time[slot], w.catalog[slot], w.fired[op.fired] = op.after, e.time, e.catalog, op.fired != 0
}

func (n *node) checkOwner(slot int, s *state) {
	if last := n.owner[slot]; last != n.number {
		switch n.seen["handover"]++; {
		case n.shards[last].durable.own.Slots.Has(slot):
			n.failf("owners: shards %d and %d have slot %d", last, n.number, slot)
		case s.own.Epoch <= n.epoch[slot]:
			n.failf("epoch of slot %d did not rise", slot)
		case s.keys[slot] != n.keys[slot]:
			n.failf("data: slot %d arrived as %v instead of %v", slot, s.keys[slot], n.keys[slot])
		}
	}
	n.owner[slot], n.epoch[slot] = n.number, s.own.Epoch
}

// survives may end the leadership. It is asked before and after every call of the Machine.
func (n *node) survives() bool {
	s := &n.shards[n.number]
	if s.leader != n || !n.fault(1) || n.m.Idle() && !n.chance(8) {
		return s.leader == n || s.former == n
	}
	for _, move := range n.m.history {
		n.seen["crash while "+string(move.State)]++
	}
	n.sync(n.rng.IntN(len(n.log) + 1))
	s.leader, s.time = nil, n.NowMicros()*1000-int64(n.now)
	if n.chance(2) {
		s.former = n
	}
	return false
}

func (w *world) deliver() {
	var due []packet
	w.packets = slices.DeleteFunc(w.packets, func(p packet) bool {
		n := w.shards[p.to].leader
		if p.at > w.now || n != nil && n.held > w.now {
			return false
		}
		due = append(due, p)
		return true
	})
	for _, p := range due {
		s := &w.shards[p.to]
		n := s.leader
		if s.former != nil && (n == nil || w.chance(10)) {
			n = s.former
		}
		if n != nil && n.survives() {
			n.receive(&p)
			n.survives()
		}
	}
}

func (w *world) tick(operator bool) {
	w.now += w.delay(4 * ms)
	switch {
	case w.chance(30):
		w.now += w.delay(2 * heartbeat)
	case w.fault(1) && w.chance(5):
		w.now += w.delay(2 * timeout)
	}
	w.deliver()
	for i := range w.shards {
		s := &w.shards[i]
		if s.leader == nil && !s.gone && w.chance(10) {
			s.leader = &node{world: w, number: i, live: s.durable, lastWrite: s.durable.time}
			s.leader.startClock()
			s.leader.m = New(s.leader)
		}
		if w.chance(200) {
			s.former = nil
		}
		if w.fault(1) {
			s.skew = w.delay(2*time.Second) - time.Second
		}
		if s.former != nil {
			s.former.m.Step()
		}
		if s.leader != nil && s.leader.survives() {
			s.leader.turn(operator)
			s.leader.survives()
		}
	}
}

func (n *node) turn(operator bool) {
	n.followFirst()
	if n.chance(2) {
		n.sync(len(n.log) - n.rng.IntN(len(n.log)+1)/2)
	}
	n.serve(n.rng.IntN(simSlots))
	n.serve(n.rng.IntN(simSlots))
	if first := &n.shards[0]; first.leader != nil && n.live.catalog < first.durable.catalog && n.chance(30) {
		n.live.catalog = first.durable.catalog
		n.write(nil)
	}
	if operator {
		n.operate()
	}
	if n.now < n.held {
		n.m.Hold()
	} else {
		n.m.Step()
	}
}

func (n *node) operate() {
	switch {
	case n.chance(15):
		set := slots.Set{n.rng.Uint64() & n.live.own.Slots[0] &^ n.m.Exporting()[0]}
		if set[0] != 0 {
			n.m.Start(set, (n.number+1+n.rng.IntN(simShards-1))%simShards)
		}
	case n.chance(400):
		n.m.Cancel()
	case n.chance(400):
		n.flush()
	case n.chance(300):
		n.held = n.now + n.delay(300*ms)
	case n.number == 0 && n.chance(150):
		n.live.catalog++
		n.write(nil)
	}
}

// unsettled says what is left to resolve, or "".
func (w *world) unsettled() string {
	for slot, owner := range w.owner {
		if !w.shards[owner].durable.own.Slots.Has(slot) {
			return "owners: a slot has none"
		}
	}
	for i := range w.shards {
		s := &w.shards[i]
		if s.gone {
			continue
		}
		if o := s.durable.own; s.leader == nil || !s.leader.m.Idle() || s.leader.frozen[0]|o.Leftover[0] != 0 ||
			o.Prepared != nil || o.Released != nil {
			return "a move has not ended"
		}
		for slot, keys := range s.durable.keys {
			if w.owner[slot] != i && keys != [slotKeys]int{} {
				return "hidden keys remain"
			}
		}
	}
	return ""
}

func (w *world) settle() {
	for end := w.now + 6*timeout; w.err == nil && (len(w.packets) > 0 || w.unsettled() != ""); w.tick(false) {
		if w.now > end {
			w.failf("no convergence: %s", w.unsettled())
		}
	}
}

func newWorld(seed int, bug string, seen map[string]int) *world {
	w := &world{rng: rand.New(rand.NewPCG(uint64(seed), 0)), bug: bug, fired: map[int]bool{}, acknowledged: map[int]bool{}, seen: seen}
	w.faults = []int{0, 1, 3, 10}[w.rng.IntN(4)]
	for i := range w.shards {
		w.shards[i].durable.own = &engine.Ownership{Shard: i}
	}
	for slot := range simSlots {
		w.owner[slot] = slot % simShards
		w.shards[slot%simShards].durable.own.Slots.Add(slot)
	}
	for i := range w.shards {
		w.shards[i].remember()
	}
	return w
}

func simulate(seed int, bug string, seen map[string]int) *world {
	w := newWorld(seed, bug, seen)
	for i := 0; i < 1000 && w.err == nil; i++ {
		w.tick(true)
	}
	w.calm()
	w.finish()
	return w
}

// calm ends the faults.
func (w *world) calm() {
	w.faults = 0
	for i := range w.shards {
		w.shards[i].former, w.shards[i].skew = nil, 0
	}
}

// finish checks that the cluster becomes healthy.
func (w *world) finish() {
	w.settle()
	w.awaitClocks()
	if to := (w.owner[0] + 1) % simShards; w.err == nil && !w.shards[to].gone { // without faults, a move succeeds
		w.shards[w.owner[0]].leader.m.Start(slots.Set{1}, to)
		w.settle()
		if w.owner[0] != to {
			w.failf("the last move failed")
		}
	}
}

func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	seen := map[string]int{}
	for seed := range testseed.Range(150) {
		if err := simulate(seed, "", seen).err; err != nil {
			t.Fatalf("-seed %d -seeds 1: %v", seed, err)
		}
	}
	t.Log(seen)
	for _, s := range []State{Queued, Connecting, Copying, Frozen, Released, Importing, InDoubt, Succeeded, Failed, Cancelled} {
		if testseed.AtLeast(100) && seen["crash while "+string(s)] == 0 {
			t.Errorf("no leader was lost in state %s", s)
		}
	}
}

func TestSimulationRepeats(t *testing.T) {
	a, b := simulate(7, "", map[string]int{}), simulate(7, "", map[string]int{})
	if a.now != b.now || a.keys != b.keys || a.rng.Uint64() != b.rng.Uint64() {
		t.Error("one seed gave two histories")
	}
}

// Each bug defeats one safeguard of the Machine, through its Host.
func TestPlantedBugs(t *testing.T) {
	testtier.Slow(t)
	for bug, want := range map[string]string{
		"message before sync": "owners:", "former leader answers": "owners:", "prepare not stored": "owners:",
		"leftovers forgotten": "hidden keys", "clock ignored": "time fell", "catalog ignored": "catalog version fell",
		"epoch ignored": "epoch", "late write missed": "data:", "flush while prepared": "data:",
		"skew ignored": "TTL", "entry is now": "failover", "outage ignored": "outage", "wall clock at failover": "TTL",
	} {
		t.Run(bug, func(t *testing.T) {
			for seed := range 2000 {
				if err := simulate(seed, bug, map[string]int{}).err; err != nil && strings.Contains(err.Error(), want) {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("not caught")
		})
	}
}
