package server

import (
	"net"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/resp"

	"golang.org/x/sys/unix"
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
	knowsCluster                        // follows MOVED: see redirect.go
	readsReplica                        // READONLY
	fromNode                            // another server speaks, see introduction.go
	relayed                             // the client is connected to another node
	asksSentinel                        // came to the port of sentinel.go
	overTLS                             // the client speaks TLS, here or to the node that relays it
	link                                // takes messages for the clients of another node
	isAside                             // its script is set aside, see beside.go
	commitsFirst                        // the turn is committed before the command that waits runs
	isLagging                           // its next command waits until it has taken replies
	hungUp                              // has gone, but commands that it has sent still run
	isSlow                              // its last command took long, or takes long to arrive, or it sends very many
	waitsSlow                           // the command that waits is slow: it need not be tried beside another
	isBulk                              // a large command is arriving: see bulk.go
)

// stopped are the states in which no further command is taken from the buffer.
const stopped = closeAfter | closed | isBlocked | isPaused

// conn is the connection of one client. It belongs to the loop. If the poller cannot watch the connection,
// it has a stream, which the loop shares with the stream's two goroutines.
type conn struct {
	s       *Server
	id      uint64
	fd      int     // -1: closed, or served by a stream
	stream  *stream // nil: polled
	secure  *secure // nil: no TLS, or that of a stream
	unix    bool
	remote  net.IP // nil for Unix sockets and in-process clients
	addr    string // host:port of the peer
	laddr   string
	flags   connFlags
	in      resp.Reader
	out     resp.Writer // everything not yet sent, held replies included
	sent    int         // bytes of out.Buf that were sent
	holds   []hold      // replies in out that wait for a commit
	db      *engine.DB
	user    *acl.User
	authed  bool
	name    string
	libName string
	libVer  string
	trace   string // the traceparent of CLIENT SETINFO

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
	slot     int // of the running command's keys, in a cluster
	queued   int // bytes of messages that the running unit has for this client
	tracking *tracking
	names    int // bytes of the keys that it watches, and of the channels and prefixes that it has subscribed to
	notices  int // bytes of output that are invalidations, and may not have been sent: see recount
	index    int // in clients.all
	counted  int // its share of memory.clients
	awaited  int // its share of memory.awaited

	late      *output // messages that came while its command was set aside
	settled   int     // the output up to here is known to be the newest, see reads.go
	confirmed uint64  // a follower may run the commands up to this received byte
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

// clients are all connections.
type clients struct {
	all      []*conn
	byID     map[uint64]*conn
	byFD     []*conn
	lastID   uint64
	dirty    []*conn // with output to be sent
	resumed  []*conn // whose buffered commands may run again: see fair.go
	next     int     // the first in resumed that has not been taken from it in this turn
	closing  []*conn // closed in this turn
	monitors []*conn
	cronLast int // the index in all of the client that cronClients has looked at last
}

func (s *Server) newConn(fd int) *conn {
	s.clients.lastID++
	c := &conn{s: s, id: s.clients.lastID, fd: fd, db: s.ks.DB(0), created: s.clock.Uptime, active: s.clock.Uptime, flags: s.redirects()}
	c.in.MaxBulk, c.in.Spare = s.config.ProtoMaxBulkLen, &s.sockets.spareIn
	c.out.Spare = &s.sockets.spareOut
	s.setUser(c, s.acl.defaultUser, s.acl.defaultUser.Open())
	return c
}

// setUser makes u the client's user.
func (s *Server) setUser(c *conn, u *acl.User, authenticated bool) {
	c.user, c.authed = u, authenticated
	c.in.Unauthenticated = !authenticated
}

func (l *clients) add(c *conn) {
	c.index = len(l.all)
	l.all = append(l.all, c)
	l.byID[c.id] = c
	if c.fd >= 0 {
		for len(l.byFD) <= c.fd {
			l.byFD = append(l.byFD, nil)
		}
		l.byFD[c.fd] = c
	}
}

// process runs every complete command that the connection has received, unless one of them stops the connection.
func (s *Server) process(c *conn) {
	s.env.Mark = 0
	defer s.containParser(c)
	used := share{uptime: s.clock.UptimeNanos}
	for c.flags&stopped == 0 && !s.mustYield(c) {
		s.running.parsing = true
		args, err := c.in.Next()
		s.running.parsing = false
		if err != nil {
			s.stats.ProtocolErrors++
			c.out.Error(err.Error())
			s.clients.wrote(c)
			c.flags |= closeAfter
			break
		}
		if args == nil {
			break
		}
		s.execute(c, args)
		if s.busy.depth == 0 && (s.commitIfLarge() || used.up(s)) && c.in.Pending() > 0 {
			s.clients.resumeLater(c) // after other clients
			c.flags |= isSlow
			break
		}
	}
	if c.flags&closed == 0 {
		c.in.Keep()
		s.recount(c)
		s.checkQueryBuffer(c)
	}
}

// unauthQueryBuffer is how much an unauthenticated client may send without a complete command.
const unauthQueryBuffer = 1 << 20

func (s *Server) checkQueryBuffer(c *conn) {
	if n := c.in.Pending(); n > s.config.ClientQueryBufferLimit || n > unauthQueryBuffer && !c.authed {
		s.opts.Log.Warn("closing client that reached max query buffer length", "client", c)
		s.stats.QueryBufferDisconnects++
		s.close(c)
	}
}

// keepOutput is the largest output buffer that a connection keeps when it is empty.
const keepOutput = 16 << 10

// close drops the connection and everything it holds. The socket itself is closed at the end of the turn.
// Until then, the system cannot give its descriptor to a new connection, which would get the old one's events.
func (s *Server) close(c *conn) {
	if c.flags&closed != 0 {
		return
	}
	s.logClient("client disconnected", c)
	s.forget(c)
	c.flags |= closed
	s.memory.clients -= int64(c.counted)
	s.memory.awaited -= int64(c.awaited)
	c.counted, c.awaited = 0, 0
	last := len(s.clients.all) - 1
	s.clients.all[c.index] = s.clients.all[last]
	s.clients.all[c.index].index = c.index
	s.clients.all[last] = nil
	s.clients.all = s.clients.all[:last]
	delete(s.clients.byID, c.id)
	if c.flags&isBulk != 0 {
		s.bulk.drop(c)
	}
	if c.secure != nil && c.secure.handshake != nil {
		s.tls.handshakes.abandon(c.secure.handshake)
	}
	if c.fd >= 0 {
		s.clients.byFD[c.fd] = nil
		s.sockets.poll.Remove(c.fd)
		s.clients.closing = append(s.clients.closing, c)
		return
	}
	c.closeSocket()
}

// closeSocket closes the socket.
func (c *conn) closeSocket() {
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

// forget ends the connection's wait, transaction, subscriptions, tracking, MONITOR and debug session. RESET
// does the same.
func (s *Server) forget(c *conn) {
	s.unwait(c)
	s.discard(c)
	s.unwatch(c)
	if c.flags&asksSentinel != 0 {
		s.member.sentinel.hub.unsubscribeAll(c)
	} else {
		s.hub.unsubscribeAll(c)
	}
	s.stopTracking(c)
	s.clients.stopMonitor(c)
	s.scripts.ForgetDebug(c.id)
	c.paused, c.told, c.flags = nil, told{}, c.flags&^(isPaused|waitsSlow)
}
