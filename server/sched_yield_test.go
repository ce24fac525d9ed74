package server

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// heldCommand holds a long command at one of its places of rest. So it is certain that the commands in between have been
// served beside it.
type heldCommand struct {
	begun chan struct{}
	end   atomic.Bool
}

// holdNext holds the next command that reaches the given place of rest.
func holdNext(s *Server, place int) *heldCommand {
	h, set := &heldCommand{begun: make(chan struct{})}, make(chan struct{})
	s.inbox.post(func() {
		s.ks.OnRest = func() {
			if place--; place > 0 {
				return
			}
			s.ks.OnRest = s.yieldPoint
			close(h.begun)
			for !h.end.Load() {
				s.running.yielding = yielding{unit: s.running.units + 1}
				s.yieldPoint()
			}
		}
		close(set)
	})
	<-set
	return h
}

// await returns when the command is held.
func (h *heldCommand) await(t *testing.T) {
	t.Helper()
	select {
	case <-h.begun:
	case <-time.After(time.Minute):
		t.Fatal("the command has not come to a place of rest")
	}
}

// Long commands reply what they would reply alone, while others read and change everything else. So do those that scripts call.
func TestOthersAreServedBesideALongCommand(t *testing.T) {
	testtier.Slow(t)
	const n = 3000
	fill := func(w *wire) {
		set, hash, zset, list := []string{"SADD set"}, []string{"HSET hash"}, []string{"ZADD zset"}, []string{"RPUSH list"}
		for i := range n {
			set = append(set, fmt.Sprint("m", i))
			hash = append(hash, fmt.Sprintf("f%d v%040d", i, i)) // COPY yields between pages
			zset = append(zset, fmt.Sprintf("%d m%d", i*7919%n, i))
			list = append(list, fmt.Sprint(i*7919%n))
		}
		for _, c := range [][]string{set, hash, zset, list} {
			w.do(strings.Join(c, " "))
		}
		w.do("MSET free 1 weight_1 5 weight_2 4")
	}
	for _, c := range []struct {
		line  string
		place int    // of rest, at which the command is held
		reads string // another client can read it and not change it meanwhile
		wrote string // another client can do neither
	}{
		{"LRANGE list 0 -1", 3, "list", ""},
		{"SMEMBERS set", 3, "set", ""},
		{"HGETALL hash", 3, "hash", ""},
		{"ZRANGE zset 0 -1 WITHSCORES", 3, "zset", ""},
		{"SORT list", 5, "list", ""},
		{"SORT list BY weight_* GET weight_* GET #", 30, "weight_2", ""},
		{"SUNION set set", 3, "set", ""},
		{"ZUNION 2 zset set", 8, "set", ""},
		{"SRANDMEMBER set -3000", 3, "set", ""},
		{"SUNIONSTORE to set", 5, "set", ""},
		{"SUNIONSTORE to set", 18, "set", ""},
		{"SUNIONSTORE set set", 18, "", "set"},
		{"ZRANGESTORE to zset 0 -1", 18, "zset", ""},
		{"COPY hash to", 3, "hash", ""},
		{"SORT list STORE to", 20, "list", ""},
		{"SADD set" + manyMembers(n), 5, "", "set"},
		{"ZREMRANGEBYRANK zset 0 2000", 5, "", "zset"},
	} {
		test := func(t *testing.T) {
			s, alone := startServer(t, nil), startServer(t, nil)
			w, control := newWire(t, s.Dial()), newWire(t, alone.Dial())
			fill(w)
			fill(control)
			long, reader, writer := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
			h := holdNext(s, c.place)
			long.send(c.line)
			h.await(t)
			w.expect("INCR free", "2")
			w.expect("SET other 1", "OK")
			w.expect(`EVAL "return redis.call('INCR', KEYS[1])" 1 free`, "3")
			if c.reads != "" {
				w.do("TYPE " + c.reads)
				w.do("MEMORY USAGE " + c.reads)
				writer.send("DEL " + c.reads)
			}
			if c.wrote != "" {
				reader.send("EXISTS " + c.wrote)
			}
			w.expect("GET free", `"3"`)
			waited := strings.Contains(w.do("INFO stats"), "commands_waited_for_script:0")
			if waited == (c.reads+c.wrote != "") {
				t.Errorf("nobody has waited for the key, or without need")
			}
			h.end.Store(true)
			if got, want := words(long.read()), words(control.do(c.line)); got != want && !strings.Contains(c.line, "SRANDMEMBER") {
				t.Errorf("%.20s replies\n%.100s\nand alone\n%.100s", c.line, got, want)
			}
			if c.reads != "" {
				if got := writer.read(); got != "1" {
					t.Errorf("DEL replies %s", got)
				}
				control.do("DEL " + c.reads)
			}
			if c.wrote != "" {
				if got := reader.read(); got != "1" {
					t.Errorf("EXISTS replies %s, before the command was over", got)
				}
			}
			control.do("SET free 3")
			control.do("SET other 1")
			digest, faults := s.Check()
			want, _ := alone.Check()
			if digest != want || len(faults) > 0 {
				t.Errorf("the data are not those of the command alone: %v", faults)
			}
		}
		t.Run(fmt.Sprintf("%.20s %d", c.line, c.place), test)
		name := fmt.Sprintf("%.20s %d in a script", c.line, c.place)
		c.line = `EVAL "return redis.call(unpack(ARGV))" 0 ` + c.line
		t.Run(name, test)
	}
}

// words returns a reply whose order is that of a hash table in a fixed order.
func words(reply string) string {
	list := strings.Fields(strings.Trim(reply, "[]"))
	slices.Sort(list)
	return strings.Join(list, " ")
}

func manyMembers(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, " new%d", i)
	}
	return b.String()
}

// A client that has gone does not keep the server busy with its question.
func TestLongReadEndsWithItsClient(t *testing.T) {
	s := startServer(t, nil)
	c, long := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.do("SADD set" + manyMembers(3000))
	long.expect("CLIENT SETNAME gone", "OK")
	h := holdNext(s, 3)
	long.send("SMEMBERS set")
	h.await(t)
	c.do("CLIENT KILL ID 2")
	h.end.Store(true)
	c.expect("SADD set x", "1")
	if got := c.do("INFO commandstats"); strings.Contains(got, "cmdstat_smembers:calls=1") {
		t.Errorf("SMEMBERS has run to its end")
	}
}

// Messages for a client do not come into the middle of its reply.
func TestMessagesDuringALongCommand(t *testing.T) {
	s := startServer(t, nil)
	c, long := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.do("RPUSH list" + manyMembers(5000))
	long.do("HELLO 3")
	long.do("SUBSCRIBE news")
	h := holdNext(s, 3)
	long.send("LRANGE list 0 -1")
	h.await(t)
	c.expect("PUBLISH news one", "1")
	c.expect("PUBLISH news two", "1")
	h.end.Store(true)
	if got := long.read(); !strings.HasPrefix(got, `["new0" "new1"`) || !strings.HasSuffix(got, `"new4999"]`) {
		t.Errorf("LRANGE replies %.60s", got)
	}
	for _, want := range []string{"one", "two"} {
		if got := long.read(); !strings.Contains(got, want) {
			t.Errorf("the message is %s, want %s", got, want)
		}
	}
}

// Messages that wait for the end of a long command count for the client's limit, however many turns they come in.
func TestMessagesDuringALongCommandAreBounded(t *testing.T) {
	s := startServer(t, nil)
	c, long := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.do("RPUSH list" + manyMembers(5000))
	c.expect(`CONFIG SET client-output-buffer-limit "pubsub 1mb 0 0"`, "OK")
	long.do("HELLO 3")
	long.do("SUBSCRIBE news")
	h := holdNext(s, 3)
	long.send("LRANGE list 0 -1")
	h.await(t)
	sent, message := 0, strings.Repeat("x", 100_000)
	for sent < 30 && c.do("PUBLISH news "+message) == "1" {
		sent++
	}
	h.end.Store(true)
	if sent < 10 || sent > 11 {
		t.Errorf("%d messages of 100 kB wait for a client that may have 1 MB", sent)
	}
}

// A shutdown does not wait for a long command, nor for the script that has called it. Nothing of them is kept.
func TestShutdownDuringALongCommand(t *testing.T) {
	for _, line := range []string{
		"SUNIONSTORE to set",
		`EVAL "redis.call('SET', 'half', 1) return redis.call('SUNIONSTORE', 'to', 'set')" 0`,
	} {
		m := newMemoryStore()
		m.auto = true
		s := startServer(t, func(o *Options) { o.OpenStore = func(string, string) (Store, error) { return m, nil } })
		c, long := newWire(t, s.Dial()), newWire(t, s.Dial())
		c.do("SADD set" + manyMembers(3000))
		h := holdNext(s, 3)
		long.send(line)
		h.await(t)
		c.expect("SET other 1", "OK")
		ended := make(chan struct{})
		go func() {
			s.Close()
			close(ended)
		}()
		select {
		case <-ended:
		case <-time.After(testwait.Timeout):
			h.end.Store(true)
			t.Fatalf("%.30s: the server does not end", line)
		}
		restarted(t, m, nil).expect("EXISTS set other half to", "2")
	}
}
