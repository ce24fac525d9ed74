package server

// The loop's part in proxying. A follower gives the socket of a client that knows no cluster to a relay (server/internal/proxy). The leader
// serves the other end like any client, as the user that the follower names (cluster_proxy_handshake.go).

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/rest"
)

// origin says, at the leader, where a proxied client is connected.
type origin struct{ node, id uint64 }

// peers is this node's side of the connections between the servers of a cluster: proxied clients, commands that one node passes to
// another, and links for messages.
type peers struct {
	clock       *clock.Clock
	log         *slog.Logger
	ks          *engine.Keyspace
	env         *command.Env
	acl         *accounts
	busy        *busy
	clients     *clients
	configs     *configCommands
	connections *connectionCommands
	flow        *backpressure
	group       *groupStream
	inbox       *inbox
	member      *member
	router      *router
	specs       *special
	waits       *waits
	isFull      func() bool
	reject      func(c *conn, spec *command.Spec, text string)
	replyLater  func(c *conn, x *command.Ctx, work func() ([]byte, error))
	serveStream func(nc net.Conn, admit func(*conn) bool)
}

// relay hands c over to a relay, or back to the one that it has come through. args is the command that the leader must run first.
func (p *peers) relay(c *conn, args [][]byte) error {
	switch {
	case p.member.leader() == nil || p.member.view.Leader == p.member.view.Self:
		return errPark
	case c.socket != nil && (c.s.ending.stopped || c.s.ending.leaving && p.member.handover != nil):
		return errPark // the process would end before the reply
	case c.socket == nil && c.kind != relayedClient:
		return p.router.moved(c, 0) // there is no socket to hand over
	case c.peer.origin.node != 0 && c.portable():
		p.handBack(c, args)
		return nil
	case c.socket == nil || !c.portable():
		p.clients.close(c) // what it has begun here cannot continue elsewhere
		return nil
	}
	p.startRelay(c, args)
	return nil
}

// startRelay gives the socket of a portable client to a new relay. args is as for remainingInput.
func (p *peers) startRelay(c *conn, args [][]byte) {
	socket, client, err := c.socket.Release()
	if err != nil {
		p.log.Warn("proxy a client to the leader", "error", err)
		p.clients.close(c)
		return
	}
	h := proxy.Handover{Socket: socket, Conn: client, Output: bytes.Clone(c.out.Sendable()), Input: c.remainingInput(args)}
	h.Greeting = respclient.AppendCommand(nil, []byte("PROXY"), fmt.Append(nil, takesStamps, p.member.view.Self), decimal(c.id),
		[]byte(c.laddr), decimal(uint64(p.clock.Millis-(p.clock.Uptime-c.created))))
	standIn := c.standIn()
	standIn.proxied.relay = p.member.relays.Start(standIn, h)
	p.clients.close(c)
}

func decimal(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

// remainingInput returns what another node must read to continue with c. args is a command that was parsed and has not run, or nil.
func (c *conn) remainingInput(args [][]byte) []byte {
	input := respclient.AppendCommand(c.peer.resumes, c.Introduce()...)
	if args != nil {
		input = respclient.AppendCommand(input, args...)
	}
	return append(input, c.in.Rest()...)
}

// portable reports whether the connection can continue at another node: nothing that it has begun is left here, and
// nothing is held back.
func (c *conn) portable() bool {
	return c.Portable() && !c.s.scripts.Debugging(c.id) && !c.isReplica() && c.flags&(hungUp|closeAfter) == 0 &&
		!c.inputDone && !c.out.Held()
}

// handBack returns a portable client to its relay. args is as for remainingInput.
func (p *peers) handBack(c *conn, args [][]byte) {
	p.member.handBacks.Add(1)
	c.stream().HandBack(c.out.Sendable(), c.remainingInput(args), p.member.handBacks.Done)
	c.out.Sent(c.out.Unsent())
	c.flags |= closeAfter
	p.clients.close(c)
}

// changesSettings notes that the running command changes a user or a parameter. A follower authenticates its clients itself, so it must
// have the change before a client that it proxies gets the reply. Otherwise that client's next connection could miss it.
func (m *member) changesSettings() {
	if c := m.clients.running.client; c != nil && c.peer.origin.node != 0 {
		c.peer.settings = m.ks.Turn()
	}
}

// awaitOrigin makes the replies that the gate is about to release wait until the client's own node has applied their commits.
func (c *conn) awaitOrigin(durable uint64) {
	c.stream().Barrier()
	if c.peer.settings <= durable {
		c.peer.settings = 0
	}
}

// settingsBarrier does the same for HTTP requests. Their connections to the leader have no records that could carry a barrier, so the
// follower goes by the names of the commands. No script can call these.
func (s *Server) settingsBarrier() (b rest.Barrier) {
	for _, declared := range []string{"acl", "config"} {
		if name := s.renames.current(declared); name != "" {
			b.Commands = append(b.Commands, []byte(name))
		}
	}
	b.CatchUp = func(ctx context.Context) {
		if store := s.member.store; store != nil { // the loop has redirected the request, so it has opened the store
			ctx, done := context.WithCancel(ctx)
			defer done()
			store.ReadIndex(func(bool) { done() })
			<-ctx.Done()
		}
	}
	return b
}

// awaitHandBacks keeps a leader that shuts down from ending its connections before the followers have their clients back.
func (m *member) awaitHandBacks() {
	if m.view == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		m.handBacks.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(4 * m.electionTimeout()):
	}
}

// electionTimeout returns the one in effect. It includes the round trips between the nodes, so other timeouts are multiples of it.
func (m *member) electionTimeout() time.Duration {
	d := time.Duration(m.config.ElectionTimeout) * time.Millisecond
	if m.view != nil {
		d = max(d, m.view.ElectionTimeout)
	}
	return d
}

// relayGrace is how long a relay to a former leader that has gone silent may continue: the replies that are in flight must arrive, or
// the client would repeat what is done.
const relayGrace = 200 * time.Millisecond

// relayTimeouts is for how many election timeouts a relay looks for a leader.
const relayTimeouts = 10

// redirectRelays tells the relays of the present view. former is the last leader that was known.
func (m *member) redirectRelays(former *cluster.Node) {
	v, timeout := m.view, relayTimeouts*m.electionTimeout()
	m.relays.SetLeader(proxy.Leader{Node: v.Leader, Term: v.Term, Timeout: timeout})
	switch {
	case v.Leader == 0 || v.Leader == m.lastLeader:
	case former != nil && former.Lag < m.electionTimeout()*3/4: // it has stepped down, and hands its clients back or closes them
		m.relays.EndStragglers(timeout)
	default:
		m.relays.EndStragglers(relayGrace)
	}
}

// dialLeader connects to the leader of a view, or to its successor, which may be this node. Any goroutine may call it.
func (m *member) dialLeader(ctx context.Context, v *cluster.View) (net.Conn, error) {
	nc, _, err := m.relays.DialLeader(ctx, proxy.Leader{Node: v.Leader, Term: v.Term})
	return nc, err
}

// dialNode connects to the server of a node, which may be this one. Any goroutine may call it.
func (p *peers) dialNode(store ClusterStore, node uint64) (net.Conn, error) {
	if node != store.View().Self {
		return store.Dial(node)
	}
	return p.dialSelf(), nil
}
