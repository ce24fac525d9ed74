package mesh

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/tcpconn"
)

// A Transport makes authenticated, encrypted connections.
type Transport interface {
	DialNode(ctx context.Context, n cluster.Node) (net.Conn, error)
	DialBulk(ctx context.Context, n cluster.Node) (net.Conn, error)
	AcceptShards(func(net.Conn))
	RoundTrip() time.Duration
	DerivingKey() bool
}

// An Admission decides which machines may join. It is that of the Transport.
type Admission interface {
	References() []string
	Admits(references []string) bool
}

// Options describe one process.
type Options struct {
	State
	Dir       string // "" keeps nothing
	Transport Transport
	Seeds     []topo.Peer // addresses at which to enroll; none for shard 0
	Founder   bool        // this node enrolls its group; the other members wait for that
	Claim     *topo.Claim
	Reset     int  // see topo.Enrollment
	Probation bool // this start creates a cluster, at an address that another one may still use
	Processes int  // of this machine
	Preferred bool // this node should lead its Raft group
	Log       *slog.Logger
	Fatal     func(error) bool // reports whether a failure to dial a seed is permanent
	Removed   func()           // called when the shard has been removed from the cluster
	Admission Admission        // if set, restricts which new machines shard 0 enrolls
}

// A Mesh is one process's end of the connections between shards.
type Mesh struct {
	opts     Options
	number   int
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	topology atomic.Pointer[shard.Topology]
	saving   sync.Mutex
	stale    chan struct{} // asks for another process's table
	clock    times

	mu       sync.Mutex
	table    topo.Table
	changed  chan struct{}  // closed and replaced at every change
	news     chan struct{}  // the same for changes that this process announces
	heard    map[uint64]int // open announcement connections, by the node that dialled
	links    map[topo.Peer]context.CancelFunc
	services map[string]func(from int, c net.Conn)
	server   Server
	stranger stranger
}

// Open returns once the process has a shard number. Only the first start of a directory needs other processes for that.
func Open(ctx context.Context, o Options) (*Mesh, error) {
	m := &Mesh{opts: o, changed: make(chan struct{}), stale: make(chan struct{}, 1), heard: map[uint64]int{},
		news: make(chan struct{}), links: map[topo.Peer]context.CancelFunc{}, services: map[string]func(int, net.Conn){}}
	m.table.Merge(o.Known)
	if o.Probation || o.Contested {
		if err := m.listenForStrangers(ctx); err != nil {
			return nil, err
		}
	}
	if err := m.save(); err != nil { // first, so that a lost reply is followed by the same request
		return nil, err
	}
	if len(o.Seeds) > 0 {
		if err := m.enroll(ctx); err != nil {
			return nil, err
		}
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.update(func() bool { return true })
	o.Transport.AcceptShards(m.accept)
	if o.Dir != "" && !o.Replicated {
		m.askAll(ctx)
	}
	m.running.Go(m.keepSaved)
	m.running.Go(m.catchUp)
	if m.number != 0 {
		m.running.Go(m.followClock)
	}
	return m, nil
}

// Close stops the announcements and saves the topology.
func (m *Mesh) Close() error {
	m.cancel()
	m.running.Wait()
	return m.save()
}

// Options returns what the process was started with. The caller must not change it.
func (m *Mesh) Options() *Options { return &m.opts }

// Self implements shard.Network.
func (m *Mesh) Self() int { return m.number }

// Read calls f with the table, which it must not change or keep.
func (m *Mesh) Read(f func(*topo.Table)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(&m.table)
}

// Registry returns the newest registry that is known to be durable, or nil.
func (m *Mesh) Registry() (r *topo.Registry) {
	m.Read(func(t *topo.Table) { r = t.Registry })
	return r
}

// Handle implements shard.Network.
func (m *Mesh) Handle(service string, serve func(from int, c net.Conn)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.services[service] = serve
}

// Dial implements shard.Network. ctx limits only the dialling.
func (m *Mesh) Dial(ctx context.Context, number int, node uint64, service string) (net.Conn, error) {
	p, err := find(m.Topology(), number, node)
	if err != nil {
		return nil, err
	}
	if node == 0 { // the caller should not wait for a silent leader once there is another
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		go m.cancelIfDeposed(ctx, cancel, p)
	}
	return m.dial(ctx, p, service)
}

func (m *Mesh) cancelIfDeposed(ctx context.Context, cancel func(), leader topo.Peer) {
	defer cancel()
	for {
		changed := m.changes()
		if p, err := find(m.Topology(), leader.Shard, 0); err != nil || p != leader {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// RoundTrip implements shard.Network.
func (m *Mesh) RoundTrip() time.Duration { return m.opts.Transport.RoundTrip() }

func find(t *shard.Topology, number int, node uint64) (topo.Peer, error) {
	if number >= 0 && number < len(t.Shards) {
		s := &t.Shards[number]
		if n := s.Node(cmp.Or(node, s.Leader)); n != nil {
			return topo.PeerOf(number, *n), nil
		}
	}
	return topo.Peer{}, fmt.Errorf("the address of shard %d is not known", number)
}

// A header opens every connection. The answer is a refusal, or "".
type header struct {
	Service     string
	Incarnation string // "" before the enrollment
	Shard       int
	Generation  uint64
	Node, To    uint64 // To is 0 for any node
	Cluster     string // release 0.2 sends neither this
	Addr        string // nor its address for clients
}

func readHeader(c net.Conn) (h header, err error) {
	c.SetDeadline(time.Now().Add(callTimeout))
	err = receive(c, &h)
	if h.Addr == "" {
		host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		h.Addr = net.JoinHostPort(host, "PORT")
	}
	return h, err
}

const (
	callTimeout = 5 * time.Second // without progress
	maxFrame    = 16 << 20
	superseded  = "this shard was removed or replaced"
)

func (m *Mesh) dial(ctx context.Context, p topo.Peer, service string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, shard.Timeout(m, callTimeout))
	defer cancel()
	n, dial := p.Node(), m.opts.Transport.DialNode
	if service == shard.BulkService {
		dial = m.opts.Transport.DialBulk
	}
	c, err := dial(ctx, n)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", n.FullAddr(), err)
	}
	h := header{Service: service, Shard: m.number, Node: m.opts.Node.ID, To: p.ID,
		Addr: net.JoinHostPort(m.opts.Node.Host, strconv.Itoa(m.opts.Node.Port))}
	if r := m.Registry(); r != nil {
		h.Cluster, h.Incarnation, h.Generation = r.Cluster, r.Incarnation, m.generation(r)
	}
	var refusal string
	if err = m.exchange(ctx, c, h, &refusal); err == nil && refusal == "" {
		return c, nil
	}
	c.Close()
	if refusal == superseded {
		m.Refresh()
	}
	return nil, fmt.Errorf("%s: %w", n.FullAddr(), cmp.Or(err, errors.New(refusal)))
}

// generation returns 0 if another group has this process's number.
func (m *Mesh) generation(r *topo.Registry) uint64 {
	if e := r.Entry(m.number); e != nil && e.Group == m.opts.Group {
		return e.Generation
	}
	return 0
}

func (m *Mesh) accept(c net.Conn) {
	h, err := readHeader(c)
	if err != nil {
		c.Close()
		return
	}
	serve, refusal := m.admit(h)
	if send(c, refusal) != nil || serve == nil {
		c.Close()
		return
	}
	c.SetDeadline(time.Time{})
	go serve(h.Shard, c) // closing the transport must not wait for a service
}

func (m *Mesh) admit(h header) (serve func(int, net.Conn), refusal string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.table.Registry
	switch e := r.Entry(h.Shard); {
	case r != nil && h.fromStranger(m.opts.Node.ID, r):
		m.noteStranger(&h, r)
		return nil, "a node of another cluster has this address now: see evald cluster recover"
	case h.To != 0 && h.To != m.opts.Node.ID:
		return nil, "another node has this address now"
	case r != nil && h.Incarnation != "" && h.Incarnation != r.Incarnation:
		return nil, "it belongs to another cluster"
	case h.Service == controlService:
		return m.serveControl, ""
	case r == nil || h.Incarnation == "":
		return nil, "the cluster is still forming"
	case e != nil && (e.Removed || h.Generation < e.Generation):
		return nil, superseded
	case h.Service == announceService:
		return func(_ int, c net.Conn) { m.listen(h, c) }, ""
	case m.services[h.Service] == nil:
		return nil, "it does not serve " + h.Service + " now"
	case h.Service == shard.BulkService || h.Service == shard.CatalogService: // these carry rows, which an older release could misread
		if err := m.table.CheckFormat(h.Shard); err != nil {
			return nil, err.Error()
		}
	}
	return m.services[h.Service], ""
}

// send writes one message: a u32 length and JSON.
func send(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...))
	}
	return err
}

func receive(r io.Reader, v any) error {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(r, int64(min(size, maxFrame))))
	if err != nil || len(text) != int(size) {
		return cmp.Or(err, io.ErrUnexpectedEOF)
	}
	return json.Unmarshal(text, v)
}

// exchange sends a message and reads the answer. It closes c if ctx ends.
func (m *Mesh) exchange(ctx context.Context, c net.Conn, question, answer any) error {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	defer c.SetDeadline(time.Time{})
	c = tcpconn.WithProgress(c, shard.Timeout(m, callTimeout))
	if err := send(c, question); err != nil {
		return err
	}
	return receive(c, answer)
}
