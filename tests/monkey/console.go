package monkey

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// console is the test's own connection. It has every right and comes over the Unix socket, which no CONFIG SET can close.
type console struct {
	conn   net.Conn
	c      *respclient.Client
	wait   time.Duration // for each answer
	detach func() bool   // has the end of the context leave it open
}

// ample is how long an answer may take where another oracle watches for hangs.
const ample = 30 * time.Second

// open connects and logs in. Every answer must come within wait.
func open(socket string, wait time.Duration) (*console, error) {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err != nil {
		return nil, err
	}
	c := &console{conn: conn, c: respclient.New(conn), wait: wait}
	if _, err := c.do("AUTH", password); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// close ends the connection, if there is one.
func (c *console) close() {
	if c != nil {
		c.conn.Close()
	}
}

// do runs one command; an error reply is an error.
func (c *console) do(args ...string) (resp.Value, error) {
	_ = c.conn.SetDeadline(time.Now().Add(c.wait))
	return c.c.Do(args...)
}

// late tells whether err is that of an answer which did not come in time.
func late(err error) bool {
	return err != nil && !refused(err) && strings.Contains(err.Error(), "timeout")
}

// refused tells whether err is an error reply: the connection goes on.
func refused(err error) bool {
	var reply respclient.Error
	return errors.As(err, &reply)
}

// stay opens a console until it can, or ctx ends, which closes the console too.
func stay(ctx context.Context, socket string) *console {
	for ctx.Err() == nil {
		if c, err := open(socket, ample); err == nil {
			c.detach = context.AfterFunc(ctx, c.close)
			return c
		}
		pause(ctx, patience)
	}
	return nil
}
