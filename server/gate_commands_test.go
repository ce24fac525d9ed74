package server

// Every command and every kind of output passes the reply gate. These tests run commands directly on the loop and read the turn for
// which the output is held, so they never wait to see that nothing arrives. gate_test.go checks that held output stays unsent.

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/tests/testutil/corpus"
)

// A gateProbe is a server whose commits become durable only in sync. Its methods run on the loop.
type gateProbe struct {
	t     *testing.T
	s     *Server
	store *memoryStore
}

// probeGate runs f on the loop of a new server. f must not call t.Fatal.
func probeGate(t *testing.T, f func(p gateProbe, c *conn)) {
	m := newMemoryStore()
	s := startServer(t, func(o *Options) {
		o.OpenStore = func(string, string) (Store, error) { return m, nil }
		o.Config["script-concurrency"] = "no"
	})
	w := newWire(t, s.Dial())
	w.untilLoaded()
	w.steps("DEBUG CLOCK 4000000000000000") // the clock stops, so no key expires
	p := gateProbe{t, s, m}
	s.Do(func() { f(p, p.client()) })
}

func (p gateProbe) client() *conn {
	return p.s.newInternalClient("probe", p.s.acl.DefaultUser, transport.None{})
}

// call runs a command in a turn of its own, and returns the client's output as take does.
func (p gateProbe) call(c *conn, args ...[]byte) (text string, turn uint64) {
	p.s.execute(c, args)
	if c.wait.block != nil {
		p.s.waits.timeOut(c.wait.block)
	}
	p.s.commit()
	for len(p.store.commits) > 0 {
		<-p.store.commits
	}
	return p.take(c)
}

// take removes the output of c. It returns the first reply, and the turn that this waits for, or 0.
func (p gateProbe) take(c *conn) (text string, turn uint64) {
	for c.out.Held() && len(c.out.Sendable()) == 0 {
		turn = max(turn, c.s.gate.durable) + 1
		c.out.Release(turn)
	}
	if v, err := reply.Read(bufio.NewReaderSize(bytes.NewReader(c.out.Writer().Buf), 256)); err == nil {
		text = oneLine(v)
	}
	c.out.Discard()
	return text, turn
}

func (p gateProbe) do(c *conn, line string) (text string, turn uint64) {
	args, _ := quote.Split(nil, []byte(line))
	return p.call(c, args...)
}

// must runs commands that are separated by semicolons and must succeed.
func (p gateProbe) must(c *conn, lines string) (text string, turn uint64) {
	for line := range strings.SplitSeq(lines, ";") {
		if text, turn = p.do(c, line); strings.HasPrefix(text, "-") {
			p.t.Errorf("%s = %s, want success", line, text)
		}
	}
	return text, turn
}

func (p gateProbe) sync() {
	p.store.sync()
	p.s.acknowledge()
}

// wantHeld fails unless turn is the newest commit, and that is not durable.
func (p gateProbe) wantHeld(what, text string, turn uint64) {
	p.t.Helper()
	if want := max(p.s.commits.newest, p.s.gate.durable+1); turn != want {
		p.t.Errorf("%.200s: %.80s waits for turn %d, want %d", what, text, turn, want)
	}
}

// TestGateHoldsEveryDataCommand replays the recorded data commands while all keys are uncommitted. The reply to a write waits for that
// write, and so does a read of each key that it has changed. Every other reply waits for the keys that it has read.
func TestGateHoldsEveryDataCommand(t *testing.T) {
	files, err := corpus.Glob("../engine/command/testdata")
	if err != nil {
		t.Fatal(err)
	}
	probeGate(t, func(p gateProbe, c *conn) {
		checked := map[*command.Spec]bool{}
		for _, f := range files {
			p.must(c, "FLUSHALL")
			for _, b := range f.Blocks {
				for _, l := range b.Lines {
					if spec := p.checkDataCommand(c, l.Args); spec != nil {
						checked[spec] = true
					}
				}
			}
		}
		p.must(c, "FLUSHALL; XADD s 1-1 f v")
		checked[p.checkDataCommand(c, strings.Fields("XIDMPRECORD s p 1 1-1"))] = true // its recorded call changes nothing
		p.must(c, "CMS.INITBYDIM sketch 8 2")
		checked[p.checkDataCommand(c, strings.Fields("MODULE INSPECT sketch"))] = true // Redis has no such command to record
		for _, spec := range p.s.table.All() {
			if isKeyCommand(spec) && !checked[spec] {
				t.Errorf("got no effective call of %s, want one in engine/command/testdata", spec.FullName())
			}
		}
	})
}

func isKeyCommand(spec *command.Spec) bool {
	return spec.Flags&(command.Write|command.ReadOnly) != 0 && len(spec.Keys) > 0 && spec.Module == "" &&
		spec.Group != command.GroupScripting && spec.Name != "migrate" // which needs a second server
}

// checkDataCommand returns the command's declaration if it is a read that has succeeded, or a write that has changed something.
func (p gateProbe) checkDataCommand(c *conn, words []string) *command.Spec {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	if len(args) == 0 {
		return nil
	}
	spec, err := p.s.table.Resolve(args)
	if err != nil || !isKeyCommand(spec) && spec.Name != "flushall" || command.CheckArity(spec, args) != nil {
		return nil
	}
	dump := func(key string) (string, uint64) {
		expiry, _ := p.call(c, []byte("PEXPIRETIME"), []byte(key))
		value, turn := p.call(c, []byte("DUMP"), []byte(key))
		return expiry + " " + value, turn
	}
	before := map[string]string{}
	if spec.Flags&command.Write != 0 {
		refs, _ := spec.KeyRefs(nil, args)
		for _, ref := range refs {
			before[words[ref.Arg]], _ = dump(words[ref.Arg])
		}
	}
	_, swapped := p.must(c, "SWAPDB 0 1; SWAPDB 0 1")
	text, turn := p.call(c, args...)
	wrote := p.s.commits.newest > swapped
	if !wrote && strings.HasPrefix(text, "-") && !strings.HasPrefix(text, "-WRONGTYPE") {
		return nil
	}
	if spec.Flags&command.Blocking != 0 && strings.HasPrefix(text, "(nil") { // a timeout shows no data
		return nil
	}
	p.wantHeld(fmt.Sprint(words), text, turn)
	for key, old := range before {
		if value, turn := dump(key); value != old {
			p.wantHeld(fmt.Sprintf("DUMP %s after %v", key, words), value, turn)
		}
	}
	if !wrote && spec.Flags&command.Write != 0 {
		return nil
	}
	return spec
}

// TestGateHoldsEveryChangedRead sends every read-only command of the table before and after each kind of write. A reply that the write
// has changed must wait for it.
func TestGateHoldsEveryChangedRead(t *testing.T) {
	// These reads need particular arguments, or lack the flag. Each of them must be changed by some write.
	particular := []string{"DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY", "DEBUG DIGEST", "DEBUG DIGEST-VALUE k",
		`EVAL "return redis.call('EXISTS', 'k')" 0`,
		"FT.SEARCH i *", "FT.AGGREGATE i * LOAD 1 f", "FT.TAGVALS i f",
		"TS.QUERYINDEX a=b", "TS.MGET FILTER a=b", "TS.MRANGE - + FILTER a=b"}
	medium, large := strings.Repeat("x", 100), strings.Repeat("x", 5000)
	cases := [][2]string{ // what is durable, and the write
		{"PING", "SET k v"}, {"SET k v", "EXPIRE k 1000"}, {"SELECT 1; SET k v", "COPY k k DB 0"}, {"SELECT 1; SET k v", "SWAPDB 0 1"},
		{"HSET k f " + large, "HSET k f v"}, {"XADD k 1 f v", "XGROUP CREATE k g 0"}, {"JSON.SET k $ [1]", "JSON.ARRAPPEND k $ 2"},
		{"BF.ADD k a", "BF.ADD k 0"}, {"TS.ADD k 1 1 LABELS a b", "TS.ADD k 2 2"}, {"TS.ADD k 1 1 LABELS a b", "TS.ALTER k LABELS a c"},
		{"VADD k VALUES 2 1 0 a", "VADD k VALUES 2 0 1 b"}, {"HSET k f " + medium, "HSET k f v"},
	}
	for _, value := range []string{"HSET k f v", "TS.ADD k 1 1 LABELS a b"} { // both are also found through an index
		for _, write := range []string{"SWAPDB 0 1", "FLUSHDB", "FLUSHALL", "FLUSHALL ASYNC", "DEL k", "MOVE k 1", "RENAME k other"} {
			cases = append(cases, [2]string{value, write})
		}
	}
	probeGate(t, func(p gateProbe, reader *conn) {
		reads := slices.Clone(particular)
		for _, spec := range p.s.table.All() {
			if spec.Flags&command.ReadOnly != 0 && spec.Name != "lolwut" {
				words := strings.Split(spec.FullName(), "|")
				for arg := "k"; len(words) < max(spec.Arity, -spec.Arity); arg = "0" {
					words = append(words, arg)
				}
				reads = append(reads, strings.Join(words, " "))
			}
		}
		changed := map[string]bool{}
		for _, c := range cases {
			writer := p.client()
			p.must(writer, "FLUSHALL")
			if strings.HasPrefix(c[0], "HSET") {
				p.must(writer, "FT.CREATE i SCHEMA f TAG")
			}
			p.must(writer, c[0])
			before := map[string]string{}
			for _, line := range reads {
				before[line], _ = p.do(reader, line)
			}
			p.sync()
			text, turn := p.must(writer, c[1])
			p.wantHeld(c[1], text, turn)
			for _, line := range reads {
				if text, turn := p.do(reader, line); text != before[line] {
					changed[line] = true
					p.wantHeld(fmt.Sprintf("%s after %q", line, c), text, turn)
				}
			}
		}
		for _, line := range particular {
			if !changed[line] {
				t.Errorf("%s got the same reply after every write, want a change", line)
			}
		}
	})
}

// Output that is not the result of a read can still reveal a write.
func TestGateHoldsIndirectOutput(t *testing.T) {
	probeGate(t, func(p gateProbe, writer *conn) {
		for name, finish := range map[string]func(x *command.Ctx){
			"read.panic": func(*command.Ctx) { panic("planted") },
			"read.block": func(x *command.Ctx) {
				x.Block(command.Block{Keys: x.Args[1:], Timeout: command.Reply.Nil, TimeoutShowsData: true})
			},
		} {
			p.s.table.Register(&command.Spec{Name: name, Arity: 2, Group: command.GroupGeneric, Since: "1.0.0", Complexity: "O(1)",
				Summary: "Reads a key.", Syntax: "key", Keys: command.FirstArg(command.RO), Do: func(x *command.Ctx) error {
					x.DB.Alive(x.Args[1])
					finish(x)
					return nil
				}})
		}
		for _, c := range []struct{ before, write, after string }{
			{"MULTI", "ACL SETUSER default +get", "GET k"}, // QUEUED reveals a permission
			{"ACL SETUSER ann on nopass ~*; AUTH ann any", "ACL SETUSER ann +get", "GET k"},
			{"PING", "ACL SETUSER bob", "ACL USERS"},
			{"ACL SETUSER eve on nopass +ping; AUTH eve any", "ACL SETUSER eve -ping", "PING"},
			{"WATCH k; MULTI", "SET k 0", "EXEC"},
			{"PING", "SET k 1", "WAITAOF 1 0 0"},
			{"PING", "SET k 2", "READ.PANIC k"},
			{"PING", "SET k 3", "READ.BLOCK k"},
			{"PING", "DEL k", "FLUSHALL"}, // it finds nothing to delete
		} {
			reader := p.client()
			p.must(reader, c.before)
			p.must(writer, c.write)
			text, turn := p.do(reader, c.after)
			p.wantHeld(c.after+" after "+c.write, text, turn)
			p.sync()
		}

		listener := p.client()
		p.must(listener, "SUBSCRIBE __redis__:invalidate")
		p.must(p.client(), fmt.Sprintf("CLIENT TRACKING ON REDIRECT %d; GET k", listener.id))
		p.must(writer, "SET k 4")
		text, turn := p.take(listener)
		p.wantHeld("a redirected invalidation", text, turn)

		p.must(listener, "SUBSCRIBE news")
		p.must(writer, "MULTI; SET k 5; PUBLISH news x; EXEC")
		text, turn = p.take(listener)
		p.wantHeld("a message", text, turn)
	})
}

// The refusal reads no key, but reveals the change of permissions.
func TestGateHoldsRefusalOfABlockedCommand(t *testing.T) {
	probeGate(t, func(p gateProbe, writer *conn) {
		reader := p.client()
		p.must(reader, "ACL SETUSER eve on nopass ~* +blpop; AUTH eve any")
		p.sync()
		p.s.execute(reader, bytes.Fields([]byte("BLPOP k 0")))
		p.must(writer, "MULTI; ACL SETUSER eve -blpop; LPUSH k v; EXEC")
		text, turn := p.take(reader)
		if !strings.HasPrefix(text, "-NOPERM") {
			t.Errorf("BLPOP = %q, want NOPERM", text)
		}
		p.wantHeld("BLPOP k 0", text, turn)
	})
}

func TestGateHoldsTheTurnAfterADurableOne(t *testing.T) {
	probeGate(t, func(p gateProbe, c *conn) {
		p.must(c, "SET k 1")
		p.s.execute(c, bytes.Fields([]byte("INCR k")))
		p.sync() // the turn of INCR is still open
		text, turn := p.take(c)
		p.wantHeld("INCR k", text, turn)
	})
}

// A message for a client whose script is preempted follows the script's reply, and still waits for its own commit.
func TestGateHoldsMessageDuringAScript(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	slow, writer, other := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	slow.untilLoaded()
	slow.steps("HELLO 3; SUBSCRIBE news")
	slow.send(`FUNCTION LOAD "#!lua name=slow\nredis.register_function('slow', function() ` + untilGo + ` return 1 end)"`)
	<-m.commits
	m.sync()
	slow.read()
	slow.send("FCALL slow 0")
	other.untilContains("duration_ms", "FUNCTION STATS", 1)
	writer.queue("SET k v", "PUBLISH news x")
	writer.send("EXEC")
	<-m.commits
	if got := (&slowScript{slow, s}).end(); got != "1" {
		t.Fatalf("the script's reply = %s, want 1", got)
	}
	s.Do(func() {
		held := slices.DeleteFunc(slices.Clone(s.clients.all), func(c *conn) bool { return !c.out.Held() })
		if got := len(held); got != 2 {
			t.Errorf("%d clients have held output, want the writer and the subscriber", got)
		}
	})
	m.sync()
	if got, want := slow.read(), `>["message" "news" "x"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A database that a preempted script has emptied gets its keys back if the script rolls back.
func TestFlushAllWaitsForAScriptThatEmptiedTheDatabase(t *testing.T) {
	s := startServer(t, nil)
	w, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	w.expect("SET k v", "OK")
	id := w.do("CLIENT ID")
	slow := startSlow(t, s, "redis.call('DEL', 'k')", "redis.rollback('undone')")
	w.send("FLUSHALL")
	other.awaitCommand(id, "FLUSHALL")
	slow.end()
	if got := w.read(); got != "OK" {
		t.Fatalf("FLUSHALL = %s, want OK", got)
	}
	w.expect("EXISTS k", "0")
}

// The debugger can print any key, so its output waits for all commits.
func TestGateHoldsDebuggerOutput(t *testing.T) {
	probeGate(t, func(p gateProbe, c *conn) {
		p.must(p.client(), "SET k v")
		(&console{s: p.s, c: c}).Send([]string{"v"})
		text, turn := p.take(c)
		p.wantHeld("the debugger's output", text, turn)
	})
}
