// Package fair has the rule for limits that ACL users share: when one is reached, the user who holds the most gives way. So a single
// user can take everything, and nothing needs configuring. Its types are not safe for concurrent use, and their zero values are empty.
package fair

import (
	"cmp"
	"container/heap"
	"slices"
)

// A Holding is how much of a limit one user has.
type Holding struct {
	User string
	Held int64
}

// A Share is a Holding with what it consists of.
type Share[T any] struct {
	Holding
	Items T
	index int
}

// Shares counts what each user holds.
type Shares[T any] struct {
	byUser  map[string]*Share[T]
	ranking ranking[T]
	total   int64
	pruneAt int // number of shares at which the empty ones are removed
}

// Find returns a user's share, or nil.
func (s *Shares[T]) Find(user []byte) *Share[T] { return s.byUser[string(user)] }

// Of returns a user's share, which it creates if necessary. That may remove other users' empty shares.
func (s *Shares[T]) Of(user string) *Share[T] {
	share := s.byUser[user]
	if share == nil {
		if len(s.ranking) >= s.pruneAt {
			s.prune()
		}
		share = &Share[T]{Holding: Holding{User: user}}
		s.byUser[user] = share
		heap.Push(&s.ranking, share)
	}
	return share
}

func (s *Shares[T]) prune() {
	all := s.ranking
	s.byUser, s.ranking = map[string]*Share[T]{}, nil
	for _, share := range all {
		if share.Held != 0 {
			s.byUser[share.User] = share
			heap.Push(&s.ranking, share)
		}
	}
	s.pruneAt = 2*len(s.ranking) + 64
}

// Add changes a share by n.
func (s *Shares[T]) Add(share *Share[T], n int64) {
	share.Held += n
	s.total += n
	if len(s.ranking) > 1 {
		heap.Fix(&s.ranking, share.index)
	}
}

// Total returns the sum of all shares.
func (s *Shares[T]) Total() int64 { return s.total }

// Held returns what a user holds.
func (s *Shares[T]) Held(user string) int64 {
	if share := s.byUser[user]; share != nil {
		return share.Held
	}
	return 0
}

// All returns the shares, including some empty ones. The slice is valid until the next change.
func (s *Shares[T]) All() []*Share[T] { return s.ranking }

// Largest returns the largest share, or nil if nobody holds anything.
func (s *Shares[T]) Largest() *Share[T] {
	if s.total == 0 {
		return nil
	}
	return s.ranking[0]
}

// Yielding returns the share that gives way when a user needs more: the largest, if it exceeds what that user would then hold.
// Otherwise it returns nil, so users with equal shares do not displace each other in turn.
func (s *Shares[T]) Yielding(user string, more int64) *Share[T] {
	if most := s.Largest(); most != nil && most.Held > s.Held(user)+more {
		return most
	}
	return nil
}

// Room returns how much more a user is sure to get under a limit, if others give way.
func (s *Shares[T]) Room(user string, limit int64) int64 {
	free := limit - s.total
	if most := s.Yielding(user, max(0, free)); most != nil {
		free += (most.Held - s.Held(user) - free) / 2
	}
	return max(0, free)
}

// Top returns up to n holdings, the largest first. Its time does not depend on the number of users.
func (s *Shares[T]) Top(n int) (top []Holding) {
	next := slices.Clone(s.ranking[:min(1, len(s.ranking))])
	for len(next) > 0 && len(top) < n {
		slices.SortFunc(next, func(a, b *Share[T]) int { return cmp.Compare(b.Held, a.Held) })
		if next[0].Held == 0 {
			break
		}
		children := s.ranking[min(2*next[0].index+1, len(s.ranking)):]
		top, next = append(top, next[0].Holding), append(next[1:], children[:min(2, len(children))]...)
	}
	return top
}

// A ranking is a heap with the largest share first.
type ranking[T any] []*Share[T]

func (r ranking[T]) Len() int           { return len(r) }
func (r ranking[T]) Less(i, j int) bool { return r[i].Held > r[j].Held }
func (r ranking[T]) Swap(i, j int) {
	r[i], r[j] = r[j], r[i]
	r[i].index, r[j].index = i, j
}

func (r *ranking[T]) Push(x any) {
	share := x.(*Share[T])
	share.index, *r = len(*r), append(*r, share)
}

func (r *ranking[T]) Pop() any { panic("fair: only prune removes shares") }
