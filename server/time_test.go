package server

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// slowClock gains a microsecond in 100 readings, so that any machine runs many calls per microsecond.
type slowClock struct{ readings atomic.Int64 }

const slowClockStart = 1_800_000_000_999_900 // shortly before a new second

func (c *slowClock) now() int64 { return slowClockStart + c.readings.Add(1)/100 }

func withSlowClock(o *Options) {
	o.Clock = new(slowClock).now
	o.Config["busy-reply-threshold"] = "3600000"
}

// luaNow defines now(), which returns TIME as 16 digits.
const luaNow = "local function now() local t = redis.call('TIME') return t[1] .. string.format('%06d', t[2]) end "

// instants returns the results of now() and the replies of TIME in a text.
func instants(text string) (list []int64) {
	for _, m := range regexp.MustCompile(`(\d{10})(?:"[ ,]")?(\d{1,6})`).FindAllStringSubmatch(text, -1) {
		seconds, _ := strconv.ParseInt(m[1], 10, 64)
		micros, _ := strconv.ParseInt(m[2], 10, 64)
		list = append(list, seconds*1e6+micros)
	}
	return list
}

// wantRising fails unless the text has the instants of that many units in rising order, each of them reads times.
func wantRising(t *testing.T, text string, units, reads int) {
	t.Helper()
	list := instants(text)
	if len(list) != units*reads {
		t.Fatalf("%d instants, want %d: %.200s", len(list), units*reads, text)
	}
	for i := 1; i < len(list); i++ {
		if sameUnit := i%reads != 0; list[i] < list[i-1] || sameUnit != (list[i] == list[i-1]) {
			t.Fatalf("read %d of unit %d = %d, after %d", i%reads, i/reads, list[i], list[i-1])
		}
	}
}

// repeated sends the lines n times in one pipeline, and returns all replies.
func (w *wire) repeated(n int, lines ...string) (replies []string) {
	w.t.Helper()
	go w.conn.Write([]byte(strings.Repeat(strings.Join(lines, "\r\n")+"\r\n", n))) // if it fails, so does read
	for range n * len(lines) {
		replies = append(replies, w.read())
	}
	return replies
}

// thousandCalls gives check the count of each reply to 1,000 calls of a script, from 50 clients and in one pipeline.
func thousandCalls(t *testing.T, script string, check func(t *testing.T, replies map[string]int)) {
	line := `EVAL "` + script + `" 1 key`
	t.Run("pipeline", func(t *testing.T) {
		replies := map[string]int{}
		for _, r := range newWire(t, startServer(t, withSlowClock).Dial()).repeated(1000, line) {
			replies[r]++
		}
		check(t, replies)
	})
	t.Run("clients", func(t *testing.T) {
		s, replies := startServer(t, withSlowClock), map[string]int{}
		var clients []*wire
		for range 50 {
			clients = append(clients, newWire(t, s.Dial()))
		}
		for range 20 {
			for _, w := range clients {
				w.send(line)
			}
			for _, w := range clients {
				replies[w.read()]++
			}
		}
		check(t, replies)
	})
}

func TestTimeAsAMemberLimits(t *testing.T) {
	const limiter = "if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end local t = redis.call('TIME') " +
		"redis.call('ZADD', KEYS[1], t[1], t[1] .. '.' .. t[2]) return 1"
	thousandCalls(t, limiter, func(t *testing.T, replies map[string]int) {
		if replies["1"] != 100 || replies["0"] != 900 {
			t.Errorf("replies = %v, want 100 admitted and 900 refused", replies)
		}
	})
}

func TestTimeAsASeedGivesDistinctIDs(t *testing.T) {
	const generator = "local t = redis.call('TIME') math.randomseed(t[1] * 1e6 + t[2]) return math.random(1e9) .. '-' .. math.random(1e9)"
	thousandCalls(t, generator, func(t *testing.T, replies map[string]int) {
		if len(replies) != 1000 {
			t.Errorf("%d distinct ids, want 1000", len(replies))
		}
	})
}

func TestTimeOfEachUnit(t *testing.T) {
	const library = "#!lua name=times\n" + luaNow + `
		local function note() redis.call('RPUSH', 'noted', now(), now()) end
		local timer = redis.register_timer{name = 'timer', callback = note}
		redis.register_trigger{name = 'trigger', prefix = 'watched', callback = note}
		redis.register_function('twice', function() return {now(), now()} end)
		redis.register_function('write', function() note() return redis.call('INCR', 'watched') end)
		redis.register_function('timers', function() for i = 1, 200 do timer.after('k' .. i, 1000) end return 1 end)`
	for _, c := range []struct {
		name  string
		reads int
		lines []string
	}{
		{"command", 1, []string{"TIME"}},
		{"between other commands", 1, []string{"TIME", "INCR n", "PING"}},
		{"function", 2, []string{"FCALL twice 0"}},
		{"transaction", 4, []string{"MULTI", "TIME", "FCALL twice 0", "TIME", "EXEC"}},
		{"failed script", 1, []string{`EVAL "` + luaNow + `redis.call('INCR', 'n') return redis.error_reply('AT ' .. now())" 0`}},
		{"trigger", 2, []string{"INCR watched"}},
		{"function and its trigger", 4, []string{"FCALL write 0"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWire(t, startServer(t, withSlowClock).Dial())
			w.load(library)
			replies := w.repeated(200, c.lines...)
			wantRising(t, fmt.Sprint(replies, w.do("LRANGE noted 0 -1")), 200, c.reads)
		})
	}
	t.Run("job", func(t *testing.T) {
		var clock slowClock
		w := newWire(t, startServer(t, func(o *Options) { o.Clock = clock.now }).Dial())
		w.load(library)
		w.expect("FCALL timers 0", "1")
		clock.readings.Add(200e6) // 2 s
		w.until("400", "LLEN noted")
		wantRising(t, w.do("LRANGE noted 0 -1"), 200, 2)
	})
	t.Run("HTTP", func(t *testing.T) {
		port := proctest.FreePort(t)
		s := startServer(t, func(o *Options) {
			withSlowClock(o)
			o.Config["rest-port"], o.Config["rest-max-requests"] = port, fewRequests
		})
		newWire(t, s.Dial()).expect("ACL SETUSER app on >pw +@all", "OK")
		c, body := newRESTClient(t, port), "["+strings.Repeat(`["TIME"],`, 199)+`["TIME"]]`
		wantRising(t, c.post("/pipeline", body), 200, 1)
		wantRising(t, c.post("/multi-exec", body), 1, 200)
	})
}

// A preempted script keeps the instant at which it began, also if it first reads it after others have run.
func TestTimeWithPreemption(t *testing.T) {
	const twice = `EVAL "` + luaNow + `local first = now() redis.call('GET', KEYS[1]) return {first, now()}" 1 `
	for name, first := range map[string]string{"read before": "now()", "read only afterwards": "nil"} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, withSlowClock)
			w, restarted := newWire(t, s.Dial()), newWire(t, s.Dial())
			before := w.do(twice + "free")
			slow := startSlow(t, s, luaNow+"redis.call('SET', 'mine', 1) local first = "+first, "return {first or now(), now()}")
			during := w.repeated(20, twice+"free")
			restarted.send(twice + "mine")
			for waits := false; !waits; {
				s.Do(func() { waits = len(s.preempt.waits) > 0 })
			}
			last := w.repeated(20, twice+"free")
			wantRising(t, fmt.Sprint([]any{before, slow.end(), during, last, restarted.read(), w.do(twice + "free")}), 44, 2)
		})
	}
}

// The calls cross the edges of milliseconds, and come faster than the clock's microseconds.
func TestTimeAgreesWithTTLsAndTheClock(t *testing.T) {
	const script = luaNow + "redis.call('SET', 'k', 1, 'PX', 5) local id = redis.call('XADD', 's', '*', 'f', 1) " +
		"local ms = tonumber(now():sub(1, 13)) " +
		"if redis.call('PEXPIRETIME', 'k') == ms + 5 and redis.call('PTTL', 'k') == 5 and tonumber(id:sub(1, 13)) == ms " +
		"and redis.date.now() == ms then return now() end"
	var clock slowClock
	w := newWire(t, startServer(t, func(o *Options) { o.Clock = clock.now }).Dial())
	replies := fmt.Sprint(w.repeated(2000, `EVAL "`+script+`" 0`))
	wantRising(t, replies, 2000, 1)
	if ahead := slices.Max(instants(replies)) - clock.now(); ahead > 0 {
		t.Errorf("TIME is %d us ahead of the clock", ahead)
	}
}

func TestTimeOfAFrozenClockRepeats(t *testing.T) {
	const at = slowClockStart + 5_000_000
	frozen := newWire(t, startServer(t, func(o *Options) { o.Clock = func() int64 { return at } }).Dial())
	s := startServer(t, withSlowClock)
	stopped := newWire(t, s.Dial())
	stopped.repeated(1, "TIME", "TIME", "TIME", fmt.Sprint("DEBUG CLOCK ", at))
	s.Do(s.tick)
	for name, w := range map[string]*wire{"Options.Clock": frozen, "DEBUG CLOCK": stopped} {
		if got := slices.Compact(instants(fmt.Sprint(w.repeated(50, "TIME")))); !slices.Equal(got, []int64{at}) {
			t.Errorf("TIME with %s = %v, want only %d", name, got, at)
		}
	}
}
