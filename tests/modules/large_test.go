package modules

// Large module values: they leave and return whole, beside other clients, and small changes of them stay small.

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

var elements = flag.Int("elements", 3000, "elements of each value in TestLargeValues")

// follow waits until a replica has all writes of its primary.
func (c conn) follow(primary conn) {
	mark := primary.Try("INCR mark")
	proctest.Await(c.TB, "the replica", func() bool { return c.Try("GET mark") == mark })
}

// fillWith runs a Lua statement for each i from 1 to n.
func (c conn) fillWith(statement string, n int) {
	const batch = 5000
	script := "local call = redis.call for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do " + statement + " end return 1"
	for from := 1; from <= n; from += batch {
		c.Want("1", "EVAL", script, "0", strconv.Itoa(from), strconv.Itoa(min(from+batch-1, n)))
	}
}

// besidePings returns a command's reply, and the longest time that another client has waited meanwhile.
func (c conn) besidePings(args ...string) (text string, longest time.Duration) {
	other, done := dial(c.TB, c.Addr), make(chan struct{})
	defer other.Close()
	c.Send("", args...)
	go func() {
		defer close(done)
		c.Peek(20 * time.Minute)
	}()
	for {
		select {
		case <-done:
			return proctest.Text(c.Receive()), longest
		case <-time.After(testwait.Workload(time.Millisecond)):
			began := time.Now()
			other.Try("PING")
			longest = max(longest, time.Since(began))
		}
	}
}

func TestLargeValues(t *testing.T) {
	testtier.Slow(t)
	const vector = "'VALUES', 8, math.sin(i), math.cos(i), math.sin(3*i), math.cos(5*i), math.sin(7*i), math.cos(i/9), i%7, i%11"
	for _, v := range []struct{ name, create, add, read string }{
		{"vectorset", "", "call('VADD', 'k', " + vector + ", i, 'EF', 20, 'SETATTR', '{}')", "VRANGE KEY [299 + 50"},
		{"array", "", "call('ARSET', 'k', 3*i, 'element ' .. i)", "ARINFO KEY"},
		{"suggestions", "", "call('FT.SUGADD', 'k', 'word ' .. i, i)", "FT.SUGGET KEY 'word 299' WITHSCORES"},
		{"bloom", "BF.RESERVE k 0.001 1000", "call('BF.ADD', 'k', i)", "BF.DEBUG KEY"},
		{"cuckoo", "CF.RESERVE k 1000 EXPANSION 4", "call('CF.ADD', 'k', i)", "CF.INFO KEY"},
		{"cms", "CMS.INITBYDIM k SIZE 2", "call('CMS.INCRBY', 'k', i, 1)", "CMS.QUERY KEY 1 2 3"},
		{"topk", "TOPK.RESERVE k 100 SIZE 2 0.9", "call('TOPK.ADD', 'k', i)", "TOPK.LIST KEY WITHCOUNT"},
		{"tdigest", "TDIGEST.CREATE k COMPRESSION 1000", "call('TDIGEST.ADD', 'k', i)", "TDIGEST.QUANTILE KEY 0.1 0.9"},
		{"timeseries", "", "call('TS.ADD', 'k', i, math.sin(i))", "TS.RANGE KEY - + AGGREGATION max 100000"},
		{"json", "JSON.SET k $ []", "call('JSON.ARRAPPEND', 'k', '$', i)", "JSON.GET KEY $[-1]"},
		{"roaring", "", "call('R.SETBIT', 'k', 4001*i, 1)", "R.STAT KEY"},
		{"roaring64", "", "call('R64.SETBIT', 'k', i .. '000000000000', 1)", "R.STAT KEY"},
	} {
		t.Run(v.name, func(t *testing.T) {
			c := serve(t)
			if v.create != "" {
				c.Want("OK", strings.ReplaceAll(v.create, "SIZE", strconv.Itoa(*elements)))
			}
			c.fillWith(v.add, *elements)
			began := time.Now()
			payload, dumpWait := c.besidePings("DUMP", "k")
			dumped := time.Now()
			got, restoreWait := c.besidePings("RESTORE", "copy", "0", payload)
			if got != "OK" {
				t.Fatalf("RESTORE of %.100q: %s", payload, got)
			}
			t.Logf("%d MB: DUMP %v, others waited up to %v; RESTORE %v, %v", len(payload)>>20, dumped.Sub(began).Round(time.Millisecond),
				dumpWait.Round(time.Millisecond), time.Since(dumped).Round(time.Millisecond), restoreWait.Round(time.Millisecond))
			c.Want(c.Try(strings.Replace(v.read, "KEY", "k", 1)), strings.Replace(v.read, "KEY", "copy", 1))
		})
	}
}

// wordy writes n fields for a value of a few kilobytes.
const wordy = `#!lua name=wordy
	local m = redis.register_module{}
	local T = m.type{name = 'wordytype', fields = {'n'}, rdb = {
		save = function(v, write)
			m.check(v.n >= 0, 'the count is negative')
			write('i', v.n)
			for i = 1, v.n, 4 do write('iiii', 1, 2, 3, 4) end
		end,
		load = function(v, read)
			v.n = read('i')
			for i = 1, v.n, 4 do read('iiii') end
		end}}
	m.command{syntax = 'WORDY key n:integer', callback = function(key, n)
		local v = T.create(key)
		v.n = n
		v:buffer(1):resize(100000)
		return n
	end}`

// A list of these fields would exceed the memory of a callback.
func TestCallbacksStreamAndArePreempted(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	c.Want("wordy", "FUNCTION LOAD", wordy)
	c.Want("6000000", "WORDY k 6000000")
	payload := ""
	for _, command := range []string{"DUMP", "RESTORE"} {
		args, before := []string{command, "k"}, c.Number("turns_beside_scripts")
		if payload != "" {
			args = []string{command, "copy", "0", payload, "NOATTRIBUTES"}
		}
		got, _ := c.besidePings(args...)
		if c.Number("turns_beside_scripts") == before || payload == "" && len(got) < 12e6 || payload != "" && got != "OK" {
			t.Fatalf("%s replied %.50q after %v preemptions", command, got, c.Number("turns_beside_scripts")-before)
		}
		payload = got
	}
	c.Want("OK", "CONFIG SET script-max-runtime 5")
	c.Want("...script-max-runtime...", "EVAL", "while true do pcall(redis.call, 'DUMP', 'k') end", "0")
	c.Want("4", "WORDY k 4")
	c.Want("OK", "RESTORE small 0", c.Try("DUMP k"), "NOATTRIBUTES")
}

// Released programs may read the fields in the result of Decode.
func TestOnlyLoadOmitsFields(t *testing.T) {
	c, codecs := serve(t), server.Commands().Codecs()
	c.Want("OK", "CMS.INITBYDIM k 7 2")
	payload := []byte(c.Try("DUMP k"))
	decoded, err := codecs.Decode(payload)
	check(t, err)
	loaded, err := codecs.Load(payload)
	check(t, err)
	if len(decoded.Module.Fields) != 4 || len(loaded.Module.Fields) != 0 || loaded.Loaded == nil {
		t.Errorf("Decode gives %d fields, and Load %d", len(decoded.Module.Fields), len(loaded.Module.Fields))
	}
}

func TestFailedSaveIsReported(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	c.Want("wordy", "FUNCTION LOAD", wordy)
	c.play(`WORDY k -1 => -1
		DUMP k => ERR the save callback of wordytype failed for key "k": the count is negative`)
	replica := dial(t, redistest.Redis88.Start(t))
	replica.play("SET old 1 => OK\nREPLICAOF " + strings.Replace(c.Addr, ":", " ", 1) + " => OK")
	proctest.Await(t, "a refused sync", func() bool { return c.Number("feed_dropped_replicas") > 0 })
	replica.Want("1", "GET old")
	c.Want("ERR the save callback...", "MIGRATE "+strings.Replace(serve(t).Addr, ":", " ", 1)+" k 0 1000")
	c.Want("1", "EXISTS k")
}

// The DUMP of another client runs while the first is preempted.
func TestDumpsDoNotShareTheirBuffer(t *testing.T) {
	c := serve(t)
	c.fillWith("call('HSET', 'k', i, 'a value to compress, to compress ' .. i)", 100_000)
	other := dial(t, c.Addr)
	other.Want("OK", "SET small x")
	want := c.Try("DUMP k")
	for before := c.Number("turns_beside_scripts"); c.Number("turns_beside_scripts") < before+3; {
		c.Send("DUMP k")
		for range 20 {
			other.Try("DUMP small")
		}
		if got := proctest.Text(c.Receive()); got != want {
			t.Fatalf("the payload has %d bytes, and alone %d", len(got), len(want))
		}
	}
}

func TestGenericCommandsStaySmall(t *testing.T) {
	testtier.Slow(t)
	for name, start := range map[string]func(*testing.T) conn{"evald": func(t *testing.T) conn { return serve(t) },
		"Redis": func(t *testing.T) conn { return dial(t, redistest.Redis88.Start(t)) }} {
		t.Run(name, func(t *testing.T) {
			primary, replica := serve(t), start(t)
			primary.addVectors(0, 500, 16)
			replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
			add := "redis.call('VADD', 'large', 'VALUES', 16, " + strings.Repeat("1, ", 16) + "'new')"
			for _, line := range []string{"EXPIRE large 1000", "PEXPIREAT large 4000000000000", "PERSIST large", "TOUCH large", "RENAME large b",
				"EXPIRE b 50", "RENAMENX b large", `EVAL "redis.call('EXPIRE', 'large', 70) ` + add + ` redis.call('EXPIRE', 'large', 90)" 0`,
				`EVAL "redis.call('RENAME', 'large', 'b') redis.call('PERSIST', 'b') redis.call('SET', 'large', 1)" 0`, "MOVE b 1", "UNLINK large"} {
				replica.follow(primary)
				before := primary.Number("master_repl_offset")
				primary.Try(line)
				replica.follow(primary)
				if n := primary.Number("master_repl_offset") - before; n > 1000 {
					t.Errorf("%s sent %v bytes", line, n)
				}
				for _, read := range []string{"SELECT 1", "VCARD b", "SELECT 0", "VCARD b", "TYPE large", "PEXPIRETIME b", "PEXPIRETIME large"} {
					replica.Want(primary.Try(read), read)
				}
			}
		})
	}
}

func TestGraphIsBuiltAfterARestart(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{OpenStore: disk.Open, Config: map[string]string{"appendfsync": "no"}})
	dial(t, s.Addr()).addVectors(0, 1100, 8)
	check(t, s.Restart())
	c := dial(t, s.Addr())
	proctest.Await(t, "the graph", func() bool { return c.Number("vector_graphs") == 1 && c.Number("vector_graph_backlog") == 0 })
}

func TestModulesHaveTheirOwnRandomState(t *testing.T) {
	c := serve(t)
	c.addVectors(0, 100, 2)
	var drawn []string
	for range 20 {
		drawn = append(drawn, c.Try("EVAL", "math.randomseed(7) return redis.call('VRANDMEMBER', 'large')", "0"))
	}
	if len(slices.Compact(drawn)) == 1 {
		t.Errorf("VRANDMEMBER always gives %s", drawn[0])
	}
	const script = "math.randomseed(7) %s return math.random(1e9)"
	c.Want(c.Try("EVAL", fmt.Sprintf(script, ""), "0"), "EVAL", fmt.Sprintf(script, "redis.call('VRANDMEMBER', 'large', -5)"), "0")
	c.Want("1", "VSETATTR large 1", `{"a":[1]}`)
	c.Want("[1]", "EVAL", "cjson.decode_max_depth(1) return redis.call('VSIM', 'large', 'ELE', '1', 'FILTER', '1 in .a')", "0")
}

// The attributes are as the encoders of Python, JavaScript, Go and PHP write them.
func TestFiltersOnRealJSON(t *testing.T) {
	testtier.Slow(t)
	theirs, ours := dial(t, redistest.Redis88.Start(t)), serve(t)
	values := strings.Split(`{}~{ }~[]~[ ]~{"b": 1}~[1, 2]~["x", "é"]~[true, null]~[[1], [2]]~[{"b": 1}]~[1, {}]~"x"~""~"é"~"a\/b"~"a/b"~`+
		`"a\"b"~"a\\b"~"a\nb"~"{}"~1~0~-0.0~1.0~1e-07~1e+21~1E3~12345678901234567890~true~false~null`, "~")
	for i, value := range values {
		for j, form := range []string{`{"a": %s}`, `{"z":{"a":7,"s":"}"},"a":%s,"y":[]}`, "{\n  \"a\" : %s\n}"} {
			for _, c := range []conn{theirs, ours} {
				c.Want("1", fmt.Sprintf("VADD k VALUES 2 1 %d", i), fmt.Sprint(j, ":", value), "SETATTR", fmt.Sprintf(form, value))
			}
		}
	}
	for _, filter := range []string{".a", "!.a", ".a == 1", ".a == 0", ".a > 100", ".a == null ", `.a == "x"`, `.a == "é"`, `.a == "a/b"`,
		"1 in .a", `"x" in .a`, `"é" in .a`, `.a in ["x", 1]`, `"b" in .a`, "1 or .a"} {
		var found [2][]string
		for i, c := range []conn{ours, theirs} {
			c.Send("VSIM k VALUES 2 1 1 COUNT 200 TRUTH FILTER", filter)
			for _, e := range c.Receive().Elems {
				found[i] = append(found[i], e.Text)
			}
		}
		for i, name := range []string{"evald", "Redis"} {
			if only := slices.DeleteFunc(slices.Clone(found[i]), func(e string) bool { return slices.Contains(found[1-i], e) }); len(only) > 0 {
				t.Errorf("FILTER %s: only %s finds %s", filter, name, only)
			}
		}
	}
}
