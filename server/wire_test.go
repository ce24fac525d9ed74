package server

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testwait"
)

// await polls a condition on the event loop.
func (s *Server) await(t testing.TB, what string, done func() bool) {
	t.Helper()
	testwait.For(t, what, func() (ok bool) {
		s.Do(func() { ok = done() })
		return ok
	})
}

var testThreads = flag.String("io-threads", "", "that parameter for the servers of testConfig")

// testConfig is the configuration of most servers in this package.
func testConfig() map[string]string {
	config := map[string]string{"enable-debug-command": "yes"}
	if *testThreads != "" {
		config["io-threads"] = *testThreads
	}
	return config
}

// startServer runs a server in this process until the test ends.
func startServer(t testing.TB, change func(o *Options)) *Server {
	t.Helper()
	o := Options{Addr: "none", Dir: t.TempDir(), Config: testConfig()}
	if change != nil {
		change(&o)
	}
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// wire is a test's connection. Commands are lines, and so are replies.
type wire struct {
	t    testing.TB
	conn net.Conn
	r    *bufio.Reader
	line string // what errors begin with
}

func newWire(t testing.TB, nc net.Conn) *wire {
	t.Helper()
	nc.SetDeadline(time.Now().Add(testwait.Timeout))
	t.Cleanup(func() { nc.Close() })
	return &wire{t: t, conn: nc, r: bufio.NewReader(nc)}
}

func dialNet(t *testing.T, addr string) net.Conn {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return nc
}

// send sends a command given as one line.
func (w *wire) send(line string) {
	w.t.Helper()
	words, ok := quote.Split(nil, []byte(line))
	if !ok {
		w.t.Fatalf("bad line %q", line)
	}
	w.sendArgs(words...)
}

func (w *wire) sendArgs(args ...[]byte) {
	w.t.Helper()
	buf := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		buf = fmt.Appendf(buf, "$%d\r\n%s\r\n", len(a), a)
	}
	w.conn.SetWriteDeadline(time.Now().Add(testwait.Timeout))
	if _, err := w.conn.Write(buf); err != nil {
		w.t.Fatalf("send: %v", err)
	}
}

// do sends a command and returns its reply.
func (w *wire) do(line string) string {
	w.t.Helper()
	w.send(line)
	return w.read()
}

// read reads one reply.
func (w *wire) read() string {
	w.t.Helper()
	s, err := w.next()
	if err != nil {
		w.t.Fatalf("%sread: %v", w.line, err)
	}
	return s
}

func (w *wire) next() (string, error) {
	w.conn.SetReadDeadline(time.Now().Add(testwait.Timeout))
	v, err := reply.Read(w.r)
	return oneLine(v), err
}

// oneLine prints a reply: status as it is, -error, "string" quoted, integer, (nil), [list], {map}, ~[set], >[push].
func oneLine(v reply.Value) string {
	switch {
	case v.Null:
		return map[byte]string{'$': "(nil)", '*': "(nil array)"}[v.Kind]
	case v.IsAggregate():
		parts := make([]string, len(v.Elems))
		for i := range parts {
			parts[i] = oneLine(v.Elems[i])
		}
		around := map[byte][2]string{'*': {"[", "]"}, '%': {"{", "}"}, '~': {"~[", "]"}, '>': {">[", "]"}}[v.Kind]
		return around[0] + strings.Join(parts, " ") + around[1]
	}
	switch v.Kind {
	case '+', ':':
		return v.Text
	case '$':
		return strconv.Quote(v.Text)
	case '=':
		return "=" + strconv.Quote(v.Text)
	case '_':
		return "null"
	}
	return string(v.Kind) + v.Text
}

// awaitCommand returns when the latest command of the client with this id is the one given, or a script keeps the server busy.
func (w *wire) awaitCommand(id, line string) {
	w.t.Helper()
	words := strings.Fields(strings.ToLower(line))
	for range testwait.Polls() {
		list := w.do("CLIENT LIST ID " + id)
		if strings.HasPrefix(list, "-BUSY ") {
			return
		}
		if strings.Contains(list, "cmd="+words[0]+" ") || len(words) > 1 && strings.Contains(list, "cmd="+words[0]+"|"+words[1]+" ") {
			return
		}
	}
	w.t.Fatalf("the server does not begin %q", line)
}
