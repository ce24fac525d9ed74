package replication

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// What wake does depends on the field mode.
const setModule = `#!lua name=set
local module = redis.register_module{}
local Set
local modes = {
	named = function(v, key) v.rows:delete(1) module.replicate('SET.EXPIRED', key, 1) redis.call('SET', 'other', 'written') end,
	silent = function(v) v.rows:delete(2) module.replicate() end,
	idle = function() end,
	whole = function(v) v.rows:delete(3) end,
}
Set = module.type{name = 'big-table', version = %d, fields = {'mode:string'}, upgrade = function() end,
	tables = {rows = {columns = {'id:integer', 'n:integer'}, key = 'id', indexes = {%s}}},
	rdb = {save = function(v, write) write('i', v.rows:count()) end, load = function(_, read) read('i') end},
	wake = function(v, now, key) modes[v.mode](v, key) end}
module.command{syntax = 'SET.FILL key', callback = function(key)
	local v = Set.create(key)
	for i = 1, 5000 do v.rows:set(i, i) end
end}
module.command{syntax = 'SET.WAKE key mode', flags = {'verbatim'}, callback = function(key, mode)
	local v = Set.open(key)
	v.mode = mode
	v:wake_at(1)
end}
module.command{syntax = 'SET.COUNT key', flags = {'no-writes'}, callback = function(key) return Set.open(key).rows:count() end}
redis.register_function('drop', function(keys) Set.open(keys[1]).rows:delete(4) module.replicate('SET.DROPPED', keys[1], 4) end)`

// A replica that takes no patches gets the cost of a change, and one that has gone costs nothing.
func TestUpkeepSendsNoWholeValue(t *testing.T) {
	primary := startEvald(t, "--set", "repl-backlog-size=16kb")
	primary.Do("FUNCTION LOAD", fmt.Sprintf(setModule, 1, ""))
	primary.Do("SET.FILL k")
	plain := dial(t, primary.Addr)
	io.WriteString(plain, "SYNC\r\n")
	primary.awaitInfo("slave0", "online")
	for _, mode := range []string{"named", "silent", "idle"} {
		primary.Do("SET.WAKE k " + mode)
	}
	primary.Do("FCALL drop 1 k")
	primary.Want("4997", "SET.COUNT k")
	primary.Do("FUNCTION LOAD REPLACE", fmt.Sprintf(setModule, 2, "x = {'n'}"))
	primary.awaitInfo("type_big-table", "conversion=done")
	primary.Do("SET the end")
	plain.SetReadDeadline(time.Now().Add(testwait.Timeout))
	stream := ""
	for buf := make([]byte, 1<<20); !strings.HasSuffix(stream, "the\r\n$3\r\nend\r\n"); {
		n, err := plain.Read(buf)
		check(t, err)
		stream += string(buf[:n])
	}
	_, stream, _ = strings.Cut(stream, "named")
	for part, want := range map[string]int{"SET.EXPIRED": 1, "written": 1, "SET.DROPPED": 1, "RESTORE\r\n$1\r\nk": 0} {
		if got := strings.Count(stream, part); got != want {
			t.Errorf("the stream has %q %d times, want %d: %.1000q", part, got, want, stream)
		}
	}

	plain.Close()
	primary.awaitInfo("connected_slaves", "0")
	primary.Do("SET.WAKE k whole")
	primary.Want("4996", "SET.COUNT k")
	if got := primary.Info("repl_backlog_active"); got != "0" {
		t.Errorf("after a value that exceeds the backlog, repl_backlog_active = %s, want 0", got)
	}
}

func TestReplicaWaitsForTheConversion(t *testing.T) {
	const source = `#!lua name=count
		local module = redis.register_module{}
		local hold = module.parameter{name = 'hold', type = 'integer', default = 0}
		local T = module.type{name = 'count', version = %d, fields = {'steps'}, upgrade = function(v)
			v.steps = v.steps + 1
			if hold() > 0 then module.resume(0) end
		end}
		module.command{syntax = 'NEW key', callback = function(key) T.create(key):buffer(1):resize(100000) end}
		module.command{syntax = 'STEPS key', flags = {'no-writes'}, callback = function(key) return T.open(key).steps end}`
	primary, replica := startEvald(t), startEvald(t, "--set", "busy-reply-threshold=1")
	primary.Do("FUNCTION LOAD", fmt.Sprintf(source, 1))
	primary.Do("NEW k")
	replica.replicaOf(primary.Addr)
	replica.awaitInfo("master_link_status", "up")
	primary.Do("CONFIG SET count.hold 1")
	primary.Do("FUNCTION LOAD REPLACE", fmt.Sprintf(source, 2))
	replica.awaitInfo("type_count", "unfinished=1")
	replica.Want("BUSY...", "STEPS k") // a conversion of its own would have ended at once
	primary.Do("CONFIG SET count.hold 0")
	steps := primary.Try("STEPS k")
	catchUp(primary, replica)
	replica.Want(steps, "STEPS k")
}

func TestStreamEndsWhenNoReplicaCanResume(t *testing.T) {
	primary := startEvald(t, "--set", "repl-backlog-size=16kb")
	plain := dial(t, primary.Addr)
	io.WriteString(plain, "SYNC\r\n")
	primary.awaitInfo("slave0", "online")
	plain.Close()
	primary.awaitInfo("connected_slaves", "0")
	primary.Do("SET k small")
	if got := primary.Info("repl_backlog_active"); got != "1" {
		t.Errorf("while the replica could resume, repl_backlog_active = %s, want 1", got)
	}
	proctest.Await(t, "the end of the stream", func() bool {
		primary.Do("SET k", strings.Repeat("x", 100_000))
		return primary.Info("repl_backlog_active") == "0"
	})
}
