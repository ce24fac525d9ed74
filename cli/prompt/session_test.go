package prompt

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// serve answers clients as a function says, for each connection a new one, and returns the address.
func serve(t *testing.T, newClient func() func(command string) string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				answer, in := newClient(), bufio.NewReader(conn)
				for {
					v, err := reply.Read(in)
					if err != nil {
						return
					}
					var words []string
					for _, e := range v.Elems {
						words = append(words, e.Text)
					}
					io.WriteString(conn, answer(strings.Join(words, " "))+"\r\n")
				}
			}()
		}
	}()
	return l.Addr().String()
}

func runAt(t *testing.T, addr string, o Options) string {
	t.Helper()
	var out bytes.Buffer
	o.Server = Server{Addr: addr, User: o.Server.User, Password: o.Server.Password, DB: o.Server.DB,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}}
	o.Out, o.Err, o.Between, o.After = &out, &out, "\n", "\n"
	if err := Run(context.Background(), o); err != nil {
		t.Fatalf("%v, after %s", err, &out)
	}
	return out.String()
}

// TestShardWithoutInfo: a user who may not run INFO follows MOVED among evald's shards, but not in a Redis Cluster.
func TestShardWithoutInfo(t *testing.T) {
	owner := serve(t, func() func(string) string { return func(string) string { return "+value" } })
	for hello, want := range map[string]string{"*2\r\n+shard\r\n:0": "value\n", "*2\r\n+mode\r\n+cluster": "MOVED 5 "} {
		first := serve(t, func() func(string) string {
			return func(command string) string {
				return cmp.Or(map[string]string{"HELLO": hello, "GET k": "-MOVED 5 " + owner}[command], "-NOPERM no permissions")
			}
		})
		if got := runAt(t, first, Options{Args: []string{"GET", "k"}}); !strings.HasPrefix(got, want) {
			t.Errorf("HELLO replies %q: got %q, want %q", hello, got, want)
		}
	}
}

// TestRedirections: -c goes where the nodes of a cluster send it, also to one that has the key only for those who ask.
func TestRedirections(t *testing.T) {
	var second string
	first := serve(t, func() func(string) string {
		asked := false
		return func(command string) string {
			defer func() { asked = command == "ASKING" }()
			switch {
			case command == "ASKING":
				return "+OK"
			case command == "GET moving" && asked:
				return "+on its way"
			case command == "GET lost":
				return "-MOVED 8 127.0.0.1:1"
			case command == "GET circle":
				return "-MOVED 7 " + second
			}
			return "-MOVED 5 " + second[strings.LastIndexByte(second, ':'):] // the same host
		}
	})
	second = serve(t, func() func(string) string {
		return func(command string) string {
			switch command {
			case "GET moving":
				return "-ASK 6 " + first
			case "GET circle":
				return "-MOVED 7 " + first
			}
			return "+value"
		}
	})
	for key, want := range map[string]string{"there": "value\n", "moving": "on its way\n", "circle": "MOVED 7 "} {
		if got := runAt(t, first, Options{Follow: true, Args: []string{"GET", key}}); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
	if got := runAt(t, first, Options{Args: []string{"GET", "there"}}); !strings.HasPrefix(got, "MOVED 5 :") {
		t.Errorf("without -c: %q", got)
	}
	got := runAt(t, first, Options{Follow: true, In: strings.NewReader("GET lost\nGET there\n")})
	if !strings.Contains(got, "cannot follow") || !strings.HasSuffix(got, "\nvalue\n") {
		t.Errorf("after a node that is lost: %q", got)
	}
	got = runAt(t, first, Options{Follow: true, In: strings.NewReader("GET there\nGET there\n")})
	if want := "-> Redirected to slot [5] located at " + second + "\nvalue\nvalue\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestNodeLost: if the node is gone to which a cluster has sent the client, the first one knows the way.
func TestNodeLost(t *testing.T) {
	addr := serve(t, func() func(string) string { return func(string) string { return "+value" } })
	var out bytes.Buffer
	c, err := newClient(t.Context(), Options{Follow: true, Terminal: &Terminal{}, Out: &out, After: "\n", Server: Server{Addr: addr,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}}})
	if err != nil {
		t.Fatal(err)
	}
	c.assistant = &assistant{guide: newGuide(), ctx: t.Context()}
	c.drop()
	c.Addr = "127.0.0.1:1"
	if !c.interact(t.Context(), []string{"GET", "k"}) || out.String() != "value\n" || c.promptText() != addr+"> " {
		t.Errorf("%s%q", c.promptText(), out.String())
	}
}

// TestNodesGetTheLogin: another node of a cluster gets the login that the first one got.
func TestNodesGetTheLogin(t *testing.T) {
	second := serve(t, func() func(string) string {
		in := false
		return func(command string) string {
			if command == "AUTH ann secret" {
				in = true
				return "+OK"
			}
			if !in {
				return "-NOAUTH"
			}
			return "+value"
		}
	})
	first := serve(t, func() func(string) string {
		return func(command string) string {
			if command == "AUTH ann secret" {
				return "+OK"
			}
			return "-MOVED 5 " + second
		}
	})
	o := Options{Follow: true, Server: Server{User: "ann", Password: "secret"}, Args: []string{"GET", "k"}}
	if got := runAt(t, first, o); got != "value\n" {
		t.Errorf("got %q", got)
	}
}

func TestHasSecret(t *testing.T) {
	for line, want := range map[string]bool{
		"auth x": true, "AUTH ann x": true, "2 auth x": true, `auth "x`: true, "auth": false,
		"hello 3 auth ann x": true, "hello 3": false, "acl setuser ann on >x": true, "ACL LIST": false,
		"config set requirepass x": true, "config set maxmemory 1 masterauth x": true, "config get requirepass": false,
		"config set cluster-secret x": true, "config set tls-key-file-pass x": true, "config set maxmemory 1": false,
		"migrate h 1 k 0 1 AUTH2 ann x": true, "migrate h 1 k 0 1 copy": false, "get auth": false, "set password x": false, "": false,
		"connect redis://ann:x@h": true, "connect h 1": false,
	} {
		if hasSecret(line) != want {
			t.Errorf("%q: %v", line, !want)
		}
	}
}

// TestHarmless: what others have written cannot command the terminal of whoever reads it.
func TestHarmless(t *testing.T) {
	addr := serve(t, func() func(string) string {
		return func(command string) string {
			return map[string]string{
				"GET status": "+\x1b]0;x\x07", "GET error": "-ERR \x1b[2J", "GET value": "$6\r\n\x1b[2Jé",
				"GET verbatim": "=8\r\ntxt:\x1b[2J", "INFO": "$4\r\n\x1b[2J", "FCALL cache_abandon 0": "+\x1b[2J",
			}[command]
		}
	})
	for _, command := range []string{"GET status", "GET error", "GET value", "GET verbatim", "INFO", "FCALL cache_abandon 0"} {
		got := runAt(t, addr, Options{OutTerminal: true, Args: strings.Fields(command)})
		if got == "" || strings.ContainsAny(got, "\x1b\x07") {
			t.Errorf("%s: %q", command, got)
		}
	}

	// Whoever loads a function writes its header.
	a := &assistant{guide: newGuide()}
	a.functions = map[string]scripts.Pattern{"f": {Name: "f", Purpose: "\x1b[2J", Args: []scripts.Param{{Name: "a\x1b[2J"}},
		Reply: scripts.Reply{Nil: "always"}}}
	a.commands = map[string]*doc{"fcall": {name: "FCALL"}}
	var out bytes.Buffer
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	c, err := newClient(t.Context(), Options{Out: &out, Server: Server{Addr: addr, Dial: dial}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	c.assistant = a
	c.local(t.Context(), []string{"help", "f"})
	if got := out.String(); !strings.Contains(got, `a\x1b[2J`) || strings.Contains(got, "\x1b") {
		t.Errorf("help shows a function's header as %q, want escapes", got)
	}
}

// TestRedirectToIPv6: Redis and evald write an IPv6 host without brackets, which cannot be dialed as it is.
func TestRedirectToIPv6(t *testing.T) {
	owner := serve(t, func() func(string) string { return func(string) string { return "+value" } })
	for _, redirect := range []string{"-MOVED 5 ::1:7001", "-ASK 5 ::1:7001", "-MOVED 5 [::1]:7001", "-MOVED 5 :7001"} {
		first := serve(t, func() func(string) string { return func(string) string { return redirect } })
		listeners := map[string]string{"[::1]:7000": first, "[::1]:7001": owner} // so that the test needs no IPv6 interface
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if listeners[addr] == "" {
				return nil, &net.AddrError{Err: "no such node", Addr: addr}
			}
			return new(net.Dialer).DialContext(ctx, "tcp", listeners[addr])
		}
		var out bytes.Buffer
		err := Run(t.Context(), Options{Server: Server{Addr: "[::1]:7000", Dial: dial}, Follow: true, Args: []string{"GET", "k"},
			Out: &out, Err: &out, After: "\n"})
		if err != nil || out.String() != "value\n" {
			t.Errorf("after %q: got %q, %v, want the owner's value", redirect, &out, err)
		}
	}
}

// lateConn is the connection of a process that loses the CPU right after it sets its first read deadline.
type lateConn struct {
	*net.TCPConn
	stalled bool
}

func (c *lateConn) SetReadDeadline(at time.Time) error {
	if !c.stalled {
		c.stalled, at = true, time.Unix(1, 0)
	}
	return c.TCPConn.SetReadDeadline(at)
}

func TestAliveAfterAStall(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn := &lateConn{TCPConn: proctest.Dial(t, l.Addr().String()).Conn.(*net.TCPConn)}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	messages := 0
	s := &session{conn: conn, in: bufio.NewReader(conn), pushed: func(reply.Value) { messages++ }}
	check := func(event string, want bool) {
		t.Helper()
		testwait.For(t, event, func() bool { return tcpconn.Readable(conn) })
		conn.stalled = false
		if got := s.alive(); got != want || messages != 1 {
			t.Errorf("after %s: alive = %v with %d messages, want %v with 1", event, got, messages, want)
		}
	}
	io.WriteString(server, ">1\r\n+news\r\n")
	check("a message", true)
	server.Close()
	check("the end of the connection", false)
}
