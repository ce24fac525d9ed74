package server

import (
	"log/slog"
	"net"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/live"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/session"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/resp"
)

// connFlags are the states of a connection.
type connFlags uint32

const (
	closeAfter    connFlags = 1 << iota // close when all replies are sent
	closed                              // gone
	dirtyOut                            // on the loop's list of connections with new output
	wantWrite                           // the socket was full: the poller watches for room
	isResumed                           // on the list clients.resumed
	holding                             // on the list of connections with held replies
	isPreempted                         // its script is preempted, see sched_preempt.go
	isLagging                           // its next command waits until it has taken replies
	hungUp                              // has gone, but commands that it has sent still run
	isSlow                              // its last command took long, or takes long to arrive, or it sends very many
	isBulk                              // a large command is arriving: see sched_throttle.go
	isMuted                             // the reply of its running command may be dropped, so its messages are kept apart
	metFollower                         // it ran a command here before this node won its latest election: see dismissClients
	gotRedirected                       // it has been sent the invalidations of another client
)

// conn joins a client's session with its transport, and has what the loop needs to schedule its commands. State that the client sets up
// belongs in the session, where it declares what RESET and a change of leader do to it. Only the loop uses a conn.
type conn struct {
	session.Session
	transport transport.Transport
	socket    *transport.Socket // the same, if the loop polls it

	s     *Server
	id    uint64
	index int // in clients.all
	flags connFlags

	kind    clientKind
	peer    peerState
	proxied *proxied             // nil: it is no stand-in
	login   loginConn            // nil: the connection outlasts its password, as in Redis
	request *rest.Client         // nil: it serves no HTTP request
	replica *replication.Replica // nil: it has sent no replication command
	live    *live.Subscriber     // nil: it has never had a live query

	shared bool // it is a stream from another server, and takes no file descriptor
	unix   bool
	remote net.IP // nil for Unix sockets and in-process clients
	laddr  string

	in          resp.Reader
	received    uint64 // bytes
	confirmed   uint64 // a follower may run the commands up to this received byte
	stamped     uint64 // the same, as far as the stamps of messages are concerned
	gaveUp      uint64 // the commands up to this received byte wait for no leader
	inputDone   bool   // the client has closed its sending side: see conn_end.go
	inputPaused bool   // by paceInput

	wait  waitState
	out   output.Buffer
	usage clientUsage

	created  int64 // uptime
	active   int64 // uptime of the last input, command or output
	last     *command.Spec
	slot     int          // of the running command's keys, in a cluster
	userTime *userTime    // of user; nil until it is needed
	delays   delay.Client // what its pending commands have waited for
}

// clientUsage is what a client holds of the memory that has limits.
type clientUsage struct {
	queued    int        // bytes of messages that the running unit has for it
	names     int        // bytes of the keys that it watches, and of the channels and prefixes that it has subscribed to
	counted   int        // its share of clients.memory
	awaited   int        // its share of clients.awaited
	charged   rest.Share // of rest-max-memory, for the output of a request
	softSince int64      // uptime when the output exceeded the soft limit; 0: it does not
}

var _ command.Client = (*conn)(nil)

// ID returns the number that CLIENT ID replies.
func (c *conn) ID() uint64 { return c.id }

// Select changes the database of the running call. Unless a script makes the call, it changes the database
// of the connection too.
func (c *conn) Select(ctx *command.Ctx, db int) {
	ctx.DB = c.s.ks.DB(db)
	if ctx.Mode&command.InScript == 0 {
		c.DB = ctx.DB
	}
}

// Authenticated tells whether the client may run more than AUTH, HELLO, QUIT and RESET.
func (c *conn) Authenticated() bool { return !c.Anonymous }

// newConn returns a client without a transport.
func (s *Server) newConn() *conn {
	s.clients.lastID++
	c := &conn{s: s, id: s.clients.lastID, transport: transport.None{}, created: s.clock.Uptime, active: s.clock.Uptime}
	c.KnowsCluster = s.member.redirects(c)
	c.in.MaxBulk, c.in.Spare = s.config.ProtoMaxBulkLen, &s.sockets.spareIn
	c.out.Writer().Spare = &s.sockets.spareOut
	c.resetSession()
	return c
}

// resetSession gives c the session of a new connection. The server must have forgotten the previous one.
func (c *conn) resetSession() {
	c.Session.Reset(c.s.acl.DefaultUser, c.s.ks.DB(0))
	c.sessionChanged()
}

// setUser makes u the client's user.
func (c *conn) setUser(u *acl.User, authenticated bool) {
	c.User, c.Anonymous = u, !authenticated
	c.sessionChanged()
}

// sessionChanged updates what derives from the session's user and protocol.
func (c *conn) sessionChanged() {
	c.userTime, c.in.Unauthenticated, c.out.Writer().RESP3 = nil, c.Anonymous, c.RESP3
	if c.live != nil {
		c.s.live.userChanged(c)
	}
}

// release removes a connection that is being closed from every subsystem.
func (s *Server) release(c *conn) {
	s.forget(c)
	s.pushes.noteClose(c)
	if c.isReplica() {
		s.repl.Forget(c.replica)
	}
	if l := c.peer.link; l != nil {
		c.peer.link = nil
		s.group.Closed(l)
	}
	if c.flags&isBulk != 0 {
		s.sched.bulk.drop(c)
	}
}

// forget ends the connection's wait, transaction, subscriptions, tracking, MONITOR and debug session. RESET
// does the same.
func (s *Server) forget(c *conn) {
	s.waits.remove(c)
	s.watches.discard(c)
	s.watches.unwatch(c)
	if c.kind == sentinelClient {
		s.sentinel.hub.RemoveAll(c)
		s.sentinel.tracked.stop(c)
		s.sentinel.Forget(c)
	} else {
		s.hub.RemoveAll(c)
		s.tracked.stop(c)
	}
	s.monitors.stop(c)
	s.scripts.ForgetDebug(c.id)
	c.wait = waitState{}
}

// LogValue implements slog.LogValuer.
func (c *conn) LogValue() slog.Value {
	if c == nil {
		return slog.StringValue("none")
	}
	return slog.StringValue(c.describe())
}

// executing reports whether the client's own script is running or preempted. Its next commands must wait, and lie in the buffer
// that has the script's arguments.
func (c *conn) executing() bool { return c == c.s.running.client || c.flags&isPreempted != 0 }
