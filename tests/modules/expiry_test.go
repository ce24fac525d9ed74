package modules

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A value is large if its key says so. M.AT changes it before and after its expiry, which may move it.
const expiryModule = callerHead + `
local T = module.type{name = 'expiring1', fields = {'n', 'label:string'}, rdb = {
	save = function(v, write) write('i', v.n) end,
	load = function(v, read) v.n = read('i') if v.n == 7 then v:expire_at(1) end end,
}}
local function change(key, at, undo)
	local v = T.open(key) or T.create(key)
	v:buffer(1):resize(key:find('large') and 5000 or 0)
	v.n = v.n + 1
	v:expire_at(at)
	v.n, v.label = v.n + 1, 'l' .. v.n
	module.check(not undo, 'ERR undone')
	return {v.n, v:expiry() or 0}
end
module.command{syntax = 'M.AT key [AT at:int64] [UNDO]', flags = {'verbatim'}, callback = change}
module.command{syntax = 'M.NAMED key at:int64', callback = function(key, at) module.replicate('M.OTHER', key) return change(key, at) end}
module.command{syntax = 'M.ONLY key at:double', callback = function(key, at) T.open(key):expire_at(at) end}
module.command{syntax = 'M.GET key', flags = {'no-writes'}, callback = function(key)
	local v = T.open(key)
	return v and {v.n, v.label, v:expiry() or 0}
end}
module.command{syntax = 'M.CLEAR key:readkey', callback = function(key) T.open(key):expire_at(nil) end}`

func serveExpiring(t *testing.T) (*evaldtest.Server, conn) {
	s := evaldtest.StartWith(t, evaldtest.Options{Time: time.Unix(2e9, 0), OpenStore: disk.Open, Log: slog.New(slog.DiscardHandler),
		Config: map[string]string{"appendfsync": "no", "repl-diskless-sync-delay": "0"}})
	c := dial(t, s.Addr())
	c.Want("m", "FUNCTION LOAD", expiryModule)
	return s, c
}

func TestValueExpiry(t *testing.T) {
	for _, key := range []string{"small", "large"} {
		s, c := serveExpiring(t)
		play := func(lines string) { t.Helper(); c.play(strings.ReplaceAll(lines, "KEY", key)) }
		play(`M.AT KEY AT 2000000001000 => [2 2000000001000]
			PTTL KEY => 1000
			M.AT KEY UNDO => ERR undone
			M.AT KEY AT 2000000002000 UNDO => ERR undone
			M.GET KEY => [2 l1 2000000001000]
			M.CLEAR KEY => ERR ...read-only...
			M.AT KEY => [4 0]
			M.AT KEY AT 2000000002000 UNDO => ERR undone
			PTTL KEY => -1
			M.AT KEY AT 9223372036854775807 => [6 9223372036854775807]
			M.ONLY KEY 1e16 => ERR ...up to 2^53...
			M.ONLY KEY nan => ERR ...up to 2^53...
			M.ONLY KEY 2000000000999.5 => nil`)
		check(t, s.Restart())
		c = dial(t, s.Addr())
		play(`M.GET KEY => [6 l5 2000000001000]
			M.AT KEY AT -5 => [8 2000000000000]`)
		s.Advance(time.Millisecond)
		play(`EXISTS KEY => 0
			ACL SETUSER ann on nopass +m.at ~KEY => OK
			AUTH ann x => OK
			M.AT KEY AT 2000000001000 => [2 2000000001000]
			M.AT KEY => [4 0]`)
	}
}

// expiryChanges has calls, and what a Redis replica gets for them.
var expiryChanges = [][2]string{
	{"M.AT small AT 2000000001000", "...RESTORE...2000000001000...ABSTTL..."},
	{"M.AT large AT 2000000002000", "...m.at...PEXPIREAT...2000000002000..."},
	{"M.NAMED large 2000000003000", "...M.OTHER...PEXPIREAT...2000000003000..."},
	{"M.ONLY large 2000000004000", "...PEXPIREAT...2000000004000..."},
	{"M.ONLY small 2000000005000", "...2000000005000..."},
	{"M.AT large", "...m.at...PERSIST..."},
}

func TestValueExpiryReachesEvaldReplica(t *testing.T) {
	_, primary := serveExpiring(t)
	_, replica := serveExpiring(t)
	primary.play("M.AT small => [2 0]\nM.AT large => [2 0]")
	replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
	proctest.Await(t, "the first sync", func() bool { return replica.Try("EXISTS large") == "1" })
	for _, c := range expiryChanges {
		primary.Do(c[0])
		primary.Do("SET end", c[0])
		proctest.Await(t, "the replica", func() bool { return replica.Try("GET end") == c[0] })
		key := strings.Fields(c[0])[1]
		replica.Want(primary.Try("M.GET", key), "M.GET", key)
	}
}

func TestValueExpiryReachesRedisReplica(t *testing.T) {
	_, primary := serveExpiring(t)
	primary.play("M.AT small => [2 0]\nM.AT large => [2 0]")
	replica := dial(t, primary.Addr).Conn.Conn
	io.WriteString(replica, "SYNC\r\n")
	proctest.Await(t, "the sync", func() bool { return strings.Contains(primary.Info("slave0"), "online") })
	replica.SetReadDeadline(time.Now().Add(testwait.Timeout))
	for _, c := range expiryChanges {
		primary.Do(c[0])
		primary.Do("SET end", c[0])
		stream := ""
		for buf := make([]byte, 64<<10); !strings.Contains(stream, c[0]); {
			n, err := replica.Read(buf)
			check(t, err)
			stream += string(buf[:n])
		}
		if !proctest.Matches(stream, c[1]) || strings.Contains(c[0], "large") && strings.Contains(stream, "RESTORE") {
			t.Errorf("%s sends %q, want %s", c[0], stream, c[1])
		}
	}
}

func TestNoExpiryWithoutAKey(t *testing.T) {
	_, c := serveExpiring(t)
	c.Want("m", "FUNCTION LOAD REPLACE", strings.Replace(expiryModule, "write('i', v.n)", "write('i', 7)", 1))
	c.Want("[2 0]", "M.AT k")
	c.Want("ERR...", "RESTORE copy 0", c.Try("DUMP k"), "NOATTRIBUTES")
	c.Want("0", "EXISTS copy")
}
