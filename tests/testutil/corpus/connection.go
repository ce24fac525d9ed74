package corpus

// This file has one connection to a server.

import (
	"bufio"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
)

type remote struct {
	net.Conn
	r                   *bufio.Reader
	id                  string
	blocked, subscribed bool
	resp3               bool
}

func dial(f func() (net.Conn, error)) (*remote, error) {
	conn, err := f()
	if err != nil {
		return nil, err
	}
	return &remote{Conn: conn, r: bufio.NewReader(conn)}, nil
}

func (c *remote) send(args []string) error {
	var b []byte
	b = append(b, '*')
	b = appendLength(b, len(args))
	for _, a := range args {
		b = append(appendLength(append(b, '$'), len(a)), a...)
		b = append(b, '\r', '\n')
	}
	_, err := c.Write(b)
	return err
}

func appendLength(b []byte, n int) []byte {
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, '\r', '\n')
}

func (c *remote) read() (reply.Value, error) {
	_ = c.SetReadDeadline(time.Now().Add(patience))
	v, err := reply.Read(c.r)
	return c.withoutWrongNulls(v), err
}

// withoutWrongNulls marks each null that has the form of the other protocol. The text of a reply does not
// tell them apart.
func (c *remote) withoutWrongNulls(v reply.Value) reply.Value {
	if v.IsNull() && c.resp3 != (v.Kind == '_') {
		return reply.Value{Kind: '+', Text: "(nil of the other protocol)"}
	}
	for i := range v.Elems {
		v.Elems[i] = c.withoutWrongNulls(v.Elems[i])
	}
	return v
}

func (c *remote) do(args ...string) (reply.Value, error) {
	if err := c.send(args); err != nil {
		return reply.Value{}, err
	}
	v, err := c.read()
	switch name := strings.ToUpper(args[0]); {
	case name == "HELLO" && v.IsAggregate():
		c.resp3 = v.Kind == '%'
	case name == "RESET" && v.Text == "RESET":
		c.resp3 = false
	}
	return v, err
}

// untilPong returns the messages that a subscribed client has received so far: those before the answer to a
// PING.
func (c *remote) untilPong() (list []reply.Value, err error) {
	if err := c.send([]string{"PING"}); err != nil {
		return nil, err
	}
	for {
		v, err := c.read()
		if err != nil {
			return nil, err
		}
		if strings.EqualFold(v.Text, "pong") || len(v.Elems) > 0 && v.Elems[0].Text == "pong" {
			return list, nil
		}
		list = append(list, v)
	}
}
