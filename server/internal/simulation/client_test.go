package simulation

// A client that knows nothing of clusters, and connects to any node.

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
)

// hangTime is how long a client waits before it reports that the server neither answers nor closes. It exceeds the time of all faults.
const hangTime = 60 * time.Second

type client struct {
	*world
	*rand.Rand
	name     string
	portable bool // no planned failover may close it
	ids      int
	callIDs  int // of pushWithCallID

	conn     *endpoint // nil: not connected
	node     int
	replies  *bufio.Reader
	patience time.Duration // after which it gives up and closes
	trickles bool          // it pauses between the commands of a pipeline
}

func (w *world) newClient(name string, seed uint64) *client {
	return &client{world: w, Rand: rand.New(rand.NewPCG(w.seed, seed)), name: name, patience: hangTime}
}

func words(line string) []string { return strings.Fields(line) }

// newID returns a text that no other call returns.
func (c *client) newID() string {
	c.ids++
	return fmt.Sprintf("%s-%d", c.name, c.ids)
}

func (c *client) connectTo(i int) bool {
	if c.conn = c.dial(i); c.conn == nil {
		return false
	}
	c.node, c.replies = i, bufio.NewReader(c.conn)
	c.logf(c.name, "connects to node %d from %v", i, c.conn.local)
	return true
}

// connect makes sure that there is a connection, and reports whether it is new. Some connections give up early, or send slowly.
func (c *client) connect() (fresh bool) {
	if c.conn != nil {
		return false
	}
	for !c.connectTo(c.IntN(machines)) {
		sleep(20 * time.Millisecond)
	}
	if c.patience, c.trickles = hangTime, c.IntN(3) == 0; !c.calm && c.IntN(3) == 0 {
		c.patience = about(c.Rand, pick(c.Rand, 50*time.Millisecond, 300*time.Millisecond, 3*time.Second))
	}
	return true
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// send writes all commands before any reply is read. A failure shows when the replies are read.
func (c *client) send(commands ...[]string) {
	var out []byte
	for i, command := range commands {
		c.logf(c.name, "sends %.40q", command)
		out = fmt.Appendf(out, "*%d\r\n", len(command))
		for _, arg := range command {
			out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(arg), arg)
		}
		if last := i == len(commands)-1; last || c.trickles {
			_ = c.conn.SetWriteDeadline(time.Now().Add(c.patience))
			if _, err := c.conn.Write(out); err != nil {
				c.timedOut(err)
				return
			}
			if out = nil; !last {
				sleep(about(c.Rand, pick(c.Rand, time.Millisecond, 20*time.Millisecond, 700*time.Millisecond)))
			}
		}
	}
}

func (c *client) timedOut(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	if c.patience == hangTime {
		c.failf("%s has got neither a reply nor the end of its connection", c.name)
	}
	c.conn.Close()
	return true
}

// receive reads n replies. It returns fewer if the connection has ended, and then the outcome of the other commands is unknown.
func (c *client) receive(n int) (got []reply.Value) {
	var refusedAt []time.Time // when CLUSTERDOWN came. One long gap can be a stalled loop
	for range n {
		_ = c.conn.SetReadDeadline(time.Now().Add(c.patience))
		v, err := reply.Read(c.replies)
		if err != nil {
			if c.logf(c.name, "has lost its connection: %v", err); !c.timedOut(err) && c.calm && c.portable {
				c.failf("a planned failover has closed %s", c.name)
			}
			c.close()
			break
		}
		c.logf(c.name, "gets %.200s", shown{v})
		if got = append(got, v); c.calm && c.portable && refused(v) {
			c.failf("a planned failover has made %s get %s", c.name, v.Text)
		}
		if strings.HasPrefix(v.Text, "CLUSTERDOWN") && !c.trickles {
			refusedAt = append(refusedAt, time.Now())
		}
		const parkTime = 1900 * time.Millisecond
		if t := refusedAt; len(t) > 2 && t[len(t)-1].Sub(t[len(t)-2]) > parkTime && t[len(t)-2].Sub(t[len(t)-3]) > parkTime {
			c.failf("each command in the pipeline of %s waits for a leader again", c.name)
		}
	}
	return got
}

func (c *client) do(commands ...[]string) []reply.Value {
	c.send(commands...)
	return c.receive(len(commands))
}

// refused reports whether a reply says that the command has not run, for a reason of the server's own.
func refused(v reply.Value) bool {
	code, _, _ := strings.Cut(v.Text, " ")
	return v.Kind == '-' && slices.Contains([]string{"CLUSTERDOWN", "LOADING", "BUSY", "EXECABORT"}, code)
}

// An outcome is what a client knows of a command.
type outcome int

const (
	unknown outcome = iota
	ran
	notRun
)

// outcome returns that of command i. A reply must be a refusal, or of one of the given kinds.
func (c *client) outcome(got []reply.Value, i int, kinds string) outcome {
	switch {
	case i >= len(got):
		c.reach("unknown outcome")
		return unknown
	case refused(got[i]):
		c.reach("refusal")
		return notRun
	case !strings.ContainsRune(kinds, rune(got[i].Kind)):
		c.failf("reply %d to %s = %s, want one of the kinds %s", i, c.name, shown{got[i]}, kinds)
		return unknown
	}
	return ran
}

// shown formats a reply only if the history is printed.
type shown struct{ reply.Value }

func (s shown) String() string {
	if s.Null {
		return "null"
	}
	if !s.IsAggregate() {
		return fmt.Sprintf("%c%.200q", s.Kind, s.Text)
	}
	var parts []string
	for _, e := range s.Elems {
		parts = append(parts, shown{e}.String())
	}
	return "[" + strings.Join(parts, " ") + "]"
}
