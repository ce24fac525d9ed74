package benchmarks

// The data and the calls of the steady-state benchmark.

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/measure"
)

const (
	steadyWindow = `redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1] - 60000)
if redis.call('ZCARD', KEYS[1]) >= 300 then return 0 end
redis.call('ZADD', KEYS[1], ARGV[1], ARGV[2]) return redis.call('PEXPIRE', KEYS[1], 60000)`
	steadySession = `local old = redis.call('HGET', KEYS[1], 'data')
redis.call('HSET', KEYS[1], 'user', ARGV[1], 'seen', ARGV[2], 'data', ARGV[3]) redis.call('EXPIRE', KEYS[1], 86400) return old`
	steadyRead  = `return redis.call('GET', KEYS[1])`
	steadyWrite = `return redis.call('SET', KEYS[1], ARGV[1], 'EX', 86400)`
	steadyLock  = `return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 30000) or redis.call('DEL', KEYS[1])`
	steadyScore = `redis.call('ZINCRBY', KEYS[1], ARGV[2], ARGV[1]) local rank = redis.call('ZREVRANK', KEYS[1], ARGV[1])
return redis.call('ZREVRANGE', KEYS[1], rank, rank + 9, 'WITHSCORES')`
	steadyJob = `redis.call('LPUSH', KEYS[1], cjson.encode{id = ARGV[1], body = ARGV[2]})
return cjson.decode(redis.call('RPOP', KEYS[1])).id`

	dayMillis = "86400000"
)

// payloads are the keys of one kind, whose values have between least and most bytes.
type payloads struct{ keys, least, most int }

// resized keeps the total of the bytes.
func (p payloads) resized(factor float64) payloads {
	return payloads{max(1, int(float64(p.keys)/factor)), int(float64(p.least) * factor), int(float64(p.most) * factor)}
}

// A steadyLoad is an application that uses either its own scripts or the bundled functions.
type steadyLoad struct {
	functions              bool
	sessions, pages        payloads
	windows, locks, boards int

	rng  *rand.Rand
	text string // random; the values of a fill are parts of it
}

// newSteadyLoad has about 1 GB of data at 100 percent, times -scale.
func newSteadyLoad(functions bool, percent int) *steadyLoad {
	n := func(keys int) int { return measure.Scaled(keys * percent / 100) }
	rng, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 8<<20)
	for i := range text {
		text[i] = 'a' + byte(rng.IntN(16)) // as in %{random}
	}
	return &steadyLoad{functions: functions, sessions: payloads{n(500_000), 200, 1400}, pages: payloads{n(60_000), 1 << 10, 12 << 10},
		windows: measure.Scaled(5000), locks: measure.Scaled(50_000), boards: measure.Scaled(3000), rng: rng, text: string(text)}
}

// calls returns the mix. A template's payload has one size, so a write has many templates.
func (l *steadyLoad) calls() (calls []bench.Call) {
	const sizes = 64
	keys := strings.NewReplacer("$window", fmt.Sprintf("window:%%{zipf:%d}", l.windows),
		"$session", fmt.Sprintf("session:%%{uniform:%d}", l.sessions.keys), "$page", fmt.Sprintf("page:%%{uniform:%d}", l.pages.keys),
		"$lock", fmt.Sprintf("lock:%%{uniform:%d}", l.locks), "$board", fmt.Sprintf("board:%%{uniform:%d}", l.boards), "$day", dayMillis,
		"$queue", "ready:%{uniform:4} delayed:%{same} leased:%{same} body:%{same} dead:%{same}")
	add := func(weight int, script, line string) {
		calls = append(calls, bench.Call{Weight: weight, Script: script, Args: strings.Fields(keys.Replace(line))})
	}
	call := func(percent int, script, line string) { add(percent*sizes, script, line) }
	write := func(percent int, script, line string, p payloads) {
		for i := range sizes {
			add(percent, script, strings.Replace(line, "$value", fmt.Sprintf("%%{random:%d}", p.least+(p.most-p.least)*i/(sizes-1)), 1))
		}
	}
	if !l.functions {
		call(30, steadyWindow, "1 $window %{now} %{random:16}")
		write(20, steadySession, "1 $session %{same} %{now} $value", l.sessions)
		call(15, steadyRead, "1 $page")
		write(5, steadyWrite, "1 $page $value", l.pages)
		call(15, steadyLock, "1 $lock %{random:32}")
		call(10, steadyScore, "1 $board player:%{uniform:500} %{uniform:1..100}")
		call(5, steadyJob, "1 jobs:%{uniform:4} %{seq} %{random:680}")
		return calls
	}
	call(30, "", "FCALL rl_sliding_log 1 $window 300 60000 1")
	call(5, "", "FCALL sess_get 2 $session user:%{same} 1")
	write(10, "", "FCALL sess_update 2 $session user:%{same} -1 0 1 data $value 0", l.sessions)
	write(5, "", "FCALL sess_create 2 $session user:%{same} %{same} $day $day 0 oldest data $value", l.sessions)
	call(15, "", "FCALL cache_get_or_lease 1 $page %{random:32} 100")
	write(5, "", "FCALL cache_set_if_newer 1 $page %{now} $value $day", l.pages)
	call(8, "", "FCALL lock_acquire 1 $lock %{data:32} 30000")
	call(7, "", "FCALL lock_release 1 $lock %{data:32}")
	call(5, "", "FCALL lb_submit 2 $board info:%{same} player:%{uniform:500} %{uniform:1..100} incr")
	call(5, "", "FCALL lb_around 2 $board info:%{same} player:%{uniform:500} 0 9")
	call(2, "", "FCALL queue_push 5 $queue %{uniform:500} 0 0 1000 %{random:700}")
	call(1, "", "FCALL queue_claim 5 $queue 1 $day")
	call(2, "", "FCALL queue_ack 5 $queue %{uniform:500} 1")
	return calls
}

func (l *steadyLoad) value(least, most int) string {
	return l.text[l.rng.IntN(len(l.text)-most):][:least+l.rng.IntN(most-least+1)]
}

// write stores count sessions and pages, interleaved in their proportion. pick chooses one of so many keys, given the next in order.
func (l *steadyLoad) write(s *measure.Server, count int, pick func(next, keys int) int) {
	const header = "#!lua flags=allow-oom\n" // Redis can refuse a write of a fast fill, although it has keys to evict
	sha, pageSHA, pages := s.Do("SCRIPT LOAD", header+steadySession).Text, s.Do("SCRIPT LOAD", header+steadyWrite).Text, 0
	stream(s, 100, count, func(i int) []string {
		if pages*l.sessions.keys < (i-pages)*l.pages.keys {
			key, value := "page:"+strconv.Itoa(pick(pages, l.pages.keys)), l.value(l.pages.least, l.pages.most)
			pages++
			if l.functions {
				return []string{"FCALL", "cache_set_if_newer", "1", key, "1", value, dayMillis}
			}
			return []string{"EVALSHA", pageSHA, "1", key, value}
		}
		id, value := strconv.Itoa(pick(i-pages, l.sessions.keys)), l.value(l.sessions.least, l.sessions.most)
		if l.functions {
			return []string{"FCALL", "sess_create", "2", "session:" + id, "user:" + id, id, dayMillis, dayMillis, "0", "oldest", "data", value}
		}
		return []string{"EVALSHA", sha, "1", "session:" + id, id, "1700000000000", value}
	})
}

// fillCache writes every session and page.
func (l *steadyLoad) fillCache(s *measure.Server) {
	if l.functions {
		for _, library := range scripts.Libraries() {
			s.Do("FUNCTION LOAD REPLACE", library.Source)
		}
	}
	l.write(s, l.sessions.keys+l.pages.keys, func(next, _ int) int { return next })
}

// shift changes the sizes of the values, and replaces most of a full cache. The survivors keep the allocator's pages partly in use.
func (l *steadyLoad) shift(s *measure.Server, factor float64) {
	l.sessions, l.pages = l.sessions.resized(factor), l.pages.resized(factor)
	l.write(s, (l.sessions.keys+l.pages.keys)*2/3, func(_, keys int) int { return l.rng.IntN(keys) })
}

// fillCollections writes the boards and lists. It must come last, or the fill would evict them.
func (l *steadyLoad) fillCollections(s *measure.Server) {
	stream(s, 10, l.boards, func(i int) []string {
		words := []string{"ZADD", "board:" + strconv.Itoa(i)}
		for player := range 500 {
			words = append(words, strconv.Itoa(l.rng.IntN(100_000)), "player:"+strconv.Itoa(player))
		}
		return words
	})
	if l.functions {
		stream(s, 100, l.boards, numbered("FCALL lb_create 2 board:# info:#", 0))
		return
	}
	stream(s, 100, 4*500, func(i int) []string {
		return []string{"LPUSH", fmt.Sprint("jobs:", i%4), fmt.Sprintf(`{"id":"%d","body":%q}`, i, l.value(680, 680))}
	})
}

// hitPercent looks up sessions and pages as the mix does. keyspace_hits would also count the windows, locks and boards.
func (l *steadyLoad) hitPercent(s *measure.Server) float64 {
	var keys []string
	for range 20_000 {
		keys = append(keys, fmt.Sprint("session:", l.rng.IntN(l.sessions.keys)))
	}
	for range 15_000 {
		keys = append(keys, fmt.Sprint("page:", l.rng.IntN(l.pages.keys)))
	}
	return 100 * float64(s.Int("EXISTS", keys...)) / float64(len(keys))
}
