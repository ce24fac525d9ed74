package compat

// Servers, and connections that show the types of replies.

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/wire/reply"
)

// epoch is the time of all recordings, 2080-01-01 in microseconds. A server's clock cannot be set back.
const epoch = 3471292800_000000

func start(t *testing.T, bin string, args ...string) *proctest.Process {
	return startAt(t, bin, "127.0.0.1:"+proctest.FreePort(t), args...)
}

func startAt(t *testing.T, bin, addr string, args ...string) *proctest.Process {
	p, err := proctest.RunAt(bin, addr, append(args, "--set", "enable-debug-command=yes")...)
	check(t, err)
	t.Cleanup(p.Kill)
	check(t, p.Ready(time.Minute))
	return p
}

type conn struct {
	t      *testing.T
	socket net.Conn
	in     *bufio.Reader
}

func dial(t *testing.T, addr string) conn {
	socket, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { socket.Close() })
	return conn{t, socket, bufio.NewReader(socket)}
}

// try sends a command, written as at a prompt. The reply may be an error.
func (c conn) try(line string) reply.Value {
	c.t.Helper()
	words, err := reply.Words(line)
	check(c.t, err)
	request := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	check(c.t, c.socket.SetDeadline(time.Now().Add(time.Minute)))
	_, err = c.socket.Write(request)
	check(c.t, err)
	v, err := reply.Read(c.in)
	check(c.t, err)
	return v
}

// do sends a command that must succeed.
func (c conn) do(line string) reply.Value {
	c.t.Helper()
	v := c.try(line)
	if v.Kind == '-' {
		c.t.Fatalf("%s: %s", line, v.Text)
	}
	return v
}

// stopClock stops the server's clock at a time after the epoch.
func (c conn) stopClock(after time.Duration) {
	c.do(fmt.Sprint("DEBUG CLOCK ", epoch+after.Microseconds()))
}

// text prints a reply on one line. Of an error it keeps only the code.
func text(v reply.Value) string {
	switch {
	case v.IsNull():
		return "nil"
	case v.IsAggregate():
		var elems []string
		for _, e := range v.Elems {
			elems = append(elems, text(e))
		}
		return "[" + strings.Join(elems, " ") + "]"
	case v.Kind == '-':
		code, _, _ := strings.Cut(v.Text, " ")
		return "-" + code
	case v.Kind == '$':
		return strconv.Quote(v.Text)
	}
	return v.Text
}
