// Package respclient is a small blocking RESP2 client: one connection, one caller at a time. The command-line
// client, the benchmark's set-up and tests use it; applications are better served by a full client library.
package respclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
)

// Error is an error reply of the server, without the leading dash.
type Error string

func (e Error) Error() string { return string(e) }

// Client is one connection. It is not safe for concurrent use, except that Close may be called at any time.
type Client struct {
	conn net.Conn
	buf  *bufio.Reader
	out  []byte   // requests not yet flushed
	head [][]byte // what precedes out: large payloads, and the requests before each
}

// Network returns the arguments of net.Dial for an address. A path (or unix:path) is a Unix socket,
// everything else is host:port.
func Network(addr string) (network, address string) {
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		return "unix", path
	}
	if strings.Contains(addr, "/") {
		return "unix", addr
	}
	return "tcp", addr
}

// Dial connects to "host:port", or to a Unix socket given by its path. Calls fail once the server's machine has been unreachable for
// 10 seconds. A server that is merely slow causes no error.
func Dial(ctx context.Context, addr string) (*Client, error) {
	network, address := Network(addr)
	conn, err := tcpconn.Dial(ctx, network, address, nil, tcpconn.ToolSilence)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, RootCause(err))
	}
	return New(conn), nil
}

// RootCause strips the address and system call that net puts around an error ("dial tcp 1.2.3.4:5: connect: "):
// the caller has just named the address.
func RootCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}

// New wraps an open connection; Close closes it.
func New(conn net.Conn) *Client {
	return &Client{conn: conn, buf: bufio.NewReaderSize(conn, 64<<10)}
}

// Close closes the connection; a Receive in progress returns an error.
func (c *Client) Close() error { return c.conn.Close() }

// Do sends one command and returns its reply. An error reply is returned as an Error, beside its value.
func (c *Client) Do(args ...string) (resp.Value, error) {
	c.Send(args...)
	if err := c.Flush(); err != nil {
		return resp.Value{}, err
	}
	return c.Receive()
}

// Send queues one command; Flush writes what is queued.
func (c *Client) Send(args ...string) { c.out = AppendCommand(c.out, args...) }

// LargePayload is the size from which SendPayload does not copy.
const LargePayload = 512 << 10

// SendPayload is Send for a command with one argument that may be large. The caller must not change a LargePayload until Flush.
func (c *Client) SendPayload(before []string, payload []byte, after []string) {
	c.out = AppendArray(c.out, len(before)+1+len(after))
	for _, arg := range before {
		c.out = AppendBulk(c.out, arg)
	}
	if len(payload) < LargePayload {
		c.out = AppendBulk(c.out, payload)
	} else {
		c.head, c.out = append(c.head, fmt.Appendf(c.out, "$%d\r\n", len(payload)), payload), []byte("\r\n")
	}
	for _, arg := range after {
		c.out = AppendBulk(c.out, arg)
	}
}

// Queued returns the bytes waiting for Flush.
func (c *Client) Queued() int {
	n := len(c.out)
	for _, part := range c.head {
		n += len(part)
	}
	return n
}

// Flush writes the queued commands.
func (c *Client) Flush() (err error) {
	for i := 0; i < len(c.head) && err == nil; i++ {
		_, err = c.conn.Write(c.head[i])
	}
	if err == nil {
		_, err = c.conn.Write(c.out)
	}
	c.head = nil
	c.out = c.out[:0]
	if err != nil {
		return fmt.Errorf("write: %w", RootCause(err))
	}
	return nil
}

// Receive reads one reply. An error reply is returned as an Error, beside its value; any other error ends
// the connection.
func (c *Client) Receive() (resp.Value, error) {
	if _, err := c.buf.Peek(1); err != nil {
		if errors.Is(err, io.EOF) {
			return resp.Value{}, errors.New("the server closed the connection")
		}
		return resp.Value{}, fmt.Errorf("read: %w", RootCause(err))
	}
	v, err := c.read(0)
	if err != nil {
		c.Close()
		return resp.Value{}, fmt.Errorf("read reply: %w", err)
	}
	if e := v.Error(); e != nil {
		return v, Error(e.Error())
	}
	return v, nil
}

// Discard is Receive for a caller that wants only the error. It does not allocate for OK.
func (c *Client) Discard() error {
	const ok = "+OK\r\n"
	if b, _ := c.buf.Peek(min(len(ok), c.buf.Buffered())); string(b) == ok {
		_, err := c.buf.Discard(len(ok))
		return err
	}
	_, err := c.Receive()
	return err
}

// read builds the resp.Value that this package's API returns.
func (c *Client) read(depth int) (resp.Value, error) {
	h, err := reply.ReadHeader(c.buf, reply.MaxLength)
	switch {
	case err != nil:
		return resp.Value{}, reply.Truncated(err)
	case depth > reply.MaxDepth:
		return resp.Value{}, reply.ErrDepth
	case h.Kind == '+' || h.Kind == '-':
		v := resp.SimpleStringValue(string(h.Text))
		if h.Kind == '-' {
			v = resp.ErrorValue(Error(h.Text))
		}
		if string(v.Bytes()) != string(h.Text) {
			return literal(h)
		}
		return v, nil
	case h.Kind == ':':
		n, err := strconv.ParseInt(string(h.Text), 10, 64)
		return resp.IntegerValue(int(n)), err
	case h.Kind == '$' && h.Len < 0:
		return resp.NullValue(), nil
	case h.Kind == '$':
		body, err := reply.ReadBody(c.buf, h.Len)
		return resp.BytesValue(body), err
	case h.Kind != '*':
		return resp.Value{}, fmt.Errorf("value of type %q: only RESP2 is supported", h.Kind)
	case h.Len < 0:
		return literal(h)
	}
	elems := make([]resp.Value, 0, min(h.Len, max(4, 1024>>depth)))
	for range h.Len {
		e, err := c.read(depth + 1)
		if err != nil {
			return resp.Value{}, err
		}
		elems = append(elems, e)
	}
	return resp.ArrayValue(elems), nil
}

// literal builds the values that package resp has no constructor for: a null array, and a line with control characters.
func literal(h reply.Header) (resp.Value, error) {
	v, _, err := resp.NewReader(strings.NewReader(string(h.Kind) + string(h.Text) + "\r\n")).ReadValue()
	return v, err
}

// Fields returns the fields of a reply that is a map, which RESP2 writes as a flat array of names and values.
func Fields(v resp.Value) map[string]resp.Value {
	list := v.Array()
	m := make(map[string]resp.Value, len(list)/2)
	for i := 0; i+1 < len(list); i += 2 {
		m[list[i].String()] = list[i+1]
	}
	return m
}

// Login returns the command that logs a user in. The user "" is the default one, and servers before 6.0 know no other.
func Login(user, password string) []string {
	if user == "" {
		return []string{"AUTH", password}
	}
	return []string{"AUTH", user, password}
}

// AppendCommand appends the RESP form of one command (an array of bulk strings).
func AppendCommand[T string | []byte](b []byte, args ...T) []byte {
	b = AppendArray(b, len(args))
	for _, a := range args {
		b = AppendBulk(b, a)
	}
	return b
}

// AppendArray appends the header of an array of n elements.
func AppendArray(b []byte, n int) []byte {
	b = append(b, '*')
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, "\r\n"...)
}

// AppendBulk appends one bulk string.
func AppendBulk[T string | []byte](b []byte, s T) []byte {
	b = append(b, '$')
	b = strconv.AppendInt(b, int64(len(s)), 10)
	b = append(b, "\r\n"...)
	b = append(b, s...)
	return append(b, "\r\n"...)
}
