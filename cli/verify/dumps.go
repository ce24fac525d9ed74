package verify

// This file compares the values of modules that hold times. Package moduledump says how a type declares them.

import (
	"cmp"
	"slices"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/moduledump"
	"github.com/evald/evald/engine/rdb"
)

// toleranceFor is tolerance for the times inside values. If the snapshot has the time that remains, that began to run when each side
// loaded it.
func (v *Verifier) toleranceFor(keys ...monitorlog.Key) int64 {
	if !v.VirtualTime && slices.ContainsFunc(keys, func(key monitorlog.Key) bool { return v.relative[key] }) {
		return v.tolerance() + v.loadEnded.Sub(v.loadBegan).Milliseconds()
	}
	return v.tolerance()
}

// readDumps returns the values of the i-th key. ok says that each side lacks the key, or has a dump of the same type that its rdb
// callbacks accept.
func (v *Verifier) readDumps(key monitorlog.Key, s [2]snapshot, i int) (values [2]*moduledump.Value, name string, ok bool) {
	for side := range s {
		if s[side].expiry(i) == absent {
			continue
		}
		payload := []byte(s[side].value(i).Text)
		own, _, _ := rdb.ModuleType(payload)
		name = cmp.Or(name, own)
		if own != name || v.codecs[own].Read == nil {
			return values, name, false
		}
		var err error
		if values[side], err = moduledump.Read(v.codecs[name], key.Name, payload, s[side].now()); err != nil {
			return values, name, false
		}
	}
	return values, name, name != ""
}

// compareTimed compares the i-th key if its values hold times. It returns the two texts of a difference, or nil.
func (v *Verifier) compareTimed(key monitorlog.Key, s [2]snapshot, i int) (texts *[2]string, timed bool) {
	values, name, ok := v.readDumps(key, s, i)
	if !ok || !values[0].Timed() && !values[1].Timed() {
		return nil, false
	}
	r := moduledump.Compare(values, moduledump.Tolerance{Lag: v.toleranceFor(key)})
	if !r.Differs {
		return nil, true
	}
	for side, text := range r.Texts {
		r.Texts[side] = name + " " + cmp.Or(text, "without that")
		if values[side] == nil {
			r.Texts[side] = "no such key"
		}
	}
	return &r.Texts, true
}

// recordExpiring reports whether a part of a module's value may have expired on one side only when a unit ran.
func (v *Verifier) recordExpiring(u *unit) bool {
	original := 0 // which may remove expired parts later than a deadline does
	if len(v.ports) > 0 {
		original = 1 - v.ports[0].side
	}
	for i := 0; i < len(u.keys) && !v.VirtualTime; i++ {
		for _, s := range [][2]snapshot{u.before, u.after} {
			if values, _, ok := v.readDumps(u.keys[i], s, i); ok && moduledump.Expiring(values, v.toleranceFor(u.keys[i]), original) {
				return true
			}
		}
	}
	return false
}

// checkDumps takes two dumps that count as equal. They would also if a port's callbacks dropped a field, so it notes that.
func (v *Verifier) checkDumps(key monitorlog.Key, s [2]snapshot, i int) {
	if len(v.ports) == 0 || s[0].value(i).Text == s[1].value(i).Text && v.resaved >= maxResaved {
		return
	}
	values, name, ok := v.readDumps(key, s, i)
	if !ok {
		return
	}
	v.resaved++
	if slices.ContainsFunc(values[:], func(value *moduledump.Value) bool { return value != nil && !value.Lossless }) {
		v.lossy[name] = cmp.Or(v.lossy[name], key.Name)
	}
}
