package scripting

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/server/resp"
)

func loggingWorld(t testing.TB, body string) *world {
	w := newWorld(t)
	w.r.SetErrorLog(8, false)
	w.deployF(body)
	return w
}

// deployF loads a function f, whose body begins in line 2.
func (w *world) deployF(body string) {
	source := "#!lua name=lib\nlocal state = {} redis.register_function('f', function(keys, args) " + body + " end)"
	if got := w.do("FUNCTION", "LOAD", "REPLACE", source); got[0] == '-' {
		w.t.Fatal(got)
	}
}

func TestErrorGroups(t *testing.T) {
	const body = "if args[1] == 'a' then error('a', 0) end\nif args[1] == 'r' then return {err = 'NO no'} end\n" +
		"if args[1] == 'ok' then return {pcall(error), {err = 'IN an array'}} end\nerror(args[1], 0)"
	w := loggingWorld(t, body)
	for _, arg := range strings.Fields("a b r ok c b") {
		w.do("FCALL", "f", "0", arg)
	}
	w.do("SCRIPT", "EXPLAIN", "f", "0", "dry")
	w.deployF(body + " ")
	w.do("FCALL", "f", "0", "a")
	var got []string
	for _, g := range w.r.errors.groups {
		got = append(got, fmt.Sprint(g.version, g.line, g.count, g.messages))
	}
	want := []string{"1 2 1 [{ERR a 1}]", "1 0 1 [{NO no 1}]", "1 5 3 [{ERR b 2} {ERR c 1}]", "2 2 1 [{ERR a 1}]"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	w.do("EVAL", "error()", "0")
	w.do("SCRIPT", "ERRORS", "F", "RESET")
	if n := len(w.r.errors.groups); n != 1 {
		t.Errorf("%d groups are left, want the script's", n)
	}
}

func TestErrorLogIsBounded(t *testing.T) {
	w := loggingWorld(t, "return {err = args[1]}")
	w.do("EVAL", "error('rare')", "0")
	args := slices.Repeat([]string{strings.Repeat("x", 1000)}, 100)
	for i := range 400 {
		w.do(append([]string{"FCALL", "f", "0", fmt.Sprintf("%c %d%s", 'A'+i/20, i, args[0])}, args...)...)
	}
	if got := w.do("SCRIPT", "ERRORS"); !strings.HasPrefix(got, "*8\r") || len(got) > 100_000 || !strings.Contains(got, "rare") {
		t.Errorf("%d bytes: %.100q", len(got), got)
	}
	w.do("SCRIPT", "RECORD", "f", "ON")
	for _, code := range []string{"A", "B"} {
		w.do("FCALL", "f", "0", code, strings.Repeat("x", maxRecordingBytes/2))
	}
	if g := w.r.errors.groups; g[6].recording != nil || g[7].recording == nil {
		t.Error("want only the newer of two large recordings")
	}
	w.r.SetErrorLog(1, true)
	w.do("FCALL", "f", "1", "secret", "secret")
	if got := w.do("SCRIPT", "ERRORS"); !strings.HasPrefix(got, "*1\r") || strings.Contains(got, "secret") {
		t.Errorf("redacted: %q", got)
	}
}

func TestErrorLogCostsSuccessNothing(t *testing.T) {
	w := loggingWorld(t, "return redis.call('EXISTS', 'k') + math.random(5) + (redis.protect('k') or 0)")
	w.do("SCRIPT", "RECORD", "f", "ON")
	w.do("FCALL", "f", "0")
	w.do("SCRIPT", "RECORD", "f", "OFF")
	call := [][]byte{[]byte("FCALL"), []byte("f"), []byte("0")}
	if n := testing.AllocsPerRun(100, func() { w.out.Buf = w.out.Buf[:0]; w.run(call) }); n != 0 || w.out.Buf[0] != ':' {
		t.Errorf("%v allocations, reply %q", n, w.out.Buf)
	}
}

func TestExplainOfFailedRun(t *testing.T) {
	w := newWorld(t)
	for script, rolledBack := range map[string]bool{
		"%s error()": false, "%s redis.rollback()": true,
		"#!lua flags=rollback\n%s error()": true, "#!lua flags=rollback\n%s return {err = 'NO'}": false,
	} {
		got := w.do("SCRIPT", "EXPLAIN", fmt.Sprintf(script, "redis.call('SET', 'k', 1) redis.pcall('LPUSH', 'k', 1)"), "0")
		if strings.Contains(got, "rolled_back") != rolledBack || strings.Contains(got, "LPUSH") || !strings.Contains(got, "SET") {
			t.Errorf("%q: %q", script, got)
		}
	}
}

// stepper catches errors, steps through some lines, and then continues once.
type stepper struct {
	commands int
	log      []string
}

func (s *stepper) Send(lines []string) { s.log = append(s.log, lines...) }
func (s *stepper) Close()              {}
func (s *stepper) Next() ([][]byte, error) {
	plan := strings.Fields("catch s s s s c p c")
	if s.commands == len(plan) {
		return nil, ErrConsoleClosed
	}
	s.commands++
	return [][]byte{[]byte(plan[s.commands-1])}, nil
}

// recordFailure calls a function twice, and returns the second reply and its recording.
func recordFailure(t testing.TB, body string) (reply string, recording []byte) {
	w := loggingWorld(t, body)
	w.do("FUNCTION", "LOAD", "#!lua name=other\nredis.export{fail = function() error('far') end}\n"+
		"redis.register_command{name = 'my.cmd', callback = function() return redis.call('INCR', 'n') + math.random(99) end}")
	w.do("SET", "big", strings.Repeat("x", maxTapeBytes))
	for i := range 40 {
		w.do("HSET", "h", fmt.Sprint("f\xff", i*i), "\x00\"\\")
	}
	w.do("SCRIPT", "RECORD", "f", "ON")
	w.do("FCALL", "f", "1", "h", "\xfe")
	reply = w.do("FCALL", "f", "1", "h", "\xfe")
	_, data, _ := strings.Cut(w.do("SCRIPT", "RECORDING", "1"), "\r\n")
	return reply, []byte(data)
}

func TestReplay(t *testing.T) {
	for _, c := range []struct {
		body    string
		stops   int    // at errors
		verdict string // if it cannot be repeated
	}{
		{"error(args[1] .. table.concat(redis.call('HGETALL', keys[1])))", 1, ""},
		{"redis.setresp(3) error(cjson.encode{redis.call('HGETALL', 'h'), redis.call('HMGET', 'h', 'no', 'f\\2551')})", 1, ""},
		{"local t = redis.call('MGET', 1, 2, 3) t[2] = nil error(#t)", 1, ""},
		{"redis.setresp(3) redis.call('SET', 1, 1) local t = redis.call('MGET', 1, 1, 0, 0) t[4] = 1 error(#t)", 1, ""},
		{"error(redis.call('my.cmd') .. math.random() .. os.clock())", 1, ""},
		{"redis.call('SET', 'k', 1) error(cjson.encode{redis.protect('k'), redis.acl_check_cmd('GET', 'k')})", 1, ""},
		{"redis.pcall('NOPE') pcall(redis.call, 'GET') redis.call('INCR', 'h')", 1, ""},
		{"error(redis.int64.call('INCRBY', 'n', '4000000000000000001') + 1)", 1, ""},
		{"local d = redis.date error(redis.crypto.random_bytes(9, 'hex') .. d.format(d.start_of(d.now(), 'day', 'Asia/Tokyo')))", 1, ""},
		{"error(redis.lua.math.random() .. tostring(redis.date.parse('x')) .. select(2, pcall(redis.date.format, 'x')))", 1, ""},
		{"redis.require('other').fail()", 1, ""},
		{"redis.rollback('NO ' .. redis.call('INCR', 'n'))", 1, ""},
		{"coroutine.wrap(function() error(redis.call('INCR', 'n')) end)()", 1, ""},
		{"table.sort({1, 2}, function() return args.x.y end)", 1, ""},
		{"local function g() return 1 + g() end g()", 0, ""},
		{"return {err = 'NO ' .. redis.call('INCR', 'n')}", 0, ""},
		{"error(#redis.call('GET', 'big'))", 1, "ends before the error"},
		{"state[#state + 1] = 1 redis.call('GET', #state) error()", 1, "did not end with the recorded error"},
	} {
		want, data := recordFailure(t, c.body)
		p, err := OpenReplay(data)
		if err != nil {
			t.Fatalf("%s: %v", c.body, err)
		}
		var out resp.Writer
		var console stepper
		err = p.Run(&console, &out)
		if c.verdict == "" && (err != nil || string(out.Buf) != want) || !strings.Contains(fmt.Sprint(err), c.verdict) {
			t.Errorf("%s: %v\ngot  %q\nwant %q", c.body, err, out.Buf, want)
		}
		if n := strings.Count(fmt.Sprint(console.log), "stop reason = error"); n != c.stops {
			t.Errorf("%s: %d stops at errors", c.body, n)
		}
	}
}

func FuzzReplay(f *testing.F) {
	_, data := recordFailure(f, "redis.call('MGET', 'a', math.random(9)) redis.call('INCR', 'h')")
	f.Add(data)
	f.Fuzz(func(_ *testing.T, data []byte) {
		if p, err := OpenReplay(data); err == nil {
			p.runtime.Limits.MaxRuntime = 100
			_ = p.Run(&stepper{}, &resp.Writer{})
		}
	})
}
