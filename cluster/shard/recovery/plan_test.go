package recovery

// The simulation in package move checks which keys a plan saves. These are the cases that it does not produce.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

func TestPlans(t *testing.T) {
	low, high := slots.Of(slots.Range{Last: 8191}), slots.Of(slots.Range{First: 8192, Last: 16383})
	of := func(name string, number int, epoch uint64, set slots.Set, c Copy) *Copy {
		c.Name, c.Running, c.Shard, c.Epoch, c.Slots = name, strings.HasPrefix(name, "live"), number, epoch, set
		return &c
	}
	first, second := of("live0", 0, 1, low, Copy{}), of("live1", 1, 1, high, Copy{})
	for name, c := range map[string]struct {
		copies []*Copy
		change func(*topo.Registry)
		want   string
	}{
		"the term counts before the time": {want: "1:8192-16383<elected", copies: []*Copy{first,
			of("deposed", 1, 1, high, Copy{Group: "g", Term: 2, Index: 9, Time: 9}),
			of("elected", 1, 1, high, Copy{Group: "g", Term: 3, Index: 8, Time: 8})}},
		"an outdated copy has been started": {want: "1:8192-16383<owner", copies: []*Copy{
			of("stale", 0, 1, slots.All(), Copy{Time: 9}), of("owner", 1, 3, high, Copy{Time: 5})}},
		"a directory takes nothing from a running shard": {want: "0:0-8191<live0", copies: []*Copy{first,
			of("future", 1, 9, slots.All(), Copy{Time: 9})}},
		"a removed shard only gives keys": {want: "0:0-8191<old 0:8192-16383<removed", change: func(r *topo.Registry) { *r = *r.Remove(1) },
			copies: []*Copy{of("old", 0, 1, low, Copy{}), of("removed", 1, 1, high, Copy{})}},
		"no store is rebuilt": {want: "only old has slot 8192", copies: []*Copy{first, of("live1", 1, 2, slots.Set{}, Copy{}),
			of("old", 1, 1, high, Copy{})}},
		"two leaders": {want: "both run shard 1", copies: []*Copy{first, second, of("live2", 1, 1, high, Copy{})}},
		"one machine": {want: "shares its machines", copies: []*Copy{second}, change: func(r *topo.Registry) { r.Entries[1].Machines = "" }},
		"another cluster": {want: "x belongs to another cluster", copies: []*Copy{first,
			of("x", 1, 1, high, Copy{Ownership: engine.Ownership{Cluster: "other"}})}},
	} {
		r := topo.NewRegistry("", 2).TakeOver("g", "i")
		if r.Entries[1].Machines = "b"; c.change != nil {
			c.change(r)
		}
		plan, err := New(c.copies, &topo.Table{Registry: r}, true)
		got := fmt.Sprint(err)
		for i := 0; err == nil && i < len(plan.Shards); i++ {
			for _, p := range plan.Shards[i].Pieces {
				got += fmt.Sprintf(" %d:%v<%s", plan.Shards[i].Shard, p.Slots, p.Whole.Name)
			}
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestDivergence(t *testing.T) {
	first, restart, tried := topo.Run{ID: 1, At: 1}, topo.Run{ID: 2, From: 10, At: 12}, topo.Run{ID: 3, From: 10, At: 50}
	of := func(name string, time int64, c Copy, runs ...topo.Run) Copy {
		c.Name, c.Time, c.Slots, c.Lineage = name, time, slots.All(), runs
		return c
	}
	late, old := of("late", 30, Copy{}, first, restart), of("old", 52, Copy{}, first, tried)
	elected := of("elected", 52, Copy{Group: "g", Term: 3}, first, tried)
	for name, c := range map[string]struct {
		copies []Copy
		want   string // the source, its loss time, and the divergences
	}{
		"a backup is an ancestor":       {[]Copy{of("backup", 10, Copy{}, first), late}, "late 30"},
		"both were started":             {[]Copy{old, late}, "late 30, late|old 10 open"},
		"the original never stopped":    {[]Copy{old, of("on", 30, Copy{}, first)}, "on 30, on|old 10 open"},
		"the original was written last": {[]Copy{old, of("on", 90, Copy{}, first)}, "on 50, on|old 10 open"},
		"the old one is chosen":         {[]Copy{late, of("old", 52, Copy{Preference: 1}, first, tried)}, "old 12, old|late 10"},
		"a backup chooses its branch":   {[]Copy{old, late, of("bk", 20, Copy{Preference: 1}, first, restart)}, "late 30, bk|old 10"},
		"an ancestor chooses nothing":   {[]Copy{old, late, of("bk", 5, Copy{Preference: 1}, first)}, "late 30, late|old 10 open"},
		"a running one needs no choice": {[]Copy{late, of("live", 52, Copy{Running: true}, first, tried)}, "live 12, live|late 10"},
		"release 0.2 and its upgrade":   {[]Copy{of("0.2", 10, Copy{}), of("new", 52, Copy{}, tried)}, "new 52"},
		"an old copy of release 0.2":    {[]Copy{of("0.2", 30, Copy{}), of("new", 52, Copy{}, tried)}, "0.2 30, 0.2|new 10 open"},
		"a deposed leader":              {[]Copy{of("x", 30, Copy{Group: "g", Term: 2, Committed: 10}, first), elected}, "elected 52"},
		"an old copy of a Raft group": {[]Copy{of("x", 30, Copy{Group: "g", Term: 2, Committed: 29}, first), elected},
			"x 30, x|elected 10 open"},
	} {
		var copies []*Copy
		for i := range c.copies {
			copies = append(copies, &c.copies[i])
		}
		plan, err := New(copies, new(topo.Table), true)
		if err != nil {
			t.Fatal(name, err)
		}
		piece := plan.Shards[0].Pieces[0]
		got := fmt.Sprint(piece.Whole.Name, " ", piece.Time)
		for _, d := range plan.Divergences {
			got += fmt.Sprintf(", %s|%s %d", d.Kept.Name, d.Dropped.Name, d.Time)
		}
		if plan.Undecided() {
			got += " open"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
