package config

import (
	"cmp"
	"slices"
)

// accepted declares the parameters of redis.conf that have no meaning for this server. NoEffect says why. Who sets them
// loses nothing by it: a parameter that asks for something belongs into refused.go.
func accepted() []Parameter {
	return slices.Concat(
		noEffect("The WAL replaces the AOF, and RDB files are always compressed and checksummed.", redisFiles()),
		noEffect("Go's garbage collector frees memory concurrently and does not move values.", allocation()),
		noEffect("A replica is read-only, has priority 0, syncs through a file and stops at any error, see docs/operate/replication.md.",
			replication()),
		noEffect("Use --cluster to run a cluster node, see docs/operate/cluster.md.", clusterMode()),
		noEffect("Specific to Redis's process management and logging.", process()),
		noEffect("I/O threads always read and write, and the event loop chooses the sizes of its batches.", threads()),
		noEffect("Background tasks are scheduled on demand.", housekeeping()),
		noEffect("Shutdown always persists acknowledged writes.", shutdown()),
		noEffect("There is no equivalent feature.", others()),
		noEffect("Only Redis's own tests use it.", forTests()),
		acceptedNewer(),
		acceptedOfModules(),
	)
}

// noEffect gives every parameter of the list the same reason, unless it has its own.
func noEffect(reason string, list []Parameter) []Parameter {
	for i := range list {
		list[i].NoEffect = cmp.Or(list[i].NoEffect, reason)
	}
	return list
}

func redisFiles() []Parameter {
	return []Parameter{
		{Name: "appendfilename", Default: "appendonly.aof", Value: Text{new(string)}, Mode: Immutable},
		{Name: "appenddirname", Default: "appendonlydir", Value: Text{new(string)}, Mode: Immutable},
		{Name: "aof-disable-auto-gc", Default: "no", Value: Bool{new(bool)}},
		{Name: "aof-load-truncated", Default: "yes", Value: Bool{new(bool)}},
		{Name: "aof-rewrite-incremental-fsync", Default: "yes", Value: Bool{new(bool)}},
		{Name: "aof-timestamp-enabled", Default: "no", Value: Bool{new(bool)}},
		{Name: "aof-use-rdb-preamble", Default: "yes", Value: Bool{new(bool)}},
		{Name: "auto-aof-rewrite-min-size", Default: "64mb", Value: Int{To: new(int), Unit: Bytes}},
		{Name: "auto-aof-rewrite-percentage", Default: "100", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "no-appendfsync-on-rewrite", Default: "no", Value: Bool{new(bool)}},
		{Name: "rdbchecksum", Default: "yes", Value: Bool{new(bool)}, Mode: Immutable},
		{Name: "rdbcompression", Default: "yes", Value: Bool{new(bool)}},
		{Name: "rdb-del-sync-files", Default: "no", Value: Bool{new(bool)}},
		{Name: "rdb-save-incremental-fsync", Default: "yes", Value: Bool{new(bool)}},
		{Name: "sanitize-dump-payload", Default: "no", Value: Enum{new(string), []string{"no", "yes", "clients"}},
			NoEffect: "RESTORE always checks the whole value."},
		{Name: "stop-writes-on-bgsave-error", Default: "yes", Value: Bool{new(bool)}},
	}
}

func allocation() []Parameter {
	return []Parameter{
		{Name: "activedefrag", Default: "no", Value: Bool{new(bool)}},
		{Name: "active-defrag-cycle-max", Default: "25", Value: Int{To: new(int), Min: 1, Max: 99}},
		{Name: "active-defrag-cycle-min", Default: "1", Value: Int{To: new(int), Min: 1, Max: 99}},
		{Name: "active-defrag-ignore-bytes", Default: "100mb", Value: Int{To: new(int), Min: 1, Unit: Bytes}},
		{Name: "active-defrag-max-scan-fields", Default: "1000", Value: Int{To: new(int), Min: 1}},
		{Name: "active-defrag-threshold-lower", Default: "10", Value: Int{To: new(int), Max: 1000}},
		{Name: "active-defrag-threshold-upper", Default: "100", Value: Int{To: new(int), Max: 1000}},
		{Name: "jemalloc-bg-thread", Default: "yes", Value: Bool{new(bool)}},
		{Name: "lazyfree-lazy-eviction", Default: "no", Value: Bool{new(bool)}},
		{Name: "lazyfree-lazy-expire", Default: "no", Value: Bool{new(bool)}},
		{Name: "lazyfree-lazy-server-del", Default: "no", Value: Bool{new(bool)}},
		{Name: "lazyfree-lazy-user-del", Default: "no", Value: Bool{new(bool)}},
		{Name: "lazyfree-lazy-user-flush", Default: "no", Value: Bool{new(bool)}},
	}
}

func replication() []Parameter {
	loads := []string{"disabled", "on-empty-db", "swapdb", "flush-before-load", "flushdb"}
	return []Parameter{
		{Name: "dual-channel-replication-enabled", Default: "no", Value: Bool{new(bool)}},
		{Name: "propagation-error-behavior", Default: "ignore",
			Value: Enum{new(string), []string{"ignore", "panic", "panic-on-replicas"}}},
		{Name: "repl-disable-tcp-nodelay", Default: "no", Value: Bool{new(bool)}},
		{Name: "repl-diskless-load", Default: "disabled", Value: Enum{new(string), loads}},
		{Name: "repl-diskless-sync", Default: "yes", Value: Bool{new(bool)}},
		{Name: "repl-diskless-sync-delay", Default: "5", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "repl-diskless-sync-max-replicas", Default: "0", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "replica-announced", Default: "yes", Value: Bool{new(bool)}},
		{Name: "replica-ignore-disk-write-errors", Default: "no", Value: Bool{new(bool)}},
		{Name: "replica-ignore-maxmemory", Alias: "slave-ignore-maxmemory", Default: "yes", Value: Bool{new(bool)}},
		{Name: "replica-lazy-flush", Alias: "slave-lazy-flush", Default: "no", Value: Bool{new(bool)}},
		{Name: "replica-read-only", Alias: "slave-read-only", Default: "yes", Value: Bool{new(bool)}},
	}
}

func clusterMode() []Parameter {
	endpoints := []string{"ip", "hostname", "unknown-endpoint"}
	return []Parameter{
		{Name: "cluster-announce-client-ipv4", Default: "", Value: Text{new(string)}},
		{Name: "cluster-announce-client-ipv6", Default: "", Value: Text{new(string)}},
		{Name: "cluster-blacklist-ttl", Default: "60", Value: Int{To: new(int)}},
		{Name: "cluster-slot-stats-enabled", Default: "no",
			Value: List{To: new(string)}},
		{Name: "cluster-allow-pubsubshard-when-down", Default: "yes", Value: Bool{new(bool)}},
		{Name: "cluster-allow-reads-when-down", Default: "no", Value: Bool{new(bool)}},
		{Name: "cluster-allow-replica-migration", Default: "yes", Value: Bool{new(bool)}},
		{Name: "cluster-announce-bus-port", Default: "0", Value: Int{To: new(int), Max: 65535}},
		{Name: "cluster-announce-hostname", Default: "", Value: Text{new(string)}},
		{Name: "cluster-announce-human-nodename", Default: "", Value: Text{new(string)}},
		{Name: "cluster-announce-port", Default: "0", Value: Int{To: new(int), Max: 65535}},
		{Name: "cluster-announce-tls-port", Default: "0", Value: Int{To: new(int), Max: 65535}},
		{Name: "cluster-config-file", Default: "nodes.conf", Value: Text{new(string)}, Mode: Immutable},
		{Name: "cluster-link-sendbuf-limit", Default: "0", Value: Int{To: new(int), Unit: Bytes}},
		{Name: "cluster-migration-barrier", Default: "1", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "cluster-node-timeout", Default: "15000", Value: Int{To: new(int)}},
		{Name: "cluster-preferred-endpoint-type", Default: "ip", Value: Enum{new(string), endpoints}},
		{Name: "cluster-replica-no-failover", Alias: "cluster-slave-no-failover", Default: "no",
			Value: Bool{new(bool)}},
		{Name: "cluster-replica-validity-factor", Alias: "cluster-slave-validity-factor", Default: "10",
			Value: Int{To: new(int), Max: maxInt32}},
		{Name: "cluster-require-full-coverage", Default: "yes", Value: Bool{new(bool)}},
	}
}

func process() []Parameter {
	return []Parameter{
		{Name: "always-show-logo", Default: "no", Value: Bool{new(bool)}, Mode: Immutable},
		{Name: "hide-user-data-from-log", Default: "yes", Value: Bool{new(bool)}},
		{Name: "log-timestamp-format", Default: "legacy", Value: Enum{new(string), []string{"legacy", "iso8601", "milliseconds"}}},
		{Name: "crash-log-enabled", Default: "yes", Value: Bool{new(bool)}},
		{Name: "crash-memcheck-enabled", Default: "yes", Value: Bool{new(bool)}},
		{Name: "set-proc-title", Default: "yes", Value: Bool{new(bool)}, Mode: Immutable},
		{Name: "proc-title-template", Default: "{title} {listen-addr} {server-mode}", Value: Text{new(string)}},
		{Name: "disable-thp", Default: "yes", Value: Bool{new(bool)}, Mode: Immutable},
		{Name: "oom-score-adj-values", Default: "0 200 800", Value: List{new(string), checkThreeWords}},
		{Name: "aof_rewrite_cpulist", Alias: "aof-rewrite-cpulist", Default: "", Value: Text{new(string)}, Mode: Immutable},
		{Name: "bgsave_cpulist", Alias: "bgsave-cpulist", Default: "", Value: Text{new(string)}, Mode: Immutable},
		{Name: "bio_cpulist", Alias: "bio-cpulist", Default: "", Value: Text{new(string)}, Mode: Immutable},
		{Name: "ignore-warnings", Default: "", Value: Text{new(string)}},
	}
}

func checkThreeWords(words []string) error {
	if len(words) != 3 {
		return errWords
	}
	return nil
}

func threads() []Parameter {
	return []Parameter{
		{Name: "events-per-io-thread", Default: "2", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "prefetch-batch-max-size", Default: "16", Value: Int{To: new(int), Max: 128}},
		{Name: "io-threads-do-reads", Default: "no", Value: Bool{new(bool)}, Mode: Immutable},
		{Name: "max-new-connections-per-cycle", Default: "10", Value: Int{To: new(int), Min: 1, Max: 1000}},
		{Name: "tcp-backlog", Default: "511", Value: Int{To: new(int), Max: maxInt32}, Mode: Immutable,
			NoEffect: "The operating system's limit applies (net.core.somaxconn on Linux)."},
	}
}

func housekeeping() []Parameter {
	return []Parameter{
		{Name: "active-expire-effort", Default: "1", Value: Int{To: new(int), Min: 1, Max: 10}},
		{Name: "activerehashing", Default: "yes", Value: Bool{new(bool)}},
		{Name: "dynamic-hz", Default: "yes", Value: Bool{new(bool)}},
	}
}

func shutdown() []Parameter {
	flags := []string{"default", "save", "nosave", "now", "force", "safe", "failover"}
	return []Parameter{
		{Name: "shutdown-on-sigint", Default: "default", Value: Flags{new(string), flags}},
		{Name: "shutdown-on-sigterm", Default: "default", Value: Flags{new(string), flags}},
	}
}

func others() []Parameter {
	return []Parameter{
		{Name: "availability-zone", Default: "", Value: Text{new(string)}},
		{Name: "extended-redis-compatibility", Default: "no", Value: Bool{new(bool)}},
		{Name: "enable-module-command", Default: "no",
			Value: Enum{new(string), []string{"no", "yes", "local"}}, Mode: Immutable},
		{Name: "list-compress-depth", Default: "0", Value: Int{To: new(int), Max: maxInt32}},
		{Name: "lua-enable-insecure-api", Alias: "lua-enable-deprecated-api", Default: "no", Value: Bool{new(bool)}},
	}
}

func forTests() []Parameter {
	var list []Parameter
	for _, name := range []string{"key-load-delay", "rdb-key-save-delay", "watchdog-period",
		"loading-process-events-interval-bytes"} {
		list = append(list, Parameter{Name: name, Default: "0", Value: Int{To: new(int), Min: -1 << 31}, Hidden: true})
	}
	for _, name := range []string{"enable-debug-assert", "use-exit-on-panic"} {
		list = append(list, Parameter{Name: name, Default: "no", Value: Bool{new(bool)}, Hidden: true})
	}
	return list
}
