package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A connected is a client on one transport.
type connected struct {
	client          *wire
	server, dialled *Server // the same, unless a follower proxies the client
}

func everyTransport() map[string]func(t *testing.T) connected {
	all := socketTransports(func(*Options) {})
	for name, connect := range socketTransports(withThreads) {
		all[name+" on a thread"] = connect
	}
	all["stream"] = func(t *testing.T) connected {
		s := startServer(t, nil)
		return connected{newWire(t, s.Dial()), s, s}
	}
	return all
}

func socketTransports(change func(*Options)) map[string]func(t *testing.T) connected {
	return map[string]func(t *testing.T) connected{
		"socket": func(t *testing.T) connected {
			s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0"; change(o) })
			return connected{newWire(t, dialNet(t, s.Addr())), s, s}
		},
		"TLS": func(t *testing.T) connected {
			ca := certtest.New(t)
			s, addr := startTLS(t, ca, change)
			return connected{dialTLS(t, addr, ca.Client("client")), s, s}
		},
		"proxied": func(t *testing.T) connected {
			c := newFakeCluster(t, 2, change)
			return connected{c.dial(1), c.running(0), c.running(1)}
		},
	}
}

func tcpOf(nc net.Conn) *net.TCPConn {
	if secure, ok := nc.(interface{ NetConn() net.Conn }); ok {
		nc = secure.NetConn()
	}
	tcp, _ := nc.(*net.TCPConn)
	return tcp
}

// However a transport ends, the client sees that, and the server forgets its session.
func TestEveryEndOfATransport(t *testing.T) {
	admin := func(c connected, line string) { newWire(c.client.t, c.server.Dial()).send(line) }
	for how, tt := range map[string]struct {
		end  func(c connected)
		last string // what the client still gets; "-": it has closed
	}{
		"close": {func(c connected) { c.client.conn.Close() }, "-"},
		"reset": {func(c connected) {
			if tcp := tcpOf(c.client.conn); tcp != nil {
				tcp.SetLinger(0)
				tcp.Close()
			}
			c.client.conn.Close()
		}, "-"},
		"close inside a command": {func(c connected) {
			io.WriteString(c.client.conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9\r\nhalf")
			c.client.conn.Close()
		}, "-"},
		"QUIT":           {func(c connected) { io.WriteString(c.client.conn, "QUIT\r\nSET k late\r\n") }, "+OK\r\n"},
		"protocol error": {func(c connected) { io.WriteString(c.client.conn, "*1\r\n!\r\n") }, "-ERR Protocol error: expected '$', got '!'\r\n"},
		"CLIENT KILL":    {func(c connected) { admin(c, "CLIENT KILL USER ann") }, ""},
		"deleted user":   {func(c connected) { admin(c, "ACL DELUSER ann") }, ""},
		"input limit": {func(c connected) {
			c.client.expect("CONFIG SET client-query-buffer-limit 1mb", "OK")
			go io.WriteString(c.client.conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000000\r\n"+strings.Repeat("x", 2<<20))
		}, ""},
		"shutdown": {func(c connected) { c.dialled.Close() }, ""},
	} {
		for name, connect := range everyTransport() {
			t.Run(how+"/"+name, func(t *testing.T) {
				c := connect(t)
				c.client.until("OK", "ACL SETUSER ann on >pw ~* &* +@all")
				c.dialled.await(t, "the user", func() bool { return c.dialled.acl.Users["ann"] != nil })
				for _, line := range []string{"HELLO 3 AUTH ann pw", "WATCH k", "CLIENT TRACKING ON", "SUBSCRIBE c"} {
					c.client.do(line)
				}
				if tt.end(c); tt.last != "-" {
					c.client.conn.SetReadDeadline(time.Now().Add(testwait.Timeout))
					if got, err := io.ReadAll(c.client.r); string(got) != tt.last || isTimeout(err) {
						t.Errorf("the client reads %q and %v, want %q and the end", got, err, tt.last)
					}
				}
				s := c.server
				if how == "shutdown" && s == c.dialled {
					return
				}
				s.await(t, "the session to end", func() bool { return len(s.watches.byKey)+s.hub.Len(pubsub.Channels)+s.tracked.count == 0 })
				testwait.For(t, "the relay to end", func() bool { return c.dialled.member.relays.Len() == 0 })
				newWire(t, s.Dial()).expect("EXISTS k", "0")
			})
		}
	}
}

func isTimeout(err error) bool {
	timeout, ok := err.(net.Error)
	return ok && timeout.Timeout()
}

// A relay's first words may arrive apart. A leader that steps down in between must not hand the client back as the default user.
func TestSteppingDownDuringAProxyHandshake(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "ACL SETUSER ann on >pw ~* &* +@all")
	nc, err := c.nodes[1].Dial(1)
	if err != nil {
		t.Fatal(err)
	}
	w, s := newWire(t, &proxy.Conn{Conn: nc}), c.running(0)
	w.send("PROXY 2 77 127.0.0.1:1 0")
	s.await(t, "the greeting", func() bool { return s.clients.byID[77] != nil })
	c.depose0()
	w.send(`CLIENT ann 0 2 name "" "" 127.0.0.1:2`)
	w.expect("CLIENT GETNAME", `"name"`)
}

// A proxied client that closes its sending side gets the replies of its whole pipeline, also if that ends with a protocol error.
func TestHalfClosedPipelineGetsItsReplies(t *testing.T) {
	const commands = 5000 // for several turns
	for i, end := range []string{"", "", "*x\r\n"} {
		c := newFakeCluster(t, 2, nil)
		c.dial(0).until("OK", "SET n 0")
		nc, err := c.nodes[1].Dial(1)
		if err != nil {
			t.Fatal(err)
		}
		relay, s := &proxy.Conn{Conn: nc}, c.running(0)
		w := newWire(t, relay)
		w.send("PROXY 2 77 127.0.0.1:1 0")
		w.send(`CLIENT default 0 2 name "" "" 127.0.0.1:2`)
		w.expect("PING", "PONG")
		var client *conn
		s.Do(func() {
			client = s.clients.byID[77]
			s.housekeeping.next = s.clock.Uptime + 3_600_000 // halfClosedTimeout must not depend on the machine
		})
		c.hold()
		if pipeline := strings.Repeat("INCR n\r\n", commands) + end; i == 0 {
			s.Do(func() { // through the relay, the end may arrive only after the last turn
				s.arrived(arrival{c: client, data: []byte(pipeline)})
				s.arrived(arrival{c: client})
			})
		} else {
			io.WriteString(relay, pipeline)
			relay.CloseWrite()
		}
		s.await(t, "the end of the input", func() bool { return client.inputDone || client.flags&closed != 0 })
		c.release()
		if got, _ := io.ReadAll(w.r); !strings.Contains(string(got), fmt.Sprint(":", commands, "\r\n")) {
			t.Errorf("with %q at the end, the client gets %d replies, want %d", end, strings.Count(string(got), "\n"), commands)
		}
	}
}
