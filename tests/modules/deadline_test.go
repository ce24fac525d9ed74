package modules

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/tests/testutil/proctest"
)

// An alarm counts its wake-ups, and then does what its field action names.
const alarmModule = `#!lua name=alarm
local module = redis.register_module{}
local T
local actions = {
	count = function() end,
	fail = function() error('broken') end,
	loop = function() while true do end end,
	grow = function(v) v:buffer(1):resize(2000) end,
	delete = function(v) v:delete() end,
	again = function(v) v:wake_at(module.now()) end,
}
T = module.type{name = 'testalarm', fields = {'count', 'action:string'},
	wake = function(v) v.count = v.count + 1 actions[v.action](v) end,
	rdb = {
		save = function(v, write) write('isi', v.count, v.action, v:deadline() or 0) end,
		load = function(v, read) local at v.count, v.action, at = read('isi') v:wake_at(at > 0 and at or nil) end,
	}}
module.command{syntax = 'ALARM key action delay:number [UNDO]', callback = function(key, action, delay, undo)
	local v = T.open(key) or T.create(key)
	v.action, v.count = action, v.count
	v:buffer(1):resize(action == 'count' and 2000 or 0) -- large enough for patches
	v:wake_at(delay > 0 and module.now() + delay or nil)
	module.check(not undo, 'ERR undone')
	return module.OK
end}
module.command{syntax = 'RUNG key', flags = {'no-writes'}, callback = function(key)
	local v = T.open(key)
	return v and {v.count, v:deadline() and v:deadline() - module.now() or 0}
end}`

func serveAlarms(t *testing.T) (*evaldtest.Server, conn) {
	s := evaldtest.StartWith(t, evaldtest.Options{Time: time.Unix(2e9, 0), OpenStore: disk.Open, Log: slog.New(slog.DiscardHandler),
		Config: map[string]string{"appendfsync": "no", "repl-diskless-sync-delay": "0"}})
	c := dial(t, s.Addr())
	c.Want("alarm", "FUNCTION LOAD", alarmModule)
	return s, c
}

func TestGuideOfDeadlines(t *testing.T) {
	s, c := serveAlarms(t)
	playGuide(c, blocks(t, "module-deadlines.md")[:2])
	c.Want("OK", "RESTORE restored 0", c.Try("DUMP guests"))
	c.Want("OK", "CONFIG SET notify-keyspace-events Kd")
	subscriber := dial(t, s.Addr())
	subscriber.Try("SUBSCRIBE __keyspace@0__:guests")
	s.Advance(90*time.Second - time.Millisecond)
	c.Want("2", "DBSIZE")
	s.Advance(time.Millisecond)
	c.Want("0", "DBSIZE")
	if got := proctest.Text(subscriber.Receive()); !strings.Contains(got, "recent.expired") {
		t.Errorf("the subscriber got %s, want recent.expired", got)
	}
}

func TestDeadlinesAgainstModel(t *testing.T) {
	s, c := serveAlarms(t)
	rng := rand.New(rand.NewPCG(1, 2))
	model := [2]map[string][2]int{{}, {}} // by database and key: wake-ups, and ms until the next
	for step := 0; step < 600 && !t.Failed(); step++ {
		keys, db, delay := rng.Perm(4), model[0], rng.IntN(30)
		key, other := fmt.Sprint(keys[0]), fmt.Sprint(keys[1])
		v, exists := db[key]
		switch n := rng.IntN(10); {
		case step%250 == 249:
			check(t, s.Restart())
			c = dial(t, s.Addr())
		case n < 2 || !exists:
			c.Want("OK", fmt.Sprint("ALARM ", key, " count ", delay))
			db[key] = [2]int{v[0], delay}
		case n == 2:
			c.Want("ERR undone", fmt.Sprint("ALARM ", key, " count ", delay, " UNDO"))
		case n == 3:
			c.Try("RENAME", key, other)
			db[other] = v
			delete(db, key)
		case n == 4:
			c.Try("COPY", key, other, "REPLACE")
			db[other] = v
		case n == 5:
			c.Try("RESTORE", other, "0", c.Try("DUMP", key), "REPLACE")
			db[other] = v
		case n == 6:
			c.Want("OK", "SWAPDB 0 1")
			model[0], model[1] = model[1], model[0]
		case n == 7 && c.Try("MOVE", key, "1") == "1":
			model[1][key] = v
			delete(db, key)
		default:
			s.Advance(5 * time.Millisecond)
			for _, db := range model {
				for key, v := range db {
					if v[1] > 0 && v[1] <= 5 {
						v[0]++
					}
					db[key] = [2]int{v[0], max(v[1]-5, 0)}
				}
			}
		}
		for key, v := range model[0] {
			c.Want(fmt.Sprint(v), "RUNG", key)
		}
	}
}

func wantCallbackErrors(t *testing.T, s *evaldtest.Server, part string) {
	t.Helper()
	if err := s.CallbackErrors(); err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("callback errors = %v, want %q", err, part)
	}
}

func TestWakeFailures(t *testing.T) {
	s, c := serveAlarms(t)
	c.play("ALARM bad fail 1 => OK\nALARM good count 2 => OK\nALARM far count inf => ...up to 2^53...")
	s.Advance(time.Second) // attempts after 1, 101, 301 and 701 ms
	wantCallbackErrors(t, s, "broken")
	c.play("RUNG bad => [0 -999]\nRUNG good => [1 0]\nINFO stats => ...wake_failing:1...wake_errors:4...\nFUNCTION DELETE alarm => OK")
	s.Advance(time.Second)
	wantCallbackErrors(t, s, "no loaded library")
	c.Want("alarm", "FUNCTION LOAD", strings.Replace(alarmModule, "error('broken')", "", 1))
	s.Advance(time.Millisecond)
	c.play("RUNG bad => [1 0]\nINFO stats => ...wake_deadlines:0...wake_failing:0...")
	c.play("CONFIG SET trigger-max-runtime 20 => OK\nALARM a loop 1 => OK\nALARM b loop 1 => OK\nALARM c count 2 => OK")
	before := c.Number("wake_errors")
	s.Advance(2 * time.Millisecond)
	if n := c.Number("wake_errors") - before; n != 1 {
		t.Errorf("%v endless loops ran in a row, want 1", n)
	}
	s.Advance(time.Second / 2)
	c.play("RUNG c => [1 0]\nDEL a b => 2")
	wantCallbackErrors(t, s, "runtime")
}

func TestWakeLimitsAndTriggers(t *testing.T) {
	s, c := serveAlarms(t)
	c.Want("seen", "FUNCTION LOAD", `#!lua name=seen
		redis.register_trigger{name = 'seen', prefix = 'seen:', callback = function(e) redis.call('RPUSH', 'changes', e.kind) end}`)
	c.play("ALARM seen:a count 1 => OK\nALARM seen:b delete 2 => OK\nALARM busy again 1 => OK\nALARM old fail 4 => OK\nPEXPIRE old 1 => 1")
	s.Advance(5 * time.Millisecond)
	c.play(`LRANGE changes 0 -1 => [create create update expire]
		RUNG busy => [5 ...
		DEL busy => 1
		ALARM more grow 1 => OK
		ALARM less delete 1 => OK
		CONFIG SET maxmemory 1 => OK`)
	s.Advance(time.Millisecond)
	wantCallbackErrors(t, s, "maxmemory")
	c.play("RUNG more => [0 0]\nRUNG less => nil\nCONFIG SET maxmemory 0 => OK")
	s.Advance(time.Second)
	c.Want("[1 0]", "RUNG more")
}

func TestOnlyPrimaryWakes(t *testing.T) {
	_, primary := serveAlarms(t)
	s, replica := serveAlarms(t)
	primary.play("ALARM synced count 10 => OK\nALARM patched count 0 => OK")
	replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
	proctest.Await(t, "the first sync", func() bool { return replica.Try("RUNG synced") == "[0 10]" })
	primary.Want("OK", "ALARM patched count 10")
	proctest.Await(t, "the patch", func() bool { return replica.Try("RUNG patched") == "[0 10]" })
	s.Advance(20 * time.Millisecond)
	replica.play("RUNG synced => [0 -10]\nREPLICAOF NO ONE => OK")
	s.Advance(time.Millisecond)
	replica.play("RUNG synced => [1 0]\nRUNG patched => [1 0]")
}
