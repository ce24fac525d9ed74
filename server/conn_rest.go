package server

// The clients that run the commands of HTTP requests (server/internal/rest). Each serves one request, on the node that has received it or
// on the one that it was redirected to. The methods of restNode run on the request's goroutine, everything else on the loop.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/transport"
)

// restPort is what the loop has for HTTP requests. A node without a gateway still serves those of other nodes.
type restPort struct {
	gateway *rest.Gateway // nil: rest-port is 0
	budget  rest.Budget
	closed  chan struct{} // the loop serves no more clients
	uses    map[*command.Spec]restUse
}

// A restUse says why a request cannot use a command freely.
type restUse uint8

const (
	keepsState  restUse = iota + 1 // in the connection, or breaks the rule of one RESP2 reply for each command
	subscribes                     // only as a stream of events
	coversShard                    // a client that cannot choose a shard would take its result for that of all
	runsScript                     // without keys it runs on shard 0, so that a retry through another node finds its call id
)

// findCommands must precede the renaming of commands.
func (p *restPort) findCommands(table *command.Table) {
	p.uses = map[*command.Spec]restUse{}
	for use, names := range map[restUse]string{
		keepsState: `auth hello reset quit select multi exec discard watch unwatch readonly readwrite asking monitor sync psync replconf
			ssubscribe unsubscribe punsubscribe sunsubscribe script|debug client|reply client|tracking client|caching client|triggers client|capa`,
		subscribes:  "subscribe psubscribe",
		coversShard: "dbsize keys scan randomkey flushall flushdb",
		runsScript:  "eval eval_ro evalsha evalsha_ro fcall fcall_ro",
	} {
		for _, name := range strings.Fields(names) {
			p.uses[table.Find([]byte(name))] = use
		}
	}
}

func (s *Server) openREST() (err error) {
	c := &s.config.REST
	if s.rest.budget.Max = c.MaxMemory; c.Port == 0 {
		return nil
	}
	o := rest.Options{Port: c.Port, Bind: strings.Fields(c.Bind), Log: s.opts.Log, Node: (*restNode)(s),
		MaxBody: c.MaxBody, MaxCommands: c.MaxCommands, MaxRequests: c.MaxRequests, Memory: &s.rest.budget}
	if c.TLS {
		o.TLS = s.tls.active.Site()
	}
	o.Barrier = s.settingsBarrier()
	s.rest.closed = make(chan struct{})
	s.rest.gateway, err = rest.Listen(o)
	return err
}

// countHTTP adds the traffic of the HTTP port to the network counters. It must precede each use of them.
func (s *Server) countHTTP() {
	if g := s.rest.gateway; g != nil {
		in, out := g.TakeTraffic()
		s.stats.BytesIn += in
		s.stats.BytesOut += out
		reads, writes := g.TakeTransfers()
		s.stats.Reads += reads
		s.stats.Writes += writes
	}
}

// awaitsResponse reports whether the output of c becomes an HTTP response. That is complete before it is sent, unlike a stream of events.
func (c *conn) awaitsResponse() bool { return c.request != nil && c.request.Queued != rest.Subscribe }

// GiveWay implements rest.Holder.
func (c *conn) GiveWay() { c.s.inbox.post(func() { c.s.clients.close(c) }) }

// close follows the closing of all clients.
func (p *restPort) close() {
	if p.gateway != nil {
		close(p.closed)
		p.gateway.Close()
		p.gateway = nil
	}
}

const errToken command.Error = "WRONGPASS invalid token: it must be <user>:<password> of an enabled ACL user that has a password"

// userOfToken returns the user of "name:password", or of the default user's password. If there is none, it returns the name for
// ACL LOG, which is never a part of a password. Names and passwords may contain colons.
func (ac *accounts) userOfToken(token string) (user *acl.User, name string) {
	accepts := func(u *acl.User, password string) bool { return !u.NoPass() && u.Accepts([]byte(password)) }
	name = ac.DefaultUser.Name
	for i := range len(token) {
		if token[i] != ':' {
			continue
		}
		if u := ac.Users[token[:i]]; u != nil {
			if name = u.Name; accepts(u, token[i+1:]) {
				return u, name
			}
		}
	}
	if accepts(ac.DefaultUser, token) {
		return ac.DefaultUser, ac.DefaultUser.Name
	}
	return nil, name
}

// revokeTokens closes the subscriptions and blocked requests of u whose token is no longer valid.
func (ac *accounts) revokeTokens(u *acl.User) {
	for _, c := range slices.Clone(ac.clients.all) {
		if c.User == u && c.request != nil && (c.request.Queued == rest.Subscribe || c.wait.block != nil && len(c.wait.block.keys) > 0) {
			if now, _ := ac.userOfToken(c.request.Token); now != u {
				ac.clients.kill(c, ac.running.client)
			}
		}
	}
}

// beginRequest makes c the client of a request, or ends it with a refusal.
func (c *conn) beginRequest(r *rest.Client) {
	s := c.s
	c.request, c.Addr, c.laddr, c.peer.forwarded = r, r.Addr, r.LocalAddr, false
	c.KnowsCluster = false
	c.remote = net.IPv4zero // never local: the loopback address may be that of a reverse proxy
	if addr, err := netip.ParseAddrPort(r.Addr); err == nil && !addr.Addr().IsLoopback() {
		c.remote = addr.Addr().AsSlice()
	}
	user, name := s.acl.userOfToken(r.Token)
	switch {
	case s.env.Loading, user == nil && s.member.inCluster() && s.member.view.Syncing: // the users are not known yet
		c.endRequest(rest.Refusal, command.ErrLoading.Error())
	case user == nil:
		s.acl.logRefusal(c, command.FromClient, acl.Auth, "AUTH", name)
		c.endRequest(rest.Refusal, errToken.Error())
	default:
		c.setUser(user, true)
	}
}

// endRequest ends the client with a frame of package rest. Its remaining commands do not run.
func (c *conn) endRequest(kind byte, line string) {
	from := c.out.Mark()
	c.out.Writer().Error(line) // which keeps it on one line
	if reply := c.out.Reply(from); len(reply) > 0 {
		reply[0] = kind
	}
	c.flags |= closeAfter
	c.s.clients.wrote(c)
}

// markServerError gives a request the status 503 if the reply at from says that the server is unavailable. The caller knows that
// no script has worded that reply.
func (c *conn) markServerError(from output.Mark) {
	if c.request == nil || c.request.Queued != rest.Single {
		return
	}
	if reply := c.out.Reply(from); len(reply) > 0 && reply[0] == '-' && rest.Unavailable(string(reply[1:])) {
		reply[0] = rest.ServerError
	}
}

// unmarkError turns what reject has written at from into an ordinary error reply, which has the status 400.
func (c *conn) unmarkError(from output.Mark) {
	if reply := c.out.Reply(from); c.request != nil && len(reply) > 0 {
		reply[0] = '-'
	}
}

// redirectRequest ends the client of a request if another node must run its command. err is the result of command.Check.
func (c *conn) redirectRequest(x *command.Ctx, err error) bool {
	s, shard := c.s, 0
	if s.shards.Enabled() {
		shard = s.shards.Network().Self()
	}
	switch {
	case err == errRelay && s.member.leader() != nil && s.member.view.Leader != s.member.view.Self:
	case err != nil && strings.HasPrefix(err.Error(), "MOVED "):
		slot, _ := strconv.Atoi(strings.Fields(err.Error())[1])
		if queued := s.router.slotOfAll(c.Tx.Queued); queued != noSlot && queued != slot { // no shard would accept the transaction
			c.endRequest(rest.Refusal, errCrossSlot.Error())
			return true
		}
		if s.shards.Enabled() {
			shard = int(s.shards.Network().Topology().Owner[slot])
		}
	case err == nil && shard != 0 && c.slot == noSlot &&
		(x.Spec == s.specs.exec && (c.Tx.HasScript() || c.Tx.HasID()) || (s.rest.uses[x.Spec] == runsScript || x.HasID) && !c.Tx.Open):
		shard = 0
	default:
		return false
	}
	c.endRequest(rest.Redirect, strconv.Itoa(shard))
	return true
}

// refuseInRequest returns an error if an HTTP request cannot use a command.
func (c *conn) refuseInRequest(spec *command.Spec) error {
	s, queued := c.s, c.request.Queued
	switch use := s.rest.uses[spec]; {
	case spec == s.specs.multi && queued >= 0 && !c.Tx.Open, spec == s.specs.exec && queued == len(c.Tx.Queued):
	case use == keepsState:
		return command.Error("ERR '" + spec.FullName() + "' is not available over HTTP, because a request keeps no connection state")
	case use == subscribes && queued != rest.Subscribe:
		return command.Error("ERR over HTTP, subscribe with the path /" + spec.FullName() + "/<channel>")
	case use == coversShard && s.shards.Enabled() && s.shards.Distributed():
		return command.Error("ERR '" + spec.FullName() + "' covers only one shard, so it is not available over HTTP")
	}
	return nil
}

// restNode implements rest.Node.
type restNode Server

// A localRequest is the transport of a request on the node that has received it.
type localRequest struct {
	transport.None
	rest.Client
	conn  *conn
	out   *rest.Buffer
	done  chan struct{}
	user  string // of the token, if that is valid
	valid bool
}

func (r *localRequest) Close(bool) {
	if r.conn.out.Overflowed() {
		r.out.Overflow()
	}
	close(r.done)
}

func (r *localRequest) Send(b []byte) (int, error) {
	r.conn.s.rest.budget.Resize(&r.conn.usage.charged, r.conn, 0) // the response takes it over
	if _, err := r.out.Write(b); err != nil {
		r.conn.flags |= closeAfter
	}
	return len(b), nil
}

func (n *restNode) Run(ctx context.Context, client rest.Client, commands []byte, out *rest.Buffer) (user string, valid bool) {
	s, r := (*Server)(n), &localRequest{Client: client, out: out, done: make(chan struct{})}
	s.inbox.post(func() {
		c := s.newConn()
		r.conn, c.transport, c.shared, c.kind = c, r, true, internalClient
		c.in.Feed(commands)
		c.received = uint64(len(commands))
		s.clients.add(c)
		c.beginRequest(&r.Client)
		r.user, r.valid = c.User.Name, c.flags&closeAfter == 0
		if s.busy.depth > 0 { // no client is resumed now, but this one must get BUSY, or kill the script
			s.process(c)
		} else {
			s.clients.resumeLater(c)
		}
	})
	for cancelled, ended := ctx.Done(), client.HalfClosed; ; {
		select {
		case <-r.done:
			return r.user, r.valid
		case <-s.rest.closed:
			return "", false
		case <-ended:
			ended = nil
			s.inbox.post(func() { s.clients.inputEnded(r.conn) })
		case <-cancelled:
			cancelled = nil
			s.inbox.post(func() { s.clients.close(r.conn) })
		}
	}
}

func (n *restNode) DialSelf() net.Conn {
	s, refused := (*Server)(n), make(chan bool, 1)
	s.inbox.post(func() {
		if s.isFull() {
			s.stats.RejectedConnections++
		}
		refused <- s.isFull()
	})
	select {
	case full := <-refused:
		if full {
			return nil
		}
	case <-s.rest.closed:
	}
	return n.peers.dialSelf()
}

// Dial follows a redirect of the loop, which has therefore opened the store.
func (n *restNode) Dial(ctx context.Context, shard int) (nc net.Conn, err error) {
	if network := n.shards.Network(); network != nil && shard != network.Self() {
		nc, err = network.Dial(ctx, shard, 0, forward.Service)
	} else if store := n.member.store; store != nil {
		if v := store.View(); v.Leader != 0 && v.Leader != v.Self {
			nc, err = n.member.dialLeader(ctx, v)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("dial shard %d: %w", shard, err)
	}
	return nc, nil
}
