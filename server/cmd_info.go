package server

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/bytesize"
	"github.com/evald/evald/internal/version"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/server/internal/info"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/stats"
)

// infoSections are the sections of INFO in order. Extra ones are shown only with "all", "everything" or by name.
var infoSections = []struct {
	name    string
	extra   bool
	write   func(s *Server, b *strings.Builder)
	heading string
}{
	{"server", false, (*Server).infoServer, "Server"},
	{"clients", false, (*Server).infoClients, "Clients"},
	{"memory", false, (*Server).infoMemory, "Memory"},
	{"persistence", false, (*Server).infoPersistence, "Persistence"},
	{"threads", false, func(s *Server, b *strings.Builder) { s.threads.info(b) }, "Threads"},
	{"stats", false, (*Server).infoStats, "Stats"},
	{"replication", false, func(s *Server, b *strings.Builder) {
		s.repl.Info(b, s.runID)
		s.stall.info(b)
		if why := s.unready(); why != "" {
			info.Fields(b, "unready_because", why)
		}
	}, "Replication"},
	{"cpu", false, (*Server).infoCPU, "CPU"},
	{"modules", false, infoModulesAndCounters, "Modules"},
	{"commandstats", true, (*Server).infoCommandStats, "Commandstats"},
	{"errorstats", false, (*Server).infoErrorStats, "Errorstats"},
	{"latencystats", true, (*Server).infoLatencyStats, "Latencystats"},
	{"scriptusers", true, func(s *Server, b *strings.Builder) { s.sched.shares.info(b) }, "Scriptusers"},
	{"shares", true, (*Server).infoShares, "Shares"},
	{"tls", false, func(s *Server, b *strings.Builder) { s.tls.info(b) }, "TLS"},
	{"cluster", false, (*Server).infoCluster, "Cluster"},
	{"keyspace", false, (*Server).infoKeyspace, "Keyspace"},
	{"search", true, func(s *Server, b *strings.Builder) { info.Fields(b, "search_version", RedisVersion) }, "search_version"},
	{"search", true, func(s *Server, b *strings.Builder) {
		info.Fields(b, "search_number_of_indexes", s.indexes.Count())
	}, "search_indexes"},
}

func (s *Server) info(x *command.Ctx) error {
	s.ks.ReadNow() // statistics wait for no commit, but they change by themselves
	want := map[string]bool{}
	for _, a := range x.Args[1:] {
		want[strings.ToLower(string(a))] = true
	}
	text := s.infoText(func(name string, extra bool) bool {
		if name == "search" { // as in Redis, "all" leaves out the sections of modules
			return !s.env.Redis74 && (want[name] || want["modules"] || want["everything"])
		}
		return want[name] || want["all"] || want["everything"] || (len(want) == 0 || want["default"]) && !extra
	})
	x.Reply.Verbatim("txt", presentInfo(text, s.member.modeOf(x.Client)))
	return nil
}

func (s *Server) infoCluster(b *strings.Builder) {
	s.member.topology().InfoCluster(b)
	if s.opts.AlternatePeers != nil {
		info.Fields(b, "alternate_secret_peers", strings.Join(s.opts.AlternatePeers(), ","))
	}
}

// infoText returns the sections that are wanted. extra says that a section is shown only on request.
func (s *Server) infoText(wanted func(name string, extra bool) bool) string {
	s.countHTTP()
	var b strings.Builder
	for _, sec := range infoSections {
		if !wanted(sec.name, sec.extra) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + sec.heading + "\r\n")
		sec.write(s, &b)
	}
	return b.String()
}

func percent(p float64) string { return fmt.Sprintf("%.2f%%", p) }

func (s *Server) infoServer(b *strings.Builder) {
	uptime := (s.clock.Uptime - s.started) / 1000
	exe, _ := os.Executable()
	supervisor := "no"
	if (s.config.Supervised == "systemd" || s.config.Supervised == "auto") && os.Getenv("NOTIFY_SOCKET") != "" {
		supervisor = "systemd"
	}
	info.Fields(b,
		"redis_version", reportedVersion(s.config), "evald_version", version.Number, "server_name", "evald", "key_attributes", 1,
		"redis_git_sha1", "00000000", "redis_git_dirty", 0, "redis_build_id", 0, "redis_mode", s.member.mode(),
		"os", stats.SystemName(), "arch_bits", 32<<(^uint(0)>>63), "monotonic_clock", "go",
		"multiplexing_api", s.sockets.Kernel.Name(), "process_id", os.Getpid(), "process_supervised", supervisor, "run_id", s.runID,
		"tcp_port", s.config.AnyPort(), "server_time_usec", s.ks.NowMicros(), "uptime_in_seconds", uptime,
		"uptime_in_days", uptime/86400, "hz", s.config.Hz, "configured_hz", s.config.Hz,
		"lru_clock", s.clock.Millis/1000&(1<<24-1), "executable", exe, "config_file", s.opts.ConfigFile,
		"io_threads_active", min(1, s.config.IOThreads-1), "clock_offset_ms", s.clock.Offset().Milliseconds(),
	)
	info.Fields(b, s.zones.Info()...)
}

func (s *Server) infoClients(b *strings.Builder) {
	maxIn, maxOut, pubsub, blocked := 0, 0, 0, s.waits.count
	for _, c := range s.clients.all {
		used, _ := c.in.Buffered()
		maxIn, maxOut = max(maxIn, used), max(maxOut, c.unsent())
		if c.Subs.Count() > 0 {
			pubsub++
		}
		if c.wait.postponed() && c.kind != peerLink {
			blocked++
		}
	}
	watching, links := 0, 0
	for _, c := range s.clients.all {
		if c.isLink() {
			links++
		}
		if len(c.Watched) > 0 {
			watching++
		}
	}
	info.Fields(b,
		"connected_clients", len(s.connections.listed()), "cluster_connections", links, "maxclients", s.config.MaxClients,
		"client_recent_max_input_buffer", maxIn, "client_recent_max_output_buffer", maxOut,
		"blocked_clients", blocked, "tracking_clients", s.tracked.count, "pubsub_clients", pubsub,
		"watching_clients", watching, "clients_in_timeout_table", len(s.waits.timers),
		"total_watched_keys", len(s.watches.byKey), "total_blocking_keys", len(s.waits.awaited),
		"total_blocking_keys_on_nokey", s.waits.goneKeys(),
	)
}

// memoryByKind divides the memory of all connections.
func (l *clients) memoryByKind() (normal, replicas, links int64) {
	for _, c := range l.all {
		if c.isReplica() {
			replicas += int64(c.usage.counted)
		} else if c.kind == peerLink {
			links += int64(c.usage.counted)
		}
	}
	return l.memory - replicas - links, replicas, links
}

func (s *Server) infoMemory(b *strings.Builder) {
	h := gctuner.ReadHeap()
	s.memory.measure()
	used, rss, peak := s.memory.used(), stats.ResidentSize(), s.stats.PeakMemory
	data, backlog := s.ks.UsedMemory(), s.repl.BacklogBytes()
	normal, replicas, links := s.clients.memoryByKind()
	overhead, system := used-data, stats.SystemMemory()
	policy := s.config.MaxMemoryPolicy
	ratio := float64(rss) / float64(max(used, 1))
	info.Fields(b,
		"used_memory", used, "used_memory_human", bytesize.Human(used), "used_memory_rss", rss,
		"used_memory_rss_human", bytesize.Human(rss), "used_memory_peak", peak, "used_memory_peak_human", bytesize.Human(peak),
		"used_memory_peak_perc", percent(100*float64(used)/float64(max(peak, 1))),
		"used_memory_overhead", overhead, "used_memory_startup", s.memory.startup, "used_memory_dataset", data,
		"used_memory_dataset_perc", percent(100*float64(data)/float64(max(used-s.memory.startup, 1))),
	)
	info.Fields(b,
		"allocator_allocated", h.Allocated, "allocator_active", h.InUse, "allocator_resident", h.Resident,
		"total_system_memory", system, "total_system_memory_human", bytesize.Human(system),
	)
	in := s.scripts.Info()
	// One VM runs both scripts and functions. The values of its last run are shown under EVAL.
	vm := in.Memory + in.LibraryMemory
	info.Fields(b,
		"used_memory_lua", in.Memory, "used_memory_vm_eval", in.Memory,
		"used_memory_lua_human", bytesize.Human(in.Memory), "used_memory_scripts_eval", in.ScriptBytes,
		"number_of_cached_scripts", in.Scripts, "number_of_functions", in.Functions,
		"number_of_libraries", in.Libraries, "number_of_library_versions", in.Versions,
		"number_of_library_commands", in.Commands, "number_of_bundled_libraries", in.BundledLibraries,
		"number_of_bundled_functions", in.BundledFunctions, "used_memory_vm_functions", in.LibraryMemory, "used_memory_vm_total", vm,
		"used_memory_vm_total_human", bytesize.Human(vm), "used_memory_functions", in.LibraryBytes,
		"used_memory_scripts", in.ScriptBytes+in.LibraryBytes,
		"used_memory_scripts_human", bytesize.Human(in.ScriptBytes+in.LibraryBytes),
		"lua_compile_status", in.Compiler.Status, "lua_compile_bytes", in.Compiler.Bytes, "lua_compile_traces", in.Compiler.Traces,
		"lua_compile_abandoned_loops", in.Compiler.Abandoned, "lua_compile_failures", in.Compiler.Failures,
	)
	protectedKeys, protectedBytes := s.ks.Protected()
	info.Fields(b, "used_memory_protected", protectedBytes, "protected_keys", protectedKeys, "recognized_keys", s.ks.Recognized(),
		"search_stopped_indexes", s.indexes.Stopped(), "search_building_indexes", s.indexes.Building())
	info.Fields(b,
		"maxmemory", s.config.MaxMemory, "maxmemory_human", bytesize.Human(int64(s.config.MaxMemory)),
		"maxmemory_policy", policy, "allocator_frag_ratio", float64(h.InUse)/float64(max(h.Allocated, 1)),
		"allocator_frag_bytes", h.InUse-h.Allocated,
		"allocator_rss_ratio", float64(h.Resident)/float64(max(h.InUse, 1)),
		"allocator_rss_bytes", h.Resident-h.InUse, "rss_overhead_ratio", float64(rss)/float64(max(h.Resident, 1)),
		"rss_overhead_bytes", rss-h.Resident, "mem_fragmentation_ratio", ratio,
		"mem_fragmentation_bytes", rss-used, "mem_not_counted_for_evict", 0,
		"mem_replication_backlog", backlog, "mem_total_replication_buffers", backlog, "mem_clients_slaves", replicas,
		"mem_clients_normal", normal, "mem_cluster_links", links, "mem_aof_buffer", 0, "mem_allocator", "go",
		"active_defrag_running", 0, "lazyfree_pending_objects", 0, "lazyfreed_objects", s.ks.Stats().LazyFreed,
		"gc_cycles", h.Cycles,
	)
}

func (s *Server) infoPersistence(b *strings.Builder) {
	loading, appendOnly := 0, 0
	if s.env.Loading || s.repl.Loading() {
		loading = 1
	}
	if s.config.AppendOnly {
		appendOnly = 1
	}
	saving, status, last, current := 0, "ok", -1, -1
	if s.saving.done != nil {
		saving, current = 1, int(time.Since(s.saving.began).Seconds())
	}
	if s.saving.failed {
		status = "err"
	}
	written := "ok"
	if s.disk.err != nil {
		written = "err"
	}
	if s.saving.last > 0 {
		last = int(s.saving.last.Seconds())
	}
	info.Fields(b,
		"loading", loading, "async_loading", 0, "current_cow_peak", 0, "current_cow_size", 0,
		"current_cow_size_age", 0, "current_fork_perc", 0.0, "current_save_keys_processed", 0,
		"current_save_keys_total", 0, "rdb_changes_since_last_save", s.ks.Stats().Dirty-s.saving.savedDirty,
		"rdb_bgsave_in_progress", saving, "rdb_last_save_time", s.saving.lastSave,
		"rdb_last_bgsave_status", status, "rdb_last_bgsave_time_sec", last,
		"rdb_current_bgsave_time_sec", current, "rdb_saves", s.saving.finished, "rdb_last_cow_size", 0,
		"rdb_last_load_keys_expired", s.progress.expired, "rdb_last_load_keys_loaded", s.progress.keys, "aof_enabled", appendOnly,
		"aof_rewrite_in_progress", 0, "aof_rewrite_scheduled", 0, "aof_last_rewrite_time_sec", -1,
		"aof_current_rewrite_time_sec", -1, "aof_last_bgrewrite_status", "ok", "aof_last_write_status", written,
		"aof_last_cow_size", 0, "aof_rewrites", 0, "aof_rewrites_consecutive_failures", 0,
		"module_fork_in_progress", 0, "module_fork_last_cow_size", 0,
	)
	if s.env.Loading {
		done, total := float64(s.progress.done), float64(max(s.progress.total, 1))
		eta := 1.0 // Redis says 1 as long as it knows nothing: clients take 0 for ready
		if done > 0 {
			eta = max(1, float64(s.clock.Micros-s.progress.start)/1e6*(total-done)/done)
		}
		info.Fields(b,
			"loading_start_time", s.progress.start/1e6, "loading_loaded_rows", s.progress.done,
			"loading_total_rows", s.progress.total, "loading_loaded_perc", 100*done/total,
			"loading_eta_seconds", fmt.Sprintf("%.0f", eta),
		)
	}
	durable := 0
	if s.store != nil {
		durable = 1
	}
	fmt.Fprintf(b, "durable:%d\r\n", durable)
	info.Fields(b, "paged_strings", 1)
	s.quarantine.info(b)
	s.archive.info(b)
	if s.store != nil {
		info.Fields(b,
			"store_format", s.ks.Format(), "usable_store_format", s.ks.UsableFormat(),
			"durable_turn", s.gate.durable, "current_turn", s.ks.Turn(), "held_clients", len(s.gate.held),
		)
		b.Write(s.store.AppendInfo(nil))
	}
}

func (s *Server) infoStats(b *strings.Builder) {
	st, ks, repl := &s.stats, s.ks.Stats(), s.repl.Stats()
	prefixes := 0
	for c := range s.tracked.bcast {
		prefixes += len(c.Tracking.Prefixes)
	}
	items := 0
	for _, ids := range s.tracked.keys {
		items += len(ids)
	}
	s.memory.timeExcess(s.clock.Uptime)
	info.Fields(b,
		"total_connections_received", st.Connections, "total_commands_processed", stats.TotalCommands(s.table),
		"instantaneous_ops_per_sec", int(st.CommandsRate.Mean()+0.5), "total_net_input_bytes", st.BytesIn,
		"total_net_output_bytes", st.BytesOut, "total_net_repl_input_bytes", repl.BytesIn,
		"total_net_repl_output_bytes", repl.BytesOut, "instantaneous_input_kbps", st.InRate.Mean()/1024,
		"instantaneous_output_kbps", st.OutRate.Mean()/1024, "instantaneous_input_repl_kbps", st.ReplInRate.Mean()/1024,
		"instantaneous_output_repl_kbps", st.ReplOutRate.Mean()/1024,
		"rejected_connections", st.RejectedConnections, "sync_full", repl.FullSyncs,
		"sync_partial_ok", repl.PartialSyncs, "sync_partial_err", repl.RefusedSyncs, "expired_keys", ks.Expired,
		"expired_subkeys", ks.ExpiredFields, "expired_stale_perc", 100*s.ks.StaleShare(),
		"expired_time_cap_reached_count", ks.ExpiredTimeCapCount, "expire_cycle_cpu_milliseconds", st.ExpireNanos/1e6,
		"evicted_keys", ks.Evicted, "evicted_clients", st.EvictedClients, "total_eviction_exceeded_time", st.AboveMaxMemory.Total,
		"current_eviction_exceeded_time", st.AboveMaxMemory.Current, "keyspace_hits", ks.Hits, "keyspace_misses", ks.Misses,
	)
	reads, writes := s.threads.transfers()
	info.Fields(b,
		"eventloop_cycles", st.Turns.Calls, "eventloop_duration_sum", st.Turns.Nanos/1000,
		"slowlog_commands_count", s.slow.Total(), "pubsub_channels", s.hub.Len(pubsub.Channels),
		"pubsub_patterns", s.hub.Len(pubsub.Patterns),
		"pubsubshard_channels", s.hub.Len(pubsub.Shards), "latest_fork_usec", 0, "total_forks", 0,
		"migrate_cached_sockets", 0, "slave_expires_tracked_keys", 0, "active_defrag_hits", 0,
		"active_defrag_misses", 0, "active_defrag_key_hits", 0, "active_defrag_key_misses", 0,
		"total_active_defrag_time", 0, "current_active_defrag_time", 0,
		"tracking_total_keys", len(s.tracked.keys), "tracking_total_items", items,
		"tracking_total_prefixes", prefixes, "unexpected_error_replies", 0, "total_error_replies", st.Errors,
		"dump_payload_sanitizations", 0, "total_reads_processed", st.Reads+reads, "total_writes_processed", st.Writes+writes,
		"io_threaded_reads_processed", reads, "io_threaded_writes_processed", writes,
		"client_query_buffer_limit_disconnections", st.QueryBufferDisconnects,
		"client_output_buffer_limit_disconnections", st.OutputBufferDisconnects, "reply_buffer_shrinks", 0,
		"reply_buffer_expands", 0, "acl_access_denied_auth", st.ACLDenied[acl.Auth],
		"acl_access_denied_cmd", st.ACLDenied[acl.Command], "acl_access_denied_key", st.ACLDenied[acl.Key],
		"acl_access_denied_channel", st.ACLDenied[acl.Channel],
		"acl_access_denied_tls_cert", st.ACLDenied[acl.TLSCert], "units_rolled_back", ks.RolledBack,
		"evicted_scripts", s.scripts.Info().EvictedScripts, "internal_errors", s.defects.panics,
		"turns_beside_scripts", st.Preemptions, "commands_waited_for_script", st.WaitedForScript,
	)
	info.Fields(b, s.callIDs.Info()...)
	if g := s.rest.gateway; g != nil {
		info.Fields(b, g.Info()...)
	}
	info.Fields(b, s.triggers.Info()...)
	info.Fields(b, s.live.Info()...)
	info.Fields(b, s.upkeep.info()...)
}

func (s *Server) infoCPU(b *strings.Builder) {
	sys, user := stats.CPUTime()
	fmt.Fprintf(b, "used_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\n", sys, user)
	info.Fields(b, "used_cpu_sys_children", "0.000000", "used_cpu_user_children", "0.000000")
}

func (s *Server) infoCommandStats(b *strings.Builder) {
	for _, spec := range s.table.All() {
		if u := spec.Usage(); u.Calls > 0 || u.Rejected > 0 || u.Failed > 0 {
			perCall := 0.0
			if u.Calls > 0 {
				perCall = float64(u.Nanos) / 1000 / float64(u.Calls)
			}
			info.Fields(b, "cmdstat_"+spec.FullName(), info.Parts{"calls", u.Calls, "usec", u.Nanos / 1000, "usec_per_call", perCall,
				"rejected_calls", u.Rejected, "failed_calls", u.Failed})
		}
	}
}

func (s *Server) infoErrorStats(b *strings.Builder) {
	counts := map[string]uint64{} // codes such as A:B and A_B share a field
	for code, n := range s.stats.ErrorCodes {
		counts[info.Name("errorstat_"+code)] += *n
	}
	for _, name := range sortedNames(counts) {
		info.Fields(b, name, info.Parts{"count", counts[name]})
	}
}

func (s *Server) infoLatencyStats(b *strings.Builder) {
	if !s.config.LatencyTracking {
		return
	}
	for _, spec := range s.table.All() {
		u := spec.Usage()
		if u.Calls == 0 || u.Buckets == nil {
			continue
		}
		var parts info.Parts
		for text := range strings.FieldsSeq(s.config.LatencyPercentiles) {
			var p float64
			fmt.Sscan(text, &p)
			parts = append(parts, "p"+text, fmt.Sprintf("%.3f", float64(u.Percentile(p))/1000))
		}
		info.Fields(b, "latency_percentiles_usec_"+spec.FullName(), parts)
	}
}

func (s *Server) infoKeyspace(b *strings.Builder) {
	for i := range s.ks.Databases() {
		if db := s.ks.DB(i); db.Len() > 0 {
			fmt.Fprintf(b, "db%d:keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d\r\n",
				i, db.Len(), db.Expires(), db.AvgTTL(), db.FieldExpires())
		}
	}
}

func infoModulesAndCounters(s *Server, b *strings.Builder) {
	infoModules(s, b)
	s.scripts.WriteCounters(b)
}
