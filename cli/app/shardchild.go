package app

// This file is one process under `evald serve --shards`. Its working directory is that of shard 0, so that relative
// paths of certificates, the ACL file and the log mean the same in all shards.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/cluster/shard/supervise"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

type shardChild struct {
	shardPlan
	state  mesh.State
	number atomic.Int64 // -1: not known yet
	report func(supervise.Status)
	stop   context.CancelCauseFunc
}

var errRemoved = errors.New("this shard was removed from the cluster, and its data is no longer needed")

// serveShard runs a child of the supervisor, and returns its exit code.
func serveShard(ctx context.Context) int {
	c := new(shardChild)
	report, err := supervise.Attach(&c.shardPlan)
	if err != nil {
		fmt.Fprintln(os.Stderr, "evald:", err)
		return 2
	}
	c.report = report
	c.number.Store(-1)
	ctx, c.stop = context.WithCancelCause(ctx)
	switch err := c.serve(ctx); {
	case context.Cause(ctx) == errRemoved:
		c.reach(supervise.Removed)
	case err != nil && !errors.Is(err, context.Canceled):
		final := errors.Is(err, topo.ErrOutdated) && c.Members == nil // a Raft node may be a deposed leader, which catches up
		report(supervise.Status{Shard: int(c.number.Load()), Error: err.Error(), Final: final})
		return 1
	case ctx.Err() == nil:
		c.reach(supervise.Shutdown)
	}
	return 0
}

func (c *shardChild) reach(p supervise.Phase) {
	c.report(supervise.Status{Phase: p, Shard: int(c.number.Load())})
}

func (c *shardChild) serve(ctx context.Context) error {
	shared := serverOptions(c.Options)
	base, err := shared.Parameters()
	if err != nil {
		return err
	}
	o := c.ownOptions(base)
	so := serverOptions(o)
	if _, err := so.Parameters(); err != nil { // before the working directory changes
		return err
	}
	so.SharedValues, so.Told = map[string]string{}, c.tell
	for _, name := range []string{"port", "tls-port", "bind", "dir", "unixsocket", "sentinel-port", "replicaof", "cluster-announce-ip",
		"cluster-port", "rest-port"} {
		so.SharedValues[name] = base.Find(name).Value.String()
	}
	if !o.InMemory {
		if c.state, err = c.readState(c.Index); err != nil {
			return err
		}
	}
	c.number.Store(int64(c.state.Number()))
	if c.isFirst(c.Index) {
		c.number.Store(0)
	}
	if e := c.state.Known.Registry.Entry(c.state.Number()); e != nil && e.Removed {
		c.stop(errRemoved)
		return nil
	}
	c.reach(supervise.Down)
	return serveWith(ctx, o, so, base, &service{shard: c})
}

// ownOptions gives this process its ports and paths.
func (c *shardChild) ownOptions(base *config.Table) cli.ServeOptions {
	o, i := c.Options, c.Index
	set := func(name string, value any) { o.Arguments = append(o.Arguments, []string{name, fmt.Sprint(value)}) }
	numbered := func(path string) string {
		if path == "" || i == 0 {
			return path
		}
		return path + "." + strconv.Itoa(i)
	}
	o.Dir, o.Addr, o.UnixSocket, o.CPUProfile = c.dir(i), shifted(o.Addr, i), numbered(o.UnixSocket), numbered(o.CPUProfile)
	if base.Port != 0 && o.Addr == "" {
		set("port", c.Port+i)
	}
	if base.TLS.Port != 0 {
		set("tls-port", base.TLS.Port+i)
	}
	if base.REST.Port != 0 {
		set("rest-port", base.REST.Port+i)
	}
	if own := c.self(); base.ClusterPort != 0 {
		set("cluster-port", own.Peer())
	}
	set("unixsocket", numbered(base.UnixSocket))
	if !c.isFirst(i) {
		set("sentinel-port", 0)
	}
	if n := len(c.Members); n > 0 { // the first of the list bootstraps the group, and so leads it
		list := slices.Concat(c.Members[i%n:], c.Members[:i%n])
		for j, addr := range list {
			member := c.node(addr, i)
			list[j] = fmt.Sprintf("%s@%d", member.Addr(), member.Peer())
		}
		o.Cluster = strings.Join(list, ",")
	}
	return o
}

// self returns the address of this process.
func (c *shardChild) self() cluster.Node { return c.node(c.addr(0), c.Index) }

func (c *shardChild) tell(state server.State) {
	switch {
	case state == server.Ready:
		c.reach(supervise.Ready)
	case state == server.Listening && c.number.Load() < 0 && c.Index > 0:
		c.reach(supervise.Joining)
	case state == server.Listening:
		c.reach(supervise.Listening)
	}
}

// shardLog adds the shard to every line. Its number may become known later.
type shardLog struct {
	slog.Handler
	child *shardChild
}

func (l shardLog) Handle(ctx context.Context, r slog.Record) error {
	if n := l.child.number.Load(); n >= 0 {
		r.Add("shard", n)
	} else {
		r.Add("shard_process", l.child.Index)
	}
	return l.Handler.Handle(ctx, r)
}

func (l shardLog) WithAttrs(a []slog.Attr) slog.Handler {
	return shardLog{l.Handler.WithAttrs(a), l.child}
}

// serveAlone runs an unreplicated shard.
func (c *shardChild) serveAlone(ctx context.Context, so server.Options, start *config.Table) error {
	own := c.self()
	po := peer.Options{Listen: net.JoinHostPort(c.Listen, strconv.Itoa(own.Peer())), Secret: c.Secret, AlternateSecret: c.AlternateSecret,
		Salt: c.Salt, Logf: func(format string, args ...any) { so.Log.Info(fmt.Sprintf(format, args...)) }}
	if start.TLS.Nodes() && !c.Private {
		loaded, err := start.TLS.Load()
		if err != nil {
			return err
		}
		so.Certificates.Set(loaded)
		po.TLS = so.Certificates.Config()
	}
	if _, err := peer.StoredIdentity(so.Dir); err == nil && !c.Options.InMemory {
		return fmt.Errorf("%s belongs to a Raft group: start with --cluster, or use evald cluster recover", so.Dir)
	}
	self := peer.Identity{Cluster: c.state.Group, ID: c.state.Node.ID, Founder: true}
	lost := !persistence.Exists(so.Dir) &&
		slices.ContainsFunc(c.state.Known.Records, func(r *topo.Record) bool { return r.Leader == self.ID })
	if self.ID == 0 || c.state.Replicated || lost {
		self.Cluster, self.ID = rand.Text(), mathrand.Uint64()|1
	}
	po.Self.ID, po.Self.Host, po.Self.Port, po.Self.PeerPort = self.ID, own.Host, own.Port, own.Peer()
	transport, err := peer.Listen(po)
	if err != nil {
		return err
	}
	defer transport.Close()
	so.AlternatePeers = transport.AlternatePeers
	if so.Shard, err = c.openMesh(ctx, transport, self, nil, so.Log); err != nil {
		return err
	}
	return errors.Join(server.Run(ctx, so), so.Shard.Close())
}

// openMesh connects the process to the other shards. self is its place in its own shard.
func (c *shardChild) openMesh(ctx context.Context, t *peer.Transport, self peer.Identity, newShards peer.Admission,
	log *slog.Logger) (*mesh.Mesh, error) {
	o := mesh.Options{State: c.state, Transport: t, Seeds: c.seeds(), Founder: self.Founder, Reset: c.Options.ResetShard,
		Preferred: c.Members != nil && c.Members[c.Index%len(c.Members)] == c.addr(0), Log: log, Fatal: peer.IsWrongSecret,
		Processes: c.Options.Shards, Removed: func() { time.AfterFunc(removalGrace, func() { c.stop(errRemoved) }) }}
	o.Index, o.Group, o.Replicated = c.Index, self.Cluster, c.Members != nil
	o.Moved = o.Moved || o.Node.ID == self.ID && o.Node.Host != c.Host
	o.Node, o.HasPeerPort = c.self(), !c.IgnoresPort
	o.Node.ID = self.ID
	o.Admission = newShards
	o.Starts++
	if c.isFirst(c.Index) && self.Founder && (c.Options.InMemory || !persistence.Exists(c.Dir)) {
		o.Divide = c.Options.Shards
	}
	if !c.Options.InMemory {
		o.Dir = c.dir(c.Index)
		if err := c.prepare(ctx, &o); err != nil {
			return nil, err
		}
	}
	m, err := mesh.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	c.number.Store(int64(m.Self()))
	if o.Dir != "" { // the state file has its content now, and a copy of the directory must not contact this cluster
		if err := mesh.WriteRecovered(o.Dir, nil); err != nil {
			return nil, errors.Join(err, m.Close())
		}
	}
	return m, nil
}

// removalGrace is how long a removed shard still answers, so that the reply to CLUSTER FORGETSHARD arrives.
const removalGrace = 500 * time.Millisecond

// prepare completes the options of a directory that has no shard number yet.
func (c *shardChild) prepare(ctx context.Context, o *mesh.Options) (err error) {
	if o.Number() >= 0 {
		return nil
	}
	if c.isFirst(c.Index) { // if only shard 0 was restored, it stays in the cluster of the other directories
		known, err := c.known()
		if err != nil {
			return err
		}
		if o.Known = known.Snapshot(); known.Registry != nil || !o.Founder || c.Private {
			return nil
		}
		claim, err := c.readClaim(0)
		o.Probation = claim != nil || !persistence.Exists(c.Dir) // and not an unsharded server that gets shards
		return err
	}
	if !o.Founder {
		return nil
	}
	if o.Claim, err = c.readClaim(c.Index); err != nil {
		return err
	}
	if c.Index == 0 {
		o.Machines = append(slices.Clone(c.Members), c.addr(0))[0]
		return nil
	}
	for { // shards enroll in order, so that their numbers follow their ports
		before, err := c.readState(c.Index - 1)
		if err != nil || before.Number() >= 0 {
			o.Machines = before.Machines
			return err
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
}

func (c *shardChild) seeds() (list []topo.Peer) {
	addrs := []string{c.Options.Join}
	if c.Index > 0 {
		addrs[0] = c.addr(0)
	}
	if !c.isFirst(c.Index) {
		addrs = append(addrs, c.Members...)
	}
	for _, addr := range addrs {
		if addr != "" && addr != c.addr(c.Index) {
			list = append(list, topo.PeerOf(0, c.node(addr, 0)))
		}
	}
	return list
}
