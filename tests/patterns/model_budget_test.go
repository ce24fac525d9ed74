package patterns

// The models of budgets and prepaid balances. Before every call, time may pass the end of a hold or of a record.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	expiredRetention = 30 * day
	budgetRetention  = 600_000
)

// A holdEntry is what a model knows of an id. It is kept for ever: the model decides by the time what the server has forgotten.
type holdEntry struct {
	amount  int64
	until   int64 // ms: the deadline of a hold, or the end of a settlement's retention
	settled bool
}

// holdsModel is what both models share. Its books are kept from the replies alone, as an application would.
type holdsModel struct {
	*modeler
	retention int64
	entries   map[string]holdEntry
	charged   map[string]bool // whether an id's latest work has been charged
	seen      map[string]int  // how often each case has come up
}

func newHoldsModel(m *modeler, retention int64, cases ...string) *holdsModel {
	h := &holdsModel{m, retention, map[string]holdEntry{}, map[string]bool{}, map[string]int{}}
	m.t.Cleanup(func() {
		for _, name := range append(cases, "1", "2", "0", "-1", "-2", "extended") {
			if h.seen[name] == 0 && *steps >= 2000 && !*realtime && !m.t.Failed() {
				m.t.Errorf("the case %q never came up: %v", name, h.seen)
			}
		}
	})
	return h
}

// wait lets a few ms pass, or goes to within a ms of a moment at which something expires.
func (h *holdsModel) wait() {
	h.sometimes(2, 8)
	if len(h.entries) == 0 || h.server.clock == 0 || h.rng.IntN(12) > 0 {
		return
	}
	e := h.entries[pick(h.modeler, slices.Sorted(maps.Keys(h.entries))...)]
	if !e.settled && h.rng.IntN(12) == 0 {
		e.until += expiredRetention
	}
	h.until(e.until - h.rng.Int64N(2))
}

func (h *holdsModel) state(id string, now int64) string {
	switch e, ok := h.entries[id]; {
	case ok && e.settled && now < e.until:
		return "settled"
	case ok && !e.settled && now < e.until:
		return "held"
	case ok && !e.settled && now < e.until+expiredRetention:
		return "expired"
	}
	return "unknown"
}

// hold makes or extends a hold. A new one stands for new work.
func (h *holdsModel) hold(id string, amount, now, ttl int64) {
	if e := h.entries[id]; h.state(id, now) == "held" {
		h.entries[id] = holdEntry{amount: e.amount, until: max(e.until, now+ttl)}
		h.seen["extended"]++
		return
	}
	h.entries[id] = holdEntry{amount: amount, until: now + ttl}
	delete(h.charged, id)
}

// settle returns the outcome of a settlement, and the amount that was still held.
func (h *holdsModel) settle(id string, amount, now int64) (outcome, held int64) {
	switch state := h.state(id, now); {
	case state == "held":
		outcome, held = 1, h.entries[id].amount
	case state == "settled" && h.entries[id].amount != amount:
		outcome = -2
	case state == "settled":
		outcome = 0
	case state == "expired":
		outcome = 2
	default:
		outcome = -1
	}
	h.seen[fmt.Sprint(outcome)]++
	if outcome > 0 {
		h.entries[id] = holdEntry{amount: amount, until: now + h.retention, settled: true}
	}
	return outcome, held
}

// book checks the outcome that the server has replied: no work is charged twice, and none is called a repeat before it is charged.
func (h *holdsModel) book(id string, outcome int64) {
	h.t.Helper()
	if outcome > 0 && h.charged[id] || outcome == 0 && !h.charged[id] {
		h.t.Fatalf("%s has the outcome %d, and was charged before: %v", id, outcome, h.charged[id])
	}
	h.charged[id] = h.charged[id] || outcome > 0
}

// cancel returns what the id still held, and whether the call writes.
func (h *holdsModel) cancel(id string, now int64) (held int64, writes bool) {
	state := h.state(id, now)
	if state == "held" {
		held = h.entries[id].amount
	}
	if writes = state == "held" || state == "expired"; writes {
		delete(h.entries, id)
	}
	return held, writes
}

func oneIf(ok bool) int {
	if ok {
		return 1
	}
	return 0
}

// What is held and what was really used leave the bucket, what has expired comes back, and debt is paid first.
func TestModelBudget(t *testing.T) {
	models(t, func(m *modeler) func() {
		const capacity, refill, interval = 40, 3, 4
		h, k := newHoldsModel(m, budgetRetention, "denied"), keys("b:{m}", "h:{m}", "c:{m}")
		stored, written := bucketModel{capacity: capacity, refill: refill, interval: interval, tokens: capacity}, int64(0)
		// open returns the bucket with its refills, and with the holds that have expired since the last write.
		open := func(us int64) (b bucketModel, now int64) {
			b, now = stored.at(us), us/1000
			if b.tokens == capacity {
				b.next = now + interval
			}
			for _, e := range h.entries {
				if !e.settled && written < e.until && e.until <= now {
					b.tokens = min(capacity, b.tokens+e.amount)
				}
			}
			return b, now
		}
		store := func(b bucketModel, tokens, now int64) int64 {
			b.tokens = min(capacity, b.tokens+tokens)
			stored, written = b, now
			return max(0, b.tokens)
		}
		return func() {
			h.wait()
			id, n, ttl := fmt.Sprint("h", m.rng.IntN(6)), pick[int64](m, 0, 7, 7, 7, 18, 30, 45), m.rng.Int64N(40)+1
			switch m.rng.IntN(8) {
			case 0, 1, 2:
				got, us := m.timed("rl_reserve", k, id, n, capacity, refill, interval, ttl)
				b, now := open(us)
				cost := n * int64(oneIf(h.state(id, now) != "held"))
				denied, left := h.state(id, now) != "held" && b.tokens < n, max(0, b.tokens)
				h.seen["denied"] += oneIf(denied)
				if !denied && n > 0 {
					h.hold(id, n, now, ttl)
					left = store(b, -cost, now)
				}
				m.check(got.([]any)[:3], fmt.Sprintf("[%d %d %d]", oneIf(denied), capacity, left), "reserve", id, n)
			case 3:
				got, us := m.timed("rl_extend", k, id, capacity, refill, interval, ttl)
				b, now := open(us)
				held := h.state(id, now) == "held"
				if held {
					h.hold(id, 0, now, ttl)
					store(b, 0, now)
				}
				m.check(got, fmt.Sprint(oneIf(held)), "extend", id)
			case 4:
				got, us := m.timed("rl_cancel", k, id, capacity, refill, interval)
				b, now := open(us)
				left := max(0, b.tokens)
				held, writes := h.cancel(id, now)
				if writes {
					left = store(b, held, now)
				}
				m.check(got, fmt.Sprintf("[%d %d %d]", oneIf(held > 0), held, left), "cancel", id)
			default:
				got, us := m.timed("rl_settle", k, id, n, capacity, refill, interval)
				h.book(id, got.([]any)[3].(int64))
				b, now := open(us)
				if outcome, held := h.settle(id, n, now); outcome > 0 {
					m.check(got, fmt.Sprintf("[1 %d %d %d]", held-n, store(b, held-n, now), outcome), "settle", id, n)
				} else {
					m.check(got, fmt.Sprintf("[0 0 %d %d]", max(0, b.tokens), outcome), "settle", id, n)
				}
			}
		}
	})
}

// After every call the balance is the top-ups minus the charges, and what is held is the sum of the holds that have not ended.
func TestModelBalance(t *testing.T) {
	models(t, func(m *modeler) func() {
		const retention = 60_000
		h, k := newHoldsModel(m, retention, "denied", "debt", "CONFLICT", "SETTLED"), keys("a:{m}", "h:{m}", "c:{m}")
		payments, paid, charged := map[string]int64{}, int64(0), int64(0)
		held := func(now int64) (sum int64) {
			for id, e := range h.entries {
				sum += e.amount * int64(oneIf(h.state(id, now) == "held"))
			}
			return sum
		}
		// call returns an error as its code.
		call := func(name string, keys []string, args ...any) (any, int64) {
			got, us := m.timed(name, keys, args...)
			if message, ok := got.(string); ok {
				got, _, _ = strings.Cut(message, " ")
				h.seen[got.(string)]++
			}
			return got, us / 1000
		}
		topUp := func(id string, n int64) {
			got, _ := call("balance_top_up", k[:1], id, n)
			want := "CONFLICT"
			if earlier, repeat := payments[id]; !repeat || earlier == n {
				payments[id], paid = n, paid+n*int64(oneIf(!repeat))
				want = fmt.Sprintf("[%d %d]", oneIf(!repeat), paid-charged)
			}
			m.check(got, want, "top up", id, n)
		}
		reserve := func(id string, n, ttl int64) {
			got, now := call("balance_reserve", k, id, n, ttl)
			var want string
			switch state := h.state(id, now); {
			case state == "settled":
				want = "SETTLED"
			case state != "unknown" && h.entries[id].amount != n:
				want = "CONFLICT"
			case state != "held" && paid-charged-held(now) < n:
				want = fmt.Sprintf("[0 %d 0]", paid-charged-held(now))
				h.seen["denied"]++
			default:
				h.hold(id, n, now, ttl)
				want = fmt.Sprintf("[1 %d 0]", paid-charged-held(now))
			}
			m.check(got, want, "reserve", id, n)
		}
		settle := func(id string, n int64) {
			got, now := call("balance_settle", k, id, n, retention)
			if reply, ok := got.([]any); ok {
				h.book(id, reply[0].(int64))
				charged += n * int64(oneIf(reply[0].(int64) > 0))
			}
			want := "CONFLICT"
			if outcome, _ := h.settle(id, n, now); outcome != -2 {
				want = fmt.Sprintf("[%d %d]", outcome, paid-charged)
			}
			m.check(got, want, "settle", id, n)
		}
		return func() {
			h.wait()
			id, n, ttl := fmt.Sprint("h", m.rng.IntN(6)), pick[int64](m, 7, 7, 7, 7, 30), m.rng.Int64N(40)+1
			switch op := m.rng.IntN(12); {
			case op < 2: // a new payment if the balance is low, and otherwise an old one
				topUp(fmt.Sprint("p", max(m.rng.IntN(len(payments)+1)-1, len(payments)*oneIf(paid-charged < 20))), pick[int64](m, 25, 25, 60))
			case op < 6:
				reserve(id, n, ttl)
			case op < 9:
				settle(id, n*int64(oneIf(m.rng.IntN(8) > 0)))
			case op == 9:
				got, now := call("balance_extend", k, id, ttl)
				m.check(got, fmt.Sprint(oneIf(h.state(id, now) == "held")), "extend", id)
				if got == int64(1) {
					h.hold(id, 0, now, ttl)
				}
			case op == 10:
				got, now := call("balance_cancel", k, id)
				returned, _ := h.cancel(id, now)
				m.check(got, fmt.Sprint(oneIf(returned > 0)), "cancel", id)
			default:
				got, _ := call("balance_reap", k)
				m.check(got, "0", "reap")
			}
			got, now := call("balance_get", k)
			m.check(got, fmt.Sprintf("[%d %d %d 0]", paid-charged, held(now), paid-charged-held(now)), "get")
			h.seen["debt"] += oneIf(paid < charged)
		}
	})
}
