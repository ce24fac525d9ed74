package server

import (
	"cmp"
	"runtime"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/feature/live"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/stats"
)

// wire connects the subsystems. Each gets here what it uses, and calls back only through the functions or the interface
// given to it, so this is their dependency graph. The configuration and the keyspace must exist.
func (s *Server) wire() {
	cfg, clk, log, ks := s.config, &s.clock, s.opts.Log, s.ks
	s.slow = stats.NewCommandLog(cfg, clk)
	s.latency = stats.Latency{Config: cfg, Clock: clk}
	s.delays = delays{clock: clk, env: &s.env, running: &s.running, waits: &s.waits}
	s.hot = stats.HotKeys{Clock: clk, Clustered: func() bool { return s.member.view != nil }}
	s.listeners = listen.Set{Config: cfg, Clock: clk, Log: log, Kept: s.opts.Listeners}

	// Connections.
	s.inbox = inbox{sockets: &s.sockets}
	s.clients = clients{config: cfg, clock: clk, log: log, stats: &s.stats, sockets: &s.sockets, running: &s.running,
		onClose: s.release, byID: map[uint64]*conn{}}
	s.gate = gate{clock: clk, clients: &s.clients}
	s.tls = encryption{config: cfg, clock: clk, log: log, stats: &s.stats, sockets: &s.sockets, clients: &s.clients,
		inbox: &s.inbox, established: s.admitSecure, receive: s.receive,
		active:     cmp.Or(s.opts.Certificates, new(certs.InForce)),
		handshakes: handshakes{maxComputing: max(1, runtime.NumCPU()/2)}}

	// Scheduling, and commands that wait.
	s.sched = scheduler{work: s, clock: clk, env: &s.env, stats: &s.stats, clients: &s.clients, busy: &s.busy}
	s.paused = pauser{clock: clk, ks: ks, clients: &s.clients, specs: &s.specs}
	s.waits = waits{clock: clk, stats: &s.stats, clients: &s.clients, inbox: &s.inbox, isReady: map[string]bool{}}
	s.freezer = freezer{ks: ks, paused: &s.paused, inbox: &s.inbox, commit: s.commit}
	s.watches = watchTable{ks: ks, running: &s.running, byKey: map[string][]*watch{}}

	// The cluster.
	s.member = member{config: cfg, clock: clk, log: log, ks: ks, clients: &s.clients}
	s.router = router{config: cfg, clock: clk, clients: &s.clients, member: &s.member, specs: &s.specs, live: &s.live}
	s.flow = backpressure{clients: &s.clients, gate: &s.gate, commits: &s.commits, delays: &s.delays, specs: &s.specs}
	s.acks = replicaAcks{ks: ks, member: &s.member, commits: &s.commits, waits: &s.waits,
		gate: &s.gate, repl: &s.repl, durable: s.opts.OpenStore != nil}
	s.openShards()

	// Messages to other clients.
	s.pushes = outbox{config: cfg, ks: ks, clients: &s.clients, gate: &s.gate, running: &s.running}
	s.hub = newHub(&s.pushes, ks, &s.member)
	s.live = liveQueries{config: cfg, clock: clk, env: &s.env, clients: &s.clients, member: &s.member, hub: &s.hub}
	s.live.Init(ks, &liveRunner{s: s}, (*live.Limits)(&cfg.Live))
	s.hub.live = &s.live
	s.tracked = tracker{config: cfg, ks: ks, clients: &s.clients, pushes: &s.pushes, running: &s.running,
		keys: map[string]map[uint64]struct{}{}, bcast: map[*conn]struct{}{}}
	s.monitors = monitors{clock: clk, clients: &s.clients, running: &s.running, busy: &s.busy}

	// Replication from and to Redis.
	s.openReplication()

	// Stored state other than keys.
	s.callIDs = newCallIDs(s)
	s.acl = accounts{config: cfg, clock: clk, log: log, stats: &s.stats, ks: ks, env: &s.env, clients: &s.clients,
		member: &s.member, running: &s.running, flags: s.opts.Config, ownedBy: s.triggers.OwnedBy,
		changed: func() { s.live.Changed(engine.OnEverything) }, useFile: s.useFile}
	s.params = storedParams{config: cfg, log: log, ks: ks, env: &s.env, member: &s.member, acl: &s.acl,
		carried: s.opts.Settings}
	s.archive = archiving{to: s.opts.Archive, clock: clk, log: log, ks: ks, env: &s.env, member: &s.member, commits: &s.commits,
		running: &s.running, mesh: s.opts.Shard, store: &s.store, diskError: &s.diskError, unit: s.ownUnit}
	s.saving = saving{config: cfg, clock: clk, log: log, ks: ks, env: &s.env, sockets: &s.sockets, freezer: &s.freezer,
		rdbFile: s.opts.RDBFile, noSave: s.opts.NoSave, libraries: func() []byte { return s.scripts.DumpLibraries() }}
}
