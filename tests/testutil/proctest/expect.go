package proctest

// Further ways to send commands on a Conn and to check their replies. Only the test's goroutine may use those that end the test.

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Int returns the reply to a command that must reply with an integer.
func (c *Conn) Int(line string, args ...string) int {
	c.TB.Helper()
	n, err := strconv.Atoi(c.Do(line, args...).Text)
	if err != nil {
		c.TB.Fatalf("%.200s: %v", line, err)
	}
	return n
}

// Await repeats a command until Want would accept its reply.
func (c *Conn) Await(want, line string, args ...string) {
	c.TB.Helper()
	Eventually(c.TB, func() error {
		if got := c.Try(line, args...); !Matches(got, want) {
			return fmt.Errorf("%s: %.200s\n got %.400s\nwant %.400s", c.Addr, line, got, want)
		}
		return nil
	})
}

// Match returns an error unless a regular expression matches a part of the result of Try.
func (c *Conn) Match(pattern, line string, args ...string) error {
	c.TB.Helper()
	if got := c.Try(line, args...); !regexp.MustCompile(pattern).MatchString(got) {
		return fmt.Errorf("%s: %.200s: got %.900q, want %s", c.Addr, line, got, pattern)
	}
	return nil
}

// WantMatch is Want with a regular expression.
func (c *Conn) WantMatch(pattern, line string, args ...string) {
	c.TB.Helper()
	if err := c.Match(pattern, line, args...); err != nil {
		c.TB.Error(err)
	}
}

// AwaitMatch is Await with a regular expression.
func (c *Conn) AwaitMatch(pattern, line string, args ...string) {
	c.TB.Helper()
	Eventually(c.TB, func() error { return c.Match(pattern, line, args...) })
}

// WantNext is Want for a message, or for the reply to an earlier Send.
func (c *Conn) WantNext(want string) {
	c.TB.Helper()
	if got := Text(c.Receive()); !Matches(got, want) {
		c.TB.Errorf("%s: the next reply\n got %.400s\nwant %.400s", c.Addr, got, want)
	}
}

// SendAll sends commands in one write, without waiting for their replies.
func (c *Conn) SendAll(commands ...[]string) {
	c.TB.Helper()
	var request []byte
	for _, args := range commands {
		request = respclient.AppendCommand(request, args...)
	}
	c.check(c.SetWriteDeadline(time.Now().Add(c.Timeout)))
	_, err := c.Write(request)
	c.check(err)
}

// DoAll runs a pipeline of commands that must all succeed.
func (c *Conn) DoAll(commands ...[]string) {
	c.TB.Helper()
	c.SendAll(commands...)
	for _, args := range commands {
		if v := c.Receive(); v.Kind == '-' {
			c.TB.Fatalf("%.100q: %s", args[:min(4, len(args))], v.Text)
		}
	}
}

// Next is Receive for a connection that may fail: it returns the failure. Any goroutine may call it.
func (c *Conn) Next() (reply.Value, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.Timeout)); err != nil {
		return reply.Value{}, err
	}
	return reply.Read(c.in)
}

// Peek waits until a reply begins to arrive or the connection fails, and leaves both to Receive. Any goroutine may call it.
func (c *Conn) Peek(limit time.Duration) {
	_ = c.SetReadDeadline(time.Now().Add(limit))
	_, _ = c.in.Peek(1)
}
