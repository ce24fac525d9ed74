package peer

// Connections with releases up to 0.4.0, for rolling upgrades. These have no channels. Each node dials one connection for all its Raft
// messages, and one for each proxied client, snapshot or service of a shard. session.go watches them.

import (
	"context"
	"net"

	"github.com/evald/evald/cluster"
)

// maxHandshakes bounds the concurrent dials for proxied clients. Those releases drop handshakes beyond maxStrangers.
const maxHandshakes = 16

// releasedConn is a connection that dialReleased has made.
type releasedConn struct{ *secured }

// Released tells the server that the other one knows only the proxy protocol of 0.4.0.
func (releasedConn) Released() {}

func (r *remote) dialReleased(ctx context.Context, want string) (net.Conn, error) {
	select {
	case r.t.handshakes <- struct{}{}:
		defer func() { <-r.t.handshakes }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c, _, err := r.t.connect(ctx, r.ctx, r.address(), want, r.id)
	if err != nil {
		return nil, err
	}
	return releasedConn{c}, nil
}

// runReleased sends Raft messages until the connection breaks. The other node answers only with heartbeats. It returns an error if there
// was no connection.
func (r *remote) runReleased() error {
	c, _, err := r.t.connect(r.ctx, r.ctx, r.address(), wantMessages, r.id)
	if err != nil {
		return err
	}
	defer c.Abort()
	if c.version >= channelProtocol { // it has just been upgraded
		return nil
	}
	r.senders[classControl].drop()
	r.senders[classLog].use(c)
	_ = awaitHeartbeats(c, func() { r.t.heard(r.id, 0, 0) }) // keep logs it if the node stays away
	r.change(func() { r.senders[classLog].use(nil) })
	r.senders[classLog].drop()
	return nil
}

// receiveReleased takes the Raft messages that a node sends on c.
func (t *Transport) receiveReleased(c *secured, node cluster.Node) {
	t.mu.Lock()
	if old := t.from[node.ID]; old != nil { // it has given that connection up
		old.Close()
	}
	t.from[node.ID] = c
	t.answerable(node)
	t.mu.Unlock()
	ctx, end := context.WithCancel(t.ctx)
	t.running.Go(func() { sendHeartbeats(ctx, c) })
	t.receive(c, node.ID)
	end()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.from[node.ID] == c {
		delete(t.from, node.ID)
	}
}

// serveReleased answers a connection that is no channel. It returns true if the server has taken it.
func (t *Transport) serveReleased(c *secured, theirs hello) (taken bool) {
	if theirs.Session != "" {
		t.accepted.get(theirs.Session).add(c)
	}
	switch theirs.Want {
	case wantHeartbeats:
		if c.session != nil {
			_ = c.session.beat(c, false) // the dialer logs it
		}
	case wantMessages:
		t.receiveReleased(c, theirs.Node())
	case wantCopy:
		t.sendCopy(c, theirs.Node())
	case wantShard:
		(*t.shards.Load())(c)
		return true
	case wantClients:
		if f := t.clients.Load(); f != nil {
			(*f)(c)
			return true
		}
	}
	c.Close()
	return false
}

// connect dials a connection of a session. ctx bounds the handshake, and life the connection.
func (t *Transport) connect(ctx, life context.Context, n cluster.Node, want string, to uint64) (*secured, hello, error) {
	s := t.dialled.get(n.FullAddr())
	c, theirs, err := t.greet(ctx, life, n, hello{Want: want, To: to, Session: s.id})
	if err != nil {
		return nil, theirs, err
	}
	t.joinDialled(s, c, theirs, func() (*secured, hello, error) {
		c, theirs, err := t.greet(t.ctx, t.ctx, n, hello{Want: wantHeartbeats, Session: s.id})
		if err == nil {
			s.add(c)
		}
		return c, theirs, err
	})
	return c, theirs, nil
}
