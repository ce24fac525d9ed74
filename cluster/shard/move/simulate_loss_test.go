package move

// Permanent loss. In the middle of moves and faults, some shards stop for good. Of each, nothing survives or some earlier states, as
// on lagging Raft nodes, and there may be a backup. An old copy may be started for a while. The real planner of
// `evald cluster recover` then decides, and the cluster must become healthy with the newest surviving write of every key.
// The check uses the true order of the writes, which the planner lacks.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A survivor is a copy with its data.
type survivor struct {
	*recovery.Copy
	state
}

type loss struct {
	*world
	survivors []survivor
	known     topo.Table
}

// remember notes a durable state. The entries of one instant are one commit batch, of which a copy has all or nothing.
func (s *simShard) remember() {
	if n := len(s.past); n > 0 && s.past[n-1].time == s.durable.time {
		s.past = s.past[:n-1]
	}
	s.past = append(s.past, s.durable)
}

func (l *loss) examine(s state, running, backup bool) survivor {
	c := &recovery.Copy{Ownership: *s.own, Running: running, Backup: backup, Time: s.time, Catalog: s.catalog}
	for slot, keys := range s.keys {
		if keys != [slotKeys]int{} && l.bug != "fragments ignored" {
			c.Held.Add(slot)
		}
	}
	switch {
	case l.bug == "released ignored" && !running:
		c.Released = nil
	case l.bug == "prepared ignored" && !running:
		c.Prepared = nil
	case l.bug == "ages ignored" && !running:
		c.Epoch, c.Time = 0, 0
	}
	return survivor{c, s}
}

// strike ends some shards, and chooses what is left of them.
func (l *loss) strike() {
	registry := &topo.Registry{Version: 1}
	certain := l.rng.IntN(simShards)
	for i := range l.shards {
		s := &l.shards[i]
		registry.Entries = append(registry.Entries, topo.Entry{Place: topo.Place{Machines: fmt.Sprint(i)}})
		heard := s.past[l.rng.IntN(len(s.past))].own
		l.known.Merge(topo.Update{Records: []*topo.Record{{Shard: shard.Shard{Number: i, Epoch: heard.Epoch, Slots: heard.Slots}}}})
		if s.former = nil; i != certain && l.chance(2) {
			continue
		}
		s.leader, s.gone = nil, true
		for range l.rng.IntN(3) {
			lag := l.rng.IntN(1 + (len(s.past)-1)>>l.rng.IntN(10))
			l.survivors = append(l.survivors, l.examine(s.past[len(s.past)-1-lag], false, false))
		}
	}
	for i, s := range l.survivors {
		if l.shards[s.Shard].gone && l.chance(4) {
			l.start(s.Copy, uint64(i+1))
		}
	}
	if l.chance(3) { // only what runs is left
		l.survivors = nil
	}
	l.known.Merge(topo.Update{Registry: registry})
}

// start runs a copy for a while, later than all else, without client writes. It is the last one written then. A start also writes
// mesh.StateFile, and cli/salvage takes only a directory without that file for a backup.
func (l *loss) start(c *recovery.Copy, id uint64) {
	var at int64
	for i := range l.shards {
		at = max(at, l.shards[i].durable.time+1000+int64(id))
	}
	if l.bug != "lineage ignored" {
		c.Lineage = topo.Lineage{{ID: id, From: c.Time, At: at, Epoch: c.Epoch}}
	}
	c.Time, c.Backup = at+1, false
}

// plan waits as the command does, and returns nil if nothing has survived.
func (l *loss) plan() *recovery.Plan {
	stored := l.survivors
	rebuild := len(stored) > 0 || l.shards[0].gone || l.chance(3)
	for end := l.now + 6*timeout; l.err == nil; l.tick(false) {
		l.survivors = slices.Clone(stored)
		ready := true
		for i := range l.shards {
			if n := l.shards[i].leader; n != nil {
				n.write(nil)
				n.sync(len(n.log))
				l.survivors = append(l.survivors, l.examine(n.live, true, false))
			} else {
				ready = ready && l.shards[i].gone
			}
		}
		var copies []*recovery.Copy
		for _, s := range l.survivors {
			copies = append(copies, s.Copy)
		}
		switch plan, err := recovery.New(copies, &l.known, rebuild); {
		case l.now > end:
			l.failf("no plan: %v", err)
		case !ready || errors.Is(err, recovery.ErrMoving):
			for range 20 {
				l.tick(false)
			}
		case err != nil && len(copies) > 0:
			l.failf("no plan: %v", err)
		case err == nil && plan.Undecided(): // the operator knows that the started copies got no writes, and prefers newer data
			l.seen["diverged"]++
			order := slices.Clone(l.survivors)
			slices.SortStableFunc(order, func(a, b survivor) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.time, b.time)) })
			for i, s := range order {
				if s.Preference = i + 1; s.Lineage == nil {
					s.Preference += len(order)
				}
			}
			if plan, err = recovery.New(copies, &l.known, rebuild); err != nil || plan.Undecided() {
				l.failf("no plan after a choice: %v", err)
				return nil
			}
			return plan
		default:
			return plan
		}
	}
	return nil
}

func (l *loss) data(c *recovery.Copy) *state {
	return &l.survivors[slices.IndexFunc(l.survivors, func(s survivor) bool { return s.Copy == c })].state
}

// rebuild does to a state what cli/salvage does to a store.
func (l *loss) rebuild(plan *recovery.Plan, s *recovery.Shard) (next state) {
	if s.Base != nil {
		next = *l.data(s.Base)
	}
	for _, p := range s.Pieces {
		for slot := range simSlots {
			if !p.Slots.Has(slot) {
				continue
			}
			next.keys[slot], next.writes[slot] = [slotKeys]int{}, [slotKeys]int{}
			for _, c := range p.Sources() {
				for key, from := 0, l.data(c); key < slotKeys; key++ {
					if from.keys[slot][key] != 0 || next.keys[slot][key] == 0 {
						next.keys[slot][key], next.writes[slot][key] = from.keys[slot][key], from.writes[slot][key]
					}
				}
			}
		}
	}
	own := s.Ownership
	own.Leftover = slots.Set{1<<simSlots - 1}.Without(own.Slots)
	next.own, next.time = &own, plan.Time
	if s.Shard == 0 {
		next.catalog = plan.Catalog.Catalog
	}
	return next
}

func (l *loss) apply(plan *recovery.Plan) {
	l.packets = slices.DeleteFunc(l.packets, func(p packet) bool { return l.shards[p.from].gone })
	var all slots.Set
	for i := range plan.Shards {
		s := &plan.Shards[i]
		if all.Without(s.Slots) != all {
			l.failf("owners: the plan gives a slot to two shards")
		}
		all, s.Slots = all.With(s.Slots), slots.Set{s.Slots[0] & (1<<simSlots - 1)}
		sim := &l.shards[s.Shard]
		l.seen[fmt.Sprint("action ", s.Action)]++
		switch s.Action {
		case recovery.Rebuild:
			if s.Epoch <= sim.durable.own.Epoch {
				l.failf("epoch: the lost shard %d would not find itself outdated", s.Shard)
			}
			sim.durable, sim.gone, sim.time = l.rebuild(plan, s), false, 0
		case recovery.Assign:
			a, n := s.Assignment(), sim.leader
			own, err := a.Apply(n.live.own)
			if err != nil {
				l.failf("assignment: %v", err)
				return
			}
			if l.bug == "handover left open" {
				own.Released = n.live.own.Released
			}
			n.m.Close()
			n.live.own = own
			sim.durable = n.live
			n.m = New(n)
		}
		for slot := range s.Slots.Each {
			if s.Action == recovery.Rebuild || !s.Base.Slots.Has(slot) { // clients start anew from what is there
				l.owner[slot], l.keys[slot], l.epoch[slot] = s.Shard, sim.durable.keys[slot], s.Epoch
				l.time[slot], l.timeAt[slot], l.catalog[slot] = 0, 0, 0
				delete(l.fired, l.keys[slot][timer])
			}
		}
	}
	if all != slots.All() {
		l.failf("owners: the plan leaves slots out")
	}
}

// verify compares each key with every copy of it that has survived.
func (l *loss) verify() {
	for slot, owner := range l.owner {
		if l.misdated(slot) {
			l.seen["misdated"]++
			continue
		}
		got, onlyBackup := &l.shards[owner].durable, true
		for _, s := range l.survivors {
			writes, kind := s.whole(slot)
			if kind == "" {
				continue
			}
			l.seen["survivor "+kind]++
			onlyBackup = onlyBackup && s.Backup
			for key, write := range writes {
				if l.acknowledged[write] && got.writes[slot][key] < write && !l.deletedInBackup(slot, key, write) {
					l.failf("lost: key %d of slot %d lacks write %d, which shard %d had %s", key, slot, write, s.Shard, kind)
				}
			}
		}
		if onlyBackup {
			l.verifyFragments(slot, got)
		}
	}
}

// deletedInBackup reports whether a backup has the key as deleted, by that write or a later one. A fragment may then bring it back.
func (l *loss) deletedInBackup(slot, key, write int) bool {
	return slices.ContainsFunc(l.survivors, func(s survivor) bool {
		writes, kind := s.whole(slot)
		return kind != "" && s.Backup && s.keys[slot][key] == 0 && writes[key] >= write
	})
}

// misdated reports the exception that docs/operate/recovery.md states: a prepared copy has the time of a write that its source never
// committed, because a deposed leader made it or an outage lost it, and the source's later writes have earlier times.
func (l *loss) misdated(slot int) bool {
	return slices.ContainsFunc(l.survivors, func(s survivor) bool {
		h := s.own.Prepared
		return h != nil && h.Slots.Has(slot) && slices.Contains(l.shards[h.Peer].misdated, h.Time)
	})
}

// whole returns the last write of each key if the copy has all of a slot, and in which way it has them.
func (s *survivor) whole(slot int) (writes [slotKeys]int, kind string) {
	switch o := s.own; {
	case o.Slots.Has(slot):
		return s.writes[slot], "owned"
	case o.Released != nil && o.Released.Slots.Has(slot):
		return s.writes[slot], "released"
	case o.Prepared != nil && o.Prepared.Slots.Has(slot):
		return s.prepared[slot], "prepared"
	}
	return writes, ""
}

// verifyFragments requires the keys that only an interrupted move has left in a directory, unless the backup is newer.
func (l *loss) verifyFragments(slot int, got *state) {
	for _, s := range l.survivors {
		outdated := slices.ContainsFunc(l.survivors, func(b survivor) bool {
			_, kind := b.whole(slot)
			return kind != "" && (s.Backup || b.time >= s.time)
		})
		for key, value := range s.keys[slot] {
			if value == 0 || s.Running || outdated {
				continue
			}
			if l.seen["survivor fragment"]++; got.keys[slot][key] == 0 {
				l.failf("lost: key %d of slot %d, which a fragment of shard %d had", key, slot, s.Shard)
			}
		}
	}
}

func simulateLoss(seed int, bug string, seen map[string]int) error {
	l := &loss{world: newWorld(seed, bug, seen)}
	ticks := 50 + l.rng.IntN(400)
	for i, backupAt := 0, l.rng.IntN(2*ticks); i < ticks && l.err == nil; i++ {
		l.tick(true)
		for number := 0; i == backupAt && number < simShards; number++ {
			if past := l.shards[number].past; !l.chance(8) { // it may be partial
				l.survivors = append(l.survivors, l.examine(past[max(0, len(past)-2)], false, true))
			}
		}
	}
	l.strike()
	l.calm()
	for range l.rng.IntN(1 << l.rng.IntN(10)) { // the operator takes a while
		l.tick(false)
	}
	if plan := l.plan(); plan != nil {
		l.apply(plan)
		l.verify()
		l.finish()
	}
	return l.err
}

func TestSimulateLoss(t *testing.T) {
	testtier.Slow(t)
	list := []int{
		1983,             // only a dropped copy has the handover that shows another copy to be outdated
		3423, 6773, 9881, // a backup has been started, and a directory has a newer fragment of its slots
		1438268741,                                     // a failover undoes the release of a shard's last slots, while shard 0 is ahead
		1350334217, 1350354856, 1350354971, 1350356623, // an old copy has been started, and a later owner of its slot is dropped
		1350362228, // a deposed leader sends Prepare after its successor has written
		1350386264, // the newer of two started copies has the slower clock
		1350400984, // a fragment brings back a key that is deleted in a backup, and present in an older copy
		2593100197, // a shard still follows the time of the lost shard 0
	}
	for seed := range testseed.Range(150) {
		list = append(list, seed)
	}
	seen := map[string]int{}
	for _, seed := range list {
		if err := simulateLoss(seed, "", seen); err != nil {
			t.Fatalf("-seed %d -seeds 1: %v", seed, err)
		}
	}
	t.Log(seen)
	for _, want := range []string{"survivor owned", "survivor released", "survivor prepared", "survivor fragment", "diverged",
		fmt.Sprint("action ", recovery.Assign), fmt.Sprint("action ", recovery.Rebuild), fmt.Sprint("action ", recovery.Remove)} {
		if testseed.AtLeast(100) && seen[want] == 0 {
			t.Errorf("no run had a case of %q", want)
		}
	}
}

// Each bug hides something from the planner, or leaves out a part of its plan.
func TestPlantedRecoveryBugs(t *testing.T) {
	testtier.Slow(t)
	for bug, want := range map[string]string{"released ignored": "had released", "prepared ignored": "had prepared",
		"ages ignored": "had owned", "lineage ignored": "had owned",
		"fragments ignored": "a fragment", "handover left open": "a move has not ended"} {
		t.Run(bug, func(t *testing.T) {
			for seed := range 2000 {
				if err := simulateLoss(seed, bug, map[string]int{}); err != nil && strings.Contains(err.Error(), want) {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("not caught")
		})
	}
}
