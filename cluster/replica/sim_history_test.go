package replica

import (
	"fmt"
	"slices"
)

// This file checks what the clients have seen. Every write of a client is a script that changes several keys of one group of
// keys: it counts up the group's version, and notes its own number under that version in the group's history. So every reply
// names its place in the order of all writes of the group, and the replies are linearizable if these places agree with real
// time: a reply never shows less than one that came before its request.

// operation is one request of a client, with what it learnt.
type operation struct {
	id      int // unique in a run
	group   int // of keys
	write   bool
	asked   int64 // true time of the request
	replied int64 // true time of the reply, 0: none came
	refused bool  // surely not run
	version int   // by its reply: of its own write, or the newest that a read saw
	saw     int   // reads: the number of the write that made that version
}

// history checks the operations on a group of keys. order has the number of the write that made each version, from 1 on, as
// all nodes hold it at the end.
func checkHistory(ops []*operation, order []int) error {
	at := map[int]int{}
	for v := 1; v < len(order); v++ {
		if at[order[v]] != 0 {
			return fmt.Errorf("write %d was applied twice, as versions %d and %d", order[v], at[order[v]], v)
		}
		at[order[v]] = v
	}
	for _, o := range ops {
		switch {
		case o.refused && at[o.id] != 0:
			return fmt.Errorf("write %d was refused, and is there as version %d", o.id, at[o.id])
		case o.replied == 0:
		case o.version >= len(order):
			return fmt.Errorf("%s: lost, the last version is %d", o, len(order)-1)
		case o.write && order[o.version] != o.id:
			return fmt.Errorf("%s: lost, that version belongs to write %d", o, order[o.version])
		case !o.write && o.version > 0 && order[o.version] != o.saw:
			return fmt.Errorf("%s: it saw write %d, and that version belongs to write %d", o, o.saw, order[o.version])
		}
	}
	return checkRealTime(ops)
}

// checkRealTime compares every request with the newest version that a reply had shown before it.
func checkRealTime(ops []*operation) error {
	var done []*operation
	for _, o := range ops {
		if o.replied != 0 {
			done = append(done, o)
		}
	}
	asked := slices.Clone(done)
	slices.SortStableFunc(asked, func(a, b *operation) int { return int(a.asked - b.asked) })
	slices.SortStableFunc(done, func(a, b *operation) int { return int(a.replied - b.replied) })
	var newest *operation
	for _, o := range asked {
		for len(done) > 0 && done[0].replied < o.asked {
			if newest == nil || done[0].version > newest.version {
				newest = done[0]
			}
			done = done[1:]
		}
		if newest != nil && (o.version < newest.version || o.write && o.version == newest.version) {
			return fmt.Errorf("%s: stale, because before it %s", o, newest)
		}
	}
	return nil
}

func (o *operation) String() string {
	kind := "read"
	if o.write {
		kind = "write"
	}
	return fmt.Sprintf("%s %d of group %d (%.3f to %.3f ms, version %d)", kind, o.id, o.group,
		float64(o.asked)/1e6, float64(o.replied)/1e6, o.version)
}
