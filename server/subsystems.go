package server

import (
	"cmp"
	"runtime"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/live"
	"github.com/evald/evald/server/internal/session"
	"github.com/evald/evald/server/internal/stats"
)

// wire connects the subsystems. Each gets here what it uses, and calls back only through the functions or the interface
// given to it, so this is their dependency graph. The configuration and the keyspace must exist.
func (s *Server) wire() {
	cfg, clk, log, ks := s.config, &s.clock, s.opts.Log, s.ks
	s.slow = slowLog{CommandLog: stats.NewCommandLog(cfg, clk), config: cfg, running: &s.running, trace: s.opts.SlowRun}
	s.latency = stats.Latency{Config: cfg, Clock: clk, Collecting: s.delays.collecting, Follows: func() bool { return !s.member.leads }}
	s.delays = delays{clock: clk, env: &s.env, running: &s.running, waits: &s.waits, config: cfg, member: &s.member,
		latency: &s.latency, store: &s.store}
	if s.opts.Kernel == nil { // a simulation must not depend on the real collector
		s.delays.watchCollector(delay.RuntimeSampler(stats.CPUClocks))
	}
	s.hot = stats.HotKeys{Clock: clk, Clustered: func() bool { return s.member.view != nil }}
	s.listeners = listen.Set{Config: cfg, Clock: clk, Log: log, Kept: s.opts.Listeners}

	// Connections.
	s.inbox = inbox{sockets: &s.sockets}
	s.clients = clients{config: cfg, clock: clk, log: log, stats: &s.stats, sockets: &s.sockets, running: &s.running,
		http: &s.rest.budget, onClose: s.release, byID: map[uint64]*conn{}}
	s.gate = gate{clock: clk, clients: &s.clients}
	s.sockets.Stats, s.sockets.Post, s.sockets.Handshakes.MaxComputing = &s.stats, s.inbox.post, max(1, runtime.NumCPU()/2)
	s.sockets.Resized = func(fd int) { s.clients.recount(s.clients.at(fd)) }
	s.threads = ioThreads{config: cfg, clock: clk, log: log, stats: &s.stats, sockets: &s.sockets, clients: &s.clients, inbox: &s.inbox}
	s.tls = encryption{config: cfg, clock: clk, log: log, stats: &s.stats, sockets: &s.sockets, clients: &s.clients,
		active: cmp.Or(s.opts.Certificates, new(certs.InForce)), listeners: &s.listeners}

	// Scheduling, and commands that wait.
	s.sched = scheduler{work: s, clock: clk, env: &s.env, stats: &s.stats, clients: &s.clients, busy: &s.busy}
	s.paused = pauser{clock: clk, ks: ks, clients: &s.clients, specs: &s.specs}
	s.waits = waits{clock: clk, stats: &s.stats, clients: &s.clients, inbox: &s.inbox, isReady: map[string]bool{}, ks: ks, env: &s.env,
		callbacks: &s.callbacks, ending: &s.ending, member: &s.member, paused: &s.paused, running: &s.running, contain: s.contain,
		endUnit: s.endUnit, ownUnit: s.ownUnit}
	s.freezer = freezer{ks: ks, paused: &s.paused, inbox: &s.inbox, commit: s.commit}
	s.watches = watchTable{ks: ks, running: &s.running, byKey: map[string][]*session.Watch{}}

	// The cluster.
	s.member = member{config: cfg, clock: clk, log: log, ks: ks, clients: &s.clients}
	s.router = router{config: cfg, clock: clk, clients: &s.clients, member: &s.member, specs: &s.specs, live: &s.live, ks: ks,
		gate: &s.gate, inbox: &s.inbox, group: &s.group}
	s.flow = backpressure{clients: &s.clients, gate: &s.gate, commits: &s.commits, delays: &s.delays, specs: &s.specs, config: cfg}
	s.acks = replicaAcks{ks: ks, member: &s.member, commits: &s.commits, waits: &s.waits, gate: &s.gate, repl: &s.repl,
		durable: s.opts.OpenStore != nil}
	s.openShards()

	// Messages to other clients.
	s.pushes = outbox{config: cfg, ks: ks, clients: &s.clients, gate: &s.gate, running: &s.running, group: &s.group}
	s.group = groupStream{s: s}
	s.hub = hub{pushes: &s.pushes, member: &s.member, group: &s.group}
	s.live = liveQueries{config: cfg, clock: clk, env: &s.env, clients: &s.clients, member: &s.member, hub: &s.hub}
	s.live.Init(ks, &liveRunner{s: s}, (*live.Limits)(&cfg.Live))
	s.hub.init(ks, &s.live)
	s.tracked = tracker{config: cfg, ks: ks, clients: &s.clients, pushes: &s.pushes, running: &s.running,
		keys: map[string]map[uint64]struct{}{}, bcast: map[*conn]struct{}{}}
	s.monitors = monitors{clock: clk, clients: &s.clients, running: &s.running, busy: &s.busy, specs: &s.specs}

	// Replication from and to Redis.
	s.openReplication()

	// The disk.
	s.disk = diskRoom{config: cfg, ks: ks, env: &s.env, paused: &s.paused, pushes: &s.pushes, repl: &s.repl, running: &s.running,
		specs: &s.specs, store: &s.store, reject: s.reject}
	s.stall = stallWatch{clock: clk, log: log, commits: &s.commits, disk: &s.disk, gate: &s.gate, member: &s.member}

	// Stored state other than keys.
	s.callIDs = newCallIDs(s)
	s.acl = accounts{stats: &s.stats, clients: &s.clients, member: &s.member, running: &s.running, waits: &s.waits,
		endUnit: s.endUnit}
	s.acl.Registry = account.Registry{Host: &s.acl, Config: cfg, Clock: clk, Log: log, KS: ks, Env: &s.env, Flags: s.opts.Config,
		OwnedBy: s.triggers.OwnedBy, Changed: func() { s.live.Changed(engine.OnEverything) }, UseFile: s.slowDisk.useFile,
		PasswordEdited: s.opts.PasswordEdited}
	s.params = storedParams{config: cfg, log: log, ks: ks, env: &s.env, member: &s.member, acl: &s.acl, carried: s.opts.Settings}
	s.archive = archiving{to: s.opts.Archive, clock: clk, log: log, ks: ks, env: &s.env, member: &s.member, commits: &s.commits,
		running: &s.running, mesh: s.opts.Shard, store: &s.store, diskError: &s.disk.err, unit: s.ownUnit, config: cfg}
	s.saving = saving{config: cfg, clock: clk, log: log, ks: ks, env: &s.env, sockets: &s.sockets, freezer: &s.freezer,
		rdbFile: s.opts.RDBFile, noSave: s.opts.NoSave, libraries: func() []byte { return s.scripts.DumpLibraries(attribute.File) },
		slowDisk: &s.slowDisk, waits: &s.waits}
}

// wireServices connects the subsystems that need the script runtime, or that only commands and phases call.
func (s *Server) wireServices() {
	cfg, clk, log, ks := s.config, &s.clock, s.opts.Log, s.ks

	// Resources and background work.
	s.housekeeping = housekeeping{config: cfg, clock: clk, env: &s.env, gc: &s.gc, member: &s.member, memory: &s.memory,
		preempt: &s.preempt, chores: s.declareChores(), release: s.releaseSpare}
	s.memory = memoryUse{config: cfg, stats: &s.stats, ks: ks, env: &s.env, clients: &s.clients, gc: &s.gc, latency: &s.latency,
		live: &s.live, member: &s.member, paused: &s.paused, scripts: s.scripts, store: &s.store, triggers: &s.triggers,
		ownUnit: s.ownUnit, indexes: &s.indexes}
	s.indexWaits = indexWaits{ks: ks, memory: &s.memory, specs: &s.specs, delays: &s.delays, preempt: &s.preempt, now: s.env.Nanotime,
		retry: s.continueClient}
	s.slowDisk = slowDisk{config: cfg, gate: &s.gate, member: &s.member, store: &s.store, isClientCommand: s.isClientCommand,
		scriptEnded: s.scriptEnded, serveDuring: s.serveDuring, wake: s.Wake}
	s.converter = converter{config: cfg, ks: ks, env: &s.env, ending: &s.ending, member: &s.member, memory: &s.memory,
		paused: &s.paused, scripts: s.scripts, shards: &s.shards, ownUnit: s.ownUnit, running: &s.running}
	s.valueWaits = valueWaits{s: s}
	s.luaState = stateCounter{scripts: s.scripts, log: log, uptime: &s.clock.Uptime}
	s.recognizer = recognizer{ks: ks, log: log, uptime: &s.clock.Uptime, mayStore: s.converter.mayStore, ownUnit: s.ownUnit}
	s.repacker = repacker{ks: ks, log: log, uptime: &s.clock.Uptime, mayStore: s.converter.mayStore, ownUnit: s.ownUnit}
	s.quarantine = quarantine{config: cfg, log: log, env: &s.env, acl: &s.acl, scripts: s.scripts}

	// The cluster.
	s.peers = peers{clock: clk, log: log, ks: ks, env: &s.env, acl: &s.acl, busy: &s.busy, clients: &s.clients, flow: &s.flow,
		group: &s.group, inbox: &s.inbox, member: &s.member, router: &s.router, specs: &s.specs, waits: &s.waits,
		configs: &s.configs, connections: &s.connections, isFull: s.isFull, reject: s.reject, replyLater: s.replyLater,
		serveStream: s.serveStream}
	s.leadership = leadership{config: cfg, clock: clk, log: log, ks: ks, env: &s.env, busy: &s.busy, commits: &s.commits,
		ending: &s.ending, freezer: &s.freezer, inbox: &s.inbox, indexes: &s.indexes, member: &s.member, paused: &s.paused,
		peers: &s.peers, preempt: &s.preempt, repl: &s.repl, shards: &s.shards, store: &s.store, waits: &s.waits, wake: s.Wake,
		acks: &s.acks}

	// Commands that act on the server.
	s.transactions = transactions{config: cfg, ks: ks, env: &s.env, monitors: &s.monitors, pushes: &s.pushes, running: &s.running,
		callIDs: &s.callIDs, specs: &s.specs, watches: &s.watches}
	s.connections = connectionCommands{config: cfg, clock: clk, ks: ks, acl: &s.acl, clients: &s.clients, member: &s.member,
		paused: &s.paused, shards: &s.shards, tracked: &s.tracked, waits: &s.waits, forget: s.forget}
	s.cluster = clusterCommands{ks: ks, leadership: &s.leadership, member: &s.member, peers: &s.peers, shards: &s.shards,
		waits: &s.waits}
	s.configs = configCommands{config: cfg, stats: &s.stats, ks: ks, env: &s.env, acl: &s.acl, configFile: s.opts.ConfigFile,
		indexes: &s.indexes, live: &s.live, member: &s.member, memory: &s.memory, params: &s.params, renames: &s.renames,
		saving: &s.saving, sched: &s.sched, slowDisk: &s.slowDisk, store: &s.store, tls: &s.tls, countHTTP: s.countHTTP,
		sockets: &s.sockets, sources: s.opts.read, modules: s.opts.modules}
	s.keyScan = keyScan{ks: ks, env: &s.env, waits: &s.waits, ownUnit: s.ownUnit}
	s.debugging = debugCommand{config: cfg, clock: clk, log: log, ks: ks, scripts: s.scripts, store: &s.store,
		nextTimedEvent: s.nextTimedEvent, testClock: s.opts.Clock}
	s.migrator = migrator{config: cfg, ks: ks, tls: &s.tls}
}
