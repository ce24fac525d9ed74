package server

// The loop's part in proxying. A follower gives the socket of a client that knows no cluster to a relay (server/internal/proxy). The leader
// serves the other end like any client, as the user that the follower names (cluster_proxy_handshake.go).

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/server/internal/proxy"
)

// origin says, at the leader, where a proxied client is connected.
type origin struct {
	node, id    uint64
	wantsLeader bool // see clientCapa
}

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
	flow        *backpressure
	hub         *hub
	inbox       *inbox
	member      *member
	pushes      *outbox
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
	case c.internal != nil, c.stream != nil && c.flags&relayed == 0:
		return p.router.moved(c, 0) // there is no socket to hand over
	case c.origin.node != 0 && c.portable():
		p.handBack(c, args)
		return nil
	case c.stream != nil || !c.portable():
		p.clients.close(c) // what it has begun here cannot continue elsewhere
		return nil
	}
	socket, err := takeSocket(c.fd)
	if err != nil {
		p.log.Warn("proxy a client to the leader", "error", err)
		p.clients.close(c)
		return nil
	}
	h := proxy.Handover{Socket: socket, Conn: socket, Output: bytes.Clone(c.out.Buf[c.sent:]), Input: c.remainingInput(args)}
	h.Greeting = appendCall(nil, []byte("PROXY"), decimal(p.member.view.Self), decimal(c.id), []byte(c.laddr),
		decimal(uint64(p.clock.Millis-(p.clock.Uptime-c.created))))
	if c.secure != nil {
		h.Conn, c.secure = c.secure.release(socket), nil
	}
	standIn := c.standIn()
	standIn.proxied.relay = p.member.relays.Start(standIn, h)
	p.clients.close(c)
	return nil
}

func decimal(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

// remainingInput returns what another node must read to continue with c. args is a command that was parsed and has not run, or nil.
func (c *conn) remainingInput(args [][]byte) []byte {
	input := appendCall(nil, introduction(c)...)
	if args != nil {
		input = appendCall(input, args...)
	}
	return append(input, c.in.Rest()...)
}

// takeSocket returns a connection of its own for the socket fd.
func takeSocket(fd int) (net.Conn, error) {
	own, err := unix.Dup(fd)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(own), "client")
	defer f.Close()
	return net.FileConn(f)
}

// portable reports whether the connection can continue at another node: nothing that it has begun is left here, and
// nothing is held back.
func (c *conn) portable() bool {
	const begun = inMulti | dirtyCAS | dirtyExec | monitoring | replyOff | replySkip | replySkipNext | wantWrite | closeAfter
	return c.secure.unsent() == 0 && c.flags&begun == 0 && c.subs.count() == 0 && c.authed && !c.isReplica() &&
		len(c.watched) == 0 && c.tracking == nil && len(c.holds) == 0 && c.triggers == 0 && !c.origin.wantsLeader
}

// handBack returns a portable client to its relay. args is as for remainingInput.
func (p *peers) handBack(c *conn, args [][]byte) {
	c.stream.write(c.out.Buf[c.sent:])
	c.sent = len(c.out.Buf)
	p.member.handBacks.Add(1)
	c.stream.handBack(c.remainingInput(args), c.received, p.member.handBacks.Done)
	c.flags |= closeAfter
	p.clients.close(c)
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

// redirectRelays tells the relays of the present view. former is the last leader that was known.
func (m *member) redirectRelays(former *cluster.Node) {
	v, timeout := m.view, 10*m.electionTimeout()
	m.relays.SetLeader(proxy.Leader{Node: v.Leader, Term: v.Term, Timeout: timeout})
	switch {
	case v.Leader == 0 || v.Leader == m.lastLeader:
	case former != nil && former.Lag < m.electionTimeout()*3/4: // it has stepped down, and hands its clients back or closes them
		m.relays.EndStragglers(timeout)
	default:
		m.relays.EndStragglers(relayGrace)
	}
}

// dialNode connects to the server of a node, which may be this one. Any goroutine may call it.
func (p *peers) dialNode(store ClusterStore, node uint64) (net.Conn, error) {
	if node != store.View().Self {
		return store.Dial(node)
	}
	near, far := net.Pipe()
	go p.acceptNode(far)
	return near, nil
}
