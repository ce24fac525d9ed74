package peer

// Connections between shards share the port and the handshake of a Raft group, but not its membership checks.

import (
	"context"
	"errors"
	"net"
	"time"
)

// IsWrongSecret reports whether err says that the other node has a different secret.
func IsWrongSecret(err error) bool { return errors.Is(err, errSecret) }

// AcceptShards sets the function that owns each connection made by DialShard. It runs on a goroutine of its own.
func (t *Transport) AcceptShards(f func(net.Conn)) { t.shards.Store(&f) }

// DialShard connects to the node with a client address, whichever Raft group it is in. ctx limits only the handshake.
func (t *Transport) DialShard(ctx context.Context, host string, port int) (net.Conn, error) {
	nc, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, "tcp", address(host, port+PortOffset))
	if err != nil {
		return nil, cause(err)
	}
	nc = own(t.ctx, nc)
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	c, err := t.handshaker.authenticate(ctx, nc, host, true)
	if err == nil {
		_, err = t.introduce(c, wantShard, 0)
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return c, nil
}

func (t *Transport) welcomeShard(c *secured) error {
	mine := t.hello()
	mine.Member = false // member lists of different groups are not comparable
	if t.shards.Load() == nil {
		mine.Refusal = "it is starting, or runs without --shards"
		return errors.Join(writeJSON(c, mine), refused{mine.Refusal})
	}
	return errors.Join(writeJSON(c, mine), c.SetDeadline(time.Time{}))
}
