package verify

// This file keeps a replay from deleting the keys of other clients.

import (
	"cmp"
	"strings"
)

// Shared describes a server that may have the keys of other clients.
type Shared struct {
	Owns  func(key string) (bool, error) // reports whether the replay has made the key
	Flush func(db int, all bool) error   // deletes the replay's keys in one database, or in all
}

func (c Call) isFlush() bool {
	return strings.EqualFold(c.Args[0], "flushdb") || strings.EqualFold(c.Args[0], "flushall")
}

// addFlush replays a unit whose i-th call is a flush. Shared.Flush cannot run inside a transaction, so that is split.
func (v *Verifier) addFlush(calls []Call, i int) error {
	if err := cmp.Or(v.Add(calls[:i]...), v.flush()); err != nil {
		return err
	}
	for _, s := range v.Shared {
		if s == nil {
			continue
		}
		if err := s.Flush(calls[i].DB, strings.EqualFold(calls[i].Args[0], "flushall")); err != nil {
			return err
		}
	}
	if _, err := v.add(calls[i : i+1]); err != nil {
		return err
	}
	return v.Add(calls[i+1:]...)
}

// owns reports whether a key is the replay's on both sides.
func (v *Verifier) owns(key string) (bool, error) {
	for _, s := range v.Shared {
		if s == nil {
			continue
		}
		if own, err := s.Owns(key); !own {
			return false, err
		}
	}
	return true, nil
}
