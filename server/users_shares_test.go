package server

// The user app fills each limit that users share. The user quiet must not notice.

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

type tenants struct {
	app, quiet restClient
	admin      *wire
	booked     int
}

func startTenants(t *testing.T, config map[string]string) *tenants {
	app, admin, _ := startREST(t, config)
	admin.steps("ACL SETUSER quiet on >pw ~* &* +@all;" + loadCallIDs)
	quiet := newRESTClient(t, app.url[strings.LastIndexByte(app.url, ':')+1:]).as("quiet:pw")
	return &tenants{app: app, quiet: quiet, admin: admin}
}

// book adds an entry to the quiet user's ledger, and repeats all earlier calls. None may be refused or applied twice.
func (ts *tenants) book() {
	ts.quiet.t.Helper()
	ts.booked++
	for i := 1; i <= ts.booked; i++ {
		ts.quiet.starts(fmt.Sprintf("/fcall/inc@%d/1/ledger", i), "", fmt.Sprintf(`200 {"result":%d}`, i))
	}
}

func (ts *tenants) holds(pool string, n int, user string) {
	ts.quiet.t.Helper()
	ts.admin.untilContains(fmt.Sprintf("pool=%s,held=%d,name=%s", pool, n, user), "INFO shares", 1)
}

func TestCallIDsAreSharedFairly(t *testing.T) {
	const limit = 20_000
	ts := startTenants(t, map[string]string{"call-id-max-memory": fmt.Sprint(limit)})
	w, id := ts.admin, 0
	at := func(s int) { w.steps(fmt.Sprintf("DEBUG CLOCK %d000000", 4_000_000_000+s)) }
	flood := func(user string) (accepted int) {
		w.steps("ACL SETUSER " + user + " on nopass ~* +@all; AUTH " + user + " x")
		for id++; accepted < limit && !strings.Contains(w.do(fmt.Sprintf("FCALL inc@%d 1 n", id)), "NOCALLID"); id++ {
			accepted++
		}
		return accepted
	}
	at(0)
	ts.book()
	if flood("a@b"); w.infoNumber("call_ids_bytes") < limit {
		t.Error("a single user cannot fill the limit")
	}
	ts.book()
	at(14)
	flood("second")
	flood("third")
	ts.book()
	if n := w.infoNumber("call_ids_bytes"); n > 2*limit {
		t.Errorf("the ids take %d bytes", n)
	}
	w.steps("AUTH a@b x; FCALL inc@1 1 n -> 1; INFO stats -> call_ids_evicted:0; DEBUG RELOAD; INFO shares -> name=a@b")
	for s := 30; s < 300; s += 60 {
		if at(s); flood("a@b") != 0 {
			t.Errorf("after %d s, the busy user gets more room", s)
		}
		w.steps("FCALL inc@1 1 n -> 1")
		ts.book()
	}
	if at(315); flood("a@b") == 0 {
		t.Error("the busy user gets no room after its ids have expired")
	}
	if n := w.infoNumber("call_ids_bytes"); n > limit+200 {
		t.Errorf("the ids take %d bytes", n)
	}
	w.steps("DEBUG CHECK -> OK")
	at(700)
	w.untilContains("call_ids_bytes", "INFO shares", 0)
}

func TestLoweredLimitOfCallIDsSparesAQuietUser(t *testing.T) {
	w := startTenants(t, nil).admin
	w.steps("DEBUG CLOCK 4000000000000000")
	for id := range 1000 {
		w.do(fmt.Sprintf("FCALL inc@%d 1 n", id))
	}
	w.steps("DEBUG CLOCK 4000000016000000; AUTH quiet pw; MULTI; CONFIG SET call-id-max-memory 1000; FCALL inc@a 1 m; EXEC -> [OK 1]")
}

func TestRequestsAreSharedFairly(t *testing.T) {
	ts := startTenants(t, map[string]string{"rest-max-requests": "3"})
	uploading := ts.app.upload("/set/k", 10)
	ts.admin.untilContains("rest_requests_in_flight:1", "INFO stats", 1)
	blocked := ts.app.upload("/blpop/list/0", 0)
	ts.admin.untilContains("blocked_clients:1", "INFO clients", 1)
	for i := 2; i <= 3; i++ {
		ts.app.upload("/blpop/list/0", 0)
		ts.admin.untilContains(fmt.Sprint("blocked_clients:", i), "INFO clients", 1)
		ts.holds("rest_requests_in_flight", 3, "app")
		ts.app.starts("/ping", "", "429 ")
		ts.book()
	}
	wantResponse(t, uploading, `429 {"error":"ERR the request was not run: a shared limit`)
	wantResponse(t, blocked, `503 {"error":"UNCONFIRMED`)
	ts.admin.steps("INFO clients -> blocked_clients:2; INFO stats -> rest_requests_displaced:2")
}

func TestSubscriptionsAreSharedFairly(t *testing.T) {
	ts := startTenants(t, map[string]string{"rest-max-requests": "4"})
	var streams []func(string)
	for _, c := range []restClient{ts.app, ts.app, ts.app, ts.app, ts.quiet, ts.quiet} {
		streams = append(streams, c.events("/subscribe/c"))
		streams[len(streams)-1]("data: subscribe")
	}
	streams[0]("data: error,,TRYAGAIN")
	streams[1]("data: error,,TRYAGAIN")
	ts.app.starts("/subscribe/c", "", "429 ")
	ts.quiet.starts("/subscribe/c", "", "429 ") // their shares are equal now
	ts.holds("rest_subscriptions", 2, "quiet")
	ts.book()
	ts.admin.do("PUBLISH c news")
	for _, next := range streams[2:] {
		next("data: message,c,news")
	}
}

func TestHTTPMemoryIsSharedFairly(t *testing.T) {
	const limit, free = 1 << 20, 64 << 10
	ts := startTenants(t, map[string]string{"rest-max-memory": fmt.Sprint(limit)})
	for _, request := range [][2]string{{"/set/big", strings.Repeat("x", 300_000)}, {"/get/big", ""}} {
		stalled := ts.app.upload("/set/k", 2*limit)
		stalled.Write(make([]byte, limit+free))
		ts.admin.untilContains(fmt.Sprint("rest_memory:", limit), "INFO stats", 1)
		ts.quiet.starts(request[0], request[1], "200 ")
		wantResponse(t, stalled, "429 ")
		ts.book()
		ts.admin.untilContains("rest_memory:0", "INFO stats", 1)
	}
}

func TestHTTPConnectionsAreSharedFairly(t *testing.T) {
	ts := startTenants(t, map[string]string{"rest-max-requests": "2"})
	kept := ts.quiet.upload("/ping", 0)
	wantResponse(t, kept, "200 ")
	for range 20 {
		wantResponse(t, ts.app.as("wrong").upload("/set/k", 10), "401 ")
	}
	ts.book()
	for range 20 {
		wantResponse(t, ts.app.upload("/ping", 0), "200 ")
	}
	ts.book()
	io.WriteString(kept, "GET /ping?_token=quiet:pw HTTP/1.1\r\nHost: h\r\n\r\n")
	wantResponse(t, kept, "200 ")
}

func TestLiveQueriesAreSharedFairly(t *testing.T) {
	for limit, value := range map[string]string{"live-max-queries": "10", "live-max-memory": "50000"} {
		s := startServer(t, func(o *Options) { o.Config[limit] = value })
		admin, quiet := newWire(t, s.Dial()), newWire(t, s.Dial())
		admin.load("#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, " +
			"callback=function(k) return redis.call('GET', k[1]) end}")
		quiet.steps("ACL SETUSER quiet on nopass ~* &* +@all; AUTH quiet x")
		var streams []*wire
		for i := 0; ; i++ {
			w := newWire(t, s.Dial())
			if w.sendArgs([]byte("SUBSCRIBE"), fmt.Appendf(nil, `__live__:["f",["k%d"],[]]`, i)); strings.Contains(w.read(), limit) {
				break
			}
			w.message()
			streams = append(streams, w)
		}
		quiet.call("SUBSCRIBE", `__live__:["f",["mine"],[]]`)
		quiet.message()
		long := strings.Repeat("x", 5000)
		if admin.do("SET mine " + long); !strings.Contains(quiet.message(), long) {
			t.Errorf("%s: the quiet user's result cannot grow", limit)
		}
		if got := streams[0].read() + streams[0].read(); !strings.Contains(got, "TRYAGAIN") || !strings.Contains(got, "unsubscribe") {
			t.Errorf("%s: the oldest query ends with %s", limit, got)
		}
		admin.steps("INFO shares -> pool=live_queries,held=1,name=quiet; CLIENT KILL TYPE pubsub; INFO stats -> live_memory_bytes:0")
	}
}

func TestLiveQueriesLeaveRoomForWrites(t *testing.T) {
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		s := withConfig(t, map[string]string{"maxmemory-policy": policy})
		s.Do(func() { s.memory.startup = 0 }) // it includes the heap of earlier tests
		w := newWire(t, s.Dial())
		w.load("#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function() return 1 end}")
		sub := newWire(t, s.Dial())
		for i := range 100 {
			sub.call("SUBSCRIBE", fmt.Sprintf(`__live__:["f",[],["%010000d"]]`, i))
			sub.message()
		}
		go io.Copy(io.Discard, sub.conn)
		w.do("CONFIG SET maxmemory 2mb maxmemory-eviction-tenacity 100")
		w.until("OK", "SET k v")
		for i := 0; i < 100 && policy != "noeviction"; i++ {
			w.do(fmt.Sprintf("SETRANGE k%d 20000 x", i))
		}
		s.await(t, "room with "+policy, func() bool { return s.memory.used() <= 2<<20 && s.live.Len() > 0 })
	}
}

func TestCursorsAreSharedFairly(t *testing.T) {
	const open = "FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1"
	for limit, value := range map[string]string{"INDEX_CURSOR_LIMIT": "4", "CURSOR_MAX_MEMORY": "3000"} {
		w := newWire(t, startServer(t, nil).Dial())
		w.steps("FT.CREATE i SCHEMA n NUMERIC; HSET a n 1; HSET b n 2; FT.CONFIG SET " + limit + " " + value)
		w.untilContains(limit, open, 1)
		w.steps("ACL SETUSER quiet on nopass ~* +@all; AUTH quiet x;" + open + "; AUTH default x;" + open + " -> " + limit +
			"; INFO shares -> name=quiet")
	}
}
