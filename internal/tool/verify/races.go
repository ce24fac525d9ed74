package verify

// This file finds the units that cannot be compared on real clocks, because the sides ran them on either side of an expiry.

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
)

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

// metRace reports whether a unit is not compared. That is so if a key had expired on one side only. A field that expires, an entry that
// becomes idle and a tie in SORT only excuse a difference.
func (v *Verifier) metRace(u *unit) (met bool) {
	differs, excused := false, false
	for i, second := range u.outcomes[1] {
		differs = differs || v.render(u.outcomes[0][i].reply) != v.render(second.reply)
		excused = excused || second.margin > 0 && second.margin <= v.tolerance()
	}
	for i, key := range u.keys {
		met = met || v.raced[key] || !v.diverged[key] && v.expiring(u.before, i)
		if !v.VirtualTime && !v.diverged[key] && v.compareKey(key, u.after, i, v.tolerance()) != nil {
			differs, excused = true, excused || v.fieldExpiring(u.after, i)
		}
	}
	if met = met || differs && excused; met {
		for _, key := range u.keys {
			v.raced[key] = true
		}
	}
	return met
}

// repairRaced copies the keys that an expiry has made different to the second side, so that later calls can be compared again. If that
// cannot load one, or it is about to expire, it is deleted on both. A key that the replay has not made stays, and so does its difference.
func (v *Verifier) repairRaced() error {
	const restore = "redis.call('SELECT', ARGV[1]) return redis.pcall('RESTORE', KEYS[1], ARGV[2], ARGV[3], 'REPLACE', 'ABSTTL').ok"
	defer clear(v.raced)
	for key := range v.raced {
		s, err := v.snapshots([]monitorlog.Key{key})
		repair := err == nil && v.compareKey(key, s, 0, v.tolerance()) != nil
		if repair {
			repair, err = v.owns(key.Name)
		}
		if repair && (s[0].expiry(0) == -1 || s[0].ttl(0) > v.tolerance()) {
			var done reply.Value
			done, err = v.Servers[1].Do("EVAL", restore, "1", key.Name, strconv.Itoa(key.DB), fmt.Sprint(max(0, s[0].expiry(0))), s[0].value(0).Text)
			repair = err == nil && done.IsNull()
		}
		if repair {
			err = v.OnBoth("EVAL", "redis.call('SELECT', ARGV[1]) redis.call('DEL', KEYS[1])", "1", key.Name, strconv.Itoa(key.DB))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
