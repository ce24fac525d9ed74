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

// DerivingKey reports whether the handshake of an incoming connection is waiting for its key.
func (t *Transport) DerivingKey() bool {
	for _, k := range t.handshaker.accepted() {
		if len(k.deriving) > 0 {
			return true
		}
	}
	return false
}

// DialNode connects to the shard process n, whichever Raft group it is in. If n has no ID, any process at its address will do. ctx limits
// only the dialling.
func (t *Transport) DialNode(ctx context.Context, n cluster.Node) (net.Conn, error) {
	return t.dialShard(ctx, n, classStreams)
}

// DialBulk is DialNode for a large transfer, which must not delay the other connections.
func (t *Transport) DialBulk(ctx context.Context, n cluster.Node) (net.Conn, error) {
	c, err := t.dialShard(ctx, n, classBulk)
	if err != nil && ctx.Err() == nil { // perhaps only the other node can dial
		return t.dialShard(ctx, n, classStreams)
	}
	return c, err
}

func (t *Transport) dialShard(ctx context.Context, n cluster.Node, c class) (net.Conn, error) {
	if n.ID == 0 {
		return t.dialByName(ctx, n)
	}
	t.mu.Lock()
	r := t.other(n)
	t.mu.Unlock()
	conn, err := r.open(ctx, c)
	if errors.Is(err, errReplaced) {
		// A process that has taken the name of n gets the call, and so learns that n's cluster is still running.
		return t.dialByName(ctx, n)
	}
	return conn, err
}

// other returns the remote of a shard process, and notes its address. t.mu is held.
func (t *Transport) other(n cluster.Node) *remote {
	r := t.others[n.ID]
	if r == nil {
		r = t.newRemote(n, true)
		t.others[n.ID] = r
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.node, r.used = n, time.Now()
	return r
}

// forgetIdle ends the remote of a shard process that has not been used for a while.
func (t *Transport) forgetIdle(r *remote) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.used) > idleTime && t.others[r.id] == r {
		delete(t.others, r.id)
		r.end()
	}
}

// RoundTrip returns the longest round trip to a shard process that is connected.
func (t *Transport) RoundTrip() (longest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.others {
		longest = max(longest, r.roundTrip())
	}
	return longest
}

// welcomeAnyGroup answers a node that may belong to another Raft group.
func (t *Transport) welcomeAnyGroup(c *secured, mine hello, theirs *hello) error {
	mine.Member = false // member lists of different groups are not comparable
	switch {
	case theirs.Want != wantHeartbeats && t.shards.Load() == nil:
		mine.Refusal = "it is starting, or runs without --shards"
	case theirs.Want != wantChannel:
	case theirs.To != mine.ID:
		mine.Refusal = errReplaced.Error()
	default:
		mine.Refusal = t.admitChannel(theirs)
	}
	if mine.Refusal != "" {
		return errors.Join(writeJSON(c, mine), refused{mine.Refusal})
	}
	return errors.Join(writeJSON(c, mine), c.SetDeadline(time.Time{}))
}
