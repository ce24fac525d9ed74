package modules

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// waitingModule pops the members of sorted sets whose score, a time, has come. Each run of a callback calls ECHO.
const waitingModule = `#!lua name=w
local module = redis.register_module{}
local function pop(timeout, keys)
  redis.call('ECHO', '')
  local soonest
  for _, key in ipairs(keys) do
    local first = redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')
    local due = tonumber(first[2])
    if due and due <= module.now() then return redis.call('ZPOPMIN', key)[1] end
    soonest = due and math.min(due, soonest or due) or soonest
  end
  return module.block(timeout, {retry_at = soonest, on_timeout = {soonest and 'early' or 'empty', true}})
end
local fifo = {'blocking', 'fifo'}
module.command{syntax = 'W.POP timeout:number key...', flags = fifo, callback = pop}
module.command{syntax = 'W.EACH timeout:number key...', flags = {'blocking'}, callback = pop}
module.command{syntax = 'W.MOVE from:key to:key', flags = fifo, callback = function(from, to)
  local job = pop(0, {from})
  return job and redis.call('ZADD', to, 0, job)
end}
module.command{syntax = 'W.BLOCK options', flags = fifo, callback = function(options)
  redis.call('SET', 'written', 1)
  return module.block(1, cjson.decode(options))
end}`

// waitingRoom is a server whose clock is frozen.
type waitingRoom struct {
	conn
	test *testing.T
	now  int64 // ms
}

func newWaitingRoom(t *testing.T) *waitingRoom {
	s := evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"enable-debug-command": "yes"}})
	r := &waitingRoom{conn: dial(t, s.Addr()), test: t}
	r.now = int64(number(t, r.Try("DEBUG CLOCK"))) / 1000
	r.advance(60_000)
	r.Want("w", "FUNCTION LOAD", waitingModule)
	return r
}

func (r *waitingRoom) advance(ms int64) {
	r.now += ms
	r.Want("OK", fmt.Sprint("DEBUG CLOCK ", r.now*1000))
	r.Try("PING") // the next iteration reads the clock
}

func (r *waitingRoom) push(key string, delay int64, job string) {
	r.Want("1", "ZADD", key, fmt.Sprint(r.now+delay), job)
}

// block returns a new client once its command has blocked.
func (r *waitingRoom) block(line string) conn {
	c, before := dial(r.TB, r.Addr), r.Number("blocked_clients")
	c.Send(line)
	proctest.Await(r.test, line, func() bool { return r.Number("blocked_clients") > before })
	return c
}

func TestBlockedCallbacksPerJob(t *testing.T) {
	for name, runs := range map[string]int{"W.POP": 2 + 3, "W.EACH": 10 + 9 + 9 + 1 + 8} {
		r := newWaitingRoom(t)
		var waiters []conn
		for range 10 {
			waiters = append(waiters, r.block(name+" 0 q q"))
		}
		r.Try("CONFIG RESETSTAT")
		r.push("q", 0, "now")
		waiters[0].WantNext("now")
		r.push("q", 50, "later")
		r.advance(49)
		r.Want("1", "ZCARD q")
		r.advance(1)
		waiters[1].WantNext("later")
		r.Want(fmt.Sprintf("...cmdstat_echo:calls=%d,...", runs), "INFO commandstats")
	}
}

func TestBlockedRetriesCauseNoHerd(t *testing.T) {
	r := newWaitingRoom(t)
	r.push("q", 50, "job")
	first := r.block("W.POP 0 q")
	for range 5 {
		r.block("W.POP 0 q")
	}
	r.Try("CONFIG RESETSTAT")
	r.advance(50)
	first.WantNext("job")
	r.Want("...cmdstat_echo:calls=2,...", "INFO commandstats")
}

func TestBlockedSuccessorTakesOver(t *testing.T) {
	for name, leave := range map[string]func(*waitingRoom, conn){
		"disconnect":  func(_ *waitingRoom, c conn) { c.Close() },
		"timeout":     func(r *waitingRoom, c conn) { r.advance(1000); c.WantNext("[early 1]") },
		"another key": func(r *waitingRoom, c conn) { r.push("other", 0, "x"); c.WantNext("x") },
		"error":       func(r *waitingRoom, _ conn) { r.Try("SET other text") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newWaitingRoom(t)
			first, second := r.block("W.POP 1 q other"), r.block("W.POP 0 q")
			r.push("q", 5000, "job")
			leave(r, first)
			proctest.Await(t, "one waiter", func() bool { return r.Number("blocked_clients") == 1 })
			r.advance(5000)
			second.WantNext("job")
			r.Want("...clients_in_timeout_table:0...total_blocking_keys:0...", "INFO clients")
		})
	}
}

func TestBlockedQueuesOfOneKey(t *testing.T) {
	r := newWaitingRoom(t)
	r.block("BLPOP q 0")
	r.block("W.MOVE empty q")
	a, b, c, d := r.block("W.POP 0 q"), r.block("BZPOPMIN q 0"), r.block("W.POP 0 q"), r.block("W.POP 0 next")
	r.block("W.MOVE q next")
	r.Try("ZADD q 1 a 2 b 3 c 4 d")
	a.WantNext("a")
	b.WantNext("[q b 2]")
	c.WantNext("c")
	d.WantNext("d")
}

func TestBlockedRetryObservesPause(t *testing.T) {
	r := newWaitingRoom(t)
	r.push("q", 50, "job")
	r.block("W.MOVE q next")
	c := r.block("BZPOPMIN next 0")
	r.Try("CLIENT PAUSE 1000 WRITE")
	r.advance(999)
	r.Want("1", "ZCARD q")
	r.advance(1)
	c.WantNext("[next job 0]")
}

func TestBlockedRetryWaitsForAScript(t *testing.T) {
	c := serve(t)
	c.Want("w", "FUNCTION LOAD", waitingModule)
	worker := dial(t, c.Addr)
	worker.Send("W.POP 0 q")
	proctest.Await(t, "the waiter", func() bool { return c.Number("blocked_clients") == 1 })
	c.Want("1", "EVAL", "return redis.call('ZADD', 'q', redis.date.now() + 20, 'job')", "0")
	c.Want("UNDONE...", "EVAL", `redis.call('ZADD', 'q', 0, 'never')
		local stop = os.clock() + 0.05
		while os.clock() < stop do end
		redis.rollback('UNDONE now')`, "0")
	worker.WantNext("job")
}

func TestBlockOptions(t *testing.T) {
	r := newWaitingRoom(t)
	r.play(`EVAL "return redis.call('W.POP', 0, 'q')" 0 => [empty 1]
		EVAL "return redis.call('W.BLOCK', 1)" 0 => nil
		W.BLOCK '{"retry":1}' => ERR ...unknown argument retry...
		W.BLOCK '{"retry_at":-1}' => ERR ...retry_at must be...
		HELLO 3 => ...
		MULTI => OK
		W.POP 0 q => QUEUED
		W.BLOCK {} => QUEUED
		EXEC => [[empty t] nil]`)
	r.Want("ERR ...exceeds 64 KB...", "W.BLOCK", `{"on_timeout":"`+strings.Repeat("x", 300_000)+`"}`)
	c := r.block(`W.BLOCK '{"retry_at":0,"on_timeout":{"err":"LATE no job"}}'`)
	r.advance(999)
	r.advance(1)
	c.WantNext("LATE no job")
	r.Want("0", "EXISTS written")
}

func TestBlockingGuide(t *testing.T) {
	r := newWaitingRoom(t)
	r.Want("delay", "FUNCTION LOAD", blocks(t, "module-blocking.md")[0])
	r.play(`DEBUG CLOCK REAL => OK
		DELAY.PUSH q 20 b => OK
		DELAY.PUSH q -60000 a => OK
		DELAY.BPOP q 0 => a
		DELAY.BPOP q 0 => b`)
}
