package server

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/session"
)

// Servers of a cluster speak to each other on connections that the store has authenticated (ClusterStore.Dial). The first
// command says what the connection is for:
//
//	CLIENT user db proto name lib-name lib-ver address [TLS]    what follows comes from this client of the other node
//	MESSAGES node                                               a link for messages: see package pubsub
//	PROXIED node                                                asks for the clients that this node serves for that one
//	REST token address local-address n                          the commands of an HTTP request follow (conn_rest.go)
//
// One of these may precede CLIENT:
//
//	PROXY node id local-address created    the client has this ID at that node, and the connection is a proxy.Conn
//	FOR id                                 one command of a client that this node proxies follows (cluster_local.go)
//
// CLIENT and REST may also follow the RESUMES of a subscriber that moves (cluster_subscribers.go).
//
// The other node has authenticated its client. So the client is the same user here, with the rights that this user has here.

// takesStamps precedes the node of PROXY, and leaves the number as it is. Without it, a leader of 0.7.0 sends the relay no stamps.
const takesStamps = "0"

// acceptNode serves a connection that the server of another node has dialled.
func (p *peers) acceptNode(nc net.Conn) {
	shared := sharesSocket(nc)
	accepted, err := proxy.Accept(nc)
	if err != nil {
		nc.Close()
		return
	}
	_, isRelay := accepted.(*proxy.Conn)
	p.serveStream(accepted, func(c *conn) bool {
		if c.shared = shared || isRelay; !c.shared && p.isFull() {
			c.transport.Close(true)
			return false
		}
		c.kind, c.in.Unauthenticated = newPeer, false
		p.clients.add(c)
		return true
	})
}

// sharesSocket reports whether a connection from package peer is one of many streams on a socket.
func sharesSocket(nc net.Conn) bool {
	_, ok := nc.(interface{ StreamID() uint32 })
	return ok
}

// fromNode handles the handshake of another server.
func (p *peers) fromNode(c *conn, args [][]byte) {
	at := func(i int) uint64 {
		n, _ := strconv.ParseUint(string(args[i]), 10, 64)
		return n
	}
	switch kind := string(args[0]); {
	case c.stream().Relayed() && len(args) == 5 && kind == "PROXY":
		c.peer.origin, c.laddr = origin{node: at(1), id: at(2)}, string(args[3])
		c.created -= max(0, p.clock.Millis-int64(at(4)))
		p.clients.renumber(c, c.peer.origin.id)
	case len(args) == 3 && kind == rest.Resumes && p.member.inCluster():
		c.peer.placeholder = parsePlaceholderID(args)
	case c.peer.placeholder.term != 0 && p.group.awaitsLeader(c, args):
	case len(args) == 5 && kind == rest.Handshake:
		queued, _ := strconv.Atoi(string(args[4]))
		c.kind = directClient
		c.beginRequest(&rest.Client{Token: string(args[1]), Addr: string(args[2]), LocalAddr: string(args[3]), Queued: queued})
	case len(args) == 2 && kind == "FOR":
		c.peer.actsFor = at(1)
	case len(args) == 2 && kind == "PROXIED":
		p.describeProxied(c, at(1))
	case len(args) == 2 && kind == pubsub.Greeting:
		p.group.accept(c, string(args[1]))
	case kind == session.Introduction && p.introduce(c, args):
		c.kind = relayedClient
		if c.peer.actsFor != 0 {
			p.member.actFor(c)
		}
	default:
		p.clients.close(c)
	}
	if c.peer.placeholder.term != 0 && c.kind != newPeer {
		p.group.resume(c)
	}
}

// introduce makes c the client that another node describes. It returns false if there is no such user here.
//
// c.remote stays the address of the other node, unless the client came from a third machine: a client on the other node's
// machine must not pass for one on this machine.
func (p *peers) introduce(c *conn, args [][]byte) bool {
	if !c.Restore(args, p.acl.Users, p.ks) {
		return false
	}
	if version, ok := strings.CutPrefix(string(args[3]), partProtocol); ok {
		c.peer.merging.proto, _ = strconv.Atoi(version)
		c.RESP3 = true
	}
	c.sessionChanged()
	c.KnowsCluster = c.KnowsCluster && p.member.redirects(c)
	if host, _, err := net.SplitHostPort(c.Addr); err == nil {
		if ip := net.ParseIP(host); ip != nil && !ip.IsLoopback() {
			c.remote = ip
		}
	}
	return true
}

// askTimeout returns how long the leader may take for a command that a follower passes on: twice as long as a transfer of leadership.
func (m *member) askTimeout() time.Duration { return 2 * transferTimeouts * m.electionTimeout() }

// askLeader lets the leader run a command for the client, and replies what the leader replies.
func (p *peers) askLeader(x *command.Ctx, args [][]byte) error {
	return p.askLeaderThen(x, args, func(answer []byte) []byte { return answer })
}

// askLeaderThen is askLeader with a function, on any goroutine, that turns the leader's answer into the reply.
func (p *peers) askLeaderThen(x *command.Ctx, args [][]byte, then func(answer []byte) []byte) error {
	// A node that has won the election and does not serve yet would ask itself, on one more connection each time.
	if p.member.leader() == nil || p.member.view.Leader == p.member.view.Self {
		return errClusterDown
	}
	view, store, timeout := p.member.view, p.member.store, p.member.askTimeout()
	question := respclient.AppendCommand(respclient.AppendCommand(nil, x.Client.(*conn).Introduce()...), args...)
	return p.waits.later(x, func(done func([]byte, error)) {
		go func() {
			reply, err := p.ask(view, question, timeout)
			if err != nil {
				done(nil, fmt.Errorf("the leader gave no answer: %w", err))
				return
			}
			store.ReadIndex(func(bool) { done(then(reply), nil) }) // this node has the change, too, when the client hears of it
		}()
	})
}

// ask sends commands to the leader and returns the reply of the last one. It fails after timeout without progress.
func (p *peers) ask(view *cluster.View, question []byte, timeout time.Duration) ([]byte, error) {
	nc, err := p.member.dialLeader(context.Background(), view)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	return forward.Exchange(tcpconn.WithProgress(nc, timeout), question)
}
