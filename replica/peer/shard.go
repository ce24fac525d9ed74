package peer

// Connections between shards share the port and the handshake of a Raft group, but not its membership checks.

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/evald/evald/cluster"
)

// IsWrongSecret reports whether err says that the other node has a different secret.
func IsWrongSecret(err error) bool { return errors.Is(err, errSecret) }

// AcceptShards sets the function that owns each connection made by DialNode. It runs on a goroutine of its own.
func (t *Transport) AcceptShards(f func(net.Conn)) { t.shards.Store(&f) }

// DialNode connects to the shard process with the address of n, whichever Raft group it is in. ctx limits only the handshake.
func (t *Transport) DialNode(ctx context.Context, n cluster.Node) (net.Conn, error) {
	c, _, err := t.connect(ctx, t.ctx, n, wantShard, 0)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// welcomeAnyGroup answers a node that may belong to another Raft group.
func (t *Transport) welcomeAnyGroup(c *secured, mine hello, want string) error {
	mine.Member = false // member lists of different groups are not comparable
	if want == wantShard && t.shards.Load() == nil {
		mine.Refusal = "it is starting, or runs without --shards"
		return errors.Join(writeJSON(c, mine), refused{mine.Refusal})
	}
	return errors.Join(writeJSON(c, mine), c.SetDeadline(time.Time{}))
}
