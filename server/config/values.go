package config

import (
	"cmp"

	"github.com/evald/evald/server/certs"
)

// Values are the present values of the parameters that the server reads. The declaration of each parameter
// says what it means.
type Values struct {
	RedisVersion string

	// network
	Port, MaxClients, Timeout, TCPKeepalive int
	UnixSocketGroup                         string
	Bind, UnixSocket, UnixSocketPerm        string
	ProtectedMode, IOUring                  bool
	ProtoMaxBulkLen, ClientQueryBufferLimit int
	OutputLimits                            OutputLimits
	TrackingMaxKeys, IOThreads              int
	MinReplicas, MinReplicasLag             int
	Replication                             Replication

	// cluster
	ClusterSecret, ClusterReads, ClusterRedirect string
	ClusterClientMode                            string
	ClusterSecretAlternate                       string
	ClusterAnnounceIP                            string
	ReplicaMaxLag                                int // ms
	ElectionTimeout                              int // ms
	SnapshotRate                                 int // bytes per second
	ReplicaPriority                              int
	ClusterVote                                  bool
	SentinelMasterNames                          string
	ClusterPort, SentinelPort                    int

	TLS TLS

	// users
	RequirePass, ACLFile, ACLPubsubDefault string
	ACLLogMaxLen                           int
	EnableDebug, EnableProtected           string

	// memory
	MaxMemory, MaxMemorySamples, EvictionTenacity int
	MaxMemoryPolicy, MaxMemoryProtect             string
	QueryMaxMemory                                int
	MaxMemoryClients                              int // bytes, or a percentage of MaxMemory as a negative number

	// scripts and transactions
	CallIDTTL, CallIDMaxMemory       int // s, bytes
	BusyThreshold, ScriptMaxRuntime  int // ms
	TriggerMaxRuntime                int // ms
	TriggerLetterMemory              int // bytes; -1: no limit
	ScriptMaxMemory, ScriptMaxSource int
	ShutdownTimeout                  int // s
	ScriptDebugTimeout               int // s
	ScriptRollback                   string
	MultiRollback                    bool
	ScriptErrorsMaxLen               int
	ScriptErrorsRedact               bool
	LuaCompile                       string
	ScriptConcurrency                bool
	SearchExactVectors               bool
	FunctionVersions                 int
	MaxUnitBytes                     int

	// live queries
	LiveQueries bool
	Live        LiveLimits

	// the process, and what it keeps
	Daemonize, AppendOnly     bool
	PIDFile, Supervised, Save string
	DBFilename                string

	// the log
	LogFile, LogLevel, LogFormat string
	Syslog                       bool
	SyslogFacility, SyslogIdent  string

	// the HTTP port
	REST                              REST
	HTTPPort                          int
	HTTPBind, HTTPHosts, HTTPPassword string
	HTTPProfile                       bool
	HTTPTLS                           bool
	Console                           string

	Archive Archive

	// traces
	TraceEndpoint, TraceHeaders string
	TraceSlowerThan             int // us

	// operation
	Dir, AppendFsync   string
	BackupKeep, Hz     int
	SlowlogSlowerThan  int // us
	SlowlogMaxArgs     int
	SlowlogMaxArgBytes int
	LargeRequests      LargeLog
	LargeReplies       LargeLog
	SlowlogMaxLen      int
	LatencyThreshold   int // ms
	LatencyTracking    bool
	LatencyPercentiles string
}

// AnyPort returns the port by which the server is known: that without TLS, if there is one.
func (v *Values) AnyPort() int { return cmp.Or(v.Port, v.TLS.Port) }

// TLS are the parameters of secure connections.
type TLS struct {
	certs.Settings
	Port                 int
	AuthUser             string // off, CN or URI
	Cluster, Replication bool
}

// Nodes reports whether connections between the nodes of a cluster are secure.
func (t *TLS) Nodes() bool { return t.Cluster || t.Replication }

// Load reads the certificates.
func (t *TLS) Load() (*certs.Loaded, error) {
	settings := t.Settings
	if t.Port == 0 {
		settings.AuthClients = "no" // there are none, so nobody need have signed their certificates
	}
	return certs.Load(settings, t.Nodes())
}

// LargeLog is the threshold and the length of one of the logs of COMMANDLOG.
type LargeLog struct{ Bytes, MaxLen int }

// LiveLimits are the limits of live queries.
type LiveLimits struct {
	Queries, Keys     int
	Reply, Memory     int // bytes
	Runtime, Interval int // ms
	CPUPercent        int
}
