package recovery

import (
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

// The copy "old" of shard 0 ended at 10, and was started at 100. In between, the real shard 0 was moving slot 0 to shard 1.
func TestHandoverRevealsOutdatedCopy(t *testing.T) {
	moved := slots.Of(slots.Range{})
	source := func(name string, time int64, runs ...topo.Run) Copy {
		return Copy{Name: name, Time: time, Ownership: engine.Ownership{Slots: slots.All()}, Lineage: runs}
	}
	target := func(name string, time int64, prepared *engine.Handover, runs ...topo.Run) Copy {
		return Copy{Name: name, Time: time, Ownership: engine.Ownership{Shard: 1, Prepared: prepared}, Lineage: runs}
	}
	first, tried, handover := topo.Run{ID: 1, At: 1}, topo.Run{ID: 2, From: 10, At: 100}, &engine.Handover{Slots: moved, Time: 20}
	old := source("old", 101, first, tried)

	// Two copies of shard 1 that have diverged at 30. The one that is dropped may be the only one with the handover.
	began := topo.Run{ID: 3, At: 1}
	witness := target("witness", 103, handover, began, topo.Run{ID: 4, From: 30, At: 102})
	later, laterWitness := target("later", 40, nil, began), target("later", 40, handover, began)

	// Two descendants of old that have diverged at 101.
	left := source("left", 111, first, tried, topo.Run{ID: 5, From: 101, At: 110})
	right := source("right", 121, first, tried, topo.Run{ID: 6, From: 101, At: 120})

	// It has two handovers, each from another time at which left was stopped.
	twice := target("twice", 106, handover, began)
	twice.Released = &engine.Handover{Slots: slots.Of(slots.Range{First: 1, Last: 1}), Time: 105}

	// The real shard 0 continued first. It is compared last, after left has dropped right.
	fork := topo.Run{ID: 7, From: 10, At: 12}

	// A copy of shard 1 that had finished the move when it stopped at 30, and one that made it only after its start.
	owner := target("owner", 103, nil, began, topo.Run{ID: 4, From: 30, At: 102, Epoch: 1})
	lateOwner := target("owner", 103, nil, witness.Lineage...)
	owner.Slots, owner.Epoch, lateOwner.Slots, lateOwner.Epoch = moved, 1, moved, 1

	for name, c := range map[string]struct {
		copies []Copy
		prefer []string
		want   string // the source of slot 0, its loss time, and the divergences
	}{
		"two sources": {[]Copy{old, witness}, nil, "witness 20, witness|old 10 open"},
		"a third source drops the witness": {[]Copy{old, witness, later}, nil,
			"witness 20, later|witness 30 open, witness|old 10 open"},
		"choosing the third source does not choose old": {[]Copy{old, witness, later}, []string{"later"},
			"witness 20, later|witness 30, witness|old 10 open"},
		"the dropped witness is chosen": {[]Copy{old, witness, later}, []string{"later", "witness"},
			"witness 20, later|witness 30, witness|old 10"},
		"old is chosen": {[]Copy{old, witness, later}, []string{"later", "old"}, "old 10, later|witness 30, old|witness 10"},
		"a kept witness is named before a dropped one": {[]Copy{old, witness, laterWitness}, nil,
			"later 20, later|witness 30 open, later|old 10 open"},
		"the outdated copy is already dropped": {[]Copy{left, right, witness}, []string{"witness", "left"},
			"witness 20, left|right 101, witness|left 10"},
		"the earlier of two handovers counts": {[]Copy{left, twice}, []string{"twice"}, "twice 20, twice|left 10"},
		"a dropped owner is a witness":        {[]Copy{old, owner, later}, []string{"later"}, "owner 30, later|owner 30, owner|old 10 open"},
		"old is chosen over a dropped owner": {[]Copy{old, owner, later}, []string{"later", "old"},
			"old 10, later|owner 30, old|owner 10"},
		"a move after the cutoff is no evidence": {[]Copy{old, lateOwner, later}, []string{"later"}, "old 101, later|owner 30"},
		"the copy that dropped another is dropped": {[]Copy{left, right, source("real", 20, first, fork)}, nil,
			"real 20, left|right 101 open, real|left 10 open"},
	} {
		var copies []*Copy
		for _, x := range c.copies {
			if i := slices.Index(c.prefer, x.Name); i >= 0 {
				x.Preference = len(c.prefer) - i
			}
			copies = append(copies, &x)
		}
		plan, err := New(copies, new(topo.Table), true)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var got string
		for _, s := range plan.Shards {
			for _, p := range s.Pieces {
				if p.Slots.Has(0) {
					got = fmt.Sprint(p.Whole.Name, " ", p.Time)
				}
			}
		}
		for _, d := range plan.Divergences {
			if got += fmt.Sprintf(", %s|%s %d", d.Kept.Name, d.Dropped.Name, d.Time); d.Open {
				got += " open"
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
