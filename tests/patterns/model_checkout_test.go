package patterns

// The model of attempts that share holds and orders, and of charges and refunds. It keeps an application's books: who is working, what
// was delivered, and what the replies have acknowledged.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// An attempt has been granted its hold, and has neither charged nor given up.
type attempt struct {
	id, token string
	checkout  bool
	funded    int64 // ms: until then the server has promised the funds
}

type checkoutModel struct {
	*modeler
	working           []*attempt
	charged, refunded map[string]int64
	parts             map[string]bool   // of refunds, by charge and id
	responses         map[string]string // by order
	balance           int64
	history           []string // newest first
	serial            int
	seen              map[string]int
}

const checkoutPrice = 10

func (m *checkoutModel) keys(id string, checkout bool) []string {
	return keys("a:{m}", "h:{m}", "c:{m}", "o:{m}:"+id)[:3+oneIf(checkout)]
}

// call returns the first word or number of the reply, and the rest.
func (m *checkoutModel) call(name string, keys []string, args ...any) (first string, rest []any, now int64) {
	got, us := m.timed(name, keys, args...)
	if list, ok := got.([]any); ok {
		got, rest = list[0], list[1:]
	}
	first, _, _ = strings.Cut(fmt.Sprint(got), " ")
	m.seen[name+" "+first]++
	return first, rest, us / 1000
}

func (m *checkoutModel) book(kind, id string, change int64) {
	m.balance += change
	m.history = slices.Insert(m.history, 0, fmt.Sprint(kind, " ", id, " ", max(change, -change), " ", m.balance))
}

func (m *checkoutModel) bookCharge(id string, outcome string) {
	if _, before := m.charged[id]; before != (outcome == "0") || !slices.Contains([]string{"0", "1", "2"}, outcome) {
		m.t.Fatalf("the charge of %s has the outcome %s, and it was charged before: %v", id, outcome, before)
	}
	if outcome != "0" {
		m.charged[id] = checkoutPrice
		m.book("charge", id, -checkoutPrice)
	}
}

func (m *checkoutModel) begin(id string) {
	m.serial++
	a, ttl := &attempt{id: id, token: fmt.Sprint("try", m.serial), checkout: m.rng.IntN(2) == 0}, m.rng.Int64N(30)+1
	if !a.checkout {
		if held, _, now := m.call("balance_reserve", m.keys(id, false), id, checkoutPrice, ttl, a.token); held == "1" {
			a.funded, m.working = now+ttl, append(m.working, a)
		}
		return
	}
	state, rest, now := m.call("balance_checkout", m.keys(id, true), id, checkoutPrice, a.token, "print", 3, ttl)
	if response, done := m.responses[id]; done != (state == "done") || done && rest[1] != response {
		m.t.Fatalf("the order %s has the response %q, but a repeat gets %s %v", id, response, state, rest)
	}
	if state == "started" {
		a.funded, m.working = now+3+ttl, append(m.working, a)
	}
}

// end lets an attempt deliver, which must be charged whatever the others have done, or give up.
func (m *checkoutModel) end(a *attempt, delivered bool) {
	k := m.keys(a.id, a.checkout)
	switch {
	case delivered && a.checkout:
		outcome, rest, _ := m.call("balance_checkout_complete", k, a.id, checkoutPrice, a.token, "print", 201, a.token, 400*day)
		m.bookCharge(a.id, outcome)
		if m.responses[a.id] == "" {
			m.responses[a.id] = a.token
		}
		m.check(rest[1], m.responses[a.id], "complete", a.id)
	case delivered:
		outcome, _, _ := m.call("balance_settle", k, a.id, checkoutPrice, 400*day, a.token)
		m.bookCharge(a.id, outcome)
	case a.checkout:
		m.call("balance_checkout_abort", k, a.id, a.token)
	default:
		m.call("balance_cancel", k, a.id, a.token)
	}
}

func (m *checkoutModel) refund(id string) {
	args, amount, part := []any{id}, m.charged[id]-m.refunded[id], ""
	if n := m.rng.IntN(4); n > 0 {
		amount, part = int64(2*n+1), fmt.Sprint(id, " ", n)
		args = append(args, amount, n)
	}
	want := "1"
	switch {
	case m.charged[id] == 0:
		want = "-1"
	case m.parts[part] || amount == 0:
		want = "0"
	case m.refunded[id]+amount > m.charged[id]:
		want = "CONFLICT"
	default:
		m.refunded[id], m.parts[part] = m.refunded[id]+amount, part != ""
		m.book("refund", id, amount)
	}
	got, _, _ := m.call("balance_refund", m.keys(id, false), args...)
	m.check(got, want, "refund", args)
}

// checkFunds makes sure that every attempt within its time has its funds, and that the balance is what the replies have acknowledged.
func (m *checkoutModel) checkFunds() {
	balance, rest, now := m.call("balance_get", m.keys("", false))
	m.check(balance, fmt.Sprint(m.balance), "get")
	promised := map[string]bool{}
	for _, a := range m.working {
		if a.funded > now && m.charged[a.id] == 0 {
			promised[a.id] = true
		}
	}
	if held := rest[0].(int64); held < int64(len(promised))*checkoutPrice || len(m.working) == 0 && m.rng.IntN(4) == 0 && m.heldLater() > 0 {
		m.t.Fatalf("%d is on hold for %v", held, promised)
	}
}

// heldLater returns what is on hold once every hold has had its time.
func (m *checkoutModel) heldLater() int64 {
	m.pass(40)
	return m.ints("balance_get", m.keys("", false))[1]
}

func (m *checkoutModel) checkHistory() {
	var got []string
	for entry := range slices.Chunk(m.caller.call("balance_history", m.keys("", false)[:1]).([]any), 5) {
		got = append(got, strings.TrimSpace(fmt.Sprintln(entry[:4]...)))
	}
	if want := m.history[:min(100, len(m.history))]; !slices.Equal(got, want) {
		m.t.Fatalf("the history is\n%q, want\n%q", got, want)
	}
}

func TestModelCheckout(t *testing.T) {
	models(t, func(base *modeler) func() {
		m := &checkoutModel{modeler: base, charged: map[string]int64{}, refunded: map[string]int64{}, parts: map[string]bool{},
			responses: map[string]string{}, seen: map[string]int{}}
		m.t.Cleanup(func() {
			for _, name := range []string{"checkout in_flight", "checkout done", "checkout insufficient", "checkout SETTLED", "checkout_complete 0",
				"checkout_complete 2", "settle 2", "cancel 0", "cancel 1", "charge -1", "refund CONFLICT"} {
				if m.seen["balance_"+name] == 0 && *steps >= 2000 && !*realtime && !m.t.Failed() {
					m.t.Errorf("the case %q never came up: %v", name, m.seen)
				}
			}
		})
		return func() {
			m.sometimes(3, 8)
			id := fmt.Sprint("o", len(m.charged)-1+m.rng.IntN(4))
			switch op := m.rng.IntN(24); {
			case op < 10:
				m.begin(id)
			case op < 19 && len(m.working) > 0:
				i := m.rng.IntN(len(m.working))
				m.end(m.working[i], op < 13)
				m.working = slices.Delete(m.working, i, i+1)
			case op == 19: // as an operator, or a client of 0.8.0
				m.call("balance_cancel", m.keys(id, false), id)
				for _, a := range m.working {
					a.funded *= int64(oneIf(a.id != id))
				}
			case op == 20:
				if outcome, _, _ := m.call("balance_charge", m.keys(id, false), id, checkoutPrice, 400*day); outcome != "-1" {
					m.bookCharge(id, outcome)
				}
			case op == 21:
				m.refund(id)
			case op == 22:
				m.refund(fmt.Sprint("o", len(m.charged)/8*8-1))
			case m.balance < checkoutPrice:
				m.serial++
				m.call("balance_top_up", m.keys(id, false)[:1], m.serial, 35)
				m.book("top_up", fmt.Sprint(m.serial), 35)
				m.checkHistory()
			}
			m.checkFunds()
		}
	})
}
