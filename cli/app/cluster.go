package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/replica"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
)

// This file runs a node of a cluster. Three things live in the process, and are replaced for different reasons:
//
//	peer.Transport  the connections with the other nodes. Another one begins when the node discards its data to make room
//	replica.Node    log and tables. Another one begins when this node has copied the store of another node
//	server.Server   clients and keyspace. Another one begins when a loaded keyspace is outdated, or holds uncommitted changes
//
// The listening sockets outlive them all. Whatever takes long between two keyspaces runs in the next server's AwaitStore, so that
// clients get LOADING.

// serveCluster runs a node until ctx ends or a client says SHUTDOWN. so are the options of its servers.
func serveCluster(ctx context.Context, o cli.ServeOptions, so server.Options, process *service) error {
	shard := process.shard
	so.Settings, so.Listeners = map[string]string{}, new(server.Listeners)
	defer so.Listeners.Close()
	for {
		member, leave := context.WithCancelCause(ctx)
		own := so
		own.Told = func(state server.State) {
			if state == server.Stopping {
				if ctx.Err() == nil && context.Cause(member) == errOutgrown {
					return
				}
				so.Listeners.Close() // so that the clients of the last server are refused, and try another node
			}
			so.Told(state)
		}
		// The store may be unable to close unless its data is abandoned first.
		abandon := sync.OnceValue(func() error { return peer.Abandon(own.Dir) })
		err := serveMember(member, o, &own, process, func() { leave(errOutgrown) },
			func() bool { return context.Cause(member) == errOutgrown && abandon() == nil })
		if leave(nil); err != nil || ctx.Err() != nil || context.Cause(member) != errOutgrown {
			return err
		}
		so.Log.Warn("The disk has no room for both the outdated data and a snapshot: discarding the data, and joining as a new node")
		if err = abandon(); err == nil && shard != nil {
			shard.state, err = shard.readState(shard.Index)
		}
		if err != nil {
			return err
		}
	}
}

var errOutgrown = errors.New("the disk has no room for a snapshot")

// serveMember runs a node under one identity. outgrown is peer.Options.Outgrown, and abandon is replica.Options.Abandon.
func serveMember(ctx context.Context, o cli.ServeOptions, so *server.Options, process *service,
	outgrown func(), abandon func() bool) error {
	shard := process.shard
	po, err := peerOptions(ctx, o, so)
	if ctx.Err() != nil {
		return nil // stopped while it found out who this node is
	}
	if err != nil {
		return err
	}
	start, err := so.Parameters()
	if err != nil {
		return err
	}
	newNodes := &admission{explicit: start.ClusterSecret != "", secret: po.Secret, firstDir: so.Dir, server: process.serving.Load}
	if shard != nil {
		po.Salt, newNodes.firstDir = shard.Salt, shard.dir(0)
	}
	newNodes.former = membership(newNodes.firstDir)
	po.Outgrown, po.AwaitsAdd, po.Admission = outgrown, process.awaitsAdd, newNodes
	transport, err := peer.Listen(po)
	if err != nil {
		return err
	}
	defer transport.Close()
	so.AlternatePeers = transport.AlternatePeers
	if shard != nil {
		// A server needs its mesh from the start, so another one answers until then.
		var links *mesh.Mesh
		waiting := *so
		waiting.AwaitStore = func(ctx context.Context) (err error) {
			if err = transport.Settle(ctx); err == nil {
				links, err = shard.openMesh(ctx, transport, transport.Self().Identity, newNodes, so.Log)
			}
			return cmp.Or(err, server.ErrReload)
		}
		err := server.Run(ctx, waiting)
		if links != nil {
			defer links.Close()
		}
		if !errors.Is(err, server.ErrReload) {
			return err
		}
		so.Shard = links
	}
	return runServers(ctx, &localReplica{transport: transport, options: so, electionTimeout: po.ElectionTimeout, noVote: !start.ClusterVote,
		abandon: abandon})
}

// peerOptions finds out who this node is, and completes the options of its servers.
func peerOptions(ctx context.Context, o cli.ServeOptions, so *server.Options) (po peer.Options, err error) {
	start, err := so.Parameters()
	if err != nil {
		return po, err
	}
	peerPort, ignored := clusterPort(start, o.Rejoin)
	slow := time.AfterFunc(time.Second, func() {
		so.Log.Warn("Resolving the names in --cluster is slow. Set --addr to identify this node",
			"names", o.Cluster)
	})
	members, self, err := peer.Locate(ctx, o.Cluster, ownAddress(o, start.Dir), peerPort)
	slow.Stop()
	if err != nil {
		return po, err
	}
	if ignored && start.ClusterPort != self.Peer() {
		so.Log.Warn(textIgnoredPort)
	}
	var list []string
	for _, n := range members {
		list = append(list, n.FullAddr())
	}
	own, host, port := self.Addr(), self.Host, self.Port
	if start.TLS.Nodes() {
		loaded, err := start.TLS.Load()
		if err != nil {
			return po, err
		}
		so.Certificates.Set(loaded)
		po.TLS = so.Certificates.Config()
	}
	po.ElectionTimeout, po.SnapshotRate = time.Duration(start.ElectionTimeout)*time.Millisecond, int64(start.SnapshotRate)
	po.Secret, po.AlternateSecret = cmp.Or(start.ClusterSecret, start.RequirePass), start.ClusterSecretAlternate
	if po.Secret == "" && !peer.OnlyLoopback(list) {
		return po, errors.New("a cluster needs a secret: use the same --set cluster-secret=... on every node")
	}
	if start.ClusterSecret == "" && po.Secret != "" {
		so.Log.Warn("The nodes authenticate each other with the requirepass of their configuration. " +
			"Set cluster-secret to that value before you change requirepass there")
	}
	at := "" // a name of this machine may lead to an address that others cannot reach, so listen on all
	if peer.IsLoopback(host) {
		at = host
	}
	switch {
	case so.Addr != "":
		at, _, _ = net.SplitHostPort(so.Addr)
	case start.Port != 0 || start.TLS.Port == 0:
		so.Addr = net.JoinHostPort(at, strconv.Itoa(port))
	case start.TLS.Port != port:
		return po, fmt.Errorf("--cluster names this node %s: its tls-port must be %d, not %d", own, port, start.TLS.Port)
	case !start.Find("bind").Given:
		so.Defaults = append(so.Defaults, []string{"bind", cmp.Or(at, "*")}) // Arguments have been read
	}
	so.Dir = start.Dir
	if err := peer.FinishCopy(so.Dir); err != nil {
		return po, err
	}
	po.Self, o.Rejoin = peer.Self{List: list}, o.Rejoin || peer.Abandoned(so.Dir)
	if po.Self.Identity, err = readIdentity(so.Dir, self, o.Rejoin); err != nil {
		return po, err
	}
	if ignored {
		po.Self.PeerPort = 0 // so that a new identity ignores the parameter too
	}
	if po.Self.Cluster == "" && !o.Rejoin {
		if po.Self.Data, err = persistence.HasData(persistence.Options{Dir: so.Dir}); err != nil {
			return po, err
		}
	}
	if po.Self.Cluster == "" && !o.Rejoin && persistence.Exists(so.Dir) {
		if partial, _ := persistence.NeedsRaftLog(so.Dir); partial { // HasData has reported any error
			return po, fmt.Errorf("%s has the store of a cluster node without its identity, so the newest writes are missing: "+
				"use evald cluster recover on the node's whole directory, or start with --rejoin", so.Dir)
		}
	}
	if so.PasswordEdited, err = passwordEdited(so.Dir, start.RequirePass, po.Self.Data); err != nil { // a node must start on a full disk
		so.Log.Warn("Cannot record requirepass. A new one counts as new at the next start too", "error", err)
	}
	po.Listen = net.JoinHostPort(at, strconv.Itoa(self.Peer()))
	po.Dir, po.Rejoin = so.Dir, o.Rejoin
	po.Logf = func(format string, args ...any) { so.Log.Info(fmt.Sprintf(format, args...)) }
	return po, nil
}

// runServers runs one server after another on a replica, and closes the replica.
func runServers(ctx context.Context, r *localReplica) (err error) {
	defer func() { err = errors.Join(err, r.close()) }()
	so, stopping := *r.options, false
	so.OpenStore = r.attach
	// Installing a snapshot stops the server but not the process. After STOPPING, systemd would kill the process when
	// its stop timeout ends.
	so.Told = func(state server.State) {
		if state == server.Stopping && ctx.Err() == nil && errors.Is(r.err(), replica.ErrCopied) {
			return
		}
		stopping = state == server.Stopping
		r.options.Told(state)
	}
	for first := true; ; first = false {
		serving, stop := context.WithCancelCause(ctx)
		so.AwaitStore = func(wait context.Context) error {
			if !first {
				debug.FreeOSMemory() // the old keyspace, before the next one is loaded
			}
			if err := r.await(wait); err != nil {
				return err
			}
			go func(node *replica.Node) {
				select {
				case <-node.Ended():
					stop(node.Err())
				case <-serving.Done():
				}
			}(r.node)
			return nil
		}
		err := cmp.Or(server.Run(serving, so), r.err())
		stop(nil)
		if !errors.Is(err, server.ErrReload) && !errors.Is(err, replica.ErrCopied) {
			return err
		}
		if stopping || ctx.Err() != nil { // the reason for another server came during a shutdown
			return nil
		}
	}
}

// localReplica is the replica of this process, across the snapshots that replace its store. A server uses it only when its
// AwaitStore has returned, so it needs no lock.
type localReplica struct {
	transport *peer.Transport
	options   *server.Options
	node      *replica.Node // nil: not open

	electionTimeout time.Duration // of the configuration
	noVote          bool
	abandon         func() bool
}

// await returns when the replica is open and has the cluster's data. It installs the snapshots that arrive until then.
func (r *localReplica) await(ctx context.Context) error {
	if err := r.transport.Settle(ctx); err != nil {
		return err
	}
	for {
		switch err := r.err(); {
		case r.node == nil:
			if err := r.open(); err != nil {
				return err
			}
		case errors.Is(err, replica.ErrCopied):
			node := r.node
			r.node = nil
			if err := installSnapshot(r.options.Dir, node); err != nil {
				return err
			}
		case err != nil:
			return err
		case len(r.node.View().Nodes) > 0: // only the bootstrap node knows a member before its first snapshot
			return nil
		default:
			select {
			case <-r.node.Ended():
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// An endedReplica is a replica.Node that has received a snapshot.
type endedReplica interface {
	Close() error
	Applied() uint64
}

// installSnapshot closes the replica, and replaces its store by the received snapshot if that is newer. A replica applies entries and
// trims its log until it is closed, so only then is it known which of the two is newer.
func installSnapshot(dir string, node endedReplica) error {
	if err := node.Close(); err != nil {
		return err
	}
	return peer.AdoptCopy(dir, node.Applied())
}

func (r *localReplica) open() error {
	self := r.transport.Self()
	node, err := replica.OpenDirectory(replica.Directory{Path: r.options.Dir, Founder: self.Founder, Member: self.Member,
		Self: cluster.Node{ID: self.ID, Host: self.Host, Port: self.Port}},
		replica.Options{Cluster: self.Cluster, Transport: r.transport, Events: r.options.Log, Tap: tapOf(r.options),
			ElectionTimeout: r.electionTimeout, NoVote: r.noVote, Abandon: r.abandon})
	if err != nil {
		return err
	}
	r.node = node
	r.transport.Attach(node)
	return nil
}

// attach is server.Options.OpenStore.
func (r *localReplica) attach(_, fsync string) (server.Store, error) {
	store, err := r.node.Attach()
	if err != nil { // a nil *Store in the interface would not be nil
		return nil, err
	}
	if err := store.SetFsync(fsync); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return nodeStore{store, r.options.Log}, nil
}

// err returns why the open replica has ended, or nil.
func (r *localReplica) err() error {
	if r.node == nil {
		return nil
	}
	return r.node.Err()
}

func (r *localReplica) close() error {
	node := r.node
	if node == nil {
		return nil
	}
	r.node = nil
	return node.Close()
}

// nodeStore is the store of a node's server.
type nodeStore struct {
	*replica.Store
	log *slog.Logger
}

// Follow has the server reload a keyspace that cannot catch up from the log, as after a long load under many writes.
func (s nodeStore) Follow(w engine.RowWriter) (rest bool, err error) {
	if rest, err = s.Store.Follow(w); errors.Is(err, replica.ErrBehind) {
		s.log.Warn("reloading the keyspace", "why", err)
		return false, server.ErrReload
	}
	return rest, err
}
