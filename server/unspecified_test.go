package server

// tests/diff and evald verify ignore what Redis leaves to chance, the clock or a hash table. These tests check what scripts still
// rely on there. docs/internals/testing.md has the list, and time_test.go the tests of TIME.

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// startSeeded returns a client of a server whose clock is frozen, as it is within one iteration of the loop.
func startSeeded(t *testing.T) *wire {
	return newWire(t, startServer(t, func(o *Options) {
		o.Clock, o.Random = func() int64 { return slowClockStart }, rand.New(rand.NewPCG(1, 2)).Uint64
	}).Dial())
}

var digitRuns = regexp.MustCompile(`\d+`)

func numbersIn(text string) (list []int) {
	for _, digits := range digitRuns.FindAllString(text, -1) {
		n, _ := strconv.Atoi(digits)
		list = append(list, n)
	}
	return list
}

// An unordered is a collection in one encoding. Its elements contain the numbers from 0.
type unordered struct {
	name, encoding string
	limit          string // a parameter to set to 0
	add, remove    string // arguments of redis.call for the number i
	draw, scan     string
}

func eachUnordered(t *testing.T, size int, test func(t *testing.T, w *wire, u unordered)) {
	const set, hash, zset = "set-max-listpack-entries", "hash-max-listpack-entries", "zset-max-listpack-entries"
	for _, u := range []unordered{
		{"set", "intset", "", "'SADD','k',i", "'SREM','k',i", "SRANDMEMBER k", "SSCAN k"},
		{"set", "listpack", "", "'SADD','k','m'..i", "'SREM','k','m'..i", "SRANDMEMBER k", "SSCAN k"},
		{"set", "hashtable", set, "'SADD','k','m'..i", "'SREM','k','m'..i", "SRANDMEMBER k", "SSCAN k"},
		{"hash", "listpack", "", "'HSET','k',i,i", "'HDEL','k',i", "HRANDFIELD k", "HSCAN k"},
		{"hash", "listpackex", "", "'HSETEX','k','EX',1000-i%7,'FIELDS',1,i,i", "'HDEL','k',i", "HRANDFIELD k", "HSCAN k"},
		{"hash", "hashtable", hash, "'HSET','k',i,i", "'HDEL','k',i", "HRANDFIELD k", "HSCAN k"},
		{"zset", "listpack", "", "'ZADD','k',i,i", "'ZREM','k',i", "ZRANDMEMBER k", "ZSCAN k"},
		{"zset", "skiplist", zset, "'ZADD','k',i,i", "'ZREM','k',i", "ZRANDMEMBER k", "ZSCAN k"},
		{"keys", "", "", "'SET',i,i", "'DEL',i", "RANDOMKEY", "SCAN"},
	} {
		t.Run(strings.TrimSpace(u.name+" "+u.encoding), func(t *testing.T) {
			w := startSeeded(t)
			if u.limit != "" {
				w.expect("CONFIG SET "+u.limit+" 0", "OK")
			}
			w.callForEach(0, size, u.add)
			if u.encoding != "" {
				w.expect("OBJECT ENCODING k", strconv.Quote(u.encoding))
			}
			test(t, w, u)
		})
	}
}

func (w *wire) callForEach(from, end int, args string) {
	w.t.Helper()
	w.expect(fmt.Sprintf(`EVAL "for i = %d, %d do redis.call(%s) end" 0`, from, end-1, args), "(nil)")
}

// wantUniform sends a pipeline of draws of count numbers below size. Hash tables have their own random seeds, so the bounds are
// such that a fair draw exceeds them less than once in a billion runs.
func wantUniform(t *testing.T, w *wire, line string, size, count int) {
	t.Helper()
	const perElement = 80
	hits, repeats := make([]float64, size), 0
	replies := w.repeated(size*perElement/count, line)
	for i, r := range replies {
		for _, n := range numbersIn(r) {
			hits[n]++
		}
		if i > 0 && r == replies[i-1] {
			repeats++
		}
	}
	chiSquared := 0.0
	for _, n := range hits {
		chiSquared += (n - perElement) * (n - perElement) / perElement
	}
	if limit := float64(size) + 11*math.Sqrt(2*float64(size)); chiSquared > limit || slices.Min(hits) == 0 {
		t.Errorf("%s: hits = %v, want about %d each", line, hits, perElement)
	}
	if repeats > 2*len(replies)/size {
		t.Errorf("%s: %d of %d replies repeat the previous one", line, repeats, len(replies))
	}
}

func TestDrawsAreUniform(t *testing.T) {
	const size = 40
	eachUnordered(t, size, func(t *testing.T, w *wire, u unordered) {
		wantUniform(t, w, u.draw, size, 1)
		if u.name == "keys" {
			return
		}
		for _, count := range []int{1, 2, 20, -10} {
			wantUniform(t, w, fmt.Sprint(u.draw, " ", count), size, max(count, -count))
		}
		if u.name == "set" {
			wantUniform(t, w, `EVAL "local m = redis.call('SPOP', 'k') redis.call('SADD', 'k', m) return m" 0`, size, 1)
			wantUniform(t, w, `EVAL "local m = redis.call('SPOP', 'k', 10) redis.call('SADD', 'k', unpack(m)) return m" 0`, size, 10)
		}
	})
	wantUniform(t, startSeeded(t), fmt.Sprintf(`EVAL "return math.random(%d) - 1" 0`, size), size, 1)
}

// Neither another script's seed nor a preemption, an error or a flush makes math.random repeat itself.
func TestUnseededRandomNumbersDiffer(t *testing.T) {
	const draw = `EVAL "return math.random(2e9)" 0`
	s := startServer(t, withSlowClock)
	w := newWire(t, s.Dial())
	w.load("#!lua name=dice\nredis.register_function('draw', function() return math.random(2e9) end)")
	slow := startSlow(t, s, "local first = math.random(2e9)", "return {first, math.random(2e9)}")
	during := w.repeated(10, draw, `EVAL "math.randomseed(1)" 0`, "FCALL draw 0")
	own := slow.end()
	after := w.repeated(10, draw, "SCRIPT FLUSH", `EVAL "return redis.error_reply('GOT ' .. math.random(2e9))" 0`)
	drawn := numbersIn(fmt.Sprint(during, own, after))
	if n := len(slices.Compact(slices.Sorted(slices.Values(drawn)))); n != 42 {
		t.Errorf("%d distinct numbers, want 42: %v", n, drawn)
	}
}

func TestScansAreComplete(t *testing.T) {
	const size, churn = 100, 2000
	eachUnordered(t, size, func(t *testing.T, w *wire, u unordered) {
		seen := map[int]bool{}
		for cursor, step := "0", 0; step == 0 || cursor != "0"; step++ {
			head, page, _ := strings.Cut(w.do(u.scan+" "+cursor+" COUNT 10"), " ")
			cursor = strings.Trim(head, `["`)
			for _, n := range numbersIn(page) {
				seen[n] = true
			}
			switch step {
			case 1, 40:
				w.callForEach(size, churn, u.add)
			case 38, 60:
				w.callForEach(size, churn, u.remove)
			}
		}
		for n := range size {
			if !seen[n] {
				t.Errorf("the scan has missed %d while the table grew and shrank", n)
			}
		}
	})
}

// Scripts pair HKEYS with HVALS, and index SMEMBERS by position.
func TestListingsKeepTheirOrder(t *testing.T) {
	const size = 100
	eachUnordered(t, size, func(t *testing.T, w *wire, u unordered) {
		lines := map[string][]string{"set": {"SMEMBERS k"}, "hash": {"HKEYS k", "HVALS k", "HGETALL k"},
			"zset": {"ZRANGE k 0 -1"}, "keys": {"KEYS *"}}[u.name]
		want := numbersIn(w.do(lines[0]))
		if ordered := u.encoding == "intset" || u.encoding == "listpack"; len(want) != size || ordered && !slices.IsSorted(want) {
			t.Errorf("%s = %v, want %d elements, those of a small collection as inserted", lines[0], want, size)
		}
		for _, line := range lines {
			w.repeated(10, u.draw, u.scan+" 0")
			if got := slices.Compact(numbersIn(w.do(line))); !slices.Equal(got, want) {
				t.Errorf("%s = %v, want the order %v", line, got, want)
			}
		}
	})
}

// In a pipeline that spans several milliseconds, stream IDs rise, and TTLs and idle times follow TIME exactly.
func TestIDsAndTTLsFollowTime(t *testing.T) {
	w := newWire(t, startServer(t, withSlowClock).Dial())
	w.queue("SET k v EX 100", "HSETEX h EX 100 FIELDS 1 f v", "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >")
	w.do("EXEC")
	began := numbersIn(w.do("PEXPIRETIME k"))[0] - 100_000
	const script = luaNow + "return {now(), redis.call('PTTL', 'k'), redis.call('HPTTL', 'h', 'FIELDS', 1, 'f'), " +
		"redis.call('XPENDING', 's', 'g', '-', '+', 1)[1][3], redis.call('XADD', 's', '*', 'f', 'v')}"
	var lastID []int
	for _, r := range w.repeated(2000, `EVAL "`+script+`" 0`) {
		got := numbersIn(r)
		age, id := got[0]/1000-began, got[4:]
		if want := []int{100_000 - age, 100_000 - age, age, began + age}; !slices.Equal(got[1:5], want) {
			t.Fatalf("PTTL, HPTTL, idle time and ID = %v, want %v", got[1:5], want)
		}
		if slices.Compare(id, lastID) <= 0 {
			t.Fatalf("ID %v follows %v", id, lastID)
		}
		lastID = id
	}
}
