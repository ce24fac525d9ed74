package peer

// Direct connections, which are no channels. A channel belongs to a node ID, so a dialer that does not know the ID gets a connection of
// its own: a node that looks for its cluster (join.go), or a new shard that calls its seed. session.go watches those of shards.

import (
	"context"
	"net"

	"github.com/evald/evald/cluster"
)

// dialByName connects to whichever shard process has the address of n. ctx limits only the dialling.
func (t *Transport) dialByName(ctx context.Context, n cluster.Node) (net.Conn, error) {
	s := t.dialled.get(n.FullAddr())
	c, theirs, err := t.greet(ctx, t.ctx, n, hello{Want: wantShard, Session: s.id})
	if err != nil {
		return nil, err
	}
	if s.add(c) {
		t.watchDialled(s, n)
	}
	if n.ID != 0 && theirs.ID != n.ID && theirs.Host != "" && theirs.Addr() != n.Addr() {
		defer c.Close()
		return nil, misdirected(n, c, theirs)
	}
	return c, nil
}

// greet opens a direct connection, and exchanges the hellos. ctx bounds that, and life the connection.
func (t *Transport) greet(ctx, life context.Context, n cluster.Node, request hello) (c *secured, theirs hello, err error) {
	err = t.reach(ctx, life, n, func(conn *secured) (err error) {
		c = conn
		theirs, err = t.introduce(c, request)
		return err
	})
	return c, theirs, err
}

// serveDirect answers a direct connection. It returns true if the server has taken it.
func (t *Transport) serveDirect(c *secured, theirs hello) (taken bool) {
	if theirs.Session != "" {
		t.accepted.get(theirs.Session).add(c)
	}
	switch {
	case theirs.Want == wantShard:
		(*t.shards.Load())(c)
		return true
	case theirs.Want == wantHeartbeats && c.session != nil:
		_ = c.session.beat(c, false) // the dialer logs it
	}
	c.Close()
	return false
}
