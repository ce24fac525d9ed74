package corpus

// This file runs commands on a server.

import (
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Remote runs commands on a server. Each client has a connection of its own. One more connection, control,
// asks the server for the state of a client.
type Remote struct {
	Dial func() (net.Conn, error)
	// Control, if set, replaces Dial for the control connection.
	Control func() (net.Conn, error)
	RESP3   bool
	// Clock means that the server is an evald whose clock moves only by Advance. Otherwise Advance waits.
	Clock bool

	now     int64 // us since 1970, with Clock
	control *remote
	clients map[string]*remote
}

// TCP returns a Dial for the server at addr.
func TCP(addr string) func() (net.Conn, error) {
	return func() (net.Conn, error) { return net.Dial("tcp", addr) }
}

// Defaults are the settings that a file may change, with their values before it.
func Defaults() [][]string {
	set := func(name, value string) []string { return []string{"CONFIG", "SET", name, value} }
	return [][]string{{"FLUSHALL"}, set("hash-max-listpack-entries", "128"), set("hash-max-listpack-value", "64"), set("set-max-intset-entries", "512"),
		set("zset-max-listpack-entries", "128"), set("zset-max-listpack-value", "64"), set("list-max-listpack-size", "-2"),
		set("notify-keyspace-events", ""), set("maxmemory-policy", "noeviction"), set("proto-max-bulk-len", "536870912")}
}

// Reset empties the server, gives it the default settings and, with Clock, stops its clock.
func (r *Remote) Reset() error {
	for _, args := range Defaults() {
		if _, err := r.ask(args...); err != nil {
			return err
		}
	}
	if !r.Clock {
		return nil
	}
	v, err := r.ask("DEBUG", "CLOCK")
	if err != nil {
		return err
	}
	if r.now, err = strconv.ParseInt(v.Text, 10, 64); err != nil {
		return err
	}
	return r.Advance(60_000) // it may run until then
}

// Close closes all clients.
func (r *Remote) Close() {
	r.CloseControl()
	for _, c := range r.clients {
		c.Close()
	}
}

// CloseControl closes the control connection. The next question opens another one.
func (r *Remote) CloseControl() {
	if r.control != nil {
		r.control.Close()
		r.control = nil
	}
}

// ask sends a command over the control connection.
func (r *Remote) ask(args ...string) (v reply.Value, err error) {
	if r.control == nil {
		to := r.Dial
		if r.Control != nil {
			to = r.Control
		}
		if r.control, err = dial(to); err != nil {
			return v, err
		}
	}
	if v, err = r.control.do(args...); err == nil && v.Kind == '-' {
		err = errors.New(strings.Join(args, " ") + ": " + v.Text)
	}
	return v, err
}

func (r *Remote) client(name string) (*remote, error) {
	if c := r.clients[name]; c != nil {
		return c, nil
	}
	c, err := dial(r.Dial)
	if err != nil {
		return nil, err
	}
	if r.clients == nil {
		r.clients = map[string]*remote{}
	}
	r.clients[name] = c
	id, err := c.do("CLIENT", "ID")
	if err == nil && r.RESP3 {
		_, err = c.do("HELLO", "3")
	}
	c.id = id.Text
	return c, err
}

// Do implements Target.
func (r *Remote) Do(client string, args []string) ([]reply.Value, error) {
	c, err := r.client(client)
	if err != nil {
		return nil, err
	}
	if !mayBlock(args) {
		v, err := c.do(args...)
		if strings.HasSuffix(strings.ToLower(args[0]), "subscribe") && v.IsAggregate() {
			c.subscribed = true
		}
		return []reply.Value{v}, err
	}
	if err := c.send(args); err != nil {
		return nil, err
	}
	for {
		if ready, err := c.ready(time.Millisecond); err != nil || ready {
			v, err := c.read()
			return []reply.Value{v}, err
		}
		if state, err := r.state(c); err != nil || state.blocked {
			c.blocked = true
			return nil, err
		}
	}
}

// Waits reports whether a line needs a connection that stays open.
func (l *Line) Waits() bool { return l.Later || l.Await || len(l.Args) > 0 && mayBlock(l.Args) }

// mayBlock reports whether a command may wait for a key.
func mayBlock(args []string) bool {
	switch strings.ToLower(args[0]) {
	case "blpop", "brpop", "blmove", "blmovem", "blmpop", "brpoplpush", "bzpopmin", "bzpopmax", "bzmpop", "xread", "xreadgroup":
		return true
	}
	return false
}

// state is the state of a client, as the server reports it.
type state struct {
	blocked bool   // by a key, by CLIENT PAUSE, or since its script runs
	command string // the latest that the server has begun
}

func (r *Remote) state(c *remote) (s state, err error) {
	v, err := r.ask("CLIENT", "LIST", "ID", c.id)
	if err != nil {
		if strings.Contains(err.Error(), ": BUSY ") {
			return state{blocked: true}, nil
		}
		return s, err
	}
	for _, field := range strings.Fields(v.Text) {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "flags":
			s.blocked = strings.Contains(value, "b")
		case "cmd":
			s.command = value
		}
	}
	return s, nil
}

// Begin implements Target.
func (r *Remote) Begin(client string, args []string) error {
	c, err := r.client(client)
	if err != nil {
		return err
	}
	before, err := r.state(c)
	if err != nil {
		return err
	}
	if err := c.send(args); err != nil {
		return err
	}
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if ready, err := c.ready(time.Millisecond); err != nil || ready {
			return err
		}
		if now, err := r.state(c); err != nil || now.blocked || now.command != before.command {
			return err
		}
	}
	return errors.New("the server does not begin it")
}

// Await implements Target.
func (r *Remote) Await(client string) (v reply.Value, closed bool, err error) {
	c, err := r.client(client)
	if err != nil {
		return v, false, err
	}
	if v, err = c.read(); errors.Is(err, io.EOF) {
		c.Close()
		delete(r.clients, client)
		return v, true, nil
	}
	return v, false, err
}

// Others implements Target.
func (r *Remote) Others(but string) (map[string][]reply.Value, error) {
	m := map[string][]reply.Value{}
	for name, c := range r.clients {
		var v []reply.Value
		var err error
		switch {
		case c.subscribed:
			v, err = c.untilPong()
		case c.blocked && name != but:
			v, err = r.unblocked(c)
		}
		if err != nil {
			return nil, err
		}
		if len(v) > 0 {
			m[name] = v
		}
	}
	return m, nil
}

// unblocked returns the reply of a client that was blocked, if it is no longer.
func (r *Remote) unblocked(c *remote) ([]reply.Value, error) {
	s, err := r.state(c)
	if c.blocked = s.blocked; err != nil || c.blocked {
		return nil, err
	}
	v, err := c.read()
	return []reply.Value{v}, err
}

// Advance implements Target.
func (r *Remote) Advance(ms int64) error {
	if r.Clock {
		r.now += ms * 1000
		if _, err := r.ask("DEBUG", "CLOCK", strconv.FormatInt(r.now, 10)); err != nil {
			return err
		}
	} else {
		time.Sleep(testwait.Workload(time.Duration(ms) * time.Millisecond))
	}
	_, err := r.ask("PING") // the server ends waits that are over before the turn after this one
	return err
}

// Between implements Target.
func (r *Remote) Between() {}

const patience = time.Minute // for a reply that must come: the race detector makes scripts slow

// ready reports whether something comes in time.
func (c *remote) ready(limit time.Duration) (bool, error) {
	_ = c.SetReadDeadline(time.Now().Add(limit))
	_, err := c.r.Peek(1)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false, nil
	}
	return err == nil, err
}
