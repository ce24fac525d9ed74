package cli

// This file has `evald serve`. It turns flags, EVALD_* variables and a configuration file into ServeOptions.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// ServeOptions say how to start the server. Empty fields are left to the configuration file.
type ServeOptions struct {
	Addr       string
	UnixSocket string
	Dir        string
	ConfigFile string            // redis.conf syntax, "" for none
	ConfigText string            // the same from standard input
	Includes   []string          // more files, which win over these two
	Config     map[string]string // parameters by their redis.conf names; they win over the files
	Arguments  [][]string        // more of them, each a name and its words; they win over the others
	Unknown    []string          // EVALD_* variables that set nothing
	AsRedis    bool              // the command line was one of redis-server's: Redis's defaults decide whether data are kept
	InMemory   bool              // keep nothing on disk
	Cluster    string            // addresses of all nodes, separated by commas; "" for a server of its own
	Rejoin     bool              // forget the data of this node, and copy them from the others
	Shards     int               // how many shard processes this machine runs; 0 for an unsharded server
	Join       string            // address of a node of the sharded cluster that these shards join
	ResetShard int               // a shard whose directory is lost and that restarts empty; 0 for none
	CPUProfile string            // write a CPU profile of the whole run to this file, "" for none
	// Loading, if set, is called during the load at start, when done of about total rows are loaded. total
	// is 0 when the load has ended.
	Loading func(done, total int)
}

// serveVariables are the variables of serve's own flags. Every other EVALD_ variable is a configuration
// parameter.
func serveVariables() []string {
	return []string{"EVALD_ADDR", "EVALD_UNIXSOCKET", "EVALD_DIR", "EVALD_APPENDFSYNC", "EVALD_CONFIG",
		"EVALD_IN_MEMORY", "EVALD_CPUPROFILE", "EVALD_CLUSTER", "EVALD_SHARDS", "EVALD_JOIN"}
}

// DefaultDir is the data directory of `evald serve` without --config.
const DefaultDir = "./data"

// maxShards bounds the processes of one machine.
const maxShards = 256

func (a *App) serveCommand() *cli.Command {
	return &cli.Command{
		Name:  "serve",
		Usage: "run the server",
		Description: "Precedence: flags, EVALD_* variables, the configuration file, defaults.\n" +
			"Every parameter has a variable: EVALD_MAXMEMORY_POLICY=noeviction sets maxmemory-policy.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "listen on `HOST:PORT`", Value: defaultAddr,
				EnvVars: []string{"EVALD_ADDR"}},
			&cli.StringFlag{Name: "unixsocket", Usage: "listen on a Unix socket at `PATH` too",
				EnvVars: []string{"EVALD_UNIXSOCKET"}},
			&cli.StringFlag{Name: "dir", Usage: "keep the data in `DIR`", Value: DefaultDir,
				EnvVars: []string{"EVALD_DIR"}},
			&cli.StringFlag{Name: "appendfsync", Usage: "when to fsync writes: always (before the reply), everysec or no", DefaultText: "always",
				EnvVars: []string{"EVALD_APPENDFSYNC"}},
			&cli.StringFlag{Name: "cluster", Usage: "run as a cluster node; `ADDRESSES` is the same on every node: a:6379,b:6379,c:6379",
				EnvVars: []string{"EVALD_CLUSTER"}},
			&cli.BoolFlag{Name: "rejoin", Usage: "with --cluster: discard this node's data and fetch a snapshot from the cluster"},
			&cli.IntFlag{Name: "shards", Usage: "run `N` shards, each a process, on consecutive ports", DefaultText: "unsharded",
				EnvVars: []string{"EVALD_SHARDS"}},
			&cli.StringFlag{Name: "join", Usage: "add this machine's shards to the sharded cluster at `HOST:PORT`[@PEERPORT]",
				EnvVars: []string{"EVALD_JOIN"}},
			&cli.IntFlag{Name: "reset-shard", Usage: "if the directory of shard `NUMBER` is lost, serve its slots without their keys",
				DefaultText: "none"},
			&cli.BoolFlag{Name: "in-memory", Usage: "keep nothing on disk: everything is lost when the server stops",
				EnvVars: []string{"EVALD_IN_MEMORY"}},
			&cli.StringFlag{Name: "config", Usage: "read parameters from `FILE`, in redis.conf syntax",
				EnvVars: []string{"EVALD_CONFIG"}},
			&cli.StringFlag{Name: "cpuprofile", Usage: "write a CPU profile of the whole run to `FILE`, for go tool pprof", EnvVars: []string{"EVALD_CPUPROFILE"}},
			&cli.GenericFlag{Name: "set", Usage: "set a parameter, `NAME=VALUE`; may repeat", Value: &assignments{}},
			&cli.GenericFlag{Name: "include", Usage: "read more parameters from `FILE`, after --config; may repeat", Value: &assignments{}},
			&cli.GenericFlag{Name: "loadmodule", Usage: "load the module `FILE [NAME VALUE ...]`; may repeat", Value: &wordLists{}},
		},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			o, err := a.serveOptions(c)
			if err != nil {
				return err
			}
			if isTerminal(a.Err) {
				o.Loading = (&progress{w: a.Err}).load
			}
			return a.Serve(c.Context, o)
		},
	}
}

// assignments collects the values of a repeated flag. urfave's own string slices split at commas, which a value may contain.
type assignments []string

func (s *assignments) Set(v string) error { *s = append(*s, v); return nil }
func (s *assignments) String() string     { return "" }

// environment returns the parameters that EVALD_* variables set, except those of serve's own flags, and the names that are
// no parameters. Kubernetes sets more of these for a service called evald: EVALD_SERVICE_HOST, EVALD_PORT=tcp://10.0.0.1:6379.
func (a *App) environment(flags []string) (set map[string]string, unknown []string) {
	set = map[string]string{}
	for _, v := range a.Environ {
		name, value, _ := strings.Cut(v, "=")
		parameter, ok := strings.CutPrefix(name, "EVALD_")
		parameter = strings.ToLower(strings.ReplaceAll(parameter, "_", "-"))
		switch {
		case !ok || slices.Contains(flags, name) || serviceName.MatchString(name) || servicePort.MatchString(value):
		case a.IsParameter(parameter):
			set[parameter] = value
		default:
			unknown = append(unknown, name)
		}
	}
	return set, unknown
}

// serviceName and servicePort are what Kubernetes tells of a service.
var (
	serviceName = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP|SCTP)`)
	servicePort = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

func (a *App) serveOptions(c *cli.Context) (ServeOptions, error) {
	o := ServeOptions{ConfigFile: c.String("config"), UnixSocket: c.String("unixsocket"), InMemory: c.Bool("in-memory"),
		CPUProfile: c.String("cpuprofile"), Cluster: c.String("cluster"), Rejoin: c.Bool("rejoin")}
	o.Config, o.Unknown = a.environment(serveVariables())
	o.Includes = *c.Generic("include").(*assignments)
	for _, words := range *c.Generic("loadmodule").(*wordLists) {
		o.Arguments = append(o.Arguments, append([]string{"loadmodule"}, words...))
	}
	// The server's own default must not hide the value in its store.
	if sync := c.String("appendfsync"); c.IsSet("appendfsync") {
		if !slices.Contains([]string{"always", "everysec", "no"}, sync) {
			return o, fmt.Errorf("appendfsync is %q, want always, everysec or no", sync)
		}
		o.Config["appendfsync"] = sync
	}
	for _, s := range *c.Generic("set").(*assignments) {
		name, value, ok := strings.Cut(s, "=")
		if !ok || name == "" {
			return o, fmt.Errorf("--set %q: want NAME=VALUE", s)
		}
		if name = strings.ToLower(name); name == "loadmodule" { // each adds a module
			o.Arguments = append(o.Arguments, []string{name, value})
		} else {
			o.Config[name] = value
		}
	}
	// A flag's default must not hide what is set elsewhere.
	given := func(flag string, parameters ...string) string {
		isSet := func(name string) bool { _, ok := o.Config[name]; return ok }
		if c.IsSet(flag) || o.ConfigFile == "" && len(o.Includes) == 0 && !slices.ContainsFunc(parameters, isSet) {
			return c.String(flag)
		}
		return ""
	}
	o.Addr, o.Dir = given("addr", "port", "bind"), given("dir", "dir")
	o.Shards, o.Join, o.ResetShard = c.Int("shards"), bracketIPv6(c.String("join")), c.Int("reset-shard")
	if c.IsSet("shards") && (o.Shards < 1 || o.Shards > maxShards) {
		return o, fmt.Errorf("--shards is %d, want 1 to %d", o.Shards, maxShards)
	}
	if o.Join != "" {
		o.Shards = max(o.Shards, 1)
	}
	if c.IsSet("reset-shard") && (o.ResetShard < 1 || o.Shards == 0) {
		return o, errors.New("--reset-shard needs --shards, and a shard other than 0")
	}
	if o.Rejoin && o.Cluster == "" {
		return o, errors.New("--rejoin needs --cluster")
	}
	if o.Cluster != "" {
		nodes := strings.Split(o.Cluster, ",")
		for i, node := range nodes {
			nodes[i] = bracketIPv6(strings.TrimSpace(node))
		}
		o.Cluster = strings.Join(nodes, ",")
		if !c.IsSet("addr") { // the list has it
			o.Addr = ""
		}
		if o.InMemory {
			return o, errors.New("--cluster cannot be combined with --in-memory: Raft requires durable storage")
		}
	}
	return o, nil
}
