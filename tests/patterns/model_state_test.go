package patterns

import (
	"fmt"
	"slices"
	"testing"
)

// A cache entry: one lease at a time, and only what was loaded after the last invalidation is ever stored.
func TestModelCache(t *testing.T) {
	models(t, func(m *modeler) func() {
		type entry struct {
			value, owner        string
			fresh, gone, leased int64 // ms: until when fresh, kept, leased
			negative            bool
			version, expires    int64 // expires is gone before a lease has prolonged it
		}
		e := &entry{}
		source := 0 // what a load would return: it changes with every invalidation
		loads := map[string]string{}
		last := int64(0)
		k := keys("c:{m}")
		// settled forgets the entry if it has expired. If a script was held up while it expired, nobody knows
		// whether the script still saw it: then settled removes the entry and returns false.
		settled := func(now int64) bool {
			gone, sure := m.lapse(e.gone, now)
			if !sure {
				m.rdb.Del(ctx, k...)
			}
			if gone {
				*e = entry{}
			}
			return sure
		}
		return func() {
			m.sometimes(6, 10)
			owner := pick(m, "a", "b", "c")
			// The entry's key goes by its TTL: on the millisecond of it both answers are right, so wait it out.
			if ms := m.now() / 1000; e.gone > 0 && ms >= e.gone-1 && ms <= e.gone+2 {
				m.until(e.gone + 3)
			}
			switch m.rng.IntN(9) {
			case 7:
				lease := m.rng.Int64N(15) + 1
				got, now := m.timed("cache_renew", k, owner, lease)
				if !settled(now) {
					return
				}
				want := "0"
				if e.owner == owner {
					want, e.leased = "1", now/1000+lease
					e.gone = max(e.gone, e.leased)
				}
				m.check(got, want, "renew", owner)
			case 8:
				source++
				value, ttl, stale := fmt.Sprint("v", source), m.rng.Int64N(15)+1, m.rng.Int64N(10)
				m.call("cache_take_lease", k, "setter", day)
				got, now := m.timed("cache_fill", k, "setter", value, ttl, stale, 0, 0)
				last, loads["stored"] = got.([]any)[1].(int64), value
				*e = entry{version: last, value: value, fresh: now/1000 + ttl, gone: now/1000 + ttl + stale}
			case 0, 1, 2:
				lease := m.rng.Int64N(15) + 1
				got, now := m.timed("cache_get_or_lease", k, owner, lease)
				ms, v := now/1000, got.([]any)
				if !settled(now) {
					return
				}
				known := e.value != "" || e.negative
				state, mine := "", int64(0)
				switch {
				case known && ms < e.fresh && e.negative:
					state = "negative"
				case known && ms < e.fresh:
					state = "hit"
				default:
					state = "wait"
					if e.owner == "" || e.leased <= ms || e.owner == owner {
						state, mine = "miss", 1
					}
					if known && (e.expires == 0 || ms <= e.expires) {
						state = "stale"
					}
				}
				if v[0] != state || v[2] != mine || (v[1] != nil && v[1] != e.value) {
					m.t.Fatalf("get by %s at %d: %s, the model says %s, lease %d: %+v", owner, ms, text(got), state, mine, *e)
				}
				if state == "hit" && e.value != loads["stored"] {
					m.t.Fatalf("a value from before the invalidation: %s, %s was stored", e.value, loads["stored"])
				}
				if mine == 1 {
					if e.owner != owner || e.leased <= ms {
						e.leased = ms + lease
					}
					if known && e.expires == 0 {
						e.expires = e.gone
					}
					e.owner = owner
					e.gone = max(e.gone, e.leased)
					loads[owner] = fmt.Sprint("v", source)
				}
			case 3, 4:
				ttl, stale, negative := m.rng.Int64N(15)+1, m.rng.Int64N(10), m.rng.IntN(4)/3
				got, now := m.timed("cache_fill", k, owner, loads[owner], ttl, stale, negative, 0)
				ms, v := now/1000, got.([]any)
				if !settled(now) {
					return
				}
				if ok := e.owner == owner; ok != (v[0] == int64(1) && v[1].(int64) > last) {
					m.t.Fatalf("fill by %s at %d: %s: %+v", owner, ms, text(got), *e)
				} else if ok {
					if loads[owner] != fmt.Sprint("v", source) {
						m.t.Fatalf("%s filled %s after the source changed to v%d", owner, loads[owner], source)
					}
					last = v[1].(int64)
					*e = entry{version: last, value: loads[owner], fresh: ms + ttl, gone: ms + ttl + stale, negative: negative == 1}
					loads["stored"] = loads[owner]
					if e.negative {
						e.value = ""
					}
				}
			case 5:
				got, now := m.timed("cache_abandon", k, owner)
				if !settled(now) {
					return
				}
				want := 0
				if e.owner == owner {
					want, e.owner = 1, ""
					if e.version == 0 {
						*e = entry{} // the lease was all there was
					}
				}
				m.check(got, fmt.Sprint(want), "abandon", owner)
			case 6:
				source++
				grace := m.rng.Int64N(10) + 5
				got, now := m.timed("cache_invalidate", k, pick(m, "hard", "hard", "soft"), grace)
				if !settled(now) {
					return
				}
				m.check(got, map[bool]string{true: "1", false: "0"}[e.gone > 0], "invalidate")
				// What is kept now depends on the mode; the entry itself tells.
				at, _ := m.rdb.Do(ctx, "PEXPIRETIME", k[0]).Int64()
				v := m.rdb.HGet(ctx, k[0], "v").Val()
				n := m.rdb.HGet(ctx, k[0], "n").Val()
				*e = entry{value: v, negative: n == "1" && v == "", gone: max(at, 0), version: now, expires: e.expires}
				if e.gone == 0 {
					*e = entry{}
				} else {
					last = max(last, now) // its version is now at least; of nothing, none was given
				}
			}
		}
	})
}

// Stock: what is free, held and sold adds up, whatever runs out.
func TestModelStock(t *testing.T) {
	models(t, func(m *modeler) func() {
		const total = 50
		var holds []lease
		var sold int64
		k := keys("stock:{m}", "holds:{m}", "qty:{m}")
		fresh := func() {
			holds, sold = nil, 0
			m.rdb.FlushDB(ctx)
			m.rdb.Set(ctx, k[0], total, 0)
		}
		fresh()
		return func() {
			m.sometimes(8, 8)
			if sold > 40 {
				fresh()
			}
			id, n := fmt.Sprint("cart", m.rng.IntN(8)), m.rng.Int64N(15)
			free := func(now int64) int64 {
				holds = slices.DeleteFunc(holds, func(h lease) bool { return h.until <= now/1000 })
				left := total - sold
				for _, h := range holds {
					left -= h.weight
				}
				return left
			}
			find := func() int { return slices.IndexFunc(holds, func(h lease) bool { return h.owner == id }) }
			switch m.rng.IntN(5) {
			case 0, 1:
				ttl := m.rng.Int64N(15) + 1
				got, now := m.timed("stock_reserve", k, id, n, ttl)
				left := free(now)
				want := fmt.Sprintf("[1 %d]", left)
				if find() < 0 && n > left {
					want = fmt.Sprintf("[0 %d]", left)
				} else if find() < 0 && n > 0 {
					holds = append(holds, lease{id, now/1000 + ttl, n})
					want = fmt.Sprintf("[1 %d]", left-n)
				}
				m.check(got, want, "reserve", id, n)
			case 2:
				got, now := m.timed("stock_commit", k, id)
				free(now)
				want := int64(0)
				if i := find(); i >= 0 {
					want = holds[i].weight
					sold += want
					holds = slices.Delete(holds, i, i+1)
				}
				m.check(got, fmt.Sprint(want), "commit", id)
			case 3:
				got, now := m.timed("stock_cancel", k, id)
				want := fmt.Sprintf("[0 %d]", free(now))
				if i := find(); i >= 0 {
					holds = slices.Delete(holds, i, i+1)
					want = fmt.Sprintf("[1 %d]", free(now))
				}
				m.check(got, want, "cancel", id)
			case 4:
				got, now := m.timed("stock_reap", k, 100)
				if v := got.([]any); v[2] != free(now) {
					m.t.Fatalf("reap: %s, %d are free", text(got), free(now))
				}
			}
		}
	})
}

// Bounded counters, ids, deduplication.
func TestModelCounters(t *testing.T) {
	models(t, func(m *modeler) func() {
		var value, seq int64
		var lastID string
		seen := map[string]int64{}
		return func() {
			m.sometimes(20, 8)
			switch m.rng.IntN(4) {
			case 0:
				by, low, high, saturate := m.rng.Int64N(21)-10, -m.rng.Int64N(10), m.rng.Int64N(10), m.rng.IntN(2)
				target := min(high, max(low, value+by))
				if target != value+by && saturate == 0 || (target-value)*by <= 0 {
					target = value
				}
				m.check(m.call("counter_bounded", keys("n:{m}"), by, low, high, 600000, saturate), fmt.Sprintf("[%d %d]", target, target-value), by, low, high, saturate)
				value = target
			case 1:
				n := m.rng.Int64N(100) + 1
				m.check(m.call("seq_block", keys("seq:{m}"), n), fmt.Sprintf("[%d %d]", seq+1, seq+n), n)
				seq += n
			case 2:
				for _, id := range m.call("id_snowflake", keys("id:{m}"), 7, m.rng.IntN(20)+1).([]any) {
					s := id.(string)
					if len(s) < len(lastID) || len(s) == len(lastID) && s <= lastID {
						m.t.Fatalf("id %s after %s", s, lastID)
					}
					lastID = s
				}
			case 3:
				id, ttl := fmt.Sprint("e", m.rng.IntN(10)), m.rng.Int64N(10)+1
				got, now := m.timed("dedup_seen", keys("d:{m}"), id, ttl)
				want := "0"
				if seen[id] <= now/1000 {
					want, seen[id] = "1", now/1000+ttl
				}
				m.check(got, want, "dedup", id, ttl)
			}
		}
	})
}
