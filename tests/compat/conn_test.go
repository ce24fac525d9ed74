package compat

// Servers with a stopped clock, and replies with their types.

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
)

// epoch is the time of all recordings, 2080-01-01 in microseconds. A server's clock cannot be set back.
const epoch = 3471292800_000000

func start(t *testing.T, bin string, args ...string) *proctest.Node {
	return proctest.StartNode(t, bin, append(args, "--set", "enable-debug-command=yes")...)
}

// try returns the reply to a command with its type. It may be an error.
func try(c *proctest.Conn, line string) reply.Value {
	c.TB.Helper()
	c.Send(line)
	return c.Receive()
}

// stopClock stops the server's clock at a time after the epoch.
func stopClock(c *proctest.Conn, after time.Duration) {
	c.Do(fmt.Sprint("DEBUG CLOCK ", epoch+after.Microseconds()))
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
