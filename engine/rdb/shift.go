package rdb

// This file moves the times inside a value.

import "github.com/evald/evald/engine/stream"

// Shift returns a payload in which the expiry of hash fields, and the times of a stream's pending entries and consumers, are ms later.
// It keeps the dialect, and needs no later version. The result may be payload itself, which must not come from w.
//
// The IDs of a stream are names, and stay. Its idempotent producers forget a message by the time in its ID, so unshifted reports those.
func (w *Writer) Shift(payload []byte, ms int64) (_ []byte, unshifted bool, err error) {
	if len(payload) == 0 || !hasTimes(payload[0]) {
		return payload, false, nil
	}
	v, err := Decode(payload)
	if err != nil {
		return nil, false, err
	}
	shift := func(at *int64) {
		if *at > 0 { // 0 and -1 stand for none
			*at = max(1, min(*at, maxFieldExpiry)+ms)
		}
	}
	if v.Kind == Hash {
		for i := range v.Fields {
			shift(&v.Fields[i].ExpireAt)
			v.Fields[i].ExpireAt = min(v.Fields[i].ExpireAt, maxFieldExpiry)
		}
		w.divergent(v, dialectOf(PayloadVersion(payload)))
		return w.AddAttributes(v.Attributes), false, nil
	}
	for _, g := range v.Stream.Groups() {
		for p, ok := g.NextPending(stream.ID{}); ok; p, ok = nextPending(p.ID, g.NextPending) {
			shift(&p.Time)
			g.SetPending(p)
		}
		for _, c := range g.Consumers() {
			shift(&c.SeenTime)
			shift(&c.ActiveTime)
		}
	}
	w.stream(v.Stream, max(payload[0], typeStreamListpacks2))
	return w.AddAttributes(v.Attributes), len(v.Stream.Producers()) > 0, nil
}

// hasTimes reports whether a type is a stream, or a hash with expiring fields.
func hasTimes(kind byte) bool {
	return kind == typeStreamListpacks || kind == typeStreamListpacks2 || kind >= typeStreamListpacks3 && kind <= typeStreamListpacks5
}
