package verify

// This file deals with expiry on real clocks. The replay is faster than the log, so it deletes the keys that had expired by then. And a
// unit cannot be compared if the sides ran it on either side of a real expiry.

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
)

// maxDue bounds the keys whose expiry is remembered. The others expire by the servers' clocks.
const maxDue = 1 << 20

// noteExpiries converts the expiry times of a unit's keys to the log's clock.
func (v *Verifier) noteExpiries(u *unit) {
	for i := 0; i < len(u.keys) && !v.VirtualTime; i++ {
		key, expiry := u.keys[i], u.after[0].expiry(i)
		switch _, known := v.due[key]; {
		case expiry < 0 || u.after[0].ttl(i) > math.MaxInt32*1000 || !known && len(v.due) == maxDue:
			delete(v.due, key)
		case expiry != u.before[0].expiry(i):
			v.due[key] = u.calls[0].Micros + u.after[0].ttl(i)*1000
		case !known:
			v.due[key] = expiry*1000 - v.Delay
		}
	}
}

// expireDue deletes the keys of a unit that had expired when it was recorded.
func (v *Verifier) expireDue(u *unit) error {
	for _, key := range u.keys {
		isDue := func() bool { due, ok := v.due[key]; return ok && due < u.calls[0].Micros }
		if !isDue() {
			continue
		}
		if err := v.flush(); err != nil { // which may renew the key
			return err
		} else if !isDue() {
			continue
		}
		delete(v.due, key)
		own, err := v.owns(key.Name)
		if own && err == nil {
			err = v.expireOnBoth(key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// expireOnBoth deletes a key, in the way that fires the triggers for an expiry if there are any.
func (v *Verifier) expireOnBoth(key monitorlog.Key) error {
	if !v.registered {
		return v.deleteOnBoth(key)
	}
	return v.step(func(s *Server) error {
		left, err := v.doMuted(s, key.DB, "PEXPIRE", key.Name, "1")
		for err == nil && integer(left) == 1 {
			left, err = s.doWithTwin("EXISTS", key.Name)
		}
		return err
	})
}

func (v *Verifier) deleteOnBoth(key monitorlog.Key) (err error) {
	for _, s := range v.Servers {
		if err == nil {
			_, err = v.doMuted(s, key.DB, "DEL", key.Name)
		}
	}
	return err
}

// doMuted selects a database, and runs a command that fires no triggers.
func (v *Verifier) doMuted(s *Server, db int, args ...string) (reply.Value, error) {
	if v.registered && s.listsJobs {
		_, _ = s.doWithTwin("CLIENT", "TRIGGERS", "OFF") // if that is refused, the triggers' writes are compared
		defer s.doWithTwin("CLIENT", "TRIGGERS", "ON")
	}
	if _, err := s.doWithTwin("SELECT", strconv.Itoa(db)); err != nil {
		return reply.Value{}, err
	}
	return s.doWithTwin(args...)
}

// expiring reports whether a key is gone on one side, and about to expire on the other.
func (v *Verifier) expiring(s [2]snapshot, i int) bool {
	soon := func(s snapshot) bool { return s.expiry(i) >= 0 && s.ttl(i) <= v.tolerance() }
	return !v.VirtualTime && (s[0].expiry(i) == absent && soon(s[1]) || s[1].expiry(i) == absent && soon(s[0]))
}

// fieldExpiring reports whether a hash has a field that is about to expire, and may have done so on the other side.
func (v *Verifier) fieldExpiring(sides [2]snapshot, i int) bool {
	return !v.VirtualTime && slices.ContainsFunc(sides[:], func(s snapshot) bool {
		value, err := rdb.Decode([]byte(s.value(i).Text))
		return err == nil && slices.ContainsFunc(value.Fields, func(f rdb.Field) bool {
			return f.ExpireAt > 0 && f.ExpireAt-s.now() <= v.tolerance()
		})
	})
}

// metRace reports whether a unit is not compared. That is so if a key had expired on one side only. A key or field that expires meanwhile,
// an entry that becomes idle and a tie in SORT only excuse a difference.
func (v *Verifier) metRace(u *unit) (met bool) {
	differs, excused := false, false
	for i, second := range u.outcomes[1] {
		d, _ := v.compareOutcomes(u, i)
		differs = differs || d != nil
		excused = excused || second.margin > 0 && second.margin <= v.tolerance()
	}
	for i, key := range u.keys {
		met = met || v.raced[key] || !v.diverged[key] && v.expiring(u.before, i)
		for side, before := range u.before { // Redis 7.0's clock moves within a transaction
			excused = excused || !v.VirtualTime && before.expiry(i) >= 0 && before.expiry(i) <= u.after[side].now()
		}
		if v.isWoken(key) {
			excused = true
		} else if !v.VirtualTime && !v.diverged[key] && v.compareKey(key, u.after, i, v.tolerance()) != nil {
			differs, excused = true, excused || v.fieldExpiring(u.after, i)
		}
	}
	if met = met || differs && (excused || v.recordExpiring(u)); met {
		for _, key := range u.keys {
			if !v.isWoken(key) { // a copy would have the writes of timers that are still to come on the second side
				v.raced[key] = true
			}
		}
	}
	return met
}

// repairRaced copies the keys that an expiry has made different to the second side, so that later calls can be compared again. If that
// cannot load one, or it is about to expire, it is deleted on both. A key that the replay has not made stays, and so does its difference.
func (v *Verifier) repairRaced() error {
	if len(v.raced) == 0 {
		return nil
	}
	defer clear(v.raced)
	for _, s := range v.Servers { // MOVE, COPY or SWAPDB may have taken a key to another database
		info, err := s.Do("INFO", "keyspace")
		if err != nil {
			return err
		}
		for db := range reply.ParseInfo(info.Text).Databases() {
			for _, key := range slices.Collect(maps.Keys(v.raced)) {
				v.raced[monitorlog.Key{DB: db, Name: key.Name}] = true
			}
		}
	}
	for key := range v.raced {
		s, err := v.snapshots([]monitorlog.Key{key}, allValues)
		repair := err == nil && v.compareKey(key, s, 0, v.tolerance()) != nil
		if repair {
			repair, err = v.owns(key.Name)
		}
		if repair && (s[0].expiry(0) == -1 || s[0].ttl(0) > v.tolerance()) {
			var done reply.Value
			done, err = v.doMuted(v.Servers[1], key.DB, "RESTORE", key.Name, fmt.Sprint(max(0, s[0].expiry(0))), s[0].value(0).Text,
				"REPLACE", "ABSTTL")
			if repair = done.Kind == '-'; repair {
				err = nil
			}
		}
		if repair {
			err = v.deleteOnBoth(key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
