package salvage

// The plan as the operator reads it.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine/slots"
)

func instant(micros int64) string {
	return time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000Z")
}

func describeSlots(set slots.Set) string { return fmt.Sprintf("%d slots [%v]", set.Len(), set) }

func names(copies []*recovery.Copy) string {
	var list []string
	for _, c := range copies {
		list = append(list, c.Name)
	}
	return strings.Join(list, ", ")
}

func (j *Job) print(plan *recovery.Plan) {
	for _, d := range plan.Divergences {
		fmt.Fprint(j.Out, describeDivergence(d))
	}
	fmt.Fprintln(j.Out, "plan:")
	unseen, rewinds := false, false
	for i := range plan.Shards {
		s := &plan.Shards[i]
		if j.unsharded {
			fmt.Fprintf(j.Out, "  the server: will be rebuilt from %s\n", describeCopy(s.Base))
		} else {
			fmt.Fprintf(j.Out, "  shard %d: %s\n", s.Shard, j.describeAction(s))
		}
		for _, p := range s.Pieces {
			current := p.Owned && p.Whole.Running
			if !current {
				fmt.Fprintf(j.Out, "    %s\n", j.describePiece(plan, &p))
			}
			rewinds = rewinds || !current
		}
		if s.Action == recovery.Assign && s.Base.Slots.Without(s.Slots).Len() > 0 {
			fmt.Fprintf(j.Out, "    DELETED: its keys in %s, which a newer owner serves too\n", describeSlots(s.Base.Slots.Without(s.Slots)))
		}
		if st := j.stores[s.Base]; st != nil && st.unconfirmed > 0 {
			fmt.Fprintf(j.Out, "    may be extra: the last %d entries were not known to be committed, so clients may have had no reply\n",
				st.unconfirmed)
		}
		unseen = unseen || s.Action != recovery.Keep && s.Action != recovery.Assign && (s.Base == nil || s.Base.Backup)
	}
	if c := plan.Catalog; c != nil && !j.unsharded {
		fmt.Fprintf(j.Out, "  users, libraries and parameters: catalog version %d from %s\n", c.Catalog, c.Name)
	}
	if plan.Reverted != 0 {
		fmt.Fprintln(j.Out, "    REVERTED: every shard loses the later changes, so deleted users and old passwords work again")
	}
	if rewinds {
		fmt.Fprintln(j.Out, "Locks taken by missing writes are forgotten: stop their holders, or wait for their TTLs, before clients connect.")
	}
	if !j.Until.IsZero() && j.Addr != "" {
		fmt.Fprintln(j.Out, "--until applies only to the rebuilt shards: the running ones keep their later writes.")
	}
	if j.unsharded {
		if len(j.stores) > 1 {
			fmt.Fprintln(j.Out, "Sources are never merged. If clients wrote to another one last, choose it with --prefer.")
		}
	} else if unseen && j.Addr == "" {
		fmt.Fprintln(j.Out, "No running shard was asked. If one still runs, or can be started, add --addr with its address to keep it.")
	} else if unseen {
		fmt.Fprintln(j.Out, "If a lost shard can come back with its disk, wait for it instead: that loses nothing.")
	}
}

func (j *Job) describeAction(s *recovery.Shard) string {
	last := ""
	if r := j.known.Record(s.Shard); r != nil && r.Node(r.Leader) != nil {
		last = " (last at " + remote.Addr(r.Node(r.Leader)) + ")"
	}
	switch {
	case s.Action == recovery.Keep:
		return fmt.Sprintf("runs at %s, and keeps its %d slots", s.Base.Name, s.Slots.Len())
	case s.Action == recovery.Assign:
		return fmt.Sprintf("runs at %s with %d slots, and will have %d", s.Base.Name, s.Base.Slots.Len(), s.Slots.Len())
	case s.Action == recovery.Remove:
		return "lost" + last + ", and will be removed; --dir would rebuild it"
	case s.Base == nil:
		return fmt.Sprintf("lost%s, and will be rebuilt with %d slots", last, s.Slots.Len())
	}
	return fmt.Sprintf("will be rebuilt with %d slots from %s", s.Slots.Len(), describeCopy(s.Base))
}

func describeCopy(c *recovery.Copy) string {
	if c.Group != "" {
		return fmt.Sprintf("%s (term %d, index %d)", c.Name, c.Term, c.Index)
	}
	return c.Name
}

func (j *Job) describePiece(plan *recovery.Plan, p *recovery.Piece) string {
	switch {
	case p.Whole == nil && p.Fragments == nil:
		return "LOST: all keys in " + describeSlots(p.Slots) + ", of which no copy was found"
	case p.Whole == nil:
		return "INCOMPLETE: " + describeSlots(p.Slots) + " get only what an interrupted move has left in " + names(p.Fragments) +
			"; keys may be missing, and large values cut short"
	}
	what := describeSlots(p.Slots)
	if j.unsharded {
		what = "all keys"
	}
	text := fmt.Sprintf("%s from %s; may be missing: writes acknowledged after %s", what, p.Whole.Name, instant(p.Time))
	compared := slices.ContainsFunc(plan.Divergences, func(d recovery.Divergence) bool { return d.Dropped.Shard == p.Whole.Shard })
	if r := lateStart(p.Whole); r != nil && p.Owned && !p.Whole.Backup && !compared && r.From < p.Time {
		text += fmt.Sprintf(", or after %s if another copy ran before this one was started at %s", instant(r.From), instant(r.At))
	}
	if p.Fragments != nil {
		text += "; keys that it lacks are added from an interrupted move in " + names(p.Fragments)
	}
	return text
}

// lateStart returns the first run before which a copy rested for longer than it has written since, as an old one that was tried out.
func lateStart(c *recovery.Copy) *topo.Run {
	for i, r := range c.Lineage {
		if r.From != 0 && r.At-r.From > c.Time-r.At {
			return &c.Lineage[i]
		}
	}
	return nil
}

func describeDivergence(d recovery.Divergence) string {
	text := fmt.Sprintf("DIVERGED: %s and %s each have commits that the other lacks", d.Kept.Name, d.Dropped.Name)
	if d.Time != 0 {
		text += ", after " + instant(d.Time)
	}
	text += "\n"
	for _, c := range []*recovery.Copy{d.Kept, d.Dropped} {
		how := "went on"
		for _, r := range c.Lineage {
			if r.From == d.Time {
				how = "was started from that state at " + instant(r.At)
			}
		}
		text += fmt.Sprintf("  %s %s, and was last written %s\n", c.Name, how, instant(c.Time))
	}
	if d.Open {
		return text + fmt.Sprintf("  choose one: the plan below is that of --prefer %s\n", d.Kept.Name)
	}
	return text + fmt.Sprintf("  %s is kept\n", d.Kept.Name)
}
