package server

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/tests/testutil/testtier"
)

const liveFunctions = `#!lua name=views
local function view(name, callback) redis.register_function{function_name = name, flags = {'no-writes'}, callback = callback} end
view('get', function(keys) return redis.call('GET', keys[1]) end)
view('call', function(keys, args) return redis.call(unpack(args)) end)
view('echo', function(keys, args) return {keys, args} end)
view('many', function(keys, args) for i = 1, tonumber(args[1]) do redis.call('EXISTS', 'k' .. i) end return 1 end)
view('spin', function(keys) while redis.call('EXISTS', keys[1]) == 0 do end return 'done' end)
view('big', function(keys, args) return string.rep(args[1], tonumber(args[2])) end)
view('list', function(keys, args) local l = {} for i = 1, tonumber(args[1]) do l[i] = i % 10 end return l end)
view('types', function() return {true, {double = 1.5}, {map = {a = 1}}, {ok = 'fine'}, {err = 'NO way'}, '\255', '"\1é', false} end)
redis.register_function('set', function(keys, args) return redis.call('SET', keys[1], args[1]) end)`

func loadLiveFunctions(w *wire) *wire {
	w.t.Helper()
	w.sendArgs([]byte("FUNCTION"), []byte("LOAD"), []byte(liveFunctions))
	if got := w.read(); got != `"views"` {
		w.t.Fatal(got)
	}
	return w
}

// startLive returns a server with the functions, a client for commands, and one for subscriptions.
func startLive(t *testing.T, config map[string]string) (s *Server, w, sub *wire) {
	s = withConfig(t, config)
	return s, loadLiveFunctions(newWire(t, s.Dial())), newWire(t, s.Dial())
}

// watch subscribes to a query.
func (w *wire) watch(query string) *wire {
	w.t.Helper()
	w.replies(`SUBSCRIBE '__live__:`+query+`'`, `^>?\["subscribe"`)
	return w
}

func (w *wire) replies(line, pattern string) {
	w.t.Helper()
	if got := w.do(line); !regexp.MustCompile(pattern).MatchString(got) {
		w.t.Fatalf("%s: got %.900s, want %s", line, got, pattern)
	}
}

var liveHash = regexp.MustCompile(`,"hash":"[0-9a-f]{32}"}$`)

// message returns the next message, without its hash.
func (w *wire) message() string {
	w.t.Helper()
	v, err := reply.Read(w.r)
	if err != nil || len(v.Elems) != 3 || !liveHash.MatchString(v.Elems[2].Text) {
		w.t.Fatalf("got %.300s and %v, want a message", oneLine(v), err)
	}
	return liveHash.ReplaceAllString(v.Elems[2].Text, "}")
}

// gets expects a message that begins with want.
func (w *wire) gets(want string) {
	w.t.Helper()
	if got := w.message(); !strings.HasPrefix(got, want) {
		w.t.Fatalf("got %.300s, want %s", got, want)
	}
}

func (w *wire) stat(name string) int64 {
	return reply.ParseInfo(strings.ReplaceAll(w.do("INFO stats"), `\r\n`, "\r\n")).Int(name)
}

// settle returns when no live query is about to run.
func (s *Server) settle() {
	for stale := true; stale; {
		s.Do(func() { stale = s.live.Deadline() < s.env.Nanotime()+int64(100*time.Millisecond) })
	}
}

func TestLiveQueriesShareRuns(t *testing.T) {
	s, w, a := startLive(t, nil)
	b := newWire(t, s.Dial())
	b.do("HELLO 3")
	a.watch(`["get",["k"]]`).gets(`{"value":null}`)
	b.watch(`{k}[ "get", ["\u006b"], [] ]`).gets(`{"value":null}`)
	w.do("CONFIG RESETSTAT")
	w.do("SET other 1")
	w.do("SET k 1")
	a.gets(`{"value":"1"}`)
	b.gets(`{"value":"1"}`)
	w.do("SET k 1")
	s.settle()
	a.silent(w)
	w.replies("INFO stats", `live_queries:1\\r\\nlive_subscriptions:2.*live_runs:2\\r.*live_messages:2\\r`)
	w.replies("PUBSUB LIVE", `^\[\["function" "get" "keys" \["k"\] .* "subscribers" 2 .* "keys_read" 1 .* "error" \(nil\)\]\]$`)

	a.watch(`["get",["k"]]`).gets(`{"value":"1"}`) // a repeat starts again
	b.replies("SELECT 1", "OK")
	b.watch(`["get",["k"]]`).gets(`{"value":null}`)
	a.replies("RESET", "RESET")
	w.do("CLIENT KILL TYPE pubsub")
	w.replies("INFO stats", `live_queries:0\\r\\nlive_subscriptions:0\\r.*live_memory_bytes:0\\r`)
	s.Do(func() {
		if s.ks.OnChange != nil {
			t.Error("writes are still observed")
		}
	})
	a.watch(`["get",["k"]]`).gets(`{"value":"1"}`)
}

func TestLiveValues(t *testing.T) {
	_, w, sub := startLive(t, nil)
	sub.watch(`["types"]`).gets(`{"value":[1,"1.5",["a",1],"fine",{"error":"NO way"},{"base64":"/w=="},"\"\u0001é",null]}`)
	sub.watch(`["echo",[{"base64":"/wA="}],[12345678901234567890,1.50,"\ud83d\ude00"]]`).
		gets(`{"value":[[{"base64":"/wA="}],["12345678901234567890","1.50","😀"]]}`)
	w.do("SET n 9007199254740993")
	sub.watch(`["call",[],["GET","n"]]`).gets(`{"value":"9007199254740993"}`)
	sub.watch(`["lb_top",["lb:{chess}","lb:{chess}:info"],["10"]]`).gets(`{"value":[0]}`)
}

func TestLiveRefusals(t *testing.T) {
	_, w, sub := startLive(t, map[string]string{"live-max-keys": "2", "live-max-queries": "9",
		"live-max-runtime": "10000", "live-cpu-percent": "100"})
	for query, want := range map[string]string{
		`["get"`: "invalid JSON", `["get"] x`: "invalid JSON", `[]`: "expected", `[1]`: "expected", `["get","k"]`: "expected",
		`{"function":"get"}`: "expected", `["get",[],[],[]]`: "expected", `["get",[null]]`: "must be a string",
		`["get",[{"base64":"!"}]]`: "must be a string", `["get",["\ud800"]]`: "Unicode", "[\"\xff\"]": "Unicode",
		`["get",["a","b","c"]]`: "live-max-keys",
	} {
		sub.replies(`SUBSCRIBE plain '__live__:`+query+`'`, "^-ERR .*"+want)
	}
	w.replies("PUBSUB CHANNELS", `^\[\]$`)
	sub.watch(`["set",["k"],["v"]]`).gets(`{"error":"ERR Can not execute a script with write flag using *_ro command."}`)
	sub.watch(`["call",[],["DBSIZE"]]`).gets(`{"error":"ERR a live query may not read all keys`)
	sub.watch(`["many",[],[2]]`).gets(`{"value":1}`)
	sub.watch(`["many",[],[300]]`).gets(`{"error":"ERR a live query may use at most 2 keys`)
	sub.watch(`["big",[],["\u0001",1000000]]`).gets(`{"error":"ERR the reply of a live query may have at most 4194304 bytes`)
	w.do("CONFIG SET live-max-runtime 20")
	sub.watch(`["spin",["go"]]`).gets(`{"error":"ERR Script exceeded live-max-runtime`)
	w.do("SET go 1")
	sub.gets(`{"value":"done"}`)
	w.do("CONFIG SET live-max-runtime 10000")
	sub.watch(`["big",[],["x",20000000]]`).gets(`{"error":"ERR the reply of a live query may have at most 4194304 bytes`)
	sub.watch(`["later"]`).gets(`{"error":"ERR Function not found"}`)
	w.do(`FUNCTION LOAD "#!lua name=l\nredis.register_function{function_name='later', flags={'no-writes'}, callback=function() return 7 end}"`)
	sub.gets(`{"value":7}`)
	sub.replies(`SUBSCRIBE '__live__:["get",["a"]]' '__live__:["get",["b"]]'`, "^-ERR too many live queries")
	w.do("CONFIG SET live-max-memory 100kb")
	sub.watch(`["big",[],["x",200000]]`).gets(`{"error":"OOM live queries have reached live-max-memory"}`)
	w.do("CONFIG SET live-max-memory 1mb")
	sub.gets(`{"value":"xxx`)
}

func TestLiveChannelsAndOrdinaryOnes(t *testing.T) {
	s, w, sub := startLive(t, nil)
	all := newWire(t, s.Dial())
	all.do("PSUBSCRIBE *")
	sub.watch(`["get",["k"]]`).gets(`{"value":null}`)
	w.replies(`PUBLISH '__live__:["get",["k"]]' forged`, "^-ERR only the server")
	w.replies(`SPUBLISH '__live__:["get",["k"]]' forged`, "^-ERR only the server")
	s.Do(func() {
		s.group.Deliver(&pubsub.Message{Channel: []byte(`__live__:["get",["k"]]`), Payload: []byte("from another node")})
	})
	sub.silent(w)
	all.silent(w)
	for _, name := range []string{"__live__:news", "__live__:{eu}:news"} {
		sub.do("SUBSCRIBE " + name)
		w.replies("PUBLISH "+name+" hello", "^2$")
		sub.read()
		all.read()
	}

	_, w, sub = startLive(t, map[string]string{"live-queries": "no"})
	sub.watch(`[1`)
	w.replies("PUBLISH __live__:[1 hello", "^1$")
}

func TestLivePermissions(t *testing.T) {
	s, w, sub := startLive(t, nil)
	w.do("SET secret 1")
	w.do("ACL SETUSER app on nopass ~app:* +@all")
	sub.do("HELLO 3")
	sub.watch(`["get",["secret"]]`).gets(`{"value":"1"}`)
	sub.do("AUTH app x")
	sub.gets(`{"error":"NOPERM`)
	sub.replies(`SUBSCRIBE '__live__:["get",["app:1"]]'`, "^-NOPERM")
	w.do("ACL SETUSER app ~secret &__live__:*")
	sub.gets(`{"value":"1"}`)

	newWire(t, s.Dial()).watch(`["get",["private"]]`).gets(`{"value":null}`)
	if got := sub.do("PUBSUB LIVE") + sub.do("PUBSUB CHANNELS"); strings.Contains(got, "private") || !strings.Contains(got, "secret") {
		t.Errorf("a restricted user sees %s", got)
	}
	w.do("ACL DELUSER app")
	sub.ended()
}

func TestLiveWaitsForCommit(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	w, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	w.sendArgs([]byte("FUNCTION"), []byte("LOAD"), []byte(liveFunctions))
	<-m.commits
	m.sync()
	w.read()
	a := newWire(t, s.Dial()).watch(`["get",["k"]]`)
	a.gets(`{"value":null}`)
	w.send("SET k v")
	<-m.commits
	b := newWire(t, s.Dial()).watch(`["get",["k"]]`)
	s.settle()
	a.silent(other)
	b.silent(other)
	m.sync()
	a.gets(`{"value":"v"}`)
	b.gets(`{"value":"v"}`)
}

func TestLiveDuringPreemptedScript(t *testing.T) {
	s, w, sub := startLive(t, nil)
	slow := startSlow(t, s, "redis.call('SET', 'held', 'half')", "redis.call('SET', 'held', 'whole')")
	held := newWire(t, s.Dial()).watch(`["get",["held"]]`)
	sub.watch(`["get",["free"]]`).gets(`{"value":null}`)
	w.do("SET free 1")
	sub.gets(`{"value":"1"}`)
	held.silent(w)
	slow.end()
	held.gets(`{"value":"whole"}`)
}

// Other clients are served while a query runs, and what they change meanwhile is not missed.
func TestLivePreemptedQuery(t *testing.T) {
	s, w, sub := startLive(t, map[string]string{"live-max-runtime": "20000", "live-cpu-percent": "100"})
	w.do("ACL SETUSER app on nopass ~* &* +@all")
	w.do(`FUNCTION LOAD "#!lua name=l\nredis.register_function{function_name='wait', flags={'no-writes'}, callback=function() ` +
		`local v = redis.pcall('GET', 'k') while redis.acl_check_cmd('PING') do end return v end}"`)
	sub.do("AUTH app x")
	sub.watch(`["wait"]`)
	w.untilContains("duration_ms", "FUNCTION STATS", 1)
	late := newWire(t, s.Dial())
	late.do("AUTH app x")
	late.watch(`["wait"]`)
	w.do("ACL SETUSER app -ping -get")
	sub.gets(`{"value":null}`)
	sub.gets(`{"error":"ERR ACL failure`)
	late.gets(`{"error":"ERR ACL failure`)
}

// A long reply is preempted while it is written.
func TestLiveLongReply(t *testing.T) {
	_, w, sub := startLive(t, map[string]string{"live-max-runtime": "20000"})
	sub.watch(`["list",[],[500000]]`)
	for w.stat("live_runs") == 0 {
	}
	sub.gets(`{"value":[1,2,3,`)
	w.replies("INFO clients", `connected_clients:2\\r`)
}

func TestLiveOnReplica(t *testing.T) {
	start := func() (*Server, *wire) {
		s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
		return s, loadLiveFunctions(newWire(t, s.Dial()))
	}
	primary, w := start()
	replica, r := start()
	w.do("SET k 1")
	sub := newWire(t, replica.Dial()).watch(`["get",["k"]]`)
	sub.gets(`{"value":null}`)
	r.replies("REPLICAOF "+strings.Replace(primary.Addr(), ":", " ", 1), "OK")
	sub.gets(`{"value":"1"}`)
	terms := newWire(t, replica.Dial()).watch(`["call",[],["TS.QUERYINDEX","color=red"]]`)
	terms.gets(`{"value":[]}`)
	w.do("TS.CREATE series LABELS color blue")
	w.do("TS.ALTER series LABELS color red")
	terms.gets(`{"value":["series"]}`)
	w.do("SET k 2")
	sub.gets(`{"value":"2"}`)
	w.do("FUNCTION FLUSH")
	sub.gets(`{"error":"ERR Function not found"}`)
}

func TestLiveTime(t *testing.T) {
	s, w, sub := startLive(t, nil)
	now := int64(4_000_000_000)
	advance := func(seconds int64) {
		now += seconds
		w.do(fmt.Sprint("DEBUG CLOCK ", now*1e6))
	}
	advance(0)
	w.do("DEBUG SET-ACTIVE-EXPIRE 0") // as on a replica, keys are only hidden
	w.do("SET k v EX 10")
	w.do("HSET h f v g w")
	w.do("HEXPIRE h 20 FIELDS 1 f")
	ttl := newWire(t, s.Dial()).watch(`["call",[],["TTL","k"]]`)
	ttl.gets(`{"value":10}`)
	clock := newWire(t, s.Dial()).watch(`["call",[],["TIME"]]`)
	clock.gets(`{"value":["4000000000"`)
	advance(3)
	ttl.gets(`{"value":7}`)
	clock.gets(`{"value":["4000000003"`)
	ttl.do("UNSUBSCRIBE")
	sub.watch(`["get",["k"]]`).gets(`{"value":"v"}`)
	w.do("SET k w KEEPTTL") // the clock is stopped
	sub.gets(`{"value":"w"}`)
	sub.watch(`["call",[],["HLEN","h"]]`).gets(`{"value":2}`)
	advance(8)
	sub.gets(`{"value":null}`)
	advance(10)
	sub.gets(`{"value":1}`)
}

func TestLiveEviction(t *testing.T) {
	_, w, sub := startLive(t, map[string]string{"maxmemory-policy": "allkeys-random"})
	w.do("SET k v")
	sub.watch(`["get",["k"]]`).gets(`{"value":"v"}`)
	w.do("CONFIG SET maxmemory 1")
	sub.gets(`{"value":null}`)
}

func TestLiveSlowSubscriber(t *testing.T) {
	testtier.Slow(t)
	s := startServer(t, func(o *Options) {
		o.Addr, o.Config["live-min-interval"], o.Config["live-cpu-percent"] = "127.0.0.1:0", "0", "100"
		o.Config["client-output-buffer-limit"] = "pubsub 1mb 0 0"
	})
	w, nc := loadLiveFunctions(newWire(t, s.Dial())), dialNet(t, s.Addr())
	nc.(*net.TCPConn).SetReadBuffer(64 << 10)
	sub := newWire(t, nc).watch(`["get",["k"]]`)
	sub.gets(`{"value":null}`)
	write := func(n int) {
		runs := w.stat("live_runs")
		w.do(fmt.Sprintf(`EVAL "redis.call('SET', 'k', string.rep('%d ', 100000))" 0`, n))
		for w.stat("live_runs") == runs {
		}
	}
	// A subscriber also counts as slow for a moment while an I/O thread has its output.
	n, sent := 0, w.stat("live_messages")
	for skipped := 0; skipped < 10 || w.stat("live_slow_subscribers") == 0; skipped++ {
		n++
		write(n)
		if now := w.stat("live_messages"); now != sent {
			sent, skipped = now, -1
		}
	}
	for range sent - 1 {
		sub.message()
	}
	sub.gets(fmt.Sprintf(`{"value":"%d %[1]d `, n))
}

func TestLiveOnFollower(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w, sub := c.dial(0), c.dial(1)
	w.until("OK", "SET k 1")
	loadLiveFunctions(w)
	c.change(func() { c.nodes[1].behind = true })
	w.do("SET k 2")
	sub.do("READONLY")
	sub.send(`SUBSCRIBE '__live__:["get",["k"]]'`)
	sub.silent(w)
	c.change(func() { c.nodes[1].behind = false })
	sub.read()
	sub.gets(`{"value":"2"}`)
	c.cut(1, true)
	sub.ended()

	direct, relayed := c.dial(0).watch(`["get",["k"]]`), c.dial(2).watch(`["get",["k"]]`)
	direct.gets(`{"value":"2"}`)
	relayed.gets(`{"value":"2"}`)
	c.elect(2)
	direct.ended()
	relayed.ended()
}
