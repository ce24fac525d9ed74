package config

import (
	"github.com/evald/evald/engine"
)

// network declares the parameters of sockets and connections.
func network(v *Values) []Parameter {
	return []Parameter{
		{Name: "port", PerNode: true, Default: "6379", Value: Int{To: &v.Port, Max: 65535},
			Summary: "The TCP port; 0 for none."},
		{Name: "bind", PerNode: true, Default: "127.0.0.1 -::1", Value: List{To: &v.Bind},
			Summary: "The addresses to listen on. A leading - marks an address as optional; * is every address."},
		{Name: "unixsocket", Default: "", Value: Text{&v.UnixSocket}, Mode: Immutable,
			Summary: "The path of a Unix socket to listen on too."},
		{Name: "unixsocketgroup", Default: "", Value: Text{&v.UnixSocketGroup}, Mode: Immutable,
			Summary: "The group that owns the Unix socket."},
		{Name: "unixsocketperm", Default: "0", Value: Text{&v.UnixSocketPerm}, Mode: Immutable,
			Summary: "The Unix socket's permissions, in octal."},
		{Name: "protected-mode", Default: "yes", Value: Bool{&v.ProtectedMode},
			Summary: "Refuses clients from other machines while the default user has no password."},
		{Name: "maxclients", PerNode: true, Default: "10000", Value: Int{To: &v.MaxClients, Min: 1, Max: 1<<32 - 1},
			Summary: "The maximum number of connected clients."},
		{Name: "timeout", Default: "0", Value: Int{To: &v.Timeout, Max: maxInt32},
			Summary: "Closes a connection that is idle for this many seconds; 0 for never."},
		{Name: "shutdown-timeout", Default: "10", Value: Int{To: &v.ShutdownTimeout, Max: maxInt32},
			Summary: "Seconds for which a shutdown waits for running scripts, for commands at other nodes, and for clients to read replies."},
		{Name: "tcp-keepalive", Default: "300", Value: Int{To: &v.TCPKeepalive, Max: maxInt32},
			Summary: "Seconds after which an idle TCP connection is probed; 0 for never."},
		{Name: "redis-version", Default: "8.8", Value: Enum{&v.RedisVersion, []string{"8.8", "7.4"}}, Mode: Immutable,
			Summary: "The version that INFO, HELLO and scripts see: 8.8 or 7.4. All commands work with both, " +
				"but with 7.4 XINFO STREAM omits its fields for idempotent producers. An extension."},
		{Name: "io-threads", Default: "1", Value: Int{To: &v.IOThreads, Min: 1, Max: 256}, Mode: Immutable,
			Summary: "The number of threads that serve sockets and TLS, plus one for the event loop. With 1 the loop serves them itself."},
		{Name: "io-uring", Default: "yes", Value: Bool{&v.IOUring}, Mode: Immutable,
			Summary: "Batches socket reads and writes with io_uring, if the kernel allows it. An extension."},
		{Name: "proto-max-bulk-len", Default: "512mb", Value: Int{To: &v.ProtoMaxBulkLen, Min: 1 << 20, Unit: Bytes},
			Summary: "The maximum size of a command argument or string value."},
		{Name: "client-query-buffer-limit", Default: "1gb",
			Value:   Int{To: &v.ClientQueryBufferLimit, Min: 1 << 20, Unit: Bytes},
			Summary: "Closes a client that sends more than this before a command is complete."},
		{Name: "client-output-buffer-limit", Default: "normal 0 0 0 slave 256mb 64mb 60 pubsub 32mb 8mb 60",
			Value: &v.OutputLimits,
			Summary: "Closes a client that does not read its replies. Each class has a hard limit, a soft limit " +
				"and its seconds."},
		{Name: "tracking-table-max-keys", Default: "1000000", Value: Int{To: &v.TrackingMaxKeys},
			Summary: "The maximum number of keys tracked for CLIENT TRACKING; 0 for no limit."},
		{Name: "min-replicas-to-write", Alias: "min-slaves-to-write", Default: "0",
			Value:   Int{To: &v.MinReplicas, Max: maxInt32},
			Summary: "Refuses writes while fewer replicas are connected: Raft followers in a cluster, else Redis replicas."},
		{Name: "min-replicas-max-lag", Alias: "min-slaves-max-lag", Default: "10",
			Value:   Int{To: &v.MinReplicasLag, Max: maxInt32},
			Summary: "Seconds in which a replica must answer to be counted; 0 turns min-replicas-to-write off."},
	}
}

// users declares the parameters of users and their rights.
func users(v *Values) []Parameter {
	localOrNot := []string{"no", "yes", "local"}
	return []Parameter{
		{Name: "requirepass", Default: "", Value: Text{&v.RequirePass}, Credential: true,
			Summary: "The default user's password."},
		{Name: "aclfile", Default: "", Value: Text{&v.ACLFile}, Mode: Immutable,
			Summary: "The file that ACL LOAD reads and ACL SAVE writes."},
		{Name: "acl-pubsub-default", Default: "resetchannels",
			Value:   Enum{&v.ACLPubsubDefault, []string{"allchannels", "resetchannels"}},
			Summary: "The channels that a new user may use: all or none."},
		{Name: "acllog-max-len", Default: "128", Value: Int{To: &v.ACLLogMaxLen},
			Summary: "How many entries ACL LOG keeps."},
		{Name: "enable-debug-command", Default: "no", Value: Enum{&v.EnableDebug, localOrNot}, Mode: Immutable,
			Summary: "Allows DEBUG for no clients, all clients or local clients."},
		{Name: "enable-protected-configs", Default: "no",
			Value: Enum{&v.EnableProtected, localOrNot}, Mode: Immutable,
			Summary: "Allows CONFIG SET of protected parameters for no clients, all clients or local clients."},
	}
}

// memory declares the parameters of eviction.
func memory(v *Values, ks *engine.Keyspace) []Parameter {
	policies := []string{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm",
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "noeviction"}
	return []Parameter{
		{Name: "maxmemory", Default: "0", Value: Int{To: &v.MaxMemory, Unit: Bytes},
			Summary: "The memory limit above which keys are evicted or writes refused; 0 for no limit."},
		{Name: "maxmemory-policy", Default: "noeviction", Value: Enum{&v.MaxMemoryPolicy, policies},
			Summary: "The eviction policy."},
		{Name: "maxmemory-protect", Value: List{To: &v.MaxMemoryProtect},
			Default: "lock:{ rlock:{ rw:{ fair:{ sem:{ leader:{ epoch:{ fence:{ mark:{ latch:{ barrier:{",
			Summary: "Keys that begin with one of these prefixes are never evicted. They are literal text, not patterns."},
		{Name: "maxmemory-samples", Default: "5", Value: Int{To: &v.MaxMemorySamples, Min: 1, Max: maxInt32},
			Summary: "The number of keys sampled per eviction."},
		{Name: "maxmemory-eviction-tenacity", Default: "10", Value: Int{To: &v.EvictionTenacity, Max: 100},
			Summary: "How long eviction may delay a command, from 0 to 100; 100 for no limit."},
		{Name: "maxmemory-clients", Default: "0", Value: Int{To: &v.MaxMemoryClients, Unit: BytesOrPercent},
			Summary: "The memory limit for all client buffers, in bytes or as a percentage of maxmemory; 0 for no limit."},
		{Name: "query-max-memory", Default: "32mb", Value: Int{To: &v.QueryMaxMemory, Unit: Bytes},
			Summary: "Bytes that a search, JSON or time series command may build beyond an allowance for the data that it reads; " +
				"0 for any. An extension."},
		{Name: "lfu-log-factor", Default: "10", Value: Int{To: &ks.Access().LogFactor, Max: maxInt32},
			Summary: "The logarithmic factor of the LFU counter; higher values make it grow more slowly."},
		{Name: "lfu-decay-time", Default: "1", Value: Int{To: &ks.Access().DecayTime, Max: maxInt32},
			Summary: "Minutes after which the LFU counter decays by one; 0 for never."},
	}
}

// encodings declares up to which size a value has the compact encoding, which OBJECT ENCODING shows.
func encodings(l *engine.Limits) []Parameter {
	return []Parameter{
		{Name: "hash-max-listpack-entries", Alias: "hash-max-ziplist-entries", Default: "512",
			Value:   Int{To: &l.HashMaxListpackEntries},
			Summary: "Maximum fields in a listpack-encoded hash."},
		{Name: "hash-max-listpack-value", Alias: "hash-max-ziplist-value", Default: "64",
			Value:   Int{To: &l.HashMaxListpackValue},
			Summary: "Maximum bytes per field or value in a listpack-encoded hash."},
		{Name: "set-max-intset-entries", Default: "512", Value: Int{To: &l.SetMaxIntsetEntries},
			Summary: "Maximum members in an intset-encoded set."},
		{Name: "set-max-listpack-entries", Default: "128", Value: Int{To: &l.SetMaxListpackEntries},
			Summary: "Maximum members in a listpack-encoded set."},
		{Name: "set-max-listpack-value", Default: "64", Value: Int{To: &l.SetMaxListpackValue},
			Summary: "Maximum bytes per member in a listpack-encoded set."},
		{Name: "zset-max-listpack-entries", Alias: "zset-max-ziplist-entries", Default: "128",
			Value:   Int{To: &l.ZSetMaxListpackEntries},
			Summary: "Maximum members in a listpack-encoded sorted set."},
		{Name: "zset-max-listpack-value", Alias: "zset-max-ziplist-value", Default: "64",
			Value:   Int{To: &l.ZSetMaxListpackValue},
			Summary: "Maximum bytes per member in a listpack-encoded sorted set."},
		{Name: "list-max-listpack-size", Alias: "list-max-ziplist-size", Default: "-2",
			Value:   Int{To: &l.ListMaxListpackSize, Min: -1 << 31, Max: maxInt32},
			Summary: "Maximum elements in a listpack-encoded list, or -1 to -5 for 4 to 64 KB."},
		{Name: "stream-node-max-bytes", Default: "4096", Value: Int{To: &l.StreamNodeMaxBytes, Unit: Bytes},
			Summary: "Maximum bytes per stream node; 0 for no limit."},
		{Name: "stream-node-max-entries", Default: "100", Value: Int{To: &l.StreamNodeMaxEntries},
			Summary: "Maximum entries per stream node; 0 for no limit."},
		{Name: "stream-idmp-duration", Default: "100", Value: Int{To: &l.StreamIdmpDuration, Min: 1, Max: 86400},
			Summary: "Seconds for which XADD IDMP detects duplicates. A stream keeps the value of its first use."},
		{Name: "stream-idmp-maxsize", Default: "100", Value: Int{To: &l.StreamIdmpMaxSize, Min: 1, Max: 10000},
			Summary: "Messages per producer that XADD IDMP remembers. A stream keeps the value of its first use."},
		{Name: "hll-sparse-max-bytes", Default: "3000", Value: Int{To: &l.HLLSparseMaxBytes, Unit: Bytes},
			Summary: "Maximum bytes of a sparse HyperLogLog."},
	}
}

// scripts declares the limits of scripts and transactions.
func scripts(v *Values) []Parameter {
	return []Parameter{
		{Name: "busy-reply-threshold", Alias: "lua-time-limit", Default: "5000", Value: Int{To: &v.BusyThreshold},
			Summary: "Milliseconds after which a running script causes BUSY replies and can be killed."},
		{Name: "call-id-ttl", Default: "300", Value: Int{To: &v.CallIDTTL, Min: 15, Max: 365 * 86400},
			Summary: "Seconds for which a repeat of a call with an id gets the first reply. An extension."},
		{Name: "call-id-max-memory", Default: "128mb", Value: Int{To: &v.CallIDMaxMemory, Unit: Bytes},
			Summary: "Memory for call ids and their replies, capped at 5% of maxmemory; 0 turns ids off. An extension."},
		{Name: "script-max-runtime", Default: "0", Value: Int{To: &v.ScriptMaxRuntime},
			Summary: "Milliseconds of CPU time after which a script is stopped; 0 for never. An extension."},
		{Name: "trigger-max-runtime", Default: "100", Value: Int{To: &v.TriggerMaxRuntime, Min: 1, Max: 60_000},
			Summary: "Milliseconds of CPU time after which the callback of a trigger or job fails. An extension."},
		{Name: "trigger-dead-letter-max-memory", Default: "-1", Value: Int{To: &v.TriggerLetterMemory, Min: -1, Unit: Bytes},
			Summary: "Memory for all dead letters, beyond which the oldest are dropped; -1 keeps all, and 0 none. An extension."},
		{Name: "script-max-memory", Default: "1gb", Value: Int{To: &v.ScriptMaxMemory, Unit: Bytes},
			Summary: "The memory that a script may add to the server's; 0 for any. An extension."},
		{Name: "lua-max-script-size", Default: "64mb", Value: Int{To: &v.ScriptMaxSource, Min: 1, Unit: Bytes},
			Summary: "The longest source of a script or a library. An extension."},
		{Name: "lua-compile", Default: "libraries", Value: Enum{&v.LuaCompile, []string{"no", "libraries", "all"}},
			Summary: "Whose hot code is compiled to machine code: no, libraries (functions and modules) or all. An extension."},
		{Name: "script-debug-timeout", Default: "300", Value: Int{To: &v.ScriptDebugTimeout, Max: maxInt32},
			Summary: "Idle timeout of a debug session in seconds; 0 for none. An extension."},
		{Name: "script-errors-max-len", Default: "128", Value: Int{To: &v.ScriptErrorsMaxLen, Max: 1024},
			Summary: "The number of entries in SCRIPT ERRORS; 0 disables the log. An extension."},
		{Name: "script-errors-redact", Default: "no", Value: Bool{&v.ScriptErrorsRedact},
			Summary: "Keeps keys, arguments, messages and recordings out of SCRIPT ERRORS, SCRIPT STATS and TRIGGER LIST. An extension."},
		{Name: "script-rollback", Default: "accidents", Value: Enum{&v.ScriptRollback, []string{"accidents", "yes", "no"}},
			Summary: "Which failures roll a script back: `accidents` (a failing command, a runtime error or a limit), " +
				"`yes` (also `error` and `assert`) or `no` (none, as in Redis). An extension."},
		{Name: "script-concurrency", Default: "yes", Value: Bool{&v.ScriptConcurrency},
			Summary: "Preempts a slow script so that commands on other keys can run. An extension."},
		{Name: "search-exact-vectors", Default: "no", Value: Bool{&v.SearchExactVectors},
			Summary: "Makes all vector queries exact, and builds no HNSW graphs. An extension."},
		{Name: "function-versions", Default: "10", Value: Int{To: &v.FunctionVersions, Max: 1000},
			Summary: "The number of earlier versions retained per function library; 0 for none. An extension."},
		{Name: "multi-rollback", Default: "no", Value: Bool{&v.MultiRollback},
			Summary: "Rolls back a transaction when one of its commands fails. An extension."},
		{Name: "max-unit-bytes", Default: "1gb", Value: Int{To: &v.MaxUnitBytes, Unit: Bytes},
			Summary: "Bytes that one command, script or transaction may write; 0 for any. An extension."},
	}
}

// operation declares the parameters of the store, and of watching the server.
func operation(v *Values, ks *engine.Keyspace) []Parameter {
	return []Parameter{
		{Name: "databases", Default: "16", Value: Int{To: new(int), Min: 1, Max: 255}, Mode: Immutable,
			Summary: "The number of databases, at most 255."},
		{Name: "dir", PerNode: true, Default: ".", Value: Text{&v.Dir}, Mode: Protected,
			Summary: "The data and working directory. CONFIG SET changes where SAVE writes; it does not move the store."},
		{Name: "appendfsync", Default: "always", Value: Enum{&v.AppendFsync, []string{"everysec", "always", "no"}},
			Summary: "When the WAL is fsynced: before the reply, every second, or at the operating system's discretion."},
		{Name: "backup-keep", Default: "1", Value: Int{To: &v.BackupKeep, Max: maxInt32},
			Summary: "How many checkpoints SAVE and BGSAVE keep; 0 for all. An extension."},
		{Name: "hz", Default: "10", Value: Int{To: &v.Hz, Max: maxInt32},
			Summary:  "The frequency of Redis's background tasks.",
			NoEffect: "Background tasks are scheduled on demand. INFO shows the value."},
		{Name: "notify-keyspace-events", Default: "", Value: Events{&ks.Events().Selected},
			Summary: "The classes of keyspace events that are published, one letter each."},
		{Name: "slowlog-log-slower-than", Alias: "commandlog-execution-slower-than", Default: "10000",
			Value:   Int{To: &v.SlowlogSlowerThan, Min: -1},
			Summary: "The SLOWLOG threshold in microseconds; -1 disables it."},
		{Name: "slowlog-max-len", Alias: "commandlog-slow-execution-max-len", Default: "128", Value: Int{To: &v.SlowlogMaxLen},
			Summary: "How many entries SLOWLOG keeps."},
		{Name: "slowlog-entry-max-argc", Default: "32", Value: Int{To: &v.SlowlogMaxArgs, Min: 2, Max: maxInt32},
			Summary: "How many arguments of a command SLOWLOG and COMMANDLOG keep."},
		{Name: "slowlog-entry-max-string-len", Default: "128", Value: Int{To: &v.SlowlogMaxArgBytes, Min: 1, Unit: Bytes},
			Summary: "How many bytes of an argument SLOWLOG and COMMANDLOG keep."},
		{Name: "commandlog-request-larger-than", Default: "1mb", Value: Int{To: &v.LargeRequests.Bytes, Min: -1, Unit: Bytes},
			Summary: "The size from which COMMANDLOG records a request; -1 disables it."},
		{Name: "commandlog-large-request-max-len", Default: "128", Value: Int{To: &v.LargeRequests.MaxLen},
			Summary: "How many large requests COMMANDLOG keeps."},
		{Name: "commandlog-reply-larger-than", Default: "1mb", Value: Int{To: &v.LargeReplies.Bytes, Min: -1, Unit: Bytes},
			Summary: "The size from which COMMANDLOG records a reply; -1 disables it."},
		{Name: "commandlog-large-reply-max-len", Default: "128", Value: Int{To: &v.LargeReplies.MaxLen},
			Summary: "How many large replies COMMANDLOG keeps."},
		{Name: "latency-monitor-threshold", Default: "0", Value: Int{To: &v.LatencyThreshold},
			Summary: "The LATENCY threshold in milliseconds; 0 disables it."},
		{Name: "latency-tracking", Default: "yes", Value: Bool{&v.LatencyTracking},
			Summary: "Shows the percentiles of each command's time in INFO latencystats."},
		{Name: "latency-tracking-info-percentiles", Default: "50 99 99.9",
			Value:   Percentiles{&v.LatencyPercentiles},
			Summary: "The percentiles that INFO latencystats shows."},
	}
}

// liveQueries declares the parameters of live queries.
func liveQueries(v *Values) []Parameter {
	return []Parameter{
		{Name: "live-queries", Default: "yes", Value: Bool{&v.LiveQueries}, Mode: Immutable,
			Summary: "Treats channels such as __live__:[...] as live queries; with no, they are ordinary channels. An extension."},
		{Name: "live-max-queries", Default: "50000", Value: Int{To: &v.Live.Queries, Max: maxInt32},
			Summary: "The maximum number of live queries; equal subscriptions of one user count once. An extension."},
		{Name: "live-max-keys", Default: "10000", Value: Int{To: &v.Live.Keys, Min: 1, Max: maxInt32},
			Summary: "The maximum number of keys that a live query may name or read. An extension."},
		{Name: "live-max-reply", Default: "4mb", Value: Int{To: &v.Live.Reply, Min: 1 << 10, Unit: Bytes},
			Summary: "The maximum size of a live query's reply, and of its JSON. An extension."},
		{Name: "live-max-memory", Default: "256mb", Value: Int{To: &v.Live.Memory, Unit: Bytes},
			Summary: "Memory for all live queries, their read sets and their newest results. An extension."},
		{Name: "live-max-runtime", Default: "100", Value: Int{To: &v.Live.Runtime, Min: 1, Max: 60_000},
			Summary: "Milliseconds of CPU time after which a run of a live query fails. An extension."},
		{Name: "live-min-interval", Default: "10", Value: Int{To: &v.Live.Interval, Max: 60_000},
			Summary: "The minimum milliseconds between two runs of one live query. An extension."},
		{Name: "live-cpu-percent", Default: "25", Value: Int{To: &v.Live.CPUPercent, Min: 1, Max: 100},
			Summary: "The share of the event loop's time in which live queries run. An extension."},
	}
}
