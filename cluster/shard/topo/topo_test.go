package topo

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/testseed"
)

// Any order of delivery gives the true owners, also if the last release of every shard is lost.
func TestMergeInAnyOrder(t *testing.T) {
	for seed := range testseed.Range(uint64(50)) {
		random := rand.New(rand.NewPCG(seed, 0))
		var now [4]Record
		var sent []*Record
		var owner [8]uint16
		for i := range now {
			now[i].Number = i
		}
		now[0].Slots = slots.All()
		for range 30 {
			slot, to := random.IntN(len(owner)), &now[random.IntN(len(now))]
			from := &now[owner[slot]]
			from.Slots = from.Slots.Without(slots.Of(slots.Range{First: slot, Last: slot}))
			to.Slots.Add(slot)
			from.Epoch++
			to.Epoch, to.Seq, owner[slot] = max(to.Epoch, from.Epoch)+1, to.Seq+1, uint16(to.Number)
			if random.IntN(3) == 0 {
				to.Term, to.Seq = to.Term+1, 0
			}
			r := *to
			sent = append(sent, &r, &r)
		}
		var table Table
		for _, i := range random.Perm(len(sent)) {
			table.Merge(Update{Records: sent[i : i+1]})
		}
		if got := [8]uint16(table.Topology().Owner[:]); got != owner {
			t.Fatalf("seed %d: owners %v, want %v", seed, got, owner)
		}
	}
}

func TestUnclaimedSlotsSurviveRestart(t *testing.T) {
	var table, restarted Table
	table.Lead(shard.Shard{Number: 1, Slots: slots.All()}, 1)
	table.Topology()
	table.Lead(shard.Shard{Number: 1, Epoch: 1}, 1)
	restarted.Merge(table.Snapshot())
	if got := restarted.Topology().Owner[7]; got != 1 {
		t.Errorf("owner %d, want 1", got)
	}
}

func TestEnroll(t *testing.T) {
	r := NewRegistry("c", 3).TakeOver("g0", "i")
	if got := r.Entry(1).Slots.String(); got != "5461-10922" {
		t.Errorf("shard 1 of 3 has %s", got)
	}
	var table Table
	for i := range r.Entries {
		r.Entries[i].Group = fmt.Sprint("g", i)
		table.Merge(Update{Records: []*Record{{Shard: shard.Shard{Number: i, Epoch: 5, Slots: r.Entry(i).Slots}}}})
	}
	for _, c := range []struct {
		q    Enrollment
		want string
	}{
		{Enrollment{Group: "g2"}, "=2"},
		{Enrollment{Group: "x", Place: Place{"b:1", 1}}, "=3"},
		{Enrollment{Group: "x", Place: Place{"", 1}}, "is missing"},
		{Enrollment{Group: "x", Place: Place{"", 1}, Reset: 2}, "is missing"},
		{Enrollment{Group: "x", Place: Place{"", 1}, Reset: 1}, "=1"},
		{Enrollment{Group: "x", Place: Place{"b:1", 0}, Reset: 1}, "=1"},
		{Enrollment{Group: "x", Place: Place{"b:1", 0}, Reset: 2}, "already running"},
		{Enrollment{Group: "x", Place: Place{"b:1", 0}, Reset: 3}, "no shard 3"},
		{Enrollment{Group: "x", Place: Place{"", 3}, Reset: 1}, "would add another"},
		{Enrollment{Group: "x", Claim: &Claim{"c", 1, 5}}, "=1"},
		{Enrollment{Group: "x", Claim: &Claim{"c", 1, 4}}, "predates"},
		{Enrollment{Group: "x", Claim: &Claim{"d", 1, 5}}, "another cluster"},
		{Enrollment{Group: "x", Claim: &Claim{"c", 2, 5}}, "already running"},
	} {
		c.q.Format = 10
		next, err := table.Enroll(r, c.q, func(n int) bool { return n == 2 })
		if got := fmt.Sprintf("=%d %v", next.Find(c.q.Group), err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s, want %s", c.q, got, c.want)
		}
	}
}

func TestFormatOfAllShards(t *testing.T) {
	table := Table{Registry: NewRegistry("c", 3).Remove(2)}
	announce := func(seq uint64, format byte) func() {
		return func() { table.Merge(Update{Records: []*Record{{shard.Shard{Number: 1, Format: format}, 1, seq}}}) }
	}
	enroll := func(index int, format byte) (err error) {
		q := Enrollment{Place: Place{Index: index}, Group: fmt.Sprint(index), Node: cluster.Node{ID: 1}, Format: format}
		r, err := table.Enroll(table.Registry, q, func(int) bool { return false })
		table.Merge(Update{Registry: r})
		return err
	}
	lead := func(format byte) func() { return func() { table.Lead(shard.Shard{Format: format}, 0) } }
	for _, step := range []struct {
		name string
		do   func()
		want byte
	}{
		{"shard 1 is unknown", lead(11), 10},
		{"it has enrolled", func() { enroll(1, 11) }, 11},
		{"its record was stored without a format", announce(1, 0), 10},
		{"the same record arrives whole", announce(1, 11), 11},
		{"the stored copy arrives again", announce(1, 0), 11},
		{"a member of shard 0 runs 0.7.0", lead(10), 10},
		{"it is upgraded", lead(11), 11},
	} {
		step.do()
		if got := shard.CommonFormat(table.Topology().Shards, -1); got != step.want {
			t.Fatalf("%s: format %d, want %d", step.name, got, step.want)
		}
	}
	for format, want := range map[byte]string{0: "starts from 0.7.0", 9: "starts from 0.7.0", 10: "upgrade this node"} {
		if err := enroll(3, format); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("enrollment with format %d: %v, want %q", format, err, want)
		}
	}
}
