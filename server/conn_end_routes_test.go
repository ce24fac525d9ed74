package server

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// restGroup returns a group of two, with an HTTP client for each node.
func restGroup(t *testing.T) (c *fakeCluster, nodes []restClient) {
	c = newFakeCluster(t, 2, func(o *Options) {
		o.Config["rest-port"], o.Config["rest-max-requests"], o.Config["shutdown-timeout"] = proctest.FreePort(t), fewRequests, "600"
		nodes = append(nodes, newRESTClient(t, o.Config["rest-port"]))
	})
	c.dial(0).until("OK", "ACL SETUSER app on >pw ~* &* +@all")
	for i := range nodes {
		s := c.running(i)
		s.await(t, "the user", func() bool { return s.acl.Users["app"] != nil })
		s.Do(func() { s.housekeeping.next = s.clock.Uptime + 3_600_000 }) // no timeout depends on the machine
	}
	return c, nodes
}

// raw sends a request on a connection of its own.
func (c restClient) raw(line string) *wire {
	w := newWire(c.t, dialNet(c.t, strings.TrimPrefix(c.url, "http://")))
	w.sendRequest(line)
	return w
}

func (w *wire) sendRequest(line string) {
	w.sendRaw(line + " HTTP/1.1\r\nHost: evald\r\nAuthorization: Bearer app:pw\r\n\r\n")
}

func (w *wire) expectResponse(method, want string) {
	w.t.Helper()
	if got := responseText(http.ReadResponse(w.r, &http.Request{Method: method})); !strings.HasPrefix(got, want) {
		w.t.Fatalf("response = %s, want %s", got, want)
	}
}

func TestHalfClosedRequests(t *testing.T) { halfCloseRequests(t, 0) }

// The follower must reach the leader within a second of real time.
func TestHalfClosedRequestsThroughAFollower(t *testing.T) {
	testtier.Slow(t)
	halfCloseRequests(t, 1)
}

func halfCloseRequests(t *testing.T, i int) {
	c, nodes := restGroup(t)
	node := nodes[i]
	for n := range 20 {
		w := node.raw("GET /incr/n")
		_ = tcpOf(w.conn).CloseWrite()
		w.expectResponse("GET", fmt.Sprintf(`200 {"result":%d}`, n+1))
	}
	w, s := node.raw("GET /blpop/list/0"), c.running(0)
	var blocked *conn
	s.await(t, "BLPOP", func() bool {
		if at := slices.IndexFunc(s.clients.all, func(c *conn) bool { return c.wait.reason == forKey }); at >= 0 {
			blocked = s.clients.all[at]
		}
		return blocked != nil
	})
	_ = tcpOf(w.conn).CloseWrite()
	w.expectResponse("GET", "503")
	s.await(t, "its end", func() bool { return blocked.flags&closed != 0 })
}

func TestHeadOfASubscription(t *testing.T) {
	c, admin, _ := startREST(t, nil)
	w := c.raw("HEAD /subscribe/news")
	w.expectResponse("HEAD", "200")
	w.sendRequest("GET /ping")
	w.expectResponse("GET", `200 {"result":"PONG"}`)
	admin.until(`["news" 0]`, "PUBSUB NUMSUB news")
}

func TestFollowerFinishesForwardedCommandsAtShutdown(t *testing.T) {
	c, nodes := restGroup(t)
	leader, follower := c.running(0), c.running(1)
	writer, idle, blocked, blockedRequest := c.dial(1), c.dial(1), c.dial(1), nodes[1].raw("GET /blpop/list/0")
	idle.expect("INCR i", "1")
	late := c.dial(1)
	late.expect("PING", "PONG")
	blocked.send("BLPOP list 0")
	c.hold()
	writer.send("INCR a")
	request := nodes[1].raw("GET /incr/b")
	leader.await(t, "the commands", func() bool { return leader.waits.count == 2 && len(leader.gate.held) == 2 })
	follower.stop("the test")
	idle.ended()
	blocked.ended()
	blockedRequest.expectResponse("GET", "503")
	late.send("INCR a")
	late.ended()
	follower.Do(func() {
		if why, addr := follower.unready(), follower.Addr(); !strings.Contains(why, "shutting down") || addr != "" {
			t.Errorf("the follower still invites clients: unready because of %q, listening on %q", why, addr)
		}
	})
	c.release()
	if got := writer.read(); got != "1" {
		t.Errorf("INCR = %s, want 1", got)
	}
	request.expectResponse("GET", `200 {"result":1}`)
	<-follower.ending.done
}

func TestClientThatDoesNotReadDelaysNoShutdown(t *testing.T) {
	c, _ := restGroup(t)
	w, follower := c.dial(1), c.running(1)
	c.dial(0).expect("SETRANGE big 999999 x", "1000000")
	w.send("MGET" + strings.Repeat(" big", 40))
	if _, err := w.r.ReadByte(); err != nil {
		t.Fatal(err)
	}
	follower.stop("the test")
	testwait.For(t, "the follower to end", func() bool { return !follower.Do(func() {}) })
}

func TestClosedPipelineRunsWholeThroughAFollower(t *testing.T) {
	c, nodes := restGroup(t)
	leader := c.running(0)
	leader.Do(leader.paused.freeze)
	body := `[["INCR","a"]` + strings.Repeat(`,["INCR","a"]`, 19) + "]"
	w := newWire(t, dialNet(t, strings.TrimPrefix(nodes[1].url, "http://")))
	w.sendRaw(fmt.Sprintf("POST /pipeline HTTP/1.1\r\nHost: evald\r\nAuthorization: Bearer app:pw\r\nContent-Length: %d\r\n\r\n%s",
		len(body), body))
	leader.await(t, "the pipeline", func() bool {
		return slices.ContainsFunc(leader.clients.all, func(c *conn) bool { return c.wait.reason == forCheckpoint })
	})
	_ = tcpOf(w.conn).CloseWrite()
	w.expectResponse("POST", `200 [{"error":"UNCONFIRMED`)
	leader.Do(leader.paused.thaw)
	c.dial(0).until(`"20"`, "GET a")
}

func TestLeaderStopsAnOverdueScriptAndHandsOver(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) { o.Config["shutdown-timeout"] = "0" })
	c.dial(0).until("OK", "SET a 0")
	script := startSlow(t, c.running(0), "redis.call('INCR', 'a')", "")
	script.s.stop("the test")
	<-script.s.ending.done
	c.dial(1).until("1", "INCR a")
}

func TestClientThatTakesOutputIsNotIdle(t *testing.T) {
	for name, connect := range everyTransport() {
		t.Run(name, func(t *testing.T) {
			const size = 48 << 20
			c := connect(t)
			s := c.server
			c.client.until(fmt.Sprint(size), fmt.Sprint("SETRANGE big ", size-1, " x"))
			c.client.send("GET big")
			var reader *conn
			s.await(t, "a full socket", func() bool {
				if at := slices.IndexFunc(s.clients.all, (*conn).awaitsRoom); at >= 0 {
					reader = s.clients.all[at]
					reader.active -= 7_200_000
				}
				return reader != nil
			})
			if _, err := io.CopyN(io.Discard, c.client.r, size*3/4); err != nil {
				t.Fatal(err)
			}
			s.Do(func() {
				s.config.Timeout = 3600
				if s.clients.cron(); reader.flags&closed != 0 {
					t.Error("the client was closed while it was reading")
				}
				if s.clients.endIfIdle(reader, 7_200_000); reader.flags&(closed|dirtyOut) == 0 {
					t.Error("a client that has stopped reading stays")
				}
			})
		})
	}
}
