package server

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/logs"
)

// Options say how a server starts. An empty field stands for its default. The parameters of redis.conf can set the
// same things; the fields win.
type Options struct {
	// Addr is host:port, or several of these separated by commas. "" takes bind and port from the
	// configuration. "none" listens on no TCP port.
	Addr       string
	UnixSocket string
	Dir        string // where the data are; "" takes dir from the configuration

	// The parameters come from six places. Each wins over those before it.
	Defaults   [][]string        // other defaults than those of evald: a name and its words each
	ConfigFile string            // in redis.conf syntax; CONFIG REWRITE writes it
	ConfigText string            // in the same syntax, for example from standard input
	Includes   []string          // more files, as named by "include" lines
	Config     map[string]string // by their names
	Arguments  [][]string        // of the command line: a name and its words each
	read       *config.Sources   // all of these, once Parameters has read them
	modules    moduleFiles       // the Lua files that they name

	// Settings takes what CONFIG SET has changed when Serve returns, and gives it to the next server with these options, for
	// example after ErrReload. nil keeps nothing.
	Settings map[string]string

	// Certificates are shared with what else speaks TLS in this process. The server changes them when CONFIG SET does. nil
	// stands for its own. Their Watch method reloads them when the files change.
	Certificates *certs.InForce

	// Listeners, if set, keeps the listening sockets open from one server to the next. The servers need fixed ports, and must share
	// Settings and Certificates too. The caller closes it.
	Listeners *Listeners

	// OpenStore opens the store in dir with the given appendfsync policy. It is called before the server
	// listens, or after AwaitStore. If it is nil, nothing is durable.
	OpenStore func(dir, fsync string) (Store, error)
	// AwaitStore, if set, returns when OpenStore can return a ClusterStore. Serve calls it on a goroutine of its own, and answers
	// clients with LOADING meanwhile. Serve returns its error. ctx ends when the server is stopped, or when the call has returned.
	AwaitStore func(ctx context.Context) error
	// StoreFiles is how many file descriptors the store may need. maxclients leaves them free.
	StoreFiles int

	// RDBFile makes SAVE and BGSAVE write the file dbfilename, as redis-server does. A server without a store also loads
	// that file at startup.
	RDBFile bool
	// NoSave, if not empty, is the reason with which SAVE and BGSAVE are refused.
	NoSave string

	// Loading, if set, is told the progress of the load at start: done rows of about total. When the load
	// has ended, total is 0. If Loading is nil, the log shows the progress.
	Loading func(done, total int)

	// Made, if set, gets the server that Run has made, before it serves.
	Made func(*Server)
	// Told, if set, hears how far the server is. It is called by the goroutine that runs Serve.
	Told func(State)

	// Log takes each event worth knowing. nil discards them.
	Log *slog.Logger
	// LogLevel follows the parameter loglevel, for whoever writes to the same log. nil if nobody does.
	LogLevel *slog.LevelVar

	// ScriptFailed, if set, hears of every script and function that ends with an error which it did not return itself. It is called
	// on the loop, which waits for it.
	ScriptFailed func(err error)
	// CallbackFailed, if set, hears of every failure of a callback that no client gets as its reply. It is called on the loop too.
	CallbackFailed func(CallbackFailure)
	// OwnerNeeds, if set, gets the ACL rules for each access that code makes as the owner of a library. It runs on the event loop.
	OwnerNeeds func(library string, rules []string)

	// SlowRun, if set, hears of every script and function that took as long as the parameter trace-slower-than says. It is called on
	// the loop, which waits for it.
	SlowRun func(SlowRun)

	// Clock is the clock of a test. It returns the time in us since 1970, and time-outs follow it too. Only the
	// loop calls it. A test that has moved its clock calls Server.Wake. nil stands for the system's clocks.
	Clock func() int64
	// Random is the source of random numbers for commands such as SRANDMEMBER. nil stands for a generator
	// with a random seed.
	Random func() uint64

	// Guest says that the process is not the server's alone, but for example a test's. The server then leaves the settings of Go's
	// garbage collector and the working directory as they are.
	Guest bool

	// Shard makes the server one shard of several. Only `evald serve --shards` can set it.
	Shard *mesh.Mesh
	// SharedValues are the parameters from which each shard of a machine derives its own. CONFIG SET refuses them, and
	// CONFIG REWRITE writes these values.
	SharedValues map[string]string

	// PasswordEdited is when this Raft node first started with its present requirepass, after it had run with another. It is the Unix
	// epoch if that has never happened, and zero for a server without replicas.
	PasswordEdited time.Time

	// AlternatePeers, if set, returns the nodes that are connected by cluster-secret-alternate, for INFO. It is called on the loop.
	AlternatePeers func() []string

	// Archive, if set, archives the commits of the store. Only `evald serve` can set it.
	Archive host.Archiver

	// Listener, if set, is served besides Addr. Its connections need not be pollable, such as those of TLS.
	Listener net.Listener

	// Kernel, if set, replaces the operating system's sockets, and has a listening socket of its own. Only evald's simulation can set it.
	Kernel transport.Kernel
}

// Listeners holds the listening sockets between two servers of one process. After its Close, a server closes them when it ends.
type Listeners = listen.Kept

func (o *Options) ensureDefaults() {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.LogLevel == nil {
		o.LogLevel = new(slog.LevelVar)
		o.Log = slog.New(logs.From(o.LogLevel, o.Log.Handler()))
	}
	if o.Told == nil {
		o.Told = func(State) {}
	}
	if o.Random == nil {
		o.Random = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())).Uint64
	}
}

// State is how far a server is.
type State uint8

// The states, in order.
const (
	Listening State = iota // clients can connect, and hear that the data are being loaded
	Ready
	Stopping
)
