package patterns

import (
	"fmt"
	"testing"
)

// idemRecord is the model of an idempotency key. Its times are the last ms in which the lease and the record exist.
type idemRecord struct {
	token, print, body string
	done               bool
	leased, kept       int64
}

// An idempotency key: one attempt has the lease, a completion counts unless another attempt has started, and a stored response is
// neither lost nor replaced before its TTL ends. Time passes before every call.
func TestModelIdempotency(t *testing.T) {
	models(t, func(m *modeler) func() {
		if m.server.clock == 0 {
			m.t.Skip("the model needs the exact time of each call")
		}
		var r *idemRecord
		k, attempts := keys("idem:{m}"), 0
		return func() {
			m.pass(m.rng.Int64N(5))
			attempts += m.rng.IntN(2)
			n := attempts - m.rng.IntN(3)
			token, print, lock := fmt.Sprint("try", n), fmt.Sprint("print", n/8%2), m.rng.Int64N(10)+1
			call := func(name string, args ...any) (got any, now int64) {
				got, now = m.timed(name, k, append([]any{token}, args...)...)
				if now /= 1000; r != nil && now > r.kept {
					r = nil
				}
				return got, now
			}
			holds := func() bool { return r != nil && !r.done && r.token == token }
			switch m.rng.IntN(8) {
			case 0, 1, 2:
				keep := pick[int64](m, 0, 6, 86_400_000)
				args := []any{print, lock, keep}
				if keep == 86_400_000 {
					args = args[:2]
				}
				got, now := call("idem_begin", args...)
				want := "[started 0  ]"
				switch {
				case r == nil || !r.done && now > r.leased:
					r = &idemRecord{token: token, print: print, leased: now + lock, kept: now + lock + keep}
					if keep == 0 { // as 0.7.0 wrote it
						m.rdb.HDel(ctx, k[0], "keep")
					}
				case r.print != print:
					want = "[mismatch 0  ]"
				case r.done:
					want = "[done 0 200 " + r.body + "]"
				case r.token != token:
					want = fmt.Sprintf("[in_flight %d  ]", r.leased-now+1)
				}
				m.check(got, want, "begin by", token, "at", now, r)
			case 3, 4:
				got, now := call("idem_extend", lock)
				m.check(got, fmt.Sprint(oneIf(holds())), "extend by", token, "at", now, r)
				if holds() && now+lock > r.leased {
					r.leased, r.kept = now+lock, now+lock+r.kept-r.leased
				}
			case 5, 6:
				body, ttl, withPrint := fmt.Sprint("body", m.rng.Int()), m.rng.Int64N(20)+1, m.rng.IntN(2) == 0
				args := []any{200, body, ttl, print}
				if !withPrint {
					args = args[:3]
				}
				got, now := call("idem_complete", args...)
				if holds() || r == nil && withPrint {
					r = &idemRecord{token: token, print: print, body: body, done: true, kept: now + ttl}
				}
				m.check(got, fmt.Sprint(oneIf(r != nil && r.token == token)), "complete by", token, "at", now, r)
			case 7:
				got, now := call("idem_abort")
				m.check(got, fmt.Sprint(oneIf(holds())), "abort by", token, "at", now, r)
				if holds() {
					r = nil
				}
			}
			if r != nil && r.done && m.rdb.HGet(ctx, k[0], "body").Val() != r.body {
				m.t.Fatalf("the response of %v is lost or replaced", r)
			}
		}
	})
}

// The calls of a client of 0.7.0, whose completion has no fingerprint.
func TestLateCompletion(t *testing.T) {
	each(t, func(_ *testing.T, c *caller) {
		k := keys("idem:{late}")
		c.want("[started 0  ]", "idem_begin", k, "first", "p", 20)
		c.pass(50)
		c.want("1", "idem_complete", k, "first", 201, "paid", 60000)
		c.want("[done 0 201 paid]", "idem_begin", k, "retry", "p", 20)
		c.want("[mismatch 0  ]", "idem_begin", k, "other", "q", 20)
	})
}
