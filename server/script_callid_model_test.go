package server

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

// TestCallIDsAgainstAModel keeps the store at its limit while time passes. Within its window, no id runs twice, and each gets its first
// reply unless its session has released it.
func TestCallIDsAgainstAModel(t *testing.T) {
	const limit, window = 4000, 300_000
	type call struct {
		id, reply    string
		at           int64
		session, seq int // seq is 0 for a caller's own id
	}
	for seed := range testseed.Range(uint64(3)) {
		r := rand.New(rand.NewPCG(seed, 153))
		w := newWire(t, startServer(t, nil).Dial())
		w.steps(fmt.Sprintf("%s; CONFIG SET call-id-max-memory %d", loadCallIDs, limit))
		var calls []call
		var last [4]int
		now, ran, seen := int64(4_000_000_000_000), 0, map[string]int{}
		for step := range 1500 {
			now += r.Int64N(2000)
			w.steps(fmt.Sprintf("DEBUG CLOCK %d000", now))
			for len(calls) > 0 && now-calls[0].at >= window {
				calls = calls[1:]
			}
			c := call{id: strconv.Itoa(step), at: now, session: r.IntN(len(last))}
			switch kind := r.IntN(3); {
			case kind == 0 && len(calls) > 0:
				c = calls[r.IntN(len(calls))]
				want, what := c.reply, "replayed"
				if c.seq > 0 && c.seq < last[c.session] {
					want, what = "CALLID this id was released", "released"
				}
				if got := w.do("FCALL inc@" + c.id + " 1 n"); got != want && (what == "replayed" || !strings.Contains(got, want)) {
					t.Fatalf("seed %d, step %d: the repeat of %+v got %s, want %s", seed, step, c, got, want)
				}
				seen[what]++
				continue
			case kind == 1:
				last[c.session] += 1 + r.IntN(2)
				c.seq = last[c.session]
				c.id = fmt.Sprintf("~%016d.%d", c.session, c.seq)
			}
			c.reply = w.do("FCALL inc@" + c.id + " 1 n")
			if c.seq == 0 && strings.Contains(c.reply, "NOCALLID no memory") && w.infoNumber("call_ids_bytes") >= limit {
				seen["refused"]++
				continue
			}
			if ran++; c.reply != strconv.Itoa(ran) {
				t.Fatalf("seed %d, step %d: %+v, want the reply %d", seed, step, c, ran)
			}
			calls = append(calls, c)
			if n := w.infoNumber("call_ids_bytes"); n > limit+len(last)*400 {
				t.Fatalf("seed %d, step %d: the ids take %d bytes", seed, step, n)
			}
		}
		if len(seen) != 3 {
			t.Errorf("seed %d reached only %v", seed, seen)
		}
	}
}

// TestStampsAgainstAModel sends copies of calls in any order, while the balance that they spend changes. An id spends at most once, and
// never after a copy with the same or a higher stamp was refused.
func TestStampsAgainstAModel(t *testing.T) {
	const price, window, open = 8, 300_000, 6
	type outcome struct {
		reply   string
		refusal int // the stamp of a refused call
		at      int64
	}
	for seed := range testseed.Range(uint64(3)) {
		r := rand.New(rand.NewPCG(seed, 177))
		w := newWire(t, startServer(t, nil).Dial())
		w.steps(loadCallIDs + "; SET n 0")
		outcomes, seen := map[string]outcome{}, map[string]int{}
		now, balance, last := int64(4_000_000_000_000), 0, 0 // last is the session's latest call with a record
		for step := range 1500 {
			now += r.Int64N(2000)
			w.steps(fmt.Sprintf("DEBUG CLOCK %d000", now))
			if r.IntN(8) == 0 {
				balance = r.IntN(2 * price)
				w.steps(fmt.Sprintf("SET n %d", balance))
			}
			seq, stamp, inSession := 1+step/10+r.IntN(open), r.IntN(5), r.IntN(3) == 0
			id := strconv.Itoa(seq)
			if inSession {
				seq = max(1, last-1+r.IntN(3))
				id = fmt.Sprintf("~0123456789abcdef.%d", seq)
			}
			old, known := outcomes[id]
			known = known && now-old.at < window
			want, what := "", ""
			switch {
			case inSession && seq < last:
				want, what = "CALLID this id was released", "released"
			case known && old.refusal == 0:
				want, what = old.reply, "replayed"
			case known && stamp <= old.refusal:
				want, what = old.reply, fmt.Sprint("fenced, funded: ", balance >= price)
			case balance >= price:
				balance -= price
				want, what = strconv.Itoa(balance), fmt.Sprint("spent, refused before: ", known)
				outcomes[id] = outcome{want, 0, now}
			default:
				want, what = `"no"`, fmt.Sprint("refused, stamped: ", stamp > 0)
				if stamp > 0 {
					outcomes[id] = outcome{want, stamp, now}
				}
			}
			if _, recorded := outcomes[id]; recorded && inSession {
				last = max(last, seq)
			}
			if stamp > 0 {
				id += "@" + strconv.Itoa(stamp)
			}
			got := w.do(fmt.Sprintf("FCALL spend@%s 1 n %d", id, price))
			if got != want && (what != "released" || !strings.Contains(got, want)) {
				t.Fatalf("seed %d, step %d: %s got %s, want %s (%s)", seed, step, id, got, want, what)
			}
			w.expect("GET n", strconv.Quote(strconv.Itoa(balance)))
			seen[what]++
		}
		if len(seen) != 8 {
			t.Errorf("seed %d reached only %v", seed, seen)
		}
	}
}

func TestSessionsHaveALimit(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.steps(loadCallIDs + "; CONFIG SET call-id-max-memory 1000; FCALL inc@~0123456789abcdef.1 1 m -> 1")
	n := 0
	for ; n < 10_000 && !strings.Contains(w.do(fmt.Sprintf("FCALL inc@~%016d.1 1 n", n)), "NOCALLID no memory"); n++ {
	}
	if held := w.infoNumber("call_ids_bytes"); n < 1000 || held > 300_000 {
		t.Errorf("%d sessions were admitted, and take %d bytes", n, held)
	}
	w.steps("FCALL inc@~0123456789abcdef.2 1 m -> 2; FCALL inc@~0123456789abcdef.3 1 m -> 3")
	w.steps("FCALL lock_acquire 1 l owner 60000; FCALL lock_release@own 1 l owner -> NOCALLID;" +
		"FCALL lock_release@~fedcba9876543210.1 1 l owner -> 1")
}
