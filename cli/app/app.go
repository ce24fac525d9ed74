// Package app is the evald program: it connects the command line to the server, the store and the cluster.
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"syscall"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cli/aof"
	"github.com/evald/evald/cli/pitr"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cluster/shard/supervise"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/version"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/bundled"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/console"
	"github.com/evald/evald/server/metrics"
)

// Main runs the command line in os.Args and exits.
func Main() { os.Exit(Run()) }

// Run runs the command line in os.Args, and returns the exit code.
func Run() int {
	runtime.MemProfileRate = 0 // its tables cost memory; http-pprof turns it on
	os.Args = hideSecrets(os.Args)
	textfile.CleanEnvironment()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(os.Args) == 3 && os.Args[1] == supervise.Command && os.Args[2] != cli.CompletionFlag {
		return serveShard(ctx)
	}
	app := cli.App{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), Serve: serve,
		IsParameter: server.IsParameter, RedisVersion: server.RedisVersion, Check: check, RDB: rdbFormat(),
		Local: local, LocalConsole: localConsole, InspectModules: server.InspectModules, Bundle: server.Bundle,
		Commands: server.Commands, Codecs: server.Codecs, Recover: recoverNode,
		RecoverShards: recoverShards, CheckShards: checkShards, ReadConfig: readConfig}
	return app.Run(ctx, os.Args)
}

// local starts a server in this process that keeps its data in memory, for the tools of those who write functions.
func local(o cli.LocalOptions) (cli.LocalServer, error) {
	options := server.Options{Addr: o.Addr, Config: o.Config, Log: o.Log, ScriptFailed: o.Failed, OwnerNeeds: o.OwnerNeeds, Guest: true}
	if !o.Time.IsZero() {
		options.Clock, options.Random = o.Time.UnixMicro, rand.NewPCG(1, 1).Uint64
	}
	if o.CallbackFailed != nil {
		options.CallbackFailed = func(f server.CallbackFailure) { o.CallbackFailed(f.Name, f.Key, f.Error) }
	}
	s, err := server.New(options)
	if err != nil {
		return nil, err
	}
	s.Start()
	return s, nil
}

// localConsole serves the console of a server from local.
func localConsole(s cli.LocalServer, port int) (url string, stop func(), err error) {
	log := slog.New(slog.DiscardHandler)
	site, err := metrics.Listen(metrics.Options{Port: port, Bind: []string{"127.0.0.1"}, Log: log,
		Console: console.New(console.Options{Log: log})})
	if err != nil {
		return "", nil, err
	}
	site.Show(s.(*server.Server))
	return "http://" + site.Addrs()[0].String() + "/console/", func() { site.Close() }, nil
}

func serverOptions(o cli.ServeOptions) server.Options {
	so := server.Options{
		Addr: o.Addr, UnixSocket: o.UnixSocket, Dir: o.Dir, Loading: o.Loading,
		ConfigFile: o.ConfigFile, ConfigText: o.ConfigText, Includes: o.Includes, Config: o.Config, Arguments: o.Arguments,
	}
	if o.AsRedis {
		so.Defaults = [][]string{{"appendonly", "no"}, {"bind", "*", "-::*"}}
	} else if o.ConfigFile == "" && len(o.Includes) > 0 {
		so.Defaults = [][]string{{"dir", cli.DefaultDir}}
	}
	return so
}

// serve runs a server until ctx ends, SIGTERM or SIGINT comes, or a client says SHUTDOWN.
func serve(ctx context.Context, o cli.ServeOptions) error {
	so := serverOptions(o)
	start, err := so.Parameters()
	if err != nil {
		return err
	}
	if start.Daemonize && os.Getenv(inBackground) == "" {
		return startInBackground(o.ConfigText)
	}
	process := newService(start)
	so.Dir, so.Told = start.Dir, process.tell
	if o.Shards > 0 {
		err = superviseShards(ctx, o, start, process)
	} else {
		err = serveWith(ctx, o, so, start, process)
	}
	process.end(err)
	return err
}

// serveWith prepares the process for the server, and runs it.
func serveWith(ctx context.Context, o cli.ServeOptions, so server.Options, start *config.Table, process *service) error {
	if o.CPUProfile != "" {
		stop, err := profile(o.CPUProfile)
		if err != nil {
			return err
		}
		defer stop()
	}
	if start.HTTPProfile {
		runtime.MemProfileRate = 512 << 10 // Go's default
	}
	durable := !keepsNothing(o, start)
	if durable || start.Find("dir").Given {
		if err := workIn(start.Dir, &so.UnixSocket); err != nil {
			return start.Blame("dir", err)
		}
	}
	log, err := openLog(o, start)
	if err != nil {
		return start.Blame("logfile", err)
	}
	defer log.Close()
	serving := &process.serving
	defer onHangup(func() {
		log.Reopen()
		if s := serving.Load(); s != nil {
			s.ReloadCertificates()
		}
	})()
	so.Made = serving.Store
	so.Certificates = new(certs.InForce)
	process.log, so.Log, so.LogLevel = log.Logger, log.Logger, &log.Level
	if process.shard != nil {
		so.Log = slog.New(shardLog{log.Handler(), process.shard})
	}
	defer so.Certificates.Watch(so.Log)()
	archiver, err := openArchive(start, so.Dir, durable, so.Log)
	if err != nil {
		return start.Blame("archive-url", err)
	}
	if archiver != nil {
		so.Archive = archiver
		defer archiver.Close()
	}
	if durable {
		so.OpenStore, so.StoreFiles = openStore(so.Log, start.MaxMemory, tapOf(&so)), persistence.MaxFiles()
	}
	traces, err := openTraces(start, &so)
	if err != nil {
		return start.Blame("trace-endpoint", err)
	}
	defer traces.Close()
	if start.HTTPPort != 0 {
		site, err := openSite(start, &so, traces, process.shard)
		if err != nil {
			return start.Blame("http-port", err)
		}
		defer site.Close()
		so.Made = func(s *server.Server) { serving.Store(s); site.Show(s) }
	}
	err = run(ctx, o, so, start, process)
	if err != nil && log.InFile() { // the command line prints it to standard error
		so.Log.Error("Server exiting", "error", err)
	}
	return err
}

// workIn makes dir the working directory: as in Redis the paths of parameters count from there. That of the flag for a
// Unix socket keeps its meaning.
func workIn(dir string, unixSocket *string) (err error) {
	if *unixSocket != "" {
		if *unixSocket, err = filepath.Abs(*unixSocket); err != nil {
			return err
		}
	}
	if err = os.MkdirAll(dir, files.PrivateDir); err == nil {
		err = os.Chdir(dir)
	}
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}

// run runs a server of its own, or a node of a cluster.
func run(ctx context.Context, o cli.ServeOptions, so server.Options, start *config.Table, process *service) error {
	shard := process.shard
	if so.OpenStore != nil && shard == nil {
		if err := refuseSharded(so.Dir); err != nil {
			return err
		}
	}
	if so.OpenStore != nil && (os.Getenv("GOMAXPROCS") == "" || shard != nil) {
		// One more than there are processors: else the loop, back from the kernel, waits for one of Go's processors while the store's
		// goroutines have them, for whole time slices. The system parts the real ones more finely. Without a store Go's collector
		// would use it, and take the loop's processor from it.
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	}
	so.Log.Info(fmt.Sprintf("Starting evald %s, PID: %d", version.Number, os.Getpid()), // test libraries wait for the id
		"redis", server.RedisVersion, "dir", so.Dir, "config", so.ConfigFile)
	if len(o.Unknown) > 0 {
		so.Log.Warn("Ignoring unknown EVALD_* environment variables", "names", strings.Join(o.Unknown, ", "))
	}
	planRDB(o, &so, start)
	if o.Cluster != "" {
		if so.OpenStore == nil {
			return errors.New("a cluster node requires persistence: appendonly must be yes")
		}
		return serveCluster(ctx, o, so, process)
	}
	if so.OpenStore != nil {
		if err := adopt(ctx, so, start, shard == nil || shard.isFirst(shard.Index)); err != nil {
			return err
		}
	}
	if shard != nil {
		return shard.serveAlone(ctx, so, start)
	}
	err := server.Run(ctx, so)
	if errors.Is(err, persistence.ErrInUse) && o.AsRedis { // several redis-servers can share a directory
		return fmt.Errorf("%w. Give each server its own --dir, or use --save '' --appendonly no for one that keeps no data", err)
	}
	return err
}

// openTraces begins to send slow scripts to the collector that the parameters name, if they name one.
func openTraces(start *config.Table, so *server.Options) (*metrics.Traces, error) {
	if start.TraceEndpoint == "" {
		return nil, nil
	}
	traces, err := metrics.OpenTraces(metrics.TraceOptions{Endpoint: start.TraceEndpoint, Headers: start.TraceHeaders,
		Version: version.Number, Log: so.Log})
	if err != nil {
		return nil, err
	}
	so.SlowRun = traces.Add
	return traces, nil
}

// siteOptions returns where the HTTP port is and who may use it. With http-tls it loads the certificates.
func siteOptions(start *config.Table, certificates *certs.InForce, log *slog.Logger) (metrics.Options, error) {
	o := metrics.Options{Port: start.HTTPPort, Bind: strings.Fields(start.HTTPBind), Hosts: strings.Fields(start.HTTPHosts),
		Password: start.HTTPPassword, Log: log}
	if start.HTTPTLS {
		loaded, err := start.TLS.Load() // /healthz answers before there is a server
		if err != nil {
			return o, fmt.Errorf("http-tls: %w", err)
		}
		certificates.Set(loaded)
		o.TLS = certificates.Site()
	}
	return o, nil
}

// openSite opens the HTTP port. That of a shard is behind the supervisor's.
func openSite(start *config.Table, so *server.Options, traces *metrics.Traces, shard *shardChild) (_ *metrics.Site, err error) {
	var o metrics.Options
	if shard == nil {
		o, err = siteOptions(start, so.Certificates, so.Log)
	} else {
		o.Token, o.Log = shard.Token, so.Log
		o.Listener, err = supervise.Listener()
	}
	if err != nil {
		return nil, err
	}
	o.Profile, o.Traces = start.HTTPProfile, traces
	if start.Console != "no" {
		o.Console = console.New(console.Options{ReadOnly: start.Console == "read-only", Log: so.Log})
	}
	return metrics.Listen(o)
}

// keepsNothing reports whether the server keeps nothing on disk. As in Redis that takes two settings: neither a log nor
// save points.
func keepsNothing(o cli.ServeOptions, start *config.Table) bool {
	return o.InMemory || !start.AppendOnly && start.Find("save").Given && start.Save == ""
}

// openStore returns how a server opens its store. A small maxmemory gives the store small buffers.
func openStore(log *slog.Logger, maxMemory int, tap persistence.Tap) func(dir, fsync string) (server.Store, error) {
	return func(dir, fsync string) (server.Store, error) {
		policy, err := persistence.ParsePolicy(fsync)
		if err != nil {
			return nil, err
		}
		// A nil *Store in the interface would not be nil: errors return it apart.
		store, err := persistence.Open(persistence.Options{Dir: dir, Policy: policy, Memory: persistence.MemoryFor(maxMemory),
			WillLoad: true, Log: log, Tap: tap})
		if err != nil {
			return nil, err
		}
		return store, nil
	}
}

// profile writes a CPU profile to a file until stop is called.
func profile(file string) (stop func(), err error) {
	f, err := os.Create(file)
	if err != nil {
		return nil, fmt.Errorf("CPU profile: %w", err)
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		f.Close()
		return nil, fmt.Errorf("CPU profile: %w", err)
	}
	return func() {
		pprof.StopCPUProfile()
		f.Close()
	}, nil
}

// rdbFormat is Redis's file format for import and export.
func rdbFormat() transfer.RDBFormat {
	codecs := sync.OnceValue(func() engine.ModuleCodecs { return server.Commands().Codecs() })
	recognizer := bundled.New()
	return transfer.RDBFormat{
		Read:           func(r io.Reader) transfer.RDBReader { return rdbReader{rdb.NewFileReader(r)} },
		Write:          func(w io.ReadWriteSeeker) transfer.RDBWriter { return rdb.NewFileWriter(w) },
		WriteValkey:    func(w io.ReadWriteSeeker) transfer.RDBWriter { return rdb.NewFileWriterFor(w, rdb.Valkey) },
		NewCheck:       newImportCheck,
		NewLoadCheck:   newLoadCheck,
		NewModuleCheck: newModuleCheck,
		NewLayoutCheck: newLayoutCheck,
		ModuleCode:     func(payload []byte) ([]string, error) { return scripting.ModuleLibraries(payload, server.Bundle) },
		ReadCode:       readCode,
		Describe:       describeValue,
		String: func(key, payload []byte) ([]byte, bool) {
			v, ok := rdb.DecodeString(payload)
			if v.Attributes == nil && recognizer.MayProtectString(key) { // only RESTORE protects it
				return nil, false
			}
			return v.String, ok && v.Attributes.Empty()
		},
		ConvertAOF: aof.Convert,
		ConvertStores: func(ctx context.Context, dirs []string, dst io.ReadWriteSeeker) error {
			return pitr.WriteRDB(ctx, dirs, dst, codecs(), func(scan engine.RowScanner) (rdb.Layouts, error) {
				return scripting.StoredLayouts(scan, server.Bundle)
			})
		},
		CountJobs: func(dirs []string) (int, error) { return pitr.CountRecords(dirs, trigger.JobClass) },
		PortableCode: func(payload []byte, valkey bool) ([]byte, []string, error) {
			if valkey {
				return scripting.PortableLibraries(payload, rdb.Valkey)
			}
			return scripting.PortableLibraries(payload, rdb.Redis)
		},
		OnlyEvaldReads: engine.OnlyEvaldReads,
		CheckValue: func(payload []byte) error {
			_, err := codecs().Load(payload)
			return err
		},
		CheckCode: func(payload []byte) error {
			_, err := rdb.DecodeFunctions(payload)
			return err
		},
		DumpCode: func(sources []string) []byte {
			return new(rdb.Writer).Functions(func(yield func([]byte) bool) {
				for _, s := range sources {
					if !yield([]byte(s)) {
						return
					}
				}
			})
		},
	}
}

// rdbReader gives a file's entries the type the command line knows.
type rdbReader struct{ *rdb.FileReader }

func (r rdbReader) Next() (transfer.RDBEntry, error) {
	e, err := r.FileReader.Next()
	return transfer.RDBEntry(e), err
}
