package metrics

// This file says which fields of INFO become which metrics. INFO is the one source of these numbers.

import (
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// field is a number in INFO, and the metric that shows it.
type field struct {
	info string // name in INFO
	name string // without evald_. It ends in _total if it is a counter
	help string
	unit float64 // what the number is multiplied by to have seconds, bytes or a ratio; 0 for 1
	// label and value tell several fields of one metric apart.
	label, value string
}

const (
	milli = 1e-3
	micro = 1e-6
)

func fields() []field {
	return []field{
		{info: "uptime_in_seconds", name: "uptime_seconds", help: "Seconds since the server started."},

		{info: "connected_clients", name: "clients_connected", help: "Connected clients."},
		{info: "maxclients", name: "clients_max", help: "Clients that may be connected: maxclients."},
		{info: "blocked_clients", name: "clients_blocked", help: "Clients that wait in a blocking command."},
		{info: "tracking_clients", name: "clients_tracking", help: "Clients with CLIENT TRACKING."},
		{info: "pubsub_clients", name: "clients_subscribed", help: "Clients that have subscribed to channels."},
		{info: "watching_clients", name: "clients_watching", help: "Clients that WATCH keys."},
		{info: "held_clients", name: "clients_waiting_for_disk", help: "Clients whose reply waits until the data are durable."},
		{info: "clients_in_timeout_table", name: "clients_with_timeout", help: "Blocked clients with a time-out."},
		{info: "total_watched_keys", name: "watched_keys", help: "Keys under WATCH."},
		{info: "total_blocking_keys", name: "blocking_keys", help: "Keys that blocked clients wait for."},
		{info: "client_recent_max_input_buffer", name: "client_input_buffer_max_bytes", help: "Largest input buffer of a client."},
		{info: "client_recent_max_output_buffer", name: "client_output_buffer_max_bytes", help: "Largest output buffer of a client."},

		{info: "used_memory", name: "memory_used_bytes", help: "Memory that the server counts as used."},
		{info: "used_memory_rss", name: "memory_resident_bytes", help: "Memory of the process in RAM."},
		{info: "used_memory_peak", name: "memory_used_peak_bytes", help: "Highest value of evald_memory_used_bytes."},
		{info: "used_memory_dataset", name: "memory_data_bytes", help: "Memory of keys and values."},
		{info: "used_memory_overhead", name: "memory_overhead_bytes", help: "Used memory that is not keys and values."},
		{info: "used_memory_startup", name: "memory_startup_bytes", help: "Memory of the empty server."},
		{info: "mem_clients_normal", name: "memory_clients_bytes", help: "Memory of the clients' buffers."},
		{info: "used_memory_lua", name: "memory_lua_bytes", help: "Memory of Lua values after the last run."},
		{info: "used_memory_scripts", name: "memory_scripts_bytes", help: "Sources of scripts and libraries."},
		{info: "used_memory_protected", name: "memory_protected_bytes", help: "Memory of keys that are never evicted."},
		{info: "protected_keys", name: "protected_keys", help: "Keys that are never evicted."},
		{info: "maxmemory", name: "memory_max_bytes", help: "Limit of the used memory: maxmemory. 0 for none."},
		{info: "total_system_memory", name: "memory_system_bytes", help: "Memory of the machine."},
		{info: "allocator_allocated", name: "memory_allocated_bytes", help: "Heap that is allocated, with garbage."},
		{info: "allocator_active", name: "memory_active_bytes", help: "Heap in use, with the gaps."},
		{info: "allocator_resident", name: "memory_heap_bytes", help: "Heap that the process has from the system."},
		{info: "mem_fragmentation_ratio", name: "memory_fragmentation_ratio", help: "Memory in RAM divided by used memory."},
		{info: "lazyfreed_objects", name: "lazyfreed_objects_total", help: "Values that were freed beside the commands."},
		{info: "number_of_cached_scripts", name: "scripts_cached", help: "Scripts that EVALSHA finds."},
		{info: "number_of_functions", name: "functions_loaded", help: "Functions of FUNCTION libraries."},
		{info: "number_of_libraries", name: "libraries_loaded", help: "FUNCTION libraries."},

		{info: "loading", name: "loading", help: "1 while the server loads its data."},
		{info: "rdb_changes_since_last_save", name: "changes_since_save", help: "Changes since the last copy by SAVE or BGSAVE."},
		{info: "rdb_bgsave_in_progress", name: "save_running", help: "1 while a copy is made."},
		{info: "rdb_last_save_time", name: "last_save_timestamp_seconds", help: "When the last copy was made."},
		{info: "rdb_last_bgsave_status", name: "last_save_ok", help: "0 if the last copy failed."},
		{info: "rdb_last_bgsave_time_sec", name: "last_save_duration_seconds", help: "How long the last copy took; -1 for none."},
		{info: "rdb_saves", name: "saves_total", help: "Copies made."},
		{info: "set_aside", name: "set_aside", help: "Functions, users and parameters that the start could not apply."},

		{info: "store_turns", name: "store_turns_total", help: "Turns of the loop that were handed to the store."},
		{info: "store_commit_bytes", name: "store_commit_bytes_total", help: "Bytes of rows committed."},
		{info: "store_queued_bytes", name: "store_queued_bytes", help: "Bytes of rows that wait to be committed."},
		{info: "store_queue_waits", name: "store_queue_waits_total", help: "Times that the loop waited because too many rows did."},
		{info: "store_write_stalls", name: "store_write_stalls_total", help: "Times that the tables made a commit wait."},
		{info: "store_slow_disk_operations", name: "store_slow_disk_operations_total", help: "Disk operations that took seconds."},
		{info: "store_last_sync_usec", unit: micro, name: "store_last_sync_seconds", help: "How long the newest sync of appendfsync everysec took."},
		{info: "store_refusing_writes", name: "store_refusing_writes", help: "1 while writes are refused because the disk is full."},
		{info: "store_disk_free_bytes", name: "store_disk_free_bytes", help: "Free space on the store's disk; 0 if unknown."},
		{info: "store_disk_bytes", name: "store_disk_bytes", help: "Space that the store takes."},
		{info: "store_memtable_bytes", name: "store_memtable_bytes", help: "Memory of rows that are not in tables yet."},
		{info: "store_flushes", name: "store_flushes_total", help: "Memtables written to tables."},
		{info: "store_compactions", name: "store_compactions_total", help: "Compactions of tables."},
		{info: "store_compaction_debt_bytes", name: "store_compaction_debt_bytes", help: "Bytes that compactions still have to read."},
		{info: "store_read_amplification", name: "store_read_amplification", help: "Tables that a read of the store looks at."},
		{info: "store_log_bytes", name: "store_log_bytes", help: "Size of the store's log."},

		{info: "total_connections_received", name: "connections_total", help: "Connections accepted."},
		{info: "rejected_connections", name: "connections_rejected_total", help: "Connections refused: maxclients or protected mode."},
		{info: "total_commands_processed", name: "commands_processed_total", help: "Commands run, those of scripts too."},
		{info: "total_net_input_bytes", name: "net_input_bytes_total", help: "Bytes received from clients."},
		{info: "total_net_output_bytes", name: "net_output_bytes_total", help: "Bytes sent to clients."},
		{info: "expired_keys", name: "expired_keys_total", help: "Keys deleted because their time to live was over."},
		{info: "expired_subkeys", name: "expired_fields_total", help: "Fields of hashes deleted for the same reason."},
		{info: "expired_time_cap_reached_count", name: "expire_budget_spent_total", help: "Times that expiry stopped to let clients go on."},
		{info: "evicted_keys", name: "evicted_keys_total", help: "Keys deleted because of maxmemory."},
		{info: "evicted_clients", name: "evicted_clients_total", help: "Clients closed because of maxmemory-clients."},
		{info: "evicted_scripts", name: "evicted_scripts_total", help: "Scripts of EVAL dropped from the cache."},
		{info: "keyspace_hits", name: "keyspace_hits_total", help: "Reads that found their key."},
		{info: "keyspace_misses", name: "keyspace_misses_total", help: "Reads that did not."},
		{info: "pubsub_channels", name: "pubsub_channels", help: "Channels with subscribers."},
		{info: "pubsub_patterns", name: "pubsub_patterns", help: "Patterns with subscribers."},
		{info: "pubsubshard_channels", name: "pubsub_shard_channels", help: "Shard channels with subscribers."},
		{info: "tracking_total_keys", name: "tracked_keys", help: "Keys remembered for CLIENT TRACKING."},
		{info: "tracking_total_items", name: "tracked_items", help: "Pairs of a client and such a key."},
		{info: "tracking_total_prefixes", name: "tracked_prefixes", help: "Prefixes of CLIENT TRACKING BCAST."},
		{info: "total_error_replies", name: "error_replies_total", help: "Errors replied."},
		{info: "client_query_buffer_limit_disconnections", name: "clients_over_limit_total", label: "buffer", value: "input",
			help: "Clients closed because a buffer was over its limit."},
		{info: "client_output_buffer_limit_disconnections", name: "clients_over_limit_total", label: "buffer", value: "output",
			help: "Clients closed because a buffer was over its limit."},
		{info: "acl_access_denied_auth", name: "acl_denied_total", label: "reason", value: "auth", help: "Refusals by ACL rules."},
		{info: "acl_access_denied_cmd", name: "acl_denied_total", label: "reason", value: "command", help: "Refusals by ACL rules."},
		{info: "acl_access_denied_key", name: "acl_denied_total", label: "reason", value: "key", help: "Refusals by ACL rules."},
		{info: "acl_access_denied_channel", name: "acl_denied_total", label: "reason", value: "channel", help: "Refusals by ACL rules."},
		{info: "units_rolled_back", name: "rollbacks_total", help: "Scripts and transactions undone."},
		{info: "internal_errors", name: "internal_errors_total", help: "Bugs met. The log explains each."},
		{info: "slowlog_commands_count", name: "slow_commands_total", help: "Commands that were slow enough for SLOWLOG."},

		{info: "used_cpu_user", name: "cpu_seconds_total", label: "mode", value: "user", help: "CPU time of the process."},
		{info: "used_cpu_sys", name: "cpu_seconds_total", label: "mode", value: "system", help: "CPU time of the process."},

		{info: "cluster_enabled", name: "cluster_enabled", help: "1 if the server is a node of a cluster."},
		{info: "role", name: "leader", help: "1 if this server takes writes, 0 if it follows another node."},
		{info: "connected_slaves", name: "replicas_connected", help: "Nodes that follow this one."},
		{info: "master_repl_offset", name: "replication_offset", help: "Newest committed entry of the cluster's log."},
		{info: "master_link_status", name: "leader_reachable", help: "A follower's view: 1 if it hears the leader."},
		{info: "master_last_io_seconds_ago", name: "leader_silence_seconds", help: "How long ago a follower heard the leader."},
		{info: "replica_stale_ms", unit: milli, name: "stale_seconds", help: "How far a follower's data is behind the leader's."},
		{info: "relayed_clients", name: "clients_relayed", help: "Clients that this node connects with the leader."},
	}
}

// infoWords are the words in INFO that stand for a number.
var infoWords = map[string]float64{"ok": 1, "err": 0, "up": 1, "down": 0, "master": 1, "slave": 0}

// info is the text of INFO, by field.
type info map[string]string

func parseInfo(text string) info {
	in := info{}
	for line := range strings.SplitSeq(text, "\r\n") {
		if name, value, ok := strings.Cut(line, ":"); ok {
			in[name] = value
		}
	}
	return in
}

// number returns a field's number, or a word's.
func (in info) number(name string) (float64, bool) {
	text, ok := in[name]
	if !ok {
		return 0, false
	}
	if n, ok := infoWords[text]; ok {
		return n, true
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil
}

// pairs splits a line such as keys=5,expires=1.
func pairs(text string) map[string]float64 {
	list := map[string]float64{}
	for p := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(p, "=")
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			list[name] = n
		}
	}
	return list
}

// shown is a field with the description of its metric.
type shown struct {
	field
	desc *prometheus.Desc
	kind prometheus.ValueType
}

func describeFields() []shown {
	var list []shown
	for _, f := range fields() {
		s := shown{f, nil, prometheus.GaugeValue}
		if strings.HasSuffix(f.name, "_total") {
			s.kind = prometheus.CounterValue
		}
		if s.unit == 0 {
			s.unit = 1
		}
		var labels prometheus.Labels
		if f.label != "" {
			labels = prometheus.Labels{f.label: f.value}
		}
		s.desc = prometheus.NewDesc("evald_"+f.name, f.help, nil, labels)
		list = append(list, s)
	}
	return list
}
