package monkey

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
)

// client is one user's connection after the other. It does not match replies to commands: it sends, waits a moment for any answer, and goes
// on. So it can block, subscribe, watch MONITOR or stand in a transaction like any other client.
type client struct {
	name   string
	login  string // its password
	spy    bool   // no reply may show a secret
	next   func() [][]string
	avoid  func(args []string) bool
	dice   dice
	report func(format string, args ...any)
	recent [][]string // the last commands, in a ring
	sent   int
}

const (
	remembered = 300                    // commands of each client that a finding shows
	patience   = 20 * time.Millisecond  // how long a client waits for an answer before it sends more
	silences   = 25                     // after so many in a row it connects anew
	writeLimit = 500 * time.Millisecond // for the system to take what is sent
)

// run connects and sends until ctx ends.
func (c *client) run(ctx context.Context, addr string) {
	for ctx.Err() == nil {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(patience):
			}
			continue
		}
		c.talk(ctx, conn)
	}
}

// talk uses one connection until it is closed, silent for long, or given up by chance.
func (c *client) talk(ctx context.Context, conn net.Conn) {
	heard, done := make(chan struct{}, 1), make(chan struct{})
	go func() { c.listen(conn, heard); close(done) }()
	defer func() { conn.Close(); <-done }()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	step := [][]string{{"AUTH", c.name, c.login}}
	if c.dice.one(3) {
		step = [][]string{{"HELLO", "3", "AUTH", c.name, c.login}}
	}
	wait := time.NewTimer(patience)
	for silent := 0; silent < silences; {
		if !c.send(conn, step) {
			return
		}
		wait.Reset(patience)
		select {
		case <-heard:
			silent = 0
		case <-wait.C:
			silent++
		case <-done:
			return
		}
		if c.dice.one(500) {
			return
		}
		step = step[:0]
		for range 1 + c.dice.IntN(8) {
			step = append(step, c.next()...)
		}
		step = slices.DeleteFunc(step, c.avoid)
		if c.dice.one(20) {
			step = append(step, []string{"AUTH", c.name, c.login}) // RESET and new rules have logged it out
		}
	}
}

func (c *client) send(conn net.Conn, step [][]string) bool {
	var out []byte
	for _, args := range step {
		out = respclient.AppendCommand(out, args...)
		if len(c.recent) < remembered {
			c.recent = append(c.recent, nil)
		}
		c.recent[c.sent%remembered] = args
		c.sent++
	}
	_ = conn.SetWriteDeadline(time.Now().Add(writeLimit))
	_, err := conn.Write(out)
	return err == nil
}

// listen reads replies and looks for what must not be in them.
func (c *client) listen(conn net.Conn, heard chan<- struct{}) {
	bad := [][]byte{[]byte("ERR internal error"), []byte(loginMark)}
	if c.spy {
		bad = append(bad, []byte(secret))
	}
	const overlap = 64 // a needle may come in two parts
	buf, kept := make([]byte, 64<<10), 0
	for {
		n, err := conn.Read(buf[kept:])
		if err != nil && err != io.EOF || n == 0 {
			return
		}
		for _, needle := range bad {
			if i := bytes.Index(buf[:kept+n], needle); i >= 0 {
				c.report("%s was shown %q: %q", c.name, needle, buf[max(0, i-200):min(kept+n, i+200)])
			}
		}
		end := kept + n
		kept = copy(buf, buf[max(0, end-overlap):end])
		select {
		case heard <- struct{}{}:
		default:
		}
	}
}

// history writes the last commands, the oldest first.
func (c *client) history(w io.Writer) {
	fmt.Fprintf(w, "\n== %s, %d commands sent\n", c.name, c.sent)
	for i := range c.recent {
		args := c.recent[(c.sent+i)%len(c.recent)]
		words := make([]string, len(args))
		for k, a := range args {
			if len(a) > 2000 {
				a = a[:2000] + "... " + strconv.Itoa(len(a)) + " bytes"
			}
			words[k] = strconv.Quote(a)
		}
		fmt.Fprintln(w, strings.Join(words, " "))
	}
}
