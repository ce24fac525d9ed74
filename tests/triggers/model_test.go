package triggers

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// writes has the commands of each type. K is a key, F a field, V a value, N a small and P a large number.
var writes = []string{
	"SET K V, APPEND K V, SETRANGE K P V, SETBIT K P 1, SETBIT K 0 0, INCR K, GETDEL K, BITFIELD K INCRBY u8 P N",
	"HSET K F V F V, HSET K F N, HDEL K F F, HINCRBY K F 1, HPEXPIRE K N FIELDS 2 F F",
	"SADD K F F, SADD K N, SREM K F, SPOP K N, SMOVE K K F, SUNIONSTORE K K K",
	"ZADD K N F 0.1 F, ZINCRBY K N F, ZADD K inf F, ZREM K F, ZPOPMAX K N, ZUNIONSTORE K 2 K K, ZREMRANGEBYRANK K 0 N",
	"RPUSH K V F F, LPUSH K F, LPOP K N, LINSERT K BEFORE F V, LREM K 0 F, LSET K N F, LTRIM K 1 N, LMOVE K K LEFT RIGHT",
	"XADD K * F V, XADD K MAXLEN N * F F, XTRIM K MAXLEN N, XGROUP CREATE K F 0",
	`JSON.SET K $ {"l":[]}, JSON.SET K $.xF "V", JSON.ARRAPPEND K $.l "V", JSON.ARRPOP K $.l, JSON.DEL K $.xF`,
}

var placeholder = regexp.MustCompile(`\b[KVNP]\b|F\b`)

func randomWrite(rng *rand.Rand, family int) string {
	pick := func(list ...string) string { return list[rng.IntN(len(list))] }
	list := writes[family]
	if rng.IntN(6) == 0 {
		list = "DEL K, RENAME K K, COPY K K REPLACE, PEXPIRE K N, RENAME K unwatched, RENAME unwatched K"
	}
	return placeholder.ReplaceAllStringFunc(pick(strings.Split(list, ", ")...), func(p string) string {
		switch p {
		case "K":
			return pick("k1", "k2")
		case "F":
			return pick("a", "b", "c", "d", "1", "2")
		case "V":
			return strings.Repeat(pick("1", "v", "w"), []int{1, 2, 70, 5000}[rng.IntN(4)])
		case "P":
			return pick("0", "300", "6000")
		}
		return pick("1", "2", "3")
	})
}

// eachSeed uses subtests, so that the server of a seed stops before the next one starts.
func eachSeed(t *testing.T, f func(t *testing.T, seed uint64)) {
	for seed := range testseed.Range(uint64(2)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { f(t, seed) })
	}
}

// preemptAlways makes the server preempt a unit before each of its callbacks.
const preemptAlways = "DEBUG SET-ASIDE-AFTER 0"

// TestOldValues changes keys through all types and encodings.
func TestOldValues(t *testing.T) {
	source, err := os.ReadFile("testdata/mirror.lua")
	must(t, err)
	eachSeed(t, func(t *testing.T, seed uint64) {
		l, rng := newLab(t, false), rand.New(rand.NewPCG(seed, 1))
		l.play("CONFIG SET hash-max-listpack-entries 3 set-max-listpack-entries 3 set-max-intset-entries 2 " +
			"zset-max-listpack-entries 3 list-max-listpack-size 4")
		if seed%2 == 0 {
			l.play("DEBUG SET-ACTIVE-EXPIRE 0")
		} else {
			l.play(preemptAlways)
		}
		c := l.conn("")
		_, err := c.Do("FUNCTION", "LOAD", string(source))
		must(t, err)
		for step := range 50 * len(writes) {
			unit := []string{"MULTI"}
			for range []int{1, 1, 2, 5, 40}[rng.IntN(5)] {
				unit = append(unit, randomWrite(rng, (step/50+int(seed))%len(writes)))
			}
			unit = append(unit, "EXEC", "EXISTS k1 k2")
			for _, line := range unit {
				c.Send(strings.Fields(line)...)
			}
			must(t, c.Flush())
			for range unit {
				_, err := c.Receive()
				must(t, err)
			}
			if got := show(c.Do("FCALL", "compare", "2", "k1", "k2")); got != "[]" {
				t.Fatalf("seed %d, step %d: %q\nafter %.40q", seed, step, got, unit)
			}
			l.server.Advance(time.Millisecond)
		}
	})
}

func playLedger(t *testing.T, seed uint64, library string) (*lab, *ledger.Ledger) {
	l, books := newLab(t, true), ledger.New(seed)
	must(t, ledger.Install(l.conn("").Do, library))
	for step := 1; step < 1000; step++ {
		if seed%2 == 1 && step%600 == 1 {
			l.play(preemptAlways)
		}
		must(t, books.Step(l.conn("").Do))
		switch {
		case step%600 == 0:
			l.play("restart")
		case step%50 == 0:
			l.play("CONFIG SET maxmemory-policy volatile-random maxmemory 1\nCONFIG SET maxmemory 0")
		case step%10 == 0:
			l.server.Advance(3 * time.Millisecond)
		}
	}
	return l, books
}

func TestExactlyOnce(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		l, books := playLedger(t, seed, ledger.Library)
		if err := books.Audit(l.conn("").Do); err != nil || len(books.Timers) < 50 {
			t.Errorf("seed %d, %d timers: %v", seed, len(books.Timers), err)
		}
		l.play("DEBUG CHECK => OK")
	})
}

func TestAuditFindsPlantedFaults(t *testing.T) {
	testtier.Slow(t)
	caught := func(l *lab, books *ledger.Ledger, want string) {
		if err := books.Audit(l.conn("").Do); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	l, books := playLedger(t, 0, ledger.Library+"redis.register_trigger{name = 'twice', prefix = 'l:item:', callback = index}")
	caught(l, books, "the counter is wrong")

	l, books = playLedger(t, 0, strings.Replace(ledger.Library, "e.args[1], 1)", "e.args[1], 2)", 1))
	caught(l, books, "has 2 outcomes")

	l, books = playLedger(t, 0, ledger.Library)
	l.server.Advance(0)
	page, err := l.conn("").Do("TRIGGER", "JOBS", "ledger_tick", "0")
	must(t, err)
	l.play("TRIGGER CANCEL ledger_tick " + respclient.Fields(page.Array()[1].Array()[0])["key"].String() + " => 1")
	caught(l, books, "has 0 outcomes")
}
