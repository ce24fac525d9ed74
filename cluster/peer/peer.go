package peer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/redial"
)

// PortOffset is the default distance from a node's client port to its peer port.
const PortOffset = cluster.PeerOffset

// Replica is the part of a node that takes the messages of the others. Any goroutine may call its methods.
type Replica interface {
	// Step takes a message of another node. It may wait for the disk. more says that the next message is there already.
	Step(m *raftpb.Message, more bool)
	// Lost says that messages to a node may be lost.
	Lost(node uint64)
	// Heard says that a member's process is alive. It is called at least twice a second.
	Heard(node uint64)
	// Checkpoint makes dir a copy of the store. index is the newest entry in it.
	Checkpoint(dir string) (index uint64, err error)
	// View and Change are those of server.ClusterStore.
	View() *cluster.View
	Change(c cluster.Change, done func(error))
}

// An Admission decides which nodes join without an operator's command, among those that know the secret. Any goroutine may use it.
type Admission interface {
	// References returns what this node shows when it asks to join.
	References() []string
	// Admits reports whether a node that has shown these references may join.
	Admits(references []string) bool
}

// Options say how a node is connected to the others.
type Options struct {
	Listen string      // HOST:PORT for other nodes, HOST may be empty
	Secret string      // what every node of the cluster knows
	TLS    *tls.Config // for both ends of every connection; nil: TLS without certificate checks
	Dir    string      // data directory, which has the node's identity
	Self   Self
	Rejoin bool // forget the data in Dir as soon as another node belongs to a cluster, and copy them from there
	// Outgrown is called when a snapshot only fits on the disk in place of the node's own data, and the group can do without that.
	// The caller should stop the node, call Abandon and start it again. nil: the node waits for free space.
	Outgrown func()
	// AwaitsAdd, if set, is called once if the node can only join after an operator has added it.
	AwaitsAdd func()
	// Admission, if set, restricts which nodes of the member list this one takes in as the leader.
	Admission Admission
	// Logf takes one line for each event worth knowing.
	Logf func(format string, args ...any)

	// AlternateSecret, if not empty, is accepted too, and is tried with a node that refuses Secret. See rotation.go.
	AlternateSecret string
	// Salt must be random, or zero to have one chosen. The shards of a machine share one, so that a listener derives a
	// key per machine and not per process. A node without any secret uses a fixed salt instead.
	Salt [16]byte

	// ElectionTimeout and SnapshotRate apply until Tune is called. Zero stands for the default.
	ElectionTimeout time.Duration
	SnapshotRate    int64

	keys   *keyring // of Secret, if a test has them already
	newest byte     // protocol, for tests; 0: that of this release
}

// Transport is a node's end of all connections with the other nodes.
type Transport struct {
	opts              Options
	handshaker        *handshaker
	listener          net.Listener
	log               limitedLog
	replica           atomic.Pointer[Replica]        // nil until Attach
	clients           atomic.Pointer[func(net.Conn)] // takes relayed clients
	shards            atomic.Pointer[func(net.Conn)] // takes connections from other shards
	self              atomic.Pointer[Self]
	group             atomic.Pointer[map[uint64]*remote] // the other members. It is replaced under mu
	ctx               context.Context                    // ends with Close
	end               context.CancelFunc
	running           sync.WaitGroup
	dialled, accepted sessions
	started           time.Time
	misfits           atomic.Int32 // see considerRejoin
	boot              string       // see hello.Boot
	names             redial.Resolver
	stalls            atomic.Int64
	electionTimeout   atomic.Int64
	pace              pace
	alternates        alternateConns

	mu      sync.Mutex
	pending map[net.Conn]struct{} // of strangers, who have not proved themselves yet
	others  map[uint64]*remote    // the processes of shards
	out     map[uint64]*outCopy   // copies of the store that other nodes fetch
}

// Listen starts to answer other nodes. Until Attach is called, the answers say only who this node is.
func Listen(o Options) (*Transport, error) {
	h, err := newHandshaker(o)
	if err != nil {
		return nil, err
	}
	if o.Dir != "" { // an unreplicated shard has no snapshots
		if err := os.RemoveAll(filepath.Join(o.Dir, outgoing)); err != nil {
			return nil, fmt.Errorf("remove sent snapshots: %w", err)
		}
		files.Restrict(filepath.Join(o.Dir, identityFile))
		files.RestrictDir(filepath.Join(o.Dir, incoming, presentStore), nil) // a partly received one stays, to be resumed
	}
	l, err := net.Listen("tcp", o.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for other nodes: %w", err)
	}
	t := &Transport{opts: o, handshaker: h, listener: l, pending: map[net.Conn]struct{}{},
		out: map[uint64]*outCopy{}, others: map[uint64]*remote{}, started: time.Now(), boot: rand.Text()}
	t.Tune(o.ElectionTimeout, cmp.Or(o.SnapshotRate, defaultCopyRate))
	t.ctx, t.end = context.WithCancel(context.Background())
	t.log.print = o.Logf
	t.self.Store(&o.Self)
	t.group.Store(&map[uint64]*remote{})
	t.running.Go(t.accept)
	return t, nil
}

// Attach names the replica that takes the other nodes' messages from now on. A node that is no member of its cluster yet
// asks to be taken in.
func (t *Transport) Attach(r Replica) {
	if t.replica.Swap(&r) == nil && !t.self.Load().Member {
		t.running.Go(t.join)
	}
}

// Self returns what this node tells the others of itself.
func (t *Transport) Self() Self { return *t.self.Load() }

// Node returns this node's id and address.
func (t *Transport) Node() cluster.Node { return t.self.Load().Node() }

// Tune changes what follows from the node's parameters. Silence that Raft tolerates resets no connection. snapshotRate bounds the bytes
// per second of all snapshots that this node sends; 0 is no limit.
func (t *Transport) Tune(electionTimeout time.Duration, snapshotRate int64) {
	t.electionTimeout.Store(int64(electionTimeout))
	t.pace.rate.Store(snapshotRate)
}

// Stalls returns how many connections were reset because they made no progress while others to the same node did.
func (t *Transport) Stalls() int64 { return t.stalls.Load() }

// Dial connects this node's server to that of another member.
func (t *Transport) Dial(node uint64) (net.Conn, error) {
	r, err := t.member(node)
	if err != nil {
		return nil, err
	}
	return r.open(r.ctx, classStreams)
}

// Accept names the function that takes the connections which other servers have dialled. f runs on a goroutine of its own
// for each, and closes it, at once or later. nil refuses them.
func (t *Transport) Accept(f func(net.Conn)) {
	if f == nil {
		t.clients.Store(nil)
		return
	}
	t.clients.Store(&f)
}

// Addr returns the address on which this node listens for others.
func (t *Transport) Addr() string { return t.listener.Addr().String() }

// Close ends every connection. It returns when nothing of the transport runs any more.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.end()
	t.mu.Unlock()
	err := t.listener.Close()
	t.running.Wait()
	return err
}

// owned is a connection that closes when its context ends.
type owned struct {
	net.Conn
	release func() bool
}

func own(ctx context.Context, nc net.Conn) net.Conn {
	return &owned{nc, context.AfterFunc(ctx, func() { nc.Close() })}
}

func (c *owned) Close() error {
	c.release()
	return c.Conn.Close()
}

// maxStrangers bounds the connections of those who have not proved that they know the secret. When there are more, any
// one of them is closed: a node among them comes again, and needs only milliseconds.
const maxStrangers = 100

func (t *Transport) accept() {
	for {
		nc, err := t.listener.Accept()
		switch {
		case t.ctx.Err() != nil:
			return
		case err != nil: // no free file descriptor, most likely
			t.log.printf("accept a peer connection: %v", err)
			ctxtime.Sleep(t.ctx, 100*time.Millisecond)
			continue
		}
		nc = own(t.ctx, nc)
		t.admit(nc)
		t.running.Go(func() {
			if !t.serve(nc) {
				nc.Close()
			}
		})
	}
}

// admit counts a connection among those of strangers.
func (t *Transport) admit(nc net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.pending) >= maxStrangers {
		for other := range t.pending {
			other.Close()
			delete(t.pending, other)
			break
		}
	}
	t.pending[nc] = struct{}{}
}

// serve answers one connection, from the greeting to its end. It returns true if the server has taken the connection.
func (t *Transport) serve(nc net.Conn) (taken bool) {
	from, _, _ := net.SplitHostPort(nc.RemoteAddr().String())
	c, err := t.handshaker.authenticate(t.ctx, nc, "", false)
	t.mu.Lock()
	delete(t.pending, nc)
	t.mu.Unlock()
	if err != nil {
		var no refused
		if errors.As(err, &no) {
			t.log.printf("refused a connection from %s: %v", from, err)
		}
		return false
	}
	theirs, err := t.welcome(c, from)
	if err != nil {
		return false
	}
	if theirs.Want != wantChannel {
		return t.serveDirect(c, theirs)
	}
	theirs.remote.add(c, theirs.Class, false, theirs.Boot)
	return true
}

// serveStream answers a stream that another node has opened.
func (t *Transport) serveStream(r *remote, s *stream) {
	switch clients := t.clients.Load(); {
	case r.shard && t.shards.Load() != nil:
		(*t.shards.Load())(s)
	case !r.shard && s.channel.class == classBulk:
		t.sendCopy(s, r.address())
		s.Close()
	case !r.shard && clients != nil:
		(*clients)(timelyStream{s})
	default:
		s.Abort()
	}
}
