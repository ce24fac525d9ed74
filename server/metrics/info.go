package metrics

// This file says which fields of INFO become which metrics. INFO is the one source of these numbers.

import (
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/evald/evald/internal/wire/reply"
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
		{info: "uptime_in_seconds", name: "uptime_seconds",
			help: "Time since the server started, or since a Raft node last reloaded its data."},
		{info: "clock_offset_ms", unit: milli, name: "clock_offset_seconds", help: "Server time minus this machine's wall clock."},

		{info: "connected_clients", name: "clients_connected", help: "Connected clients."},
		{info: "maxclients", name: "clients_max", help: "Connection limit (maxclients)."},
		{info: "blocked_clients", name: "clients_blocked",
			help: "Clients that wait in a blocking command, or whose command is postponed, as for a pause, a leader or a script."},
		{info: "tracking_clients", name: "clients_tracking", help: "Clients with CLIENT TRACKING."},
		{info: "pubsub_clients", name: "clients_subscribed", help: "Clients that have subscribed to channels."},
		{info: "watching_clients", name: "clients_watching", help: "Clients that WATCH keys."},
		{info: "held_clients", name: "clients_waiting_for_disk",
			help: "Clients whose reply waits for a commit: for the disk, or for a Raft majority."},
		{info: "clients_in_timeout_table", name: "clients_with_timeout", help: "Blocked clients with a timeout."},
		{info: "total_watched_keys", name: "watched_keys", help: "Keys under WATCH."},
		{info: "total_blocking_keys", name: "blocking_keys", help: "Keys that blocked clients wait for."},
		{info: "client_recent_max_input_buffer", name: "client_input_buffer_max_bytes", help: "Largest input buffer of a client."},
		{info: "client_recent_max_output_buffer", name: "client_output_buffer_max_bytes", help: "Largest output buffer of a client."},

		{info: "used_memory", name: "memory_used_bytes", help: "Memory that counts towards maxmemory."},
		{info: "used_memory_rss", name: "memory_resident_bytes", help: "Resident set size (RSS)."},
		{info: "used_memory_peak", name: "memory_used_peak_bytes", help: "Highest value of evald_memory_used_bytes."},
		{info: "used_memory_dataset", name: "memory_data_bytes", help: "Memory of keys and values."},
		{info: "used_memory_overhead", name: "memory_overhead_bytes", help: "Used memory that is not keys and values."},
		{info: "used_memory_startup", name: "memory_startup_bytes", help: "The part of evald_memory_used_bytes that an empty server has."},
		{info: "mem_clients_normal", name: "memory_clients_bytes", help: "Memory of the clients' buffers."},
		{info: "used_memory_lua", name: "memory_lua_bytes", help: "Memory of Lua values after the last run."},
		{info: "used_memory_vm_functions", name: "memory_libraries_bytes", help: "Compiled code and Lua state of libraries."},
		{info: "used_memory_scripts", name: "memory_scripts_bytes", help: "Memory of the source code of scripts and libraries."},
		{info: "used_memory_protected", name: "memory_protected_bytes", help: "Memory of keys that are never evicted."},
		{info: "protected_keys", name: "protected_keys", help: "Keys that are never evicted."},
		{info: "recognized_keys", name: "recognized_keys_total",
			help: "Keys of bundled functions that were protected after an upgrade, or on their arrival from another server."},
		{info: "maxmemory", name: "memory_max_bytes", help: "Limit of the used memory: maxmemory. 0 for none."},
		{info: "total_system_memory", name: "memory_system_bytes", help: "Total system memory."},
		{info: "allocator_allocated", name: "memory_allocated_bytes", help: "Allocated heap, including garbage."},
		{info: "allocator_active", name: "memory_active_bytes", help: "Heap in use, including fragmentation."},
		{info: "allocator_resident", name: "memory_heap_bytes", help: "Heap obtained from the operating system."},
		{info: "mem_fragmentation_ratio", name: "memory_fragmentation_ratio", help: "RSS divided by used memory."},
		{info: "lazyfreed_objects", name: "lazyfreed_objects_total",
			help: "Values that Redis would free in the background, as after UNLINK or FLUSHALL ASYNC."},
		{info: "number_of_cached_scripts", name: "scripts_cached", help: "Scripts in the script cache."},
		{info: "number_of_functions", name: "functions_loaded", help: "Functions of FUNCTION libraries."},
		{info: "number_of_libraries", name: "libraries_loaded", help: "FUNCTION libraries."},
		{info: "lua_compile_status", name: "lua_compile_active", help: "1 while hot Lua code is compiled to machine code."},
		{info: "lua_compile_bytes", name: "lua_compile_bytes", help: "Memory of the machine code for Lua."},
		{info: "lua_compile_traces", name: "lua_compile_traces_total", help: "Paths through Lua code that were compiled."},
		{info: "lua_compile_abandoned_loops", name: "lua_compile_abandoned_loops_total", help: "Hot code left to the interpreter."},
		{info: "lua_compile_failures", name: "lua_compile_failures_total", help: "Compilations to machine code that failed."},

		{info: "shard_slots", name: "shard_slots", help: "Hash slots that this shard owns."},
		{info: "cross_slot_calls", name: "cross_slot_calls_total",
			help: "Calls that would fail after a split, because they cross slots while one shard owns all."},
		{info: "cross_slot_callbacks", name: "cross_slot_callbacks_total",
			help: "Runs of triggers and jobs that would fail after a split, because they cross slots."},

		{info: "loading", name: "loading", help: "1 while the server loads its data."},
		{info: "rdb_changes_since_last_save", name: "changes_since_save", help: "Changes since the last SAVE or BGSAVE."},
		{info: "rdb_bgsave_in_progress", name: "save_running", help: "1 while a save is in progress."},
		{info: "rdb_last_save_time", name: "last_save_timestamp_seconds", help: "Unix time of the last successful save or start."},
		{info: "rdb_last_bgsave_status", name: "last_save_ok", help: "0 if the last save failed."},
		{info: "rdb_last_bgsave_time_sec", name: "last_save_duration_seconds", help: "Duration of the last save; -1 if none."},
		{info: "rdb_saves", name: "saves_total", help: "Successful saves."},
		{info: "set_aside", name: "set_aside", help: "Libraries, users and parameters quarantined at startup."},
		{info: "catalog_version", name: "catalog_version", help: "Version of the catalog that shards share."},
		{info: "catalog_lagging_shards", name: "catalog_lagging_shards",
			help: "On shard 0's leader: shards that have not confirmed the catalog's version."},
		{info: "catalog_lag_seconds", name: "catalog_lag_seconds",
			help: "On other shards' leaders: how long shard 0's answer about the catalog is overdue."},
		{info: "pubsub_dropped_bytes", name: "pubsub_dropped_bytes_total", help: "Bytes of messages that other shards have missed."},

		{info: "call_ids_bytes", name: "call_ids_bytes", help: "Memory of call ids and their replies."},
		{info: "call_ids_refused", name: "call_ids_refused_total", help: "Calls that were refused because there was no room for their ids."},
		{info: "wake_deadlines", name: "wake_deadlines", help: "Values of modules that have a deadline."},
		{info: "wake_failing", name: "wake_failing", help: "Values whose wake callback waits for a retry."},
		{info: "wake_lag_ms", unit: milli, name: "wake_lag_seconds",
			help: "Time by which the earliest deadline or retry of a module's value is overdue."},
		{info: "wake_calls", name: "wake_calls_total", help: "Attempts to wake a module's value."},
		{info: "wake_errors", name: "wake_errors_total", help: "Attempts whose wake callback failed or was missing."},
		{info: "vector_graphs", name: "vector_graphs", help: "HNSW graphs of the vectors in modules' values."},
		{info: "vector_graph_backlog", name: "vector_graph_backlog",
			help: "Vectors in modules' values that are not in their HNSW graph yet."},
		{info: "live_queries", name: "live_queries", help: "Live queries; equal subscriptions of one user count once."},
		{info: "live_subscriptions", name: "live_subscriptions", help: "Subscriptions to live queries."},
		{info: "live_slow_subscribers", name: "live_slow_subscribers", help: "Subscribers that skip values until they have read their output."},
		{info: "live_memory_bytes", name: "live_memory_bytes", help: "Memory of live queries and their newest results."},
		{info: "live_lag_ms", unit: milli, name: "live_lag_seconds", help: "Longest time that a due live query has waited to run."},
		{info: "live_runs", name: "live_runs_total", help: "Runs of live queries."},
		{info: "live_run_usec", unit: micro, name: "live_run_seconds_total", help: "Event-loop time that live queries have taken."},
		{info: "live_errors", name: "live_errors_total", help: "Runs of live queries that ended with an error."},
		{info: "live_displaced", name: "live_displaced_total",
			help: "Live queries that were ended at a limit, because their user held the most of it."},
		{info: "live_messages", name: "live_messages_total", help: "Results sent to subscribers of live queries."},

		{info: "oldest_uncommitted_ms", unit: milli, name: "oldest_uncommitted_seconds",
			help: "Age of the oldest write that is not committed. A follower shows that of its leader."},
		{info: "store_turns", name: "store_turns_total", help: "Commit batches submitted to the store."},
		{info: "store_commit_bytes", name: "store_commit_bytes_total", help: "Bytes of rows committed."},
		{info: "store_queued_bytes", name: "store_queued_bytes", help: "Bytes of rows that wait to be committed."},
		{info: "store_queue_waits", name: "store_queue_waits_total",
			help: "Times that the event loop waited for room in the commit queue. Always 0 on a Raft node."},
		{info: "store_write_stalls", name: "store_write_stalls_total", help: "Times that Pebble made a write wait."},
		{info: "store_slow_disk_operations", name: "store_slow_disk_operations_total", help: "Disk operations that took over 5 s."},
		{info: "store_last_sync_usec", unit: micro, name: "store_last_sync_seconds",
			help: "Duration of the last fsync under appendfsync everysec. Always 0 on a Raft node."},
		{info: "store_refusing_writes", name: "store_refusing_writes", help: "1 while writes are refused because the disk is full."},
		{info: "store_disk_free_bytes", name: "store_disk_free_bytes", help: "Free space on the store's disk; 0 if unknown."},
		{info: "store_disk_bytes", name: "store_disk_bytes",
			help: "Disk space of the store's tables and Pebble's other files, without the WAL or Raft log."},
		{info: "store_live_bytes", name: "store_live_bytes", help: "Estimated bytes of the store's tables that hold current data."},
		{info: "store_reclaimable_bytes", name: "store_reclaimable_bytes", help: "Estimated bytes of tables that compactions can free."},
		{info: "store_disk_reserve_bytes", name: "store_disk_reserve_bytes", help: "Free disk space that writes need to be accepted."},
		{info: "store_throttled_usec", unit: micro, name: "store_throttled_seconds_total",
			help: "Time for which commits were delayed so that compactions keep up."},
		{info: "store_memtable_bytes", name: "store_memtable_bytes", help: "Memory of the write buffer and of Pebble's memtables."},
		{info: "store_flushes", name: "store_flushes_total", help: "Flushes of the write buffer or a memtable to tables."},
		{info: "store_compacting", name: "store_compacting", help: "1 while a compaction is running."},
		{info: "store_compactions", name: "store_compactions_total", help: "Compactions of tables."},
		{info: "store_compaction_debt_bytes", name: "store_compaction_debt_bytes",
			help: "Garbage in the tables beyond the allowed share, which compactions are due to free."},
		{info: "store_read_amplification", name: "store_read_amplification",
			help: "Overlapping layers of tables and memtables: Pebble's read amplification."},
		{info: "store_log_bytes", name: "store_log_bytes", help: "Bytes of commits in the WAL, or of entries in the Raft log."},

		{info: "archive_enabled", name: "archive_enabled", help: "1 if archive-url is set."},
		{info: "archive_active", name: "archive_active", help: "1 if this node writes the archive."},
		{info: "archive_status", name: "archive_ok", help: "0 if the newest commits are not restorable, or a request to the archive has failed."},
		{info: "archive_lag_ms", unit: milli, name: "archive_lag_seconds", help: "Age of the newest restorable instant; 0 on a follower."},
		{info: "archive_gaps", name: "archive_gaps_total", help: "Gaps that this process has found or left in the archive."},
		{info: "archive_last_gap_time", name: "archive_last_gap_timestamp_seconds",
			help: "Unix time at which this process found or left its last gap in the archive; 0 for never."},
		{info: "archive_last_checkpoint_time", name: "archive_last_checkpoint_timestamp_seconds",
			help: "Unix time of the newest checkpoint in the archive."},
		{info: "archive_buffer_bytes", name: "archive_buffer_bytes", help: "Memory of the commits kept for the archive."},
		{info: "archive_uploaded_bytes", name: "archive_uploaded_bytes_total", help: "Bytes written to the archive."},
		{info: "archive_errors", name: "archive_errors_total", help: "Failed attempts to write or prune the archive."},

		{info: "total_connections_received", name: "connections_total", help: "Connections accepted."},
		{info: "rejected_connections", name: "connections_rejected_total", help: "Connections refused: maxclients or protected mode."},
		{info: "total_commands_processed", name: "commands_processed_total", help: "Commands processed, including calls from scripts."},
		{info: "total_net_input_bytes", name: "net_input_bytes_total", help: "Bytes received from clients."},
		{info: "total_net_output_bytes", name: "net_output_bytes_total", help: "Bytes sent to clients."},
		{info: "rest_requests", name: "rest_requests_total", help: "Requests to the REST port."},
		{info: "rest_requests_displaced", name: "rest_requests_displaced_total",
			help: "REST requests that were ended at a limit, because their user held the most of it."},
		{info: "rest_requests_refused", name: "rest_requests_refused_total", help: "REST requests that were refused for a limit."},
		{info: "rest_requests_in_flight", name: "rest_requests_in_flight", help: "REST requests that count towards rest-max-requests."},
		{info: "rest_subscriptions", name: "rest_subscriptions", help: "Open event streams of the REST port."},
		{info: "rest_memory", name: "rest_memory_bytes", help: "Memory that counts towards rest-max-memory."},
		{info: "expired_keys", name: "expired_keys_total", help: "Expired keys."},
		{info: "expired_subkeys", name: "expired_fields_total", help: "Expired hash fields."},
		{info: "expired_time_cap_reached_count", name: "expire_budget_spent_total", help: "Expiry cycles that reached their time limit."},
		{info: "evicted_keys", name: "evicted_keys_total", help: "Keys evicted because of maxmemory."},
		{info: "evicted_clients", name: "evicted_clients_total", help: "Clients closed because of maxmemory-clients."},
		{info: "evicted_scripts", name: "evicted_scripts_total", help: "EVAL scripts that were dropped from the script cache."},
		{info: "slot_moves_active", name: "slot_moves_active", help: "Slot moves from or to this shard that have not ended."},
		{info: "slot_moves_in_doubt", name: "slot_moves_in_doubt", help: "1 while a handover of slots waits for the other shard."},
		{info: "slot_moves_succeeded", name: "slot_moves_succeeded_total", help: "Slot moves from this shard that succeeded."},
		{info: "slot_moves_failed", name: "slot_moves_failed_total", help: "Slot moves from this shard that failed."},
		{info: "slot_move_bytes", name: "slot_move_bytes_total", help: "Bytes sent by slot moves that have ended."},
		{info: "slot_move_max_freeze_us", unit: micro, name: "slot_move_max_freeze_seconds",
			help: "Longest time for which a slot move has frozen its slots."},
		{info: "slot_hidden_keys", name: "slot_hidden_keys", help: "Keys and records of slots that this shard does not own."},
		{info: "keyspace_hits", name: "keyspace_hits_total", help: "Lookups that found their key."},
		{info: "keyspace_misses", name: "keyspace_misses_total", help: "Lookups that did not find their key."},
		{info: "pubsub_channels", name: "pubsub_channels", help: "Channels with subscribers."},
		{info: "pubsub_patterns", name: "pubsub_patterns", help: "Patterns with subscribers."},
		{info: "pubsubshard_channels", name: "pubsub_shard_channels", help: "Shard channels with subscribers."},
		{info: "tracking_total_keys", name: "tracked_keys", help: "Keys remembered for CLIENT TRACKING."},
		{info: "tracking_total_items", name: "tracked_items", help: "Client-key pairs in the tracking table."},
		{info: "tracking_total_prefixes", name: "tracked_prefixes", help: "Prefixes of CLIENT TRACKING BCAST."},
		{info: "total_error_replies", name: "error_replies_total", help: "Error replies."},
		{info: "client_query_buffer_limit_disconnections", name: "clients_over_limit_total", label: "buffer", value: "input",
			help: "Clients closed because a buffer was over its limit."},
		{info: "client_output_buffer_limit_disconnections", name: "clients_over_limit_total", label: "buffer", value: "output",
			help: "Clients closed because a buffer was over its limit."},
		{info: "acl_access_denied_auth", name: "acl_denied_total", label: "reason", value: "auth",
			help: "Logins and calls that ACL rules refused."},
		{info: "acl_access_denied_cmd", name: "acl_denied_total", label: "reason", value: "command",
			help: "Logins and calls that ACL rules refused."},
		{info: "acl_access_denied_key", name: "acl_denied_total", label: "reason", value: "key",
			help: "Logins and calls that ACL rules refused."},
		{info: "acl_access_denied_channel", name: "acl_denied_total", label: "reason", value: "channel",
			help: "Logins and calls that ACL rules refused."},
		{info: "units_rolled_back", name: "rollbacks_total", help: "Rollbacks of scripts, transactions and commands."},
		{info: "internal_errors", name: "internal_errors_total", help: "Internal errors. See the server log."},
		{info: "slowlog_commands_count", name: "slow_commands_total", help: "Commands that were slow enough for SLOWLOG."},

		{info: "used_cpu_user", name: "cpu_seconds_total", label: "mode", value: "user", help: "CPU time of the process."},
		{info: "used_cpu_sys", name: "cpu_seconds_total", label: "mode", value: "system", help: "CPU time of the process."},

		{info: "cluster_enabled", name: "cluster_enabled", help: "1 if the server is a node of a cluster."},
		{info: "role", name: "leader", help: "1 on a Raft leader and on a single server, unless that replicates Redis. Otherwise 0."},
		{info: "connected_slaves", name: "replicas_connected",
			help: "On a Raft leader, the voting followers that are up. Without Raft, the connected Redis replicas."},
		{info: "master_repl_offset", name: "replication_offset",
			help: "Raft commit index. Without Raft, the offset of Redis replication in bytes."},
		{info: "master_link_status", name: "leader_reachable",
			help: "1 if this follower is in contact with its leader, or this single replica with its Redis primary."},
		{info: "master_last_io_seconds_ago", name: "leader_silence_seconds",
			help: "Time since this follower heard from its leader, or this single replica from its Redis primary."},
		{info: "replica_stale_ms", unit: milli, name: "stale_seconds",
			help: "How far this follower's data is behind the leader's, or may be if the leader is silent."},
		{info: "election_timeout_ms", unit: milli, name: "election_timeout_seconds",
			help: "Election timeout in effect: cluster-election-timeout, plus an allowance for round trips."},
		{info: "relayed_clients", name: "clients_proxied", help: "Clients that this node proxies to the leader."},
		{info: "peer_connection_stalls", name: "peer_connection_stalls_total", help: "Stuck connections to live nodes that were reset."},
		{info: "keyspace_repairs", name: "keyspace_repairs_total",
			help: "Times that this node stepped down and discarded uncommitted writes without a reload."},
		{info: "keyspace_reloads", name: "keyspace_reloads_total", help: "Times that this node had to load its data again."},
		{info: "link_down", name: "link_down", help: "1 while this server has a primary but does not receive its stream."},
		{info: "link_stopped", name: "link_stopped", help: "1 if an error has stopped replication from the primary."},
		{info: "link_offset", name: "link_offset_bytes", help: "Committed offset in the primary's stream."},
		{info: "link_last_io_seconds_ago", name: "link_silence_seconds", help: "Time since the primary last sent data; -1 if never."},
		{info: "link_full_syncs", name: "link_syncs_total", label: "kind", value: "full", help: "Syncs from the primary."},
		{info: "link_partial_syncs", name: "link_syncs_total", label: "kind", value: "partial", help: "Syncs from the primary."},
		{info: "feed_replicas", name: "feed_replicas", help: "Connected Redis replicas."},
		{info: "feed_lag_bytes", name: "feed_lag_bytes", help: "Bytes that the slowest Redis replica has not acknowledged."},
		{info: "feed_backlog_bytes", name: "feed_backlog_bytes", help: "Memory of the replication backlog."},
		{info: "feed_dropped_replicas", name: "feed_dropped_replicas_total", help: "Redis replicas dropped for lag, silence or a failed snapshot."},
		{info: "feed_refused_replicas", name: "feed_refused_replicas",
			help: "Replicas that are refused a full sync, because this server may have lost its data."},
		{info: "feed_whole_keys", name: "feed_whole_keys_total",
			help: "Large collections that were sent whole to Redis replicas, instead of their changes."},
		{info: "sync_full", name: "feed_syncs_total", label: "kind", value: "full", help: "Syncs of Redis replicas."},
		{info: "sync_partial_ok", name: "feed_syncs_total", label: "kind", value: "partial", help: "Syncs of Redis replicas."},
		{info: "relayed_clients", name: "clients_relayed", help: "The same as evald_clients_proxied."},
	}
}

// infoWords are the words in INFO that stand for a number.
var infoWords = map[string]float64{"ok": 1, "err": 0, "up": 1, "down": 0, "master": 1, "slave": 0,
	"active": 1, "off": 0, "memory_full": 0, "unsupported_platform": 0, "executable_memory_denied": 0, "untested_go_version": 0}

// info is the text of INFO, by field.
type info map[string]string

func parseInfo(text string) info { return info(reply.ParseInfo(text)) }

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
