package server

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// These tests run a script that goes on until a client subscribes to the channel "go". So it is certain that the commands
// in between have been served beside it.

const untilGo = "while redis.call('PUBSUB', 'NUMSUB', 'go')[2] == 0 do end "

// slowScript is a client whose script runs until end is called.
type slowScript struct {
	*wire
	s *Server
}

// startSlow runs `before`, then waits for end, then runs `after`.
func startSlow(t *testing.T, s *Server, before, after string) *slowScript {
	c := newWire(t, s.Dial())
	c.send(`EVAL "` + before + " " + untilGo + after + `" 0`)
	newWire(t, s.Dial()).untilContains("BUSY", "FUNCTION STATS", 1)
	return &slowScript{c, s}
}

// end lets the script end, and returns its reply.
func (p *slowScript) end() string {
	p.t.Helper()
	newWire(p.t, p.s.Dial()).do("SUBSCRIBE go")
	return p.read()
}

func TestOthersAreServedBesideAScript(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	c.expect("SET free 1", "OK")
	slow := startSlow(t, s, "redis.call('SET', 'mine', 'half')", "redis.call('SET', 'mine', 'whole') return redis.call('GET', 'free')")
	c.expect("INCR free", "2")
	c.expect("PING", "PONG")
	c.expect(`EVAL "return redis.call('INCR', KEYS[1])" 1 free`, "3")
	c.queue("INCR free", "GET free")
	c.expect("EXEC", `[4 "4"]`)

	reader, writer, tx, all := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	reader.send("GET mine")
	writer.send("APPEND mine !")
	tx.queue("INCR free", "GET mine")
	tx.send("EXEC")
	all.send("DBSIZE")
	c.expect("GET free", `"4"`)
	if got := slow.end(); got != `"4"` {
		t.Errorf("the script saw %s of another key, want the newest", got)
	}
	for _, got := range []string{reader.read(), tx.read()} {
		if strings.Contains(got, "half") || !strings.Contains(got, "whole") {
			t.Errorf("a client saw %s: the script was not over", got)
		}
	}
	if got := writer.read(); got != "6" {
		t.Errorf("APPEND gives %s, want the length of whole!", got)
	}
	if got := all.read(); got != "2" {
		t.Errorf("%s keys, want 2", got)
	}
	if _, faults := s.Check(); len(faults) > 0 {
		t.Error(faults)
	}
}

// What depends on all keys waits for a script that has changed one.
func TestWhatReadsAllWaitsForAScript(t *testing.T) {
	s := startServer(t, nil)
	newWire(t, s.Dial()).expect("SET mine 1", "OK")
	slow := startSlow(t, s, "redis.call('RENAME', 'mine', 'half') redis.call('SET', 'more', 1)", "redis.call('DEL', 'half') return redis.call('SET', 'whole', 1)")
	want := map[string]string{"DBSIZE": "2", "KEYS w*": `["whole"]`, "SCAN 0 MATCH w*": `["0" ["whole"]]`, "DEBUG CHECK": "OK", "DEBUG RELOAD": "OK"}
	waiting := map[string]*wire{}
	for command := range want {
		waiting[command] = newWire(t, s.Dial())
		waiting[command].send(command)
	}
	newWire(t, s.Dial()).expect("SET free 1", "OK") // all others have been tried by now
	newWire(t, s.Dial()).expect("DEL free", "1")
	slow.end()
	for command, c := range waiting {
		if got := c.read(); got != want[command] {
			t.Errorf("%s replies %s, want %s", command, got, want[command])
		}
	}
}

// skipTime moves the clock that times scripts ahead.
func skipTime(s *Server, d time.Duration) {
	s.Do(func() {
		now := s.env.Nanotime
		s.env.Nanotime = func() int64 { return now() + int64(d) }
	})
}

// withConfig starts a server with these parameters.
func withConfig(t *testing.T, config map[string]string) *Server {
	return startServer(t, func(o *Options) {
		for name, value := range config {
			o.Config[name] = value
		}
	})
}

// However many slow scripts begin at once, and though nobody knows yet that they are slow, others are served.
func TestOthersAreServedBesideManySlowScripts(t *testing.T) {
	s := withConfig(t, map[string]string{"busy-reply-threshold": "3600000"})
	var slow []*wire
	c := newWire(t, s.Dial())
	for i := range 10 {
		slow = append(slow, newWire(t, s.Dial()))
		slow[i].send(fmt.Sprintf(`EVAL "redis.call('SET', 'key%d', 1) %s return %d" 0`, i, untilGo, i))
		c.expect("INCR free", fmt.Sprint(i+1))
	}
	for i := range 20 {
		c.expect("INCR free", fmt.Sprint(i+11))
	}
	c.do("SUBSCRIBE go")
	for i, w := range slow {
		if got := w.read(); got != fmt.Sprint(i) {
			t.Errorf("script %d replies %s", i, got)
		}
	}
}

func TestScriptsRunAloneIfToldSo(t *testing.T) {
	s := withConfig(t, map[string]string{"script-concurrency": "no", "busy-reply-threshold": "1"})
	c := newWire(t, s.Dial())
	c.send(`EVAL "while true do end" 0`)
	newWire(t, s.Dial()).untilContains("-BUSY", "PING", 1)
	newWire(t, s.Dial()).expect("SCRIPT KILL", "OK")
	if got := c.read(); !strings.HasPrefix(got, "-ERR Error running script") && !strings.Contains(got, "killed") {
		t.Errorf("the script's client got %s", got)
	}
}

func TestWhoNeedsAKeyOfALongScriptGetsBusy(t *testing.T) {
	s := withConfig(t, map[string]string{"busy-reply-threshold": "1"})
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "return 1")
	c := newWire(t, s.Dial())
	c.expect("PING", "PONG")
	if got := c.do("GET mine"); !strings.HasPrefix(got, "-BUSY ") {
		t.Errorf("GET of its key replies %s, want BUSY", got)
	}
	c.queue("GET mine")
	if got := c.do("EXEC"); !strings.HasPrefix(got, "-EXECABORT Transaction discarded because of: BUSY Redis is busy") {
		t.Errorf("EXEC replies %s", got)
	}
	c.expect("SET other 1", "OK")
	if got := slow.end(); got != "1" {
		t.Errorf("the script replies %s", got)
	}
	c.expect("GET mine", `"1"`)
}

// What is set aside can be stopped, and is undone then if the client wants that.
func TestKillOfAScriptThatIsSetAside(t *testing.T) {
	s := startServer(t, nil)
	c, waiter := newWire(t, s.Dial()), newWire(t, s.Dial())
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "return 1")
	waiter.send("GET mine")
	c.expect("SET other 1", "OK")
	if got := c.do("SCRIPT KILL"); !strings.HasPrefix(got, "-UNKILLABLE") {
		t.Errorf("SCRIPT KILL of a script that has written replies %s", got)
	}
	c.expect("SCRIPT KILL FORCE", "OK")
	if got := slow.read(); !strings.HasPrefix(got, "-") {
		t.Errorf("the script's client got %s, want an error", got)
	}
	if got := waiter.read(); got != "(nil)" {
		t.Errorf("GET replies %s: the script should be undone", got)
	}
	c.expect("GET other", `"1"`)
	c.expect("SCRIPT KILL", "-NOTBUSY No scripts in execution right now.")
}

func TestBlockedAndWatchingClientsBesideAScript(t *testing.T) {
	s := startServer(t, nil)
	mover, watcher, c := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	mover.send("BLMOVE from to LEFT RIGHT 0")
	c.awaitCommand("1", "BLMOVE from to LEFT RIGHT 0")
	watcher.expect("WATCH mine", "OK")
	watcher.queue("SET seen 1")
	slow := startSlow(t, s, "redis.call('RPUSH', 'to', 'first') redis.call('SET', 'mine', 1)", "return 1")
	c.expect("RPUSH from second", "1") // wakes the mover, which needs a key of the script
	c.expect("LLEN from", "1")
	slow.end()
	if got := mover.read(); got != `"second"` {
		t.Errorf("BLMOVE replies %s", got)
	}
	c.expect("LRANGE to 0 -1", `["first" "second"]`)
	watcher.expect("EXEC", "(nil array)")
}

// A script that changes a key which its turn has changed before cannot be set aside at once: it is undone and begins anew.
func TestScriptBehindAChangeOfItsKey(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	go fmt.Fprintf(c.conn, "INCR n\r\nEVAL \"local n = redis.call('INCR', 'n') %s return n\" 0\r\nINCR n\r\n", untilGo)
	other := newWire(t, s.Dial())
	other.untilContains("BUSY", "FUNCTION STATS", 1)
	other.expect("SET free 1", "OK")
	newWire(t, s.Dial()).do("SUBSCRIBE go")
	for _, want := range []string{"1", "2", "3"} {
		if got := c.read(); got != want {
			t.Errorf("INCR replies %s, want %s", got, want)
		}
	}
}

// A crash while a script is set aside keeps what others have been told, and nothing of the script.
func TestNothingOfAnUnfinishedScriptIsStored(t *testing.T) {
	m := newMemoryStore()
	m.auto = true
	s := startServer(t, func(o *Options) { o.OpenStore = func(string, string) (Store, error) { return m, nil } })
	c := newWire(t, s.Dial())
	c.expect("HSET big a 1", "1")
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1) redis.call('HSET', 'big', 'a', 2)", "return 1")
	c.expect("SET free 1", "OK")
	stored := func(part string) (n int) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for row, value := range m.rows {
			if strings.Contains(row+value, part) {
				n++
			}
		}
		return n
	}
	if stored("free") != 1 || stored("mine") != 0 {
		t.Errorf("%d rows of the finished command and %d of the unfinished script are stored, want 1 and 0", stored("free"), stored("mine"))
	}
	slow.end()
	c.expect("GET mine", `"1"`)
	if stored("mine") != 1 {
		t.Errorf("%d rows of the finished script are stored, want 1", stored("mine"))
	}
}

// A client that waits for several keys is woken by one of them while a script has another. Scripts that end beside the first one must
// not run again, and later clients must be served.
func TestBlockedClientBesideTwoScripts(t *testing.T) {
	s := startServer(t, nil)
	waiter, c := newWire(t, s.Dial()), newWire(t, s.Dial())
	waiter.send("BLPOP mine free 0")
	c.awaitCommand("1", "BLPOP mine free 0")
	slow := startSlow(t, s, "redis.call('RPUSH', 'mine', 'first')", "return 1")
	c.expect("RPUSH free second", "1")
	for i := range 20 { // long enough to be set aside too, each time another script
		c.expect(fmt.Sprintf(`EVAL "local began = os.clock() while os.clock() < began + 0.003 do end return redis.call('INCR', 'n') -- %d" 0`, i),
			fmt.Sprint(i+1))
	}
	slow.end()
	if got := waiter.read(); got != `["mine" "first"]` {
		t.Errorf("BLPOP replies %s", got)
	}
	waiter.send("BLPOP other 0")
	c.awaitCommand("1", "BLPOP other 0")
	c.expect("RPUSH other x", "1")
	if got := waiter.read(); got != `["other" "x"]` {
		t.Errorf("the next BLPOP replies %s", got)
	}
}

func TestTransactionWithALongScript(t *testing.T) {
	s := startServer(t, nil)
	c, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.expect("WATCH absent", "OK")
	c.queue("SET a 1", `EVAL "`+untilGo+`return KEYS[1]" 1 key`, "SET absent mine")
	c.send("EXEC")
	other.untilContains("BUSY", "FUNCTION STATS", 1)
	other.send("SET absent theirs")
	newWire(t, s.Dial()).do("SUBSCRIBE go")
	if got := c.read(); got != `[OK "key" OK]` {
		t.Errorf("EXEC replies %s", got)
	}
	if got := other.read(); got != "OK" {
		t.Errorf("SET replies %s", got)
	}
	c.expect("GET absent", `"theirs"`)
}

// A command that had to wait has one reply, or none if the client wants none.
func TestRepliesOfCommandsThatWaited(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "return 1")
	c.send("CLIENT REPLY SKIP")
	c.send("SET mine 2")
	c.send("GET mine")
	newWire(t, s.Dial()).expect("SET free 1", "OK")
	slow.end()
	if got := c.read(); got != `"2"` {
		t.Errorf("GET replies %s", got)
	}
}

// What a script has been given is there after a pause, also when it uses other libraries.
func TestArgumentsAfterAPause(t *testing.T) {
	s := startServer(t, nil)
	c, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	c.expect("FUNCTION LOAD \"#!lua name=twice\\nredis.export{double = function(n) return 2 * n end}\\nredis.register_function('twice_f', function() end)\"", `"twice"`)
	c.send(`EVAL "local n = redis.require('twice').double(ARGV[1]) ` + untilGo + `return {KEYS[1], ARGV[1], n}" 1 key 21`)
	other.untilContains("BUSY", "FUNCTION STATS", 1)
	other.expect(`EVAL "return {KEYS[1], ARGV[1]}" 1 another 1`, `["another" "1"]`)
	newWire(t, s.Dial()).do("SUBSCRIBE go")
	if got := c.read(); got != `["key" "21" 42]` {
		t.Errorf("the script replies %s", got)
	}
}

// Clients whose commands the loop has read together with a long script are served beside it, or are told that it is busy.
func TestCommandsReadTogetherWithALongScript(t *testing.T) {
	for _, tt := range []struct{ concurrent, want, end string }{{"yes", "1", "SUBSCRIBE go"}, {"no", "-BUSY ", "SCRIPT KILL"}} {
		t.Run("script-concurrency "+tt.concurrent, func(t *testing.T) {
			s := startServer(t, func(o *Options) {
				o.Addr = "127.0.0.1:0"
				o.Config["script-concurrency"], o.Config["busy-reply-threshold"] = tt.concurrent, "1"
			})
			var clients []*wire
			for range 20 {
				c := newWire(t, dialNet(t, s.Addr()))
				c.expect("PING", "PONG")
				clients = append(clients, c)
			}
			held, release := make(chan struct{}), make(chan struct{})
			go s.Do(func() { close(held); <-release }) // meanwhile the clients send
			<-held
			for i, c := range clients[1:] {
				if i == 4 {
					c.send(`EVAL "` + untilGo + `return 'done'" 0`)
				} else {
					c.send(fmt.Sprintf("RPUSH list%d x", i))
				}
			}
			close(release)
			served := 0
			for i, c := range clients[1:] {
				if i == 4 {
					continue
				}
				if got := c.read(); strings.HasPrefix(got, tt.want) {
					served++
				} else if got != "1" {
					t.Errorf("client %d: got %s, want %s", i, got, tt.want)
				}
				c.send("PING") // its order is kept
			}
			if served == 0 {
				t.Errorf("no client got %s", tt.want)
			}
			newWire(t, dialNet(t, s.Addr())).do(tt.end)
			if got := clients[5].read(); (got == `"done"`) != (tt.concurrent == "yes") {
				t.Errorf("the script replies %s", got)
			}
		})
	}
}

// The time in which a script is set aside is not its own, whatever else is set aside meanwhile.
func TestTimeOfScriptsThatAreSetAside(t *testing.T) {
	s := startServer(t, nil)
	first, second := startSlow(t, s, "", "return 1"), newWire(t, s.Dial())
	second.send(`EVAL "redis.call('SET', 'mine', 1) ` + untilGo + `return 2" 0`)
	c := newWire(t, s.Dial())
	c.do("DEBUG SLEEP 0.3")
	first.end()
	second.read()
	var usec int64
	_, row, _ := strings.Cut(c.do("INFO commandstats"), "cmdstat_eval:calls=2,usec=")
	if _, err := fmt.Sscan(row, &usec); err != nil || usec <= 0 || usec > 3600e6 {
		t.Errorf("two scripts took %d us, %v, by %s", usec, err, row)
	}
}

// TestSlowScriptsAreTriedOnce: slow scripts run one after the other. While one of them runs, those that wait are not begun again
// and again.
func TestSlowScriptsAreTriedOnce(t *testing.T) {
	s := startServer(t, nil)
	const slow = `EVAL "local t = os.clock() repeat until os.clock() > t + 0.02 return 1" 0`
	c := newWire(t, s.Dial())
	for range 5 { // now it is known to be slow
		c.expect(slow, "1")
	}
	var all []*wire
	for range 10 {
		w := newWire(t, s.Dial())
		w.send(slow)
		all = append(all, w)
	}
	for _, w := range all {
		if got := w.read(); got != "1" {
			t.Error(got)
		}
	}
	s.Do(func() {
		if n := s.stats.WaitedForScript; n > 10 {
			t.Errorf("10 scripts have waited %d times", n)
		}
	})
}

// A slow script waits for another, CLIENT UNPAUSE tries it once more, and then it has waited for too long.
func TestSlowScriptThatWaitsIsRefusedOnce(t *testing.T) {
	s := withConfig(t, map[string]string{"busy-reply-threshold": "3600000"})
	const known = `EVAL "local n = 0 for i = 1, 1e6 do n = n + i end return 1" 0`
	c, waiting := newWire(t, s.Dial()), newWire(t, s.Dial())
	for range 5 {
		c.expect(known, "1")
	}
	c.send(`EVAL "` + untilGo + `return 2" 0`)
	other := newWire(t, s.Dial())
	for apart := false; !apart; {
		s.Do(func() { apart = s.ks.HasSuspended() })
	}
	waiting.send(known)
	other.untilContains("blocked_clients:1", "INFO clients", 1)
	other.expect("CLIENT PAUSE 10000 WRITE", "OK")
	other.expect("CLIENT UNPAUSE", "OK")
	skipTime(s, 2*time.Hour)
	if got := waiting.read(); !strings.HasPrefix(got, "-BUSY") {
		t.Errorf("the script that waits replies %s", got)
	}
	other.do("SUBSCRIBE go")
	c.read()
	waiting.expect("PING", "PONG")
	s.Do(func() {
		if s.defects.panics > 0 {
			t.Error("an internal error")
		}
	})
}

// Others are served while a script is inside a library call, which may take as long as any loop.
func TestOthersAreServedDuringALibraryCall(t *testing.T) {
	s := withConfig(t, map[string]string{"busy-reply-threshold": "1"})
	slow, c := newWire(t, s.Dial()), newWire(t, s.Dial())
	const find = `string.find(string.rep('a', 20) .. string.rep('a', %d), string.rep('a?', %d) .. 'b')`
	slow.send(`EVAL "return ` + fmt.Sprintf(find, 100_000, 5000) + `" 0`) // some years
	c.untilContains("BUSY", "FUNCTION STATS", 1)
	for i := range 50 {
		c.expect("INCR free", fmt.Sprint(i+1))
		short := `string.find('aab', '(a?)b'), cjson.encode(cjson.decode('[1,{}]')), tostring(` + fmt.Sprintf(find, 1, 2) + `)`
		c.expect(`EVAL "return {`+short+`}" 0`, `[2 "[1,{}]" "nil"]`)
	}
	c.expect("SCRIPT KILL", "OK")
	if got := slow.read(); !strings.Contains(got, "killed") {
		t.Errorf("the script's client got %s", got)
	}
}

// Others are served while a script's long reply is written, and messages for its client do not come into the middle of it.
func TestMessagesDuringTheReplyOfAScript(t *testing.T) {
	s := startServer(t, nil)
	long, c := newWire(t, s.Dial()), newWire(t, s.Dial())
	long.do("HELLO 3")
	long.do("SUBSCRIBE news")
	long.send(`EVAL "local t = {} for i = 1, 3e5 do t[i] = i end return t" 0`)
	ended := make(chan string)
	go func() {
		got, _ := long.next()
		for strings.HasPrefix(got, ">") {
			got, _ = long.next()
		}
		ended <- got
	}()
	sent := 0
	for {
		select {
		case got := <-ended:
			if words := strings.Fields(got); len(words) != 300_000 || words[0] != "[1" || words[299_999] != "300000]" {
				t.Errorf("the reply has %d elements: %.60s", len(words), got)
			}
			t.Log(sent, "messages")
			return
		default:
			c.expect("PUBLISH news x", "1")
			sent++
		}
	}
}
