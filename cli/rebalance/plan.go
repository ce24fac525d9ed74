// Package rebalance plans slot moves and drives them. It stores nothing: each step starts from what the shards own, so
// a run can be interrupted, repeated or run twice at once.
package rebalance

// The planner, which does no I/O.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/evald/evald/engine/slots"
)

// MoveBytes bounds a move, unless one slot is larger. It is the work that an abort wastes.
const MoveBytes = 256 << 20

// An Assignment has the shard number of each slot.
type Assignment [slots.Count]int

// A Layout is the input of the planner.
type Layout struct {
	Shards      []int // their numbers, ascending
	Owner       Assignment
	Keys, Bytes [slots.Count]int64
}

// A Goal says where the slots should be.
type Goal func(*Layout) (*Assignment, error)

// A Move is one CLUSTER MIGRATESLOTS.
type Move struct {
	From, To    int
	Slots       slots.Set
	Keys, Bytes int64
}

// Even is the goal that the shards' slot counts differ by at most 1. With shards to drain, only their slots move, to the
// shards that have the fewest. Both move as few slots as possible.
func Even(drain ...int) Goal {
	return func(l *Layout) (*Assignment, error) {
		for _, n := range drain {
			if !slices.Contains(l.Shards, n) {
				return nil, fmt.Errorf("there is no shard %d: the cluster has %v", n, l.Shards)
			}
		}
		keep := slices.DeleteFunc(slices.Clone(l.Shards), func(n int) bool { return slices.Contains(drain, n) })
		if len(keep) == 0 {
			return nil, errors.New("cannot drain the last shard: add another one first")
		}
		has, want := map[int]int{}, l.Owner
		for _, n := range &l.Owner {
			has[n]++
		}
		quota := quotas(has, keep, len(drain) > 0)
		for slot, n := range slices.Backward(want[:]) {
			if has[n] <= quota[n] {
				continue
			}
			for has[keep[0]] >= quota[keep[0]] {
				keep = keep[1:]
			}
			want[slot] = keep[0]
			has[n]--
			has[keep[0]]++
		}
		return &want, nil
	}
}

// quotas returns how many slots each shard gets. With onlyGrow, none of them loses any.
func quotas(has map[int]int, shards []int, onlyGrow bool) map[int]int {
	quota, left := map[int]int{}, slots.Count
	fullestFirst := slices.SortedStableFunc(slices.Values(shards), func(a, b int) int { return has[b] - has[a] })
	for i, n := range fullestFirst {
		sharers := len(shards) - i
		quota[n] = (left + sharers - 1) / sharers
		if onlyGrow {
			quota[n] = max(quota[n], has[n])
		}
		left -= quota[n]
	}
	return quota
}

// Plan returns the moves that lead to want. It starts at the highest slot, as Even does, so ranges stay contiguous.
func Plan(l *Layout, want *Assignment) (plan []*Move) {
	filling := map[[2]int]*Move{}
	for slot, to := range slices.Backward(want[:]) {
		from := l.Owner[slot]
		if from == to {
			continue
		}
		m := filling[[2]int{from, to}]
		if m == nil || m.Bytes+l.Bytes[slot] > MoveBytes {
			m = &Move{From: from, To: to}
			plan, filling[[2]int{from, to}] = append(plan, m), m
		}
		m.Slots.Add(slot)
		m.Keys += l.Keys[slot]
		m.Bytes += l.Bytes[slot]
	}
	return plan
}

// wave returns the first moves of a plan that have no shard in common.
func wave(plan []*Move) (moves []*Move) {
	busy := map[int]bool{}
	for _, m := range plan {
		if !busy[m.From] && !busy[m.To] {
			moves, busy[m.From], busy[m.To] = append(moves, m), true, true
		}
	}
	return moves
}

// sum returns all moves as one.
func sum(plan []*Move) (all Move) {
	for _, m := range plan {
		all.Slots, all.Keys, all.Bytes = all.Slots.With(m.Slots), all.Keys+m.Keys, all.Bytes+m.Bytes
	}
	return all
}

func (m Move) size() string {
	return fmt.Sprintf("%d slots, %d keys, %s", m.Slots.Len(), m.Keys, byteSize(m.Bytes))
}

func (m Move) String() string { return fmt.Sprintf("shard %d -> shard %d: %s", m.From, m.To, m.size()) }

func byteSize(n int64) string { return humanize.IBytes(uint64(max(0, n))) }
