package verify

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/tests/testutil/testwait"
)

// pair is two servers whose clocks move only when a test says so.
type pair struct {
	*Verifier
	t       *testing.T
	servers [2]*evaldtest.Server
}

// newPair takes no libraries, or the module of each side.
func newPair(t *testing.T, modules ...string) *pair {
	p, o := &pair{t: t}, Options{Commands: command.NewTable(command.Families()...), Progress: func(string, int, int) {}}
	for side := range p.servers {
		config := map[string]string{"enable-debug-command": "yes"}
		p.servers[side] = evaldtest.StartWith(t, evaldtest.Options{Time: time.Unix(2e9, 0), Config: config})
		o.Servers[side] = p.connect(func() (net.Conn, error) { return p.servers[side].Dial(t.Context(), "", "") })
	}
	for side, source := range modules {
		p.check(o.Servers[side].run("FUNCTION", "LOAD", source))
	}
	if len(modules) > 0 {
		inspect := func(sources []string) ([]*scripting.Inspected, error) { return scripting.InspectModules(sources, nil) }
		p.check(new(Code).PrepareModules(&o, [2][]string{modules[:1], modules[1:]}, inspect))
	}
	v, err := New(o)
	p.check(err)
	p.Verifier = v
	return p
}

func (p *pair) connect(dial func() (net.Conn, error)) *Server {
	var conns [2]net.Conn
	for i := range conns {
		conn, err := dial()
		p.check(err)
		p.t.Cleanup(func() { conn.Close() })
		conns[i] = conn
	}
	s := NewServer("server", conns[0])
	p.check(s.Monitor(conns[1]))
	return s
}

func (p *pair) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// eval runs a script, on the second side with one text replaced.
func (p *pair) eval(source, from, to string) {
	r := &monitorlog.Request{Args: []string{"eval", "", "1", "k"}, Script: monitorlog.Script{Name: "s"}}
	p.check(p.Add(Call{Request: r, Sources: [2]string{source, strings.Replace(source, from, to, 1)}}))
	p.check(p.flush())
}

func (p *pair) finish() (*Report, string) {
	r, err := p.Finish()
	p.check(err)
	var text strings.Builder
	r.WriteText(&text)
	return r, text.String()
}

func TestUnpredictableInputsHideNothing(t *testing.T) {
	const effects = " redis.call('SET', 'k', cjson.encode(x) .. 'value', 'PX', 5000) return {x, 'reply'}"
	for input, cause := range map[string]string{
		"server.call('TIME')": byTime,
		"redis.call('TIME')":  byTime, "redis.call('PTTL', 'old') * 3": byTime, "redis.call('XADD', 's', 'MAXLEN', '~', 9, '*', 1, 2)": byTime,
		"math.random(1e9)": byChance, "redis.call('SPOP', 'set', 20)": byChance, "redis.call('SRANDMEMBER', 'set', -50)": byChance,
		"redis.call('HGETALL', 'h')": byOrder, "redis.call('HSCAN', 'h', 0)": byOrder,
	} {
		for _, c := range [][3]string{{}, {"reply", "other", "the reply"}, {"value", "other", "the value"}, {"5000", "5010", "the TTL"}} {
			p := newPair(t)
			p.eval("for i = 1, 50 do redis.call('SADD', 'set', i) end redis.call('SET', 'old', 1, 'EX', 9) redis.call('HSET', 'h', 1, 1, 2, 2)",
				"1, 1, 2, 2", "2, 2, 1, 1")
			p.servers[1].Advance(100 * time.Millisecond)
			p.eval("local x = "+input+effects, c[0], c[1])
			r, text := p.finish()
			if r.Differs() != (c[0] != "") || !strings.Contains(text, c[2]) || !r.Differs() && r.Rows[0].Depends[cause] != 1 {
				t.Errorf("%s with the change %q:\n%s", input, c, text)
			}
		}
	}
}

func TestDifferences(t *testing.T) {
	for _, c := range [][4]string{
		{"return {1, 2}", "1, 2", "2, 1", "the reply"},
		{"redis.call('SADD', 'k', 1, 2) return redis.call('SSCAN', 'k', 0), redis.call('SADD', 'k', 2)", "1, 2", "1", "the reply"},
		{"return 1", "1", "'1'", "the reply"},
		{"--redis.call('SELECT', 3) redis.call('SET', 'x', 1)", "--", "", `s: the value of "x" in database 3`},
		{"for i = 1, 99 do redis.call('RPUSH', 'k', i % 99) end", "% 99", "", "at the end: the value"},
		{"redis.call('SET', 'k', 1, 'EX', 9)", ", 'EX', 9", "", "no TTL"},
		{"redis.call('SET', 'k', 1, 'EX', 9) redis.call('PTTL', 'k') redis.call('DEL', 'k')", "9", "8", "TTL that the call read"},
		{"redis.call('HSET', 'k', 1, 1) redis.call('HEXPIRE', 'k', 9, 'FIELDS', 1, 1)", "9", "8", "expiry of the fields"},
	} {
		p := newPair(t)
		p.eval(c[0], c[1], c[2])
		if r, text := p.finish(); !r.Differs() || !strings.Contains(text, c[3]) {
			t.Errorf("%q:\n%s", c, text)
		}
	}
}

func TestExpiryOnOneSide(t *testing.T) {
	p := newPair(t)
	p.eval("redis.call('SET', 'k', 5, 'PX', 50)", "", "")
	p.servers[1].Advance(100 * time.Millisecond)
	p.eval("return redis.call('INCR', 'k')", "", "")
	p.eval("return redis.call('INCR', 'k')", "", "")
	if r, text := p.finish(); r.Differs() || r.Rows[0].Raced != 1 || r.Rows[0].Equal != 2 {
		t.Errorf("want one call that is not compared:\n%s", text)
	}
}

// The second side's clock moves on by 3 ms between two calls.
func TestResultsThatDependOnTheLag(t *testing.T) {
	const pending = "redis.call('XGROUP', 'CREATE', 'k', 'g', 0, 'MKSTREAM') redis.call('XADD', 'k', 1, 'f', 'v') " +
		"redis.call('XREADGROUP', 'GROUP', 'g', 'a', 'STREAMS', 'k', '>')"
	for _, c := range [][2]string{
		{"redis.call('SET', 'k', 1, 'PX', 9000)", "return redis.call('PEXPIRE', 'k', 9000, 'GT')"},
		{pending, "return redis.call('XAUTOCLAIM', 'k', 'g', 'b', 2, 0)"},
		{pending, "redis.call('XCLAIM', 'k', 'g', 'b', 2, 1)"},
		{"redis.call('HSET', 'k', 1, 1, 2, 2) redis.call('HPEXPIRE', 'k', 2, 'FIELDS', 1, 1)", "return redis.call('HLEN', 'k')"},
	} {
		p := newPair(t)
		p.eval(c[0], "", "")
		p.servers[1].Advance(3 * time.Millisecond)
		p.eval(c[1], "", "")
		if r, text := p.finish(); r.Differs() {
			t.Errorf("%s:\n%s", c[1], text)
		}
	}
	p := newPair(t)
	p.eval(pending, "", "")
	p.eval("return redis.call('XAUTOCLAIM', 'k', 'g', 'b', 9000, 0), 1", "), 1", ")[1]")
	if r, text := p.finish(); !r.Differs() {
		t.Errorf("an entry that is far from idle excuses a difference:\n%s", text)
	}
}

// The servers' clocks stand still, as they almost do in a replay at full speed.
func TestKeysExpireByTheLogsClock(t *testing.T) {
	const limit = "if redis.call('INCR', 'k') == 1 then redis.call('PEXPIRE', 'k', 1000) end"
	p := newPair(t)
	for ms := int64(0); ms <= 2500; ms += 100 {
		r := &monitorlog.Request{Micros: 1e15 + ms*1001, Args: []string{"eval", "", "1", "k"}, Script: monitorlog.Script{Name: "s"}}
		p.check(p.Add(Call{Request: r, Sources: [2]string{limit, limit}}))
	}
	p.check(p.flush())
	for _, s := range p.Servers {
		if got, _ := s.Do("GET", "k"); got.Text != "6" {
			t.Errorf("calls in the last window = %s, want 6", got.Text)
		}
	}
}

func TestRollbackIsNamed(t *testing.T) {
	p := newPair(t)
	p.check(p.OnBoth("SET", "text", "10.50"))
	_, err := p.Servers[0].Do("CONFIG", "SET", "script-rollback", "no")
	p.check(err)
	p.Servers[1].Name = "second"
	p.Verifier, err = New(p.Options)
	p.check(err)
	p.eval("redis.call('SET', 'k', 1) redis.call('INCR', 'text')", "", "")
	if r, text := p.finish(); !r.Differs() || !strings.Contains(text, "failed after a write, which second rolls back: see script-rollback") {
		t.Errorf("the report does not name the rollback:\n%s", text)
	}
}

func TestFailureOfTheWrapperIsNoAgreement(t *testing.T) {
	for _, source := range []string{"return %s", "return {pcall(function() %s end)}"} {
		p := newPair(t)
		p.taper.tape = strings.Replace(p.taper.tape, "cause = 'time' return {", "cause = nil .. 'time' return {", 1)
		p.eval("\n"+fmt.Sprintf(source, "redis.call('TIME')"), "", "")
		if r, text := p.finish(); r.Rows[0].Passed > 0 || !strings.Contains(text, "skipped, first at line 0: verify's wrapper fails") {
			t.Errorf("%s:\n%s", source, text)
		}
	}
	p := newPair(t)
	p.eval("redis.call('TIME') error('its own', 2)", "", "")
	if r, text := p.finish(); r.Rows[0].Passed != 1 {
		t.Errorf("the script's own error does not count:\n%s", text)
	}
}

func TestCallbacksThatNeverEnd(t *testing.T) {
	const source = `#!lua name=l
		local again again = redis.register_timer{name = 'again', callback = function(e) again.after(e.key, 0) end}
		redis.register_function('f', function() again.after('k', 0) end)`
	p := newPair(t)
	p.VirtualTime, p.patience = true, 0
	for side, s := range p.Servers {
		p.check(p.LoadLibrary(Versions{"l", [2]string{source, source}}, side))
		testwait.For(t, "the deployment", func() bool { busy, err := p.busy(s); return !busy || err != nil })
	}
	p.check(p.Add(Call{Request: &monitorlog.Request{Args: []string{"fcall", "f", "0"}}}))
	if _, err := p.Finish(); err == nil || !strings.Contains(err.Error(), "are still running") {
		t.Errorf("Finish() = %v, want it to give up", err)
	}
}
