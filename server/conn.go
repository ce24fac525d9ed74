package server

import (
	"log/slog"
	"net"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/feature/delay"
	"github.com/evald/evald/internal/feature/live"
	"github.com/evald/evald/internal/feature/trigger"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/resp"
)

// connFlags are the states of a connection.
type connFlags uint32

const (
	inMulti       connFlags = 1 << iota // MULTI was called
	dirtyCAS                            // a watched key changed: EXEC replies null
	dirtyExec                           // a command was refused while queueing: EXEC aborts
	closeAfter                          // close when all replies are sent
	closed                              // gone
	dirtyOut                            // on the loop's list of connections with new output
	wantWrite                           // the socket was full: the poller watches for room
	replyOff                            // CLIENT REPLY OFF
	replySkip                           // this command's reply is dropped
	replySkipNext                       // CLIENT REPLY SKIP: the next command's reply is dropped
	noEvict                             // CLIENT NO-EVICT
	noTouch                             // CLIENT NO-TOUCH
	monitoring                          // MONITOR
	isBlocked                           // a command waits for a key
	isPaused                            // a command waits for the end of CLIENT PAUSE
	isResumed                           // on the list clients.resumed
	holding                             // on the list of connections with held replies
	knowsCluster                        // follows MOVED: see cluster_redirect.go
	readsReplica                        // READONLY
	fromNode                            // another server speaks, see cluster_proxy_handshake.go
	relayed                             // the client is connected to another node
	asksSentinel                        // came to the port of conn_sentinel.go
	overTLS                             // the client speaks TLS, here or to the node that relays it
	link                                // takes messages for the clients of another node
	isPreempted                         // its script is preempted, see sched_preempt.go
	commitsFirst                        // the turn is committed before the command that waits runs
	isLagging                           // its next command waits until it has taken replies
	hungUp                              // has gone, but commands that it has sent still run
	isSlow                              // its last command took long, or takes long to arrive, or it sends very many
	waitsSlow                           // the command that waits is slow: it need not be tried beside another
	isBulk                              // a large command is arriving: see sched_throttle.go
	runsLive                            // it runs live queries, which this node has admitted: see push_live.go
)

// stopped are the states in which no further command is taken from the buffer.
const stopped = closeAfter | closed | isBlocked | isPaused

// conn is the connection of one client. It belongs to the loop. If the poller cannot watch the connection,
// it has a stream, which the loop shares with the stream's two goroutines.
type conn struct {
	s         *Server
	id        uint64
	fd        int      // -1: closed, or served by a stream
	stream    *stream  // nil: polled
	forwarded bool     // a process of another shard has dialled it
	origin    origin   // zero: it is not proxied by a follower, or by one of 0.4.0 or older
	actsFor   uint64   // the ID of the proxied client whose command it runs here, or 0: see cluster_local.go
	proxied   *proxied // nil: it is no stand-in
	refreshed bool     // the stand-ins are new enough for its postponed command
	shared    bool     // it is a stream from another server, and takes no file descriptor
	merging   merging
	internal  *internalClient      // nil: it has a socket or a stream
	request   *rest.Client         // nil: it serves no HTTP request
	replica   *replication.Replica // nil: it has sent no replication command
	secure    *secure              // nil: no TLS, or that of a stream
	unix      bool
	inputDone bool   // the client has closed its sending side, and waits for held replies
	remote    net.IP // nil for Unix sockets and in-process clients
	addr      string // host:port of the peer
	laddr     string
	flags     connFlags
	in        resp.Reader
	out       resp.Writer // everything not yet sent, held replies included
	sent      int         // bytes of out.Buf that were sent
	holds     []hold      // replies in out that wait for a commit
	db        *engine.DB
	user      *acl.User
	userTime  *userTime // of user; nil until it is needed
	authed    bool
	password  string       // of a login during the load, until usersLoaded has checked it again
	triggers  trigger.Mode // CLIENT TRIGGERS
	name      string
	libName   string
	libVer    string
	redirects bool   // CLIENT CAPA redirect
	trace     string // the traceparent of CLIENT SETINFO

	created   int64 // uptime
	active    int64 // uptime of the last command
	last      *command.Spec
	received  uint64 // bytes
	delivered uint64
	softSince int64 // uptime when the output exceeded the soft limit; 0: it does not

	tx       transaction
	watched  []*watch
	wait     *wait    // with isBlocked
	paused   [][]byte // the command that waits, with isPaused
	kept     int      // bytes of that command
	told     told     // of that command
	subs     *subscriptions
	live     *live.Subscriber // nil: it has never had a live query
	slot     int              // of the running command's keys, in a cluster
	queued   int              // bytes of messages that the running unit has for this client
	tracking *tracking
	names    int // bytes of the keys that it watches, and of the channels and prefixes that it has subscribed to
	notices  int // bytes of output that are invalidations, and may not have been sent: see recount
	index    int // in clients.all
	counted  int // its share of clients.memory
	awaited  int // its share of clients.awaited

	late      *output // messages that came while its command was preempted
	settled   int     // the output up to here is known to be the newest, see cluster_reads.go
	confirmed uint64  // a follower may run the commands up to this received byte

	flowWait    flowWait // see cluster_flow.go
	inputPaused bool     // by paceInput

	delays delay.Client // what its pending commands have waited for
}

var _ command.Client = (*conn)(nil)

// ID returns the number that CLIENT ID replies.
func (c *conn) ID() uint64 { return c.id }

// Select changes the database of the running call. Unless a script makes the call, it changes the database
// of the connection too.
func (c *conn) Select(ctx *command.Ctx, db int) {
	ctx.DB = c.s.ks.DB(db)
	if ctx.Mode&command.InScript == 0 {
		c.db = ctx.DB
	}
}

// Authenticated tells whether the client may run more than AUTH, HELLO, QUIT and RESET.
func (c *conn) Authenticated() bool { return c.authed }

func (s *Server) newConn(fd int) *conn {
	s.clients.lastID++
	c := &conn{s: s, id: s.clients.lastID, fd: fd, db: s.ks.DB(0), created: s.clock.Uptime, active: s.clock.Uptime, flags: s.router.defaultFlags()}
	c.in.MaxBulk, c.in.Spare = s.config.ProtoMaxBulkLen, &s.sockets.spareIn
	c.out.Spare = &s.sockets.spareOut
	c.setUser(s.acl.defaultUser, s.acl.defaultUser.Open())
	return c
}

// setUser makes u the client's user.
func (c *conn) setUser(u *acl.User, authenticated bool) {
	c.user, c.authed, c.userTime = u, authenticated, nil
	c.in.Unauthenticated = !authenticated
	if c.live != nil {
		c.s.live.userChanged(c)
	}
}

// closeSocket closes the socket.
func (c *conn) closeSocket() {
	if c.internal != nil {
		c.internal.sink.closed()
	}
	if c.stream != nil {
		c.stream.finish(c.flags&closeAfter == 0)
	}
	if c.secure != nil {
		c.endSecure()
	}
	if c.fd >= 0 {
		unix.Close(c.fd)
		c.fd = -1
	}
}

// release removes a connection that is being closed from every subsystem.
func (s *Server) release(c *conn) {
	s.forget(c)
	if c.isReplica() {
		s.repl.Forget(c.replica)
	}
	if c.flags&isBulk != 0 {
		s.sched.bulk.drop(c)
	}
	if c.secure != nil && c.secure.handshake != nil {
		s.tls.handshakes.abandon(c.secure.handshake)
	}
}

// forget ends the connection's wait, transaction, subscriptions, tracking, MONITOR and debug session. RESET
// does the same.
func (s *Server) forget(c *conn) {
	s.waits.remove(c)
	s.watches.discard(c)
	s.watches.unwatch(c)
	if c.flags&asksSentinel != 0 {
		s.sentinel.hub.unsubscribeAll(c)
		s.sentinel.tracked.stop(c)
	} else {
		s.hub.unsubscribeAll(c)
		s.tracked.stop(c)
	}
	s.monitors.stop(c)
	s.scripts.ForgetDebug(c.id)
	c.triggers = 0
	c.paused, c.told, c.flags = nil, told{}, c.flags&^(isPaused|waitsSlow)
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

// postpone keeps a command that must wait. continueClient runs it.
func (c *conn) postpone(args [][]byte) {
	c.paused, c.kept = cloneArgs(args), 0
	for _, a := range args {
		c.kept += len(a) + int(unsafe.Sizeof(a))
	}
	c.flags |= isPaused
}
