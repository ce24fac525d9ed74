// Package server accepts clients and runs their commands, one after the other, on the command loop
// (loop.go). It also has the commands that concern connections and the server itself. All state belongs to
// the loop's goroutine, unless its file says otherwise.
//
// This package is part of evald's supported Go API.
package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/stopwatch"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/server/internal/callid"
	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/sharding"
	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/internal/tzdata"
)

// Server is one running server. Use New, then Start or Run.
type Server struct {
	opts    Options
	config  *config.Table
	ks      *engine.Keyspace
	scripts *scripting.Runtime
	callIDs callid.Table

	table   *command.Table
	specs   special
	renames renames // the lines of the configuration that rename commands
	env     command.Env
	ctx     command.Ctx // of the command that runs for a client

	transactions transactions
	connections  connectionCommands
	cluster      clusterCommands
	configs      configCommands
	keyScan      keyScan
	debugging    debugCommand
	migrator     migrator

	phases       schedule
	clock        clock.Clock
	started      int64 // uptime of the first turn
	turnBegan    int64 // uptime in ns
	progress     loadProgress
	housekeeping housekeeping

	sockets   sockets // the poller and what it watches
	threads   ioThreads
	listeners listen.Set
	rest      restPort
	batch     readBatch
	tls       encryption
	clients   clients
	inbox     inbox // work that other goroutines leave for the loop
	running   running
	busy      busy
	sched     scheduler
	preempt   preemption
	paused    pauser // CLIENT PAUSE
	flow      backpressure
	freezer   freezer
	slowDisk  slowDisk
	ending    ending

	store      Store  // nil: nothing is durable
	member     member // its place in a cluster
	router     router
	peers      peers
	leadership leadership
	shards     sharding.Shard
	acks       replicaAcks
	repl       replication.Replicator // from and to Redis
	sentinel   *sentinelPort          // nil: the port is closed
	commits    commits                // how turns become durable
	gate       gate                   // replies that wait for a commit
	disk       diskRoom
	stall      stallWatch

	triggers   trigger.Dispatcher
	callbacks  callbackHost
	upkeep     upkeep
	converter  converter
	valueWaits valueWaits
	sharedTime atomic.Int64 // the keyspace's time in Unix microseconds, for other goroutines
	recognizer recognizer
	repacker   repacker
	luaState   stateCounter

	hub      hub // channels and who listens to them
	group    groupStream
	live     liveQueries
	pushes   outbox // messages of the running unit
	monitors monitors
	watches  watchTable
	waits    waits
	tracked  tracker

	indexes     search.Catalog
	indexWaits  indexWaits
	acl         accounts
	params      storedParams
	quarantine  quarantine
	zones       tzdata.Store
	memory      memoryUse
	gc          gctuner.Tuner
	stats       stats.Counters
	saving      saving
	archive     archiving
	slow        slowLog
	hot         stats.HotKeys
	latency     stats.Latency
	delays      delays
	defects     defects
	httpWarning clock.Limiter
	offsetLog   offsetLog
	expireAgain int64 // uptime before which the loop expires no keys
	runID       string
}

// special are the commands that the server treats differently from all others.
type special struct {
	exec, discard, multi, watch, quit, reset, ping *command.Spec
	time, unwatch, selectDB                        *command.Spec
	flushall, flushdb                              *command.Spec
	clientList, clientKill                         *command.Spec
	clientPause, clientUnpause                     *command.Spec
	guarded                                        *command.Spec // not in the table

	modes map[*command.Spec]bool // see modeCommands
}

// New makes a server from its options: it reads the configuration, opens the store and listens, but serves
// nothing yet.
func New(o Options) (*Server, error) {
	o.ensureDefaults()
	s := &Server{opts: o}
	s.ending.done, s.ending.loop = make(chan struct{}), make(chan error, 1)
	if err := s.configure(); err != nil {
		return nil, err
	}
	s.clock = clock.New(o.Clock)
	s.ks.NextInstant = func() { s.clock.Advance(s.ks) }
	s.tick()
	s.started, s.saving.lastSave = s.clock.Uptime, s.clock.Millis/1000
	s.runID = fmt.Sprintf("%016x%016x%08x", o.Random(), o.Random(), uint32(o.Random()))
	s.env = command.Env{
		Nanotime:    stopwatch.New(o.Clock != nil || o.Kernel != nil),
		MaxBulk:     s.config.ProtoMaxBulkLen,
		QueryMemory: s.config.QueryMaxMemory,
		OnError:     s.stats.CountError,
		AfterCall:   s.afterCall,
		CallWithID:  s.callIDs.Command,
		Memory:      &s.memory,
		Fits:        s.memory.fits,
		Redis74:     reports74(s.config),
	}
	s.ks.RegisterRows(account.Rows, &s.acl)
	s.ks.RegisterRows(paramRows, &s.params)
	s.indexes.Attach(s.ks)
	s.indexes.Room, s.indexes.Log = s.memory.indexRoom, s.opts.Log
	s.indexes.ExactVectors = func() bool { return s.config.SearchExactVectors }
	s.indexes.Parameter = func(name string) int { return *s.config.Find(name).Value.(config.Int).To }
	s.gc = gctuner.New(o.Guest)
	s.openScripting()
	s.wireServices()
	s.zones.Log, s.zones.Libraries = s.opts.Log, s.scripts
	s.ks.RegisterRows(namedrow.TimeZones, &s.zones)
	s.ks.OnRest, s.env.Offload, s.env.Postponed = s.yieldPoint, s.offload, s.postponed
	s.env.Table = s.commands()
	s.table = s.env.Table
	s.ks.Codecs = s.table.Codecs()
	s.findSpecial()
	s.rest.findCommands(s.table)
	s.archive.watch(s.table)
	s.callbacks.connect(s)
	s.upkeep = s.newUpkeep()
	s.ctx = command.Ctx{KS: s.ks, Env: &s.env}
	s.waits.ctx = s.ctx
	if err := errors.Join(s.renames.apply(s.table), s.scripts.OpenModuleFiles(s.opts.modules.list), s.acl.LoadUsers()); err != nil {
		return nil, err
	}
	if err := s.applyAll(); err != nil {
		return nil, err
	}
	if err := s.tls.loadCertificates(); err != nil {
		return nil, s.config.Blame(firstWord(err), err)
	}
	s.phases = newSchedule(s.declarePhases())
	if err := s.openDir(); err != nil {
		return nil, err
	}
	s.memory.startup = min(gctuner.HeapSize(), emptyServer)
	return s, nil
}

// Commands returns a table of every command, for tools that look up what there is. Nothing can be run by it.
func Commands() *command.Table {
	s := new(Server)
	s.cluster.shards = &s.shards // it declares some of CLUSTER's subcommands
	return s.commands()
}

// commands builds the table of every command.
func (s *Server) commands() *command.Table {
	families := append(command.Families(), s.callIDs.Wrap(s.scripts.Commands()), s.connections.connection(), s.connections.client(),
		s.transactions.commands(), s.hub.Commands(), s.configs.commands(), s.administration(), s.cluster.commands(), s.repl.Commands(),
		s.triggers.Commands(), s.zones.Commands(), command.Family(command.GroupGeneric, []command.Spec{s.migrator.spec()}), command.Docs())
	table := command.NewTable(families...)
	for _, m := range s.modules() {
		if !s.env.Redis74 {
			m.Version = moduleVersion
		}
		table.AddModule(m)
	}
	return table
}

func (s *Server) findSpecial() {
	find := func(name string) *command.Spec { return s.table.Lookup([]byte(name)) }
	s.hub.subscribe, s.hub.psubscribe, s.hub.ssubscribe = find("subscribe"), find("psubscribe"), find("ssubscribe")
	s.specs = special{
		exec: find("exec"), discard: find("discard"), multi: find("multi"), watch: find("watch"),
		quit: find("quit"), reset: find("reset"), ping: find("ping"), time: find("time"),
		flushall: find("flushall"), flushdb: find("flushdb"), unwatch: find("unwatch"), selectDB: find("select"),
		clientList:    s.table.Find([]byte("client|list")),
		clientKill:    s.table.Find([]byte("client|kill")),
		clientPause:   s.table.Find([]byte("client|pause")),
		clientUnpause: s.table.Find([]byte("client|unpause")),
		guarded:       s.transactions.guardedSpec(),
		modes:         map[*command.Spec]bool{},
	}
	for name := range strings.FieldsSeq(modeCommands) {
		s.specs.modes[s.table.Find([]byte(name))] = true
	}
}

// openDir opens the store, the poller and the listening sockets.
func (s *Server) openDir() (err error) {
	if s.sockets.Kernel = s.opts.Kernel; s.opts.Kernel == nil {
		if s.sockets.Kernel, err = transport.OpenKernel(s.config.IOUring); err != nil {
			return err
		}
	}
	defer func() {
		if err != nil {
			s.closeAll()
		}
	}()
	if err := s.threads.start(); err != nil {
		return err
	}
	s.sockets.readBuf = make([]byte, readSize)
	s.sockets.spareOut.More = 15
	if s.sockets.readsMany() {
		s.sockets.readBuf = make([]byte, len(s.batch.conns)*readMany)
	}
	if s.opts.AwaitStore != nil {
		s.postponeStore()
	} else if err := s.openStore(); err != nil {
		return err
	}
	if err := s.listeners.Open(s.sockets.Kernel, s.opts.UnixSocket); err != nil {
		return err
	}
	if err := s.listenSentinel(); err != nil {
		return err
	}
	return s.openREST()
}

// openStore opens the store, and joins the cluster and the shards that it belongs to.
func (s *Server) openStore() (err error) {
	if s.opts.OpenStore != nil {
		if err := checkDir(s.opts.Dir); err != nil {
			return err
		}
		if s.store, err = s.opts.OpenStore(s.opts.Dir, s.config.AppendFsync); err != nil {
			return err
		}
		nanotime := s.env.Nanotime
		s.store.Notify(func() {
			s.delays.Committed(nanotime())
			s.Wake()
		})
		s.initCommits()
	}
	s.restrictSaves()
	s.joinCluster()
	s.joinShards()
	return nil
}

// checkDir creates the directory and returns an error if no file can be created in it. The error is one line.
func checkDir(dir string) error {
	if err := os.MkdirAll(dir, files.PrivateDir); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, listen.Cause(err))
	}
	f, err := os.CreateTemp(dir, ".write-test-*")
	if err != nil {
		return fmt.Errorf("data directory %s is not writable: %w", dir, listen.Cause(err))
	}
	f.Close()
	os.Remove(f.Name())
	return nil
}

// Addr returns the address of the first listening socket, "" if there is none.
func (s *Server) Addr() string {
	if len(s.listeners.All) == 0 {
		return ""
	}
	return s.listeners.All[0].Addr
}

// Table returns the commands. Once the server runs, a function library may add some: then only Do may read
// the table.
func (s *Server) Table() *command.Table { return s.table }

// Run makes a server and runs it until ctx ends, a client says SHUTDOWN, or SIGTERM or SIGINT comes.
// Everything acknowledged is durable when it returns nil.
func Run(ctx context.Context, o Options) error {
	s, err := New(o)
	if err != nil {
		return err
	}
	if o.Made != nil {
		o.Made(s)
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)
	go s.stopOn(ctx, signals)
	defer s.ks.Discard() // Made's callee may keep s while the next server loads the same data
	return s.Serve()
}

// Serve loads the store and runs the loop on the calling goroutine until the server is stopped.
func (s *Server) Serve() error {
	defer close(s.ending.done)
	if s.opts.Listener != nil {
		go s.acceptStreams(s.opts.Listener)
	}
	s.opts.Log.Info("Server initialized") // test libraries wait for these words
	s.opts.Told(Listening)
	err := s.awaitStore()
	if err == nil {
		err = s.load()
	}
	switch err {
	case nil:
		s.triggers.Refresh()
		if s.shards.Enabled() {
			s.shards.Serve()
		}
		s.repl.Start()
		s.logReady()
		s.opts.Told(Ready)
		err = s.run()
	case errStopped: // while loading
		err = nil
	}
	if err == nil {
		err = s.ending.err
	}
	if err != ErrReload {
		s.opts.Told(Stopping)
	}
	s.params.leaveSettings()
	if cerr := s.closeAll(); err == nil {
		err = cerr
	}
	if err == nil {
		s.opts.Log.Info("Stopped", "uptime", time.Duration(s.clock.Uptime-s.started)*time.Millisecond)
	}
	if err == ErrReload && (s.ending.leaving || s.ending.quit.Load() != nil) { // it was asked to end meanwhile
		return nil
	}
	return err
}

// Start runs Serve on a goroutine of its own. Close ends it.
func (s *Server) Start() {
	go func() {
		if err := s.Serve(); err != nil {
			s.opts.Log.Error("Stopped by an error", "error", err)
		}
	}()
}

// Close stops a started server and returns when everything acknowledged is durable.
func (s *Server) Close() {
	s.ending.hurried.Store(true)
	s.stop("Close was called")
	<-s.ending.done
}

func (s *Server) stop(why string) {
	s.ending.quit.Store(&why)
	s.Wake()
}

func (s *Server) acceptStreams(l net.Listener) {
	go func() {
		<-s.ending.done
		l.Close()
	}()
	for {
		nc, err := l.Accept()
		if outOfFiles(err) {
			time.Sleep(acceptRest)
			continue
		}
		if err != nil {
			return
		}
		s.ServeConn(nc)
	}
}

func (s *Server) logReady() {
	for _, l := range s.listeners.All {
		if l.Sentinel {
			s.opts.Log.Info("Ready for questions to a Sentinel", "addr", l.Addr)
		} else {
			s.opts.Log.Info("Ready to accept connections", "addr", l.Addr) // and for these
		}
	}
}

// loadProgress is how far the load at startup has come.
type loadProgress struct {
	done, total int   // rows
	start       int64 // unix us
	keys        int   // at its end
	expired     int   // keys of an RDB file that were left out
}

func (p *loadProgress) countKeys(ks *engine.Keyspace) {
	p.keys = 0
	for i := range ks.Databases() {
		p.keys += ks.DB(i).Len()
	}
}

// load fills the keyspace from the store. It serves clients between the rows.
func (s *Server) load() error {
	if s.store == nil {
		s.acl.Reading = false
		s.ks.OpenGate()
		s.acl.loaded()
		s.scripts.Loaded()
		if err := s.deployModuleFiles(); err != nil || !s.opts.RDBFile {
			return err
		}
		return s.loadRDB()
	}
	s.tick()
	s.env.Loading = true
	start, shown := time.Now(), time.Now()
	s.progress.start = s.clock.Micros
	err := s.store.Load(s.ks, func(done, total int) error {
		s.progress.done, s.progress.total = done, total
		if s.opts.Loading != nil {
			s.opts.Loading(done, total)
		} else if time.Since(shown) > time.Second {
			shown = time.Now()
			s.opts.Log.Info("Loading", "rows", done, "of_about", total)
		}
		return s.pollWhileLoading()
	})
	if s.opts.Loading != nil {
		s.opts.Loading(0, 0)
	}
	if err != nil {
		return err
	}
	if err := s.shards.Check(); err != nil {
		return err
	}
	s.params.loaded()
	s.memory.sizeStore()
	s.params.takeSettings()
	s.acl.loaded()
	s.scripts.Loaded()
	if err := s.deployModuleFiles(); err != nil {
		return err
	}
	s.passShownTimes()
	s.acl.Reading, s.env.Loading = false, false
	s.quarantine.warn()
	s.progress.countKeys(s.ks)
	s.opts.Log.Info("Loaded the data", "keys", s.progress.keys, "took", time.Since(start).Round(time.Microsecond))
	s.gate.durable = s.store.Durable()
	return nil
}

// closeAll closes everything that New and the clients have opened. It syncs the store first, so that
// clients that wait for a commit get their replies.
func (s *Server) closeAll() error {
	var err error
	s.phases.close()
	s.commits.loop.Close()
	s.freezer.wait()
	s.slowDisk.syncer.done.Wait()
	if s.ending.save { // a failure loses nothing: the store has the data
		if err := s.saving.rdbWriter(func() {})(); err != nil {
			s.opts.Log.Warn("save failed", "error", err)
		}
	}
	if s.store != nil {
		sync := s.store.Sync
		if store, ok := s.store.(interface{ SyncUnlessStalled() error }); ok {
			sync = store.SyncUnlessStalled
		}
		if sync() == nil {
			s.acknowledge()
			s.sendReplies()
		}
		err = s.store.Close()
		s.store = nil
	}
	s.listeners.Close() // before the clients, which connect again at once
	for len(s.clients.all) > 0 {
		c := s.clients.all[len(s.clients.all)-1]
		c.flags |= closeAfter
		s.clients.close(c)
	}
	s.sendReplies()
	s.sockets.StopThreads()
	for _, r := range s.member.relays.All() {
		r.End()
	}
	s.rest.close()
	s.member.awaitHandBacks()
	s.sockets.mu.Lock()
	if s.sockets.Kernel != nil && !s.sockets.closed {
		s.sockets.Kernel.Close()
		s.sockets.closed = true
	}
	s.sockets.mu.Unlock()
	return err
}
