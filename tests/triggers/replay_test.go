package triggers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/resp"
)

// commands is a debugger's console that sends some lines.
type commands struct{ lines, log []string }

func (c *commands) Send(lines []string) { c.log = append(c.log, lines...) }
func (c *commands) Close()              {}
func (c *commands) Next() (words [][]byte, err error) {
	if len(c.lines) == 0 {
		return nil, scripting.ErrConsoleClosed
	}
	for _, word := range strings.Fields(c.lines[0]) {
		words = append(words, []byte(word))
	}
	c.lines = c.lines[1:]
	return words, nil
}

// replay repeats the newest failure of cb, which must have a text in its error, and returns what the debugger printed.
func replay(t *testing.T, l *lab, want string, lines ...string) (log string, verdict error) {
	t.Helper()
	groups, err := l.conn("").Do("SCRIPT", "ERRORS", "cb")
	must(t, err)
	if len(groups.Array()) == 0 {
		t.Fatal("cb has not failed")
	}
	data, err := l.conn("").Do("SCRIPT", "RECORDING", respclient.Fields(groups.Array()[0])["id"].String())
	must(t, err)
	p, err := scripting.OpenReplay(data.Bytes())
	must(t, err)
	if !strings.Contains(p.Error, want) {
		t.Errorf("the error is %q, want %q", p.Error, want)
	}
	console := &commands{lines: append(append([]string{"catch", "c"}, lines...), "c")}
	verdict = p.Run(console, new(resp.Writer))
	return strings.Join(console.log, "\n"), verdict
}

// A replay succeeds only if it ends with the recorded error, into which each callback puts all that it reads.
func TestReplayOfCallbacks(t *testing.T) {
	const trigger = "redis.register_trigger{name = 'cb', prefix = 'k', on = {'update', 'expire'}, callback = function(e) %s end}"
	var big strings.Builder
	for i := range 40 {
		fmt.Fprintf(&big, " f%d %d", i*i, i)
	}
	for _, c := range []struct{ library, body, play, want string }{
		{trigger, "error(cjson.encode{e.kind, e.key, e.type, e.old_type, e:changed(), e:old('f1'), e:new('no'), e:new(), e:old()})",
			"HSET k" + big.String() + "\nHSET k f1 x => -...", `["update","k","hash","hash",["f1"],"1",false,{`},
		{trigger, "error(redis.json.encode{e:old(), e:new('$.a'), e:new('$.no'), e:changed()})",
			`JSON.SET k $ '{"a":[],"n":9007199254740993,"z":null}'` + "\nJSON.SET k $.a {} => -...", `"z":null},{},false,["a"]]`},
		{trigger, "return redis.error_reply('GONE ' .. e:old() .. tostring(e:new()))", "SET k v PX 5\nadvance 1s", "GONE vfalse"},
		{trigger, "error(cjson.encode{e:old(), e:new('m')})", "ZADD k 0.5 m\nZADD k 2 m => -...", `[{"m":0.5},2]`},
		{trigger, "error(e:old()[1].fields.a .. #e:new())", "XADD k * a b\nXADD k * c d => -...", "b2"},
		{trigger, "error(select(2, pcall(e.old, e, '$[')))", "JSON.SET k $ 1\nJSON.SET k $ 2 => -...", "bad argument"},
		{trigger, "e:old()", "ACL SETUSER u on +@all ~other\nTRIGGER OWNER a u\nSET k 1\nSET k 2 => -...", "No permissions to access a key"},
		{"local t t = redis.register_timer{name = 'cb', callback = function(e) %s end} " +
			"redis.register_function('f', function() t.after('k', 5, 'x') end)",
			"error(e.args[1] .. e.due .. e.attempt .. t.after('k', 1) .. redis.call('INCR', 'n'))",
			"FCALL f 0\nadvance 2s", "x18000000000052"},
		{"redis.register_cron{name = 'cb', db = 3, every = 1000, callback = function(e) %s end}", "error(e.key .. e.due .. e.missed)",
			"advance 1s", "cb18000000010000"},
		{"redis.register_consumer{name = 'cb', prefix = 's', callback = function(e) %s end}", "error(e.id .. e.fields.a)",
			"XADD s 5-1 a b\nadvance 0s", "5-1b"},
	} {
		l := newLab(t, false)
		_, err := l.conn("").Do("FUNCTION", "LOAD", "#!lua name=a\n"+fmt.Sprintf(c.library, c.body))
		must(t, err)
		l.play("SCRIPT RECORD CB ON => OK\n" + c.play)
		if log, err := replay(t, l, c.want); err != nil {
			t.Errorf("%s: %v\n%s", c.body, err, log)
		}
	}
}

func TestReplayShowsTopLevelLocals(t *testing.T) {
	l := newLab(t, false)
	_, err := l.conn("").Do("FUNCTION", "LOAD", `#!lua name=a
local LIMIT, unused, calls = 5, {name = ('x'):rep(2)}, 0
local shadowed = 'outer'
for i = 1, 2 do local inner = i end
local function count() calls = calls + 1 end
local function describe() return tostring(LIMIT) end
redis.register_function('cb', function()
  local shadowed = 'inner'
  count()
  error('over ' .. LIMIT)
end)
local last = 'end'`)
	must(t, err)
	l.play("SCRIPT RECORD cb ON\nFCALL cb 0 => -...")
	log, err := replay(t, l, "over 5", "p LIMIT", "p unused", "p calls", "p inner",
		"inspect shadowed .. last .. describe() .. unused.name", "p")
	const want = `<value> 5
<value> {["name"]="xx"}
<value> 1
No such variable.
<retval> "innerend5xx"
<value> shadowed = "inner"
<value> LIMIT = 5
<endsession>`
	if err != nil || !strings.HasSuffix(log, want) {
		t.Errorf("%v\n%s", err, log)
	}
}

// The clock stands at 08:00 UTC, which is 17:00 in Tokyo and 03:00 in New York.
func TestCronZone(t *testing.T) {
	l := newLab(t, true)
	load := func(zone string) string {
		return "load a\n  redis.register_cron{name = 'c', schedule = '@daily', timezone = '" + zone + "', callback = function(e) " +
			"log(redis.date.format(e.due, '%dT%H')) end}\n"
	}
	l.play(load("Asia/Tokyo") + "advance 8h\nlog => [15T15]")
	must(t, l.server.Restart())
	clear(l.conns)
	l.play("TRIGGER LIST c => ...schedule @daily Asia/Tokyo...\nadvance 24h\nlog => [16T15]\n" +
		load("America/New_York") + "advance 24h\nlog => [17T05]")
}

func TestErrorInRequiredLibrary(t *testing.T) {
	l := newLab(t, false)
	for _, source := range []string{
		"#!lua name=money\nredis.export{cents = function(price) return price.amount * 100 end}\n" +
			"redis.register_function('own', function() error('x') end)",
		"#!lua name=a\nlocal money = redis.require('money')\n\nredis.register_function('pay', function() return money.cents({}) end)\n" +
			"redis.register_trigger{name = 'cb', prefix = 'k', callback = function(e)\nreturn money.cents({tax = 7}) end}",
	} {
		_, err := l.conn("").Do("FUNCTION", "LOAD", source)
		must(t, err)
	}
	l.play("SCRIPT RECORD cb ON")
	for want, command := range map[string][]string{
		"script: own, on @user_function:3.":                             {"FCALL", "own", "0"},
		"script: pay, on @user_function:2. (library money)":             {"FCALL", "pay", "0"},
		", on @user_function:2. (library money)":                        {"EVAL", "redis.require('money').cents({})", "0"},
		"script: cb, on @user_function:2. (library money) (trigger cb)": {"SET", "k", "1"},
	} {
		if _, err := l.conn("").Do(command...); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v: got %v, want ...%s", command, err, want)
		}
	}
	log, err := replay(t, l, "amount", "p price")
	for _, want := range []string{"* Stopped at 6, stop reason = error", "(library money)", `{["tax"]=7}`} {
		if err != nil || !strings.Contains(log, want) {
			t.Errorf("%v, want %s in\n%s", err, want, log)
		}
	}
}

func TestReplayShowsTheEvent(t *testing.T) {
	l := newLab(t, false)
	l.play(`load a
  redis.register_cron{name = 'cb', every = 1000, key = 'k', callback = function(e) error('no') end}
SCRIPT RECORD cb ON
advance 1s`)
	const want = `event{key="k"; due=1800000001000; missed=0; attempt=1}`
	if log, err := replay(t, l, "no", "p e"); err != nil || !strings.Contains(log, want) {
		t.Errorf("%v\n%s", err, log)
	}
}
