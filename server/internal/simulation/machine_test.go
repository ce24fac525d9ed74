package simulation

// Machines, and the process of evald on each. The network's mutex guards the fields that other goroutines use.

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/replica"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/crashfs"
)

const (
	machines = 3
	dataDir  = "/data"
	diskSize = 32 << 20 // small, because the size of WAL files follows it, and each sync copies a whole file
)

// A machine has a disk that outlives its processes. Its Raft ID is its index plus 1.
type machine struct {
	disk    *crashfs.FS
	process *process // nil: none runs
	faulty  bool     // a fault has stopped its process, and will start the next one

	electionTimeout string // ms. A leader with a longer one than the others outlasts the election of the next
	noVote          bool
}

func member(i int) cluster.Node {
	return cluster.Node{ID: uint64(i + 1), Host: "127.0.0.1", Port: 7001 + i}
}

// copyDisk returns what a power failure would leave, if it spares percent of the data that was not synced.
func copyDisk(disk *crashfs.FS, percent int, seed uint64) *crashfs.FS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 0))})
}

// smallDisk reports a size.
type smallDisk struct{ vfs.FS }

func (smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: diskSize, AvailBytes: diskSize}, nil
}

// A process runs one server after another on a Raft node, as package app does. It implements replica.Transport.
type process struct {
	world *world
	index int
	disk  *crashfs.FS
	log   *slog.Logger
	ended chan struct{}

	files         sync.Mutex // makes the steps of a snapshot atomic, which package peer does by their order
	snapshotIndex uint64

	node         *replica.Node
	server       *server.Server
	kernel       *kernel
	accept       func(net.Conn)
	backlog      []*endpoint // clients that have not been accepted
	clients      []*endpoint
	streams      []*endpoint
	stalledUntil time.Time // of its loop
	stopping     bool

	outboxes [machines]outbox
}

// An outbox has the Raft messages on their way to one machine.
type outbox struct {
	changed  sync.Cond
	messages []letter
}

type letter struct {
	at      time.Time
	message *raftpb.Message
}

// start starts a process on machine i.
func (w *world) start(i int) {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	p := &process{world: w, index: i, disk: w.machines[i].disk, ended: make(chan struct{})}
	p.log = logs.New(logWriter{w, fmt.Sprint("node ", i)})
	w.machines[i].process = p
	for to := range machines {
		if p.outboxes[to].changed.L = &w.net.mu; to != i {
			w.running.Go(func() { p.carry(to) })
			w.running.Go(func() { p.pulse(to) })
		}
	}
	w.running.Go(func() {
		defer close(p.ended)
		if err := p.run(); err != nil && p.isAlive() {
			w.failf("node %d has ended: %v", i, err)
		}
	})
}

// alive is false once the process has ended or was killed. A killed one runs on for a while, without a network and on a disk of its own.
func (p *process) alive() bool { return p.world.machines[p.index].process == p }

func (p *process) isAlive() bool {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	return p.alive()
}

func (p *process) isStopping() bool {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	return p.stopping
}

// run serves on one Raft node after another. A node ends when it has fetched a snapshot.
func (p *process) run() error {
	for {
		node, err := p.open()
		if err != nil {
			return err
		}
		if len(node.View().Nodes) == 0 { // it is about to join
			for node.Err() == nil && !p.isStopping() {
				sleep(10 * time.Millisecond)
			}
		} else {
			err = p.runServers(node)
		}
		copied := errors.Is(node.Err(), replica.ErrCopied)
		p.files.Lock() // no other node takes a snapshot of it from here on
		p.world.net.mu.Lock()
		stopping := p.stopping
		p.node, p.server, p.kernel = nil, nil, nil
		p.world.net.mu.Unlock()
		p.files.Unlock()
		if closing := node.Close(); !copied || closing != nil {
			return errors.Join(err, closing)
		}
		if err := p.installSnapshot(node.Applied()); err != nil || stopping {
			return err
		}
	}
}

func (p *process) runServers(node *replica.Node) (err error) {
	options := server.Options{Addr: "none", Dir: p.world.dir, Guest: true, Log: p.log, Settings: map[string]string{},
		Config: maps.Clone(p.world.config), OpenStore: func(string, string) (server.Store, error) {
			store, err := node.Attach()
			return reloadingStore{store}, err
		}}
	options.Config["cluster-election-timeout"] = cmp.Or(p.world.machines[p.index].electionTimeout, "500")
	for err = server.ErrReload; err == server.ErrReload; {
		err = p.serve(options) // it returns the error of a node that has ended
	}
	return err
}

// reloadingStore has the server load its keyspace again if the log no longer has the entries that it lacks.
type reloadingStore struct{ *replica.Store }

func (s reloadingStore) Follow(w engine.RowWriter) (rest bool, err error) {
	if rest, err = s.Store.Follow(w); errors.Is(err, replica.ErrBehind) {
		err = server.ErrReload
	}
	return rest, err
}

func (p *process) open() (*replica.Node, error) {
	joins, disk := p.world.forming, smallDisk{stallingDisk{p.disk, p}}
	node, err := replica.OpenDirectory(
		replica.Directory{Path: dataDir, FS: disk, Self: member(p.index), Founder: joins && p.index == 0, Member: !joins},
		replica.Options{Cluster: "5f3759df-0000-4000-8000-000000000000", Transport: p, Events: p.log, Fatal: func(line string) { panic(line) },
			NoVote: p.world.machines[p.index].noVote})
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	p.node = node
	return node, err
}

func (p *process) serve(options server.Options) error {
	k := newKernel(p)
	options.Kernel, options.Random = k, rand.New(rand.NewPCG(p.world.seed, uint64(p.index))).Uint64
	s, err := server.New(options)
	if err != nil {
		return err
	}
	p.world.net.mu.Lock()
	if p.server, p.kernel = s, k; p.stopping {
		go s.Close()
	}
	p.world.net.mu.Unlock()
	return s.Serve()
}

// stop is SIGTERM.
func (p *process) stop() {
	p.world.net.mu.Lock()
	s := p.server
	p.stopping = true
	p.world.net.mu.Unlock()
	if s != nil {
		s.Close()
	}
	<-p.ended
	p.disconnect(segment{fin: true})
}

// kill is kill -9, after which the disk keeps percent of the data that was not synced.
func (p *process) kill(percent int) {
	p.disconnect(segment{reset: true})
	p.files.Lock()
	left := copyDisk(p.disk, percent, p.world.seed)
	p.files.Unlock()
	p.world.net.mu.Lock()
	p.world.machines[p.index].disk = left
	p.world.net.mu.Unlock()
	p.world.running.Go(p.stop)
}

func (p *process) disconnect(toPeers segment) {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	if p.alive() {
		p.world.machines[p.index].process = nil
	}
	for _, e := range p.clients {
		e.end(segment{fin: true})
	}
	for _, e := range p.streams {
		e.end(toPeers)
	}
	for i := range p.outboxes {
		p.outboxes[i].changed.Broadcast()
	}
}

// dial connects a client to machine i. It returns nil if no process runs there. The listening socket outlives each server.
func (w *world) dial(i int) *endpoint {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	p := w.machines[i].process
	if p == nil {
		return nil
	}
	near, far := w.net.connect(&w.net.toClient, &w.net.toClient, member(i).Port)
	p.backlog, p.clients = append(p.backlog, far), append(p.clients, far)
	if p.kernel != nil {
		p.kernel.Wake()
	}
	return near
}

// reaches returns the Raft node that gets what p sends to a machine now, or nil.
func (p *process) reaches(to int) *replica.Node {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	if other := p.world.machines[to].process; other != nil && p.world.net.links[p.index][to].cuts == 0 {
		return other.node
	}
	return nil
}

func (p *process) Send(messages []*raftpb.Message) {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	for _, m := range messages {
		if to := int(m.GetTo() - 1); p.alive() {
			box := &p.outboxes[to]
			box.messages = append(box.messages, letter{time.Now().Add(p.world.net.links[p.index][to].delay), proto.CloneOf(m)})
			box.changed.Signal()
		}
	}
}

// carry delivers Raft messages. Those on a link that is down are lost.
func (p *process) carry(to int) {
	for box, mu := &p.outboxes[to], &p.world.net.mu; ; {
		mu.Lock()
		for len(box.messages) == 0 && p.alive() {
			box.changed.Wait()
		}
		if len(box.messages) == 0 {
			mu.Unlock()
			return
		}
		next, own := box.messages[0], p.node
		box.messages = box.messages[1:]
		mu.Unlock()
		sleep(time.Until(next.at))
		if other := p.reaches(to); other != nil {
			other.Step(next.message, p.world.diskStalls[to].Load() > 0) // in package peer, a write does not hold up heartbeats
		} else if own != nil && next.message.GetType() == raftpb.MsgApp {
			own.Lost(member(to).ID)
		}
	}
}

// pulse is the heartbeat of the peer transport.
func (p *process) pulse(to int) {
	for ; p.isAlive(); sleep(250 * time.Millisecond) {
		if other := p.reaches(to); other != nil {
			other.Heard(member(p.index).ID)
		}
	}
}

func (p *process) Members([]cluster.Node) {}

func (p *process) FetchCopy(from uint64) error {
	p.world.net.mu.Lock()
	source := p.world.machines[from-1].process
	p.world.net.mu.Unlock()
	if source == nil {
		return errUnreachable
	}
	source.files.Lock()
	defer source.files.Unlock()
	node, dir := p.reaches(source.index), fmt.Sprint("/checkpoint", p.index)
	if node == nil {
		return errUnreachable
	}
	err := errors.Join(source.disk.RemoveAll(dir), p.disk.RemoveAll("/snapshot"))
	if err == nil {
		p.snapshotIndex, err = node.Checkpoint(dir)
	}
	if err == nil {
		_, err = vfs.Clone(source.disk, p.disk, dir+"/store", "/snapshot", vfs.CloneSync)
	}
	return errors.Join(err, source.disk.RemoveAll(dir))
}

var errUnreachable = errors.New("no connection to the node")

// installSnapshot replaces the store, unless that has got further meanwhile.
func (p *process) installSnapshot(applied uint64) error {
	p.files.Lock()
	defer p.files.Unlock()
	if p.snapshotIndex <= applied {
		return nil
	}
	p.world.reach("snapshot")
	dir, err := p.disk.OpenDir(dataDir)
	if err != nil {
		return err
	}
	return errors.Join(p.disk.RemoveAll(dataDir+"/store"), p.disk.Rename("/snapshot", dataDir+"/store"), dir.Sync(), dir.Close())
}

func (p *process) Dial(node uint64) (net.Conn, error) {
	n, to := &p.world.net, int(node-1)
	n.mu.Lock()
	defer n.mu.Unlock()
	other, there, back := p.world.machines[to].process, &n.links[p.index][to], &n.links[to][p.index]
	if wait := n.dialTime; wait > 0 && (there.silent || back.silent) {
		n.mu.Unlock()
		sleep(wait)
		n.mu.Lock()
		return nil, errUnreachable
	}
	if !p.alive() || other == nil || other.accept == nil || there.silent || back.silent {
		return nil, errUnreachable
	}
	near, far := n.connect(there, back, member(to).Port)
	p.streams, other.streams = append(p.streams, near), append(other.streams, far)
	go other.accept(peerStream{far})
	return peerStream{near}, nil
}

func (p *process) Accept(f func(net.Conn)) {
	p.world.net.mu.Lock()
	defer p.world.net.mu.Unlock()
	p.accept = f
}
