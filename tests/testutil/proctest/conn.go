package proctest

import (
	"bufio"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A Conn is a test's connection to evald or Redis. A failure of the connection ends the test.
//
// A command is a line that is split as at a prompt, followed by arguments that are sent as they are.
type Conn struct {
	net.Conn
	Addr    string
	TB      testing.TB
	Timeout time.Duration // for each command

	in *bufio.Reader
}

// Dial connects to a server until the test ends.
func Dial(tb testing.TB, addr string) *Conn {
	tb.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	return NewConn(tb, addr, nc)
}

// DialWhenUp is Dial for a server that may not listen yet.
func DialWhenUp(tb testing.TB, addr string) *Conn {
	tb.Helper()
	var nc net.Conn
	network, address := respclient.Network(addr)
	Eventually(tb, func() (err error) {
		nc, err = net.Dial(network, address)
		return err
	})
	return NewConn(tb, addr, nc)
}

// NewConn takes over an open connection to addr, such as one with TLS, until the test ends.
func NewConn(tb testing.TB, addr string, nc net.Conn) *Conn {
	tb.Cleanup(func() { nc.Close() })
	return &Conn{Conn: nc, Addr: addr, TB: tb, Timeout: time.Minute, in: bufio.NewReader(nc)}
}

// DialClient is Dial for a caller that must outlive a failure of the connection. The client returns errors and has no timeout.
func DialClient(tb testing.TB, addr string) *respclient.Client {
	tb.Helper()
	return respclient.New(Dial(tb, addr).Conn)
}

func (c *Conn) check(err error) {
	if err != nil {
		c.TB.Helper()
		c.TB.Fatalf("%s: %v", c.Addr, err)
	}
}

// Send sends a command without waiting for its reply.
func (c *Conn) Send(line string, args ...string) {
	c.TB.Helper()
	words, err := reply.Words(line)
	c.check(err)
	c.check(c.SetWriteDeadline(time.Now().Add(c.Timeout)))
	_, err = c.Write(respclient.AppendCommand(nil, append(words, args...)...))
	c.check(err)
}

// Receive returns the next reply, which may be an error.
func (c *Conn) Receive() reply.Value {
	c.TB.Helper()
	c.check(c.SetReadDeadline(time.Now().Add(c.Timeout)))
	v, err := reply.Read(c.in)
	c.check(err)
	return v
}

// Try returns the reply to a command as Text does. It may be an error.
func (c *Conn) Try(line string, args ...string) string {
	c.TB.Helper()
	c.Send(line, args...)
	return Text(c.Receive())
}

// Do returns the reply to a command that must succeed.
func (c *Conn) Do(line string, args ...string) reply.Value {
	c.TB.Helper()
	c.Send(line, args...)
	v := c.Receive()
	if v.Kind == '-' {
		c.TB.Fatalf("%.200s %.100q: %s", line, args[:min(4, len(args))], v.Text)
	}
	return v
}

// Want compares the result of Try with a text in which ... stands for anything.
func (c *Conn) Want(want, line string, args ...string) {
	c.TB.Helper()
	if got := c.Try(line, args...); !Matches(got, want) {
		c.TB.Errorf("%.200s %.100q\n got %.400s\nwant %.400s", line, args[:min(4, len(args))], got, want)
	}
}

// Info returns a field of INFO ALL, or "".
func (c *Conn) Info(field string) string {
	c.TB.Helper()
	_, rest, _ := strings.Cut(c.Do("INFO ALL").Text, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// Number returns a numeric field of INFO ALL.
func (c *Conn) Number(field string) float64 {
	c.TB.Helper()
	n, err := strconv.ParseFloat(c.Info(field), 64)
	if err != nil {
		c.TB.Fatalf("INFO field %s: %v", field, err)
	}
	return n
}

// Text prints a reply on one line: an aggregate as [a b], a null as nil, and an error as its text.
func Text(v reply.Value) string {
	switch {
	case v.IsNull():
		return "nil"
	case !v.IsAggregate():
		return v.Text
	}
	list := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		list[i] = Text(e)
	}
	return fmt.Sprint(list)
}

// Matches reports whether got equals want, in which ... stands for anything.
func Matches(got, want string) bool {
	if !strings.Contains(want, "...") {
		return got == want
	}
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, ".*") + "$").MatchString(got)
}
