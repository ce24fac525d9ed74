package diff

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/redistest"
)

// connection is one client connection.
type connection struct {
	net.Conn
	r *bufio.Reader
}

func dial(addr string) (*connection, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &connection{c, bufio.NewReaderSize(c, 1<<16)}, nil
}

const patience = time.Minute

// do sends commands at once and reads their replies.
func (c *connection) do(commands [][]string) ([]reply.Value, error) {
	var out []byte
	for _, args := range commands {
		out = respclient.AppendCommand(out, args...)
	}
	c.SetDeadline(time.Now().Add(patience))
	if _, err := c.Write(out); err != nil {
		return nil, err
	}
	return c.read(len(commands))
}

// read reads n replies or messages.
func (c *connection) read(n int) (list []reply.Value, err error) {
	for range n {
		v, err := reply.Read(c.r)
		if err != nil {
			return list, err
		}
		list = append(list, v)
	}
	return list, nil
}

// pair is the two servers: a real one and ours.
type pair struct {
	redis, own string // addresses
	peer       redistest.Peer
}

// both is a connection to each server.
type both struct{ redis, own *connection }

func (p *pair) dial() (*both, error) {
	redis, err := dial(p.redis)
	if err != nil {
		return nil, err
	}
	own, err := dial(p.own)
	if err != nil {
		redis.Close()
		return nil, err
	}
	return &both{redis, own}, nil
}

func (b *both) Close() {
	b.redis.Close()
	b.own.Close()
}

// do gives the commands to both servers. An error names the server, and the command that it did not answer.
func (b *both) do(commands [][]string) (redis, own []reply.Value, err error) {
	if redis, err = b.redis.do(commands); err != nil {
		return nil, nil, fmt.Errorf("redis, after %q: %w", commands[len(redis)], err)
	}
	if own, err = b.own.do(commands); err != nil {
		return nil, nil, fmt.Errorf("evald, after %q: %w", commands[len(own)], err)
	}
	return redis, own, nil
}

// difference is a command to which the servers reply differently.
type difference struct {
	index      int
	args       []string
	redis, own string
}

func (d *difference) String() string {
	return fmt.Sprintf("%s\nredis: %s\nevald: %s", reply.Line(d.args), d.redis, d.own)
}

// batch is how many commands are sent before replies are read.
const batch = 64

// run gives the commands to both servers, over new connections, and returns the first difference.
func (p *pair) run(c *comparer, commands [][]string) (*difference, error) {
	clients, err := p.dial()
	if err != nil {
		return nil, err
	}
	defer clients.Close()
	ear := &listeners{}
	if slices.ContainsFunc(commands, func(args []string) bool { return slices.Equal(args, listening) }) {
		if ear, err = p.listen(); err != nil {
			return nil, err
		}
		defer ear.Close()
	}
	for from := 0; from < len(commands); from += batch {
		part := commands[from:min(from+batch, len(commands))]
		began := time.Now()
		a, b, err := clients.do(part)
		c.lag = max(c.lag, time.Since(began))
		if err != nil {
			return nil, err
		}
		for i, args := range part {
			if !c.same(args, a[i], b[i]) {
				return &difference{from + i, args, a[i].String(), b[i].String()}, nil
			}
		}
		x, y, err := ear.heard()
		if err != nil {
			return nil, err
		}
		if !sameEvents(p.peer, part, x, y) {
			x, y = firstDifferent(x, y)
			return &difference{from + len(part) - 1, part[len(part)-1], "event " + x, "event " + y}, nil
		}
	}
	return nil, nil
}

// contents returns the commands that show all that a server holds.
func (p *pair) contents() (list [][]string, err error) {
	c, err := dial(p.redis)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for db := range 3 {
		selected := []string{"SELECT", fmt.Sprint(db)}
		list = append(list, selected, []string{"KEYS", "*"}, []string{"DBSIZE"})
		// Redis's DBSIZE counts expired keys until SCAN or its timer removes them.
		v, err := c.do([][]string{selected, {"KEYS", "*"}, {"SCAN", "0", "COUNT", "100000"}})
		if err != nil {
			return nil, err
		}
		for _, key := range v[1].Elems {
			list = append(list, []string{"TYPE", key.Text}, []string{"PEXPIRETIME", key.Text}, []string{"OBJECT", "ENCODING", key.Text})
			t, err := c.do([][]string{{"TYPE", key.Text}})
			if err != nil {
				return nil, err
			}
			for _, show := range shows()[t[0].Text] {
				args := slices.Clone(show)
				args[slices.Index(args, "")] = key.Text
				list = append(list, args)
			}
		}
	}
	if p.peer == redistest.Redis70 { // the digest of later versions prints scores with fewer digits
		list = append(list, []string{"DEBUG", "DIGEST"})
	}
	return list, nil
}

// shows are the commands that show a whole value, by type; the key's place is left empty.
func shows() map[string][][]string {
	return map[string][][]string{"string": {{"GET", ""}}, "list": {{"LRANGE", "", "0", "-1"}}, "set": {{"SMEMBERS", ""}}, "hash": {{"HGETALL", ""}},
		"zset":   {{"ZRANGE", "", "0", "-1", "WITHSCORES"}},
		"stream": {{"XRANGE", "", "-", "+"}, {"XINFO", "STREAM", ""}, {"XINFO", "GROUPS", ""}, {"XPENDING", "", "a", "-", "+", "1000"}, {"XPENDING", "", "b", "-", "+", "1000"}}}
}

// shrink returns the shortest part of the commands that it finds to give a difference still.
func (p *pair) shrink(setup, commands [][]string) ([][]string, *difference) {
	name := ""
	try := func(part [][]string) *difference {
		d, err := p.run(newComparer(p.peer), slices.Concat(setup, part))
		if err != nil || d == nil || name != "" && d.args[0] != name {
			return nil
		}
		return d
	}
	last := try(commands)
	if last != nil {
		name = last.args[0] // another command's difference is another story
	}
	for size := len(commands) / 2; size > 0 && last != nil; {
		shorter := false
		for from := 0; from < len(commands); {
			part := slices.Concat(commands[:from], commands[min(from+size, len(commands)):])
			if d := try(part); d != nil {
				commands, last, shorter = part[:min(len(part), max(0, d.index-len(setup)+1))], d, true
			} else {
				from += size
			}
		}
		if !shorter || size > len(commands) {
			size /= 2
		}
	}
	return commands, last
}
