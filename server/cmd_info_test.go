package server

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// constantFields returns, by reason, the fields of INFO and CLUSTER INFO whose value is a literal.
func constantFields() map[string]string {
	return map[string]string{
		"every long string is stored in pages": "paged_strings",

		"it describes the build": "server_name redis_git_sha1 redis_git_dirty redis_build_id monotonic_clock mem_allocator key_attributes",
		"evald never forks, and these describe the child process": `current_cow_peak current_cow_size current_cow_size_age current_fork_perc
			current_save_keys_processed current_save_keys_total rdb_last_cow_size aof_last_cow_size module_fork_in_progress
			module_fork_last_cow_size latest_fork_usec total_forks used_cpu_sys_children used_cpu_user_children`,
		"there is no append-only file to buffer or rewrite": `mem_aof_buffer aof_rewrite_in_progress aof_rewrite_scheduled aof_rewrites
			aof_last_rewrite_time_sec aof_current_rewrite_time_sec aof_last_bgrewrite_status aof_rewrites_consecutive_failures`,
		"there is no active defragmentation": `active_defrag_running active_defrag_hits active_defrag_misses active_defrag_key_hits
			active_defrag_key_misses total_active_defrag_time current_active_defrag_time`,
		"the garbage collector frees values, so none is queued":              "lazyfree_pending_objects",
		"all of used_memory counts towards maxmemory":                        "mem_not_counted_for_evict",
		"no old data is served during a load":                                "async_loading",
		"MIGRATE closes its connection":                                      "migrate_cached_sockets",
		"a payload is always decoded in full, so there is no separate check": "dump_payload_sanitizations",
		"no periodic job resizes reply buffers":                              "reply_buffer_shrinks reply_buffer_expands",
		"a failed command of the primary shows in link_error":                "unexpected_error_replies",
		"a replica is read-only and announced":                               "slave_expires_tracked_keys slave_read_only replica_announced",
		"no Sentinel may promote a replica of Redis":                         "slave_priority",
		"a promoted server keeps no earlier replication id":                  "second_repl_offset", // and master_replid2
		"only under Raft, which has no backlog or sync of Redis's kind": `repl_backlog_active repl_backlog_size repl_backlog_histlen
			repl_backlog_first_byte_offset master_sync_in_progress`,
		"it is absent before the first split":  "cluster_was_split",
		"unreachable slots count as pfail":     "cluster_slots_fail",
		"the code has a branch for each value": "role connected_slaves archive_enabled shard_time_offset_ms",
		"the Sentinel port describes one cluster, and runs no scripts": `redis_mode sentinel_masters sentinel_tilt sentinel_running_scripts
			sentinel_scripts_queue_length sentinel_simulate_failure_flags`,
	}
}

// A field that is always 0 looks like good news on a dashboard, so each needs a reason.
func TestConstantInfoFields(t *testing.T) {
	own, _ := filepath.Glob("*.go")
	internal, _ := filepath.Glob("internal/*/*.go")
	constant := map[string]bool{}
	for _, name := range slices.Concat(own, internal) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			call, ok := node.(*ast.CallExpr)
			if !ok || types.ExprString(call.Fun) != "info.Fields" {
				continue
			}
			for i := 2; i < len(call.Args); i += 2 {
				value := call.Args[i]
				if negative, ok := value.(*ast.UnaryExpr); ok {
					value = negative.X
				}
				if _, literal := value.(*ast.BasicLit); literal {
					constant[strings.Trim(types.ExprString(call.Args[i-1]), `"`)] = true
				}
			}
		}
	}
	for reason, fields := range constantFields() {
		for field := range strings.FieldsSeq(fields) {
			if !constant[field] {
				t.Errorf("%s is not constant, but listed with the reason: %s", field, reason)
			}
			delete(constant, field)
		}
	}
	if len(constant) > 0 {
		t.Errorf("constant without a reason: %v", slices.Sorted(maps.Keys(constant)))
	}
}

func TestReadsAndWritesAreCounted(t *testing.T) {
	check := func(name string, admin *wire, ping func()) {
		const pings = 20
		admin.expect("CONFIG RESETSTAT", "OK")
		for range pings {
			ping()
		}
		fields := []string{"total_reads_processed", "total_writes_processed"}
		for _, field := range fields {
			if n := infoField(admin, "stats", field); n < pings || n >= 2*pings {
				t.Errorf("%s: %s = %d, want about %d", name, field, n, pings)
			}
		}
		admin.expect("CONFIG RESETSTAT", "OK")
		for _, field := range fields {
			if n := infoField(admin, "stats", field); n > 3 {
				t.Errorf("%s: %s = %d after RESETSTAT, want at most 3", name, field, n)
			}
		}
	}
	authority := certtest.New(t)
	for _, threads := range []string{"1", "4"} {
		plain := startServer(t, func(o *Options) { o.Addr, o.Config["io-threads"] = "127.0.0.1:0", threads })
		_, secure := startTLS(t, authority, func(o *Options) { o.Config["io-threads"] = threads })
		for name, w := range map[string]*wire{"pipe": newWire(t, plain.Dial()), "TCP": newWire(t, dialNet(t, plain.Addr())),
			"TLS": dialTLS(t, secure, authority.Client("client"))} {
			check(name+" with io-threads "+threads, w, func() { w.expect("PING", "PONG") })
		}
	}
	c, w, _ := startREST(t, nil)
	check("HTTP", w, func() { c.starts("/ping", "", "200 ") })
}

// awaitNonzero repeats step until each field has been seen with another value than 0.
func awaitNonzero(t *testing.T, s *Server, step func(), fields ...string) {
	t.Helper()
	if !testwait.Until(func() bool {
		step()
		info := s.threadInfo()
		fields = slices.DeleteFunc(fields, func(field string) bool { return strings.Trim(info[field], "0.") != "" })
		return len(fields) == 0
	}) {
		t.Fatalf("these stay 0: %v", fields)
	}
}

func TestInfoOfExpiryAndEviction(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	fill := func() { w.expect(`EVAL "for i = 1, 50000 do redis.call('SET', i, 1, 'PX', 1) end return 1" 0`, "1") }
	w.expect("DEBUG SET-ACTIVE-EXPIRE 0", "OK")
	fill()
	awaitNonzero(t, s, func() {}, "expired_stale_perc")
	w.expect("DEBUG SET-ACTIVE-EXPIRE 1", "OK")
	awaitNonzero(t, s, fill, "expire_cycle_cpu_milliseconds", "expired_time_cap_reached_count")

	w.expect("CONFIG SET maxmemory 1", "OK")
	awaitNonzero(t, s, func() {}, "current_eviction_exceeded_time", "total_eviction_exceeded_time")
	w.expect("CONFIG SET maxmemory 0", "OK")
	if now, total := w.infoNumber("current_eviction_exceeded_time"), w.infoNumber("total_eviction_exceeded_time"); now != 0 || total == 0 {
		t.Errorf("time above maxmemory = %d now and %d in total, want only a total", now, total)
	}
	w.expect("CONFIG RESETSTAT", "OK")
	if total := w.infoNumber("total_eviction_exceeded_time"); total != 0 {
		t.Errorf("time above maxmemory = %d after RESETSTAT, want 0", total)
	}
}

func TestInfoOfReplication(t *testing.T) {
	primary, replica := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" }), startServer(t, nil)
	host, port, _ := net.SplitHostPort(primary.Addr())
	newWire(t, replica.Dial()).expect("REPLICAOF "+host+" "+port, "OK")
	w := newWire(t, primary.Dial())
	write := func() { w.expect("SET k "+strings.Repeat("v", 1000), "OK") }
	awaitNonzero(t, primary, write, "instantaneous_output_repl_kbps", "mem_replication_backlog", "mem_total_replication_buffers",
		"mem_clients_slaves")
	awaitNonzero(t, replica, write, "instantaneous_input_repl_kbps")
}

func TestInfoOfClusterLinks(t *testing.T) {
	w := newFakeCluster(t, 3, nil).dial(0)
	w.untilContains(`"to"`, "CLUSTER LINKS", 2)
	for _, field := range []string{"cluster_connections", "mem_cluster_links"} {
		if infoField(w, "default", field) == 0 {
			t.Errorf("%s = 0 with two links", field)
		}
	}
}

func TestInfoOfTheStart(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("NOTIFY_SOCKET", filepath.Join(dir, "notify"))
	start := func(year int) *wire {
		return newWire(t, startServer(t, func(o *Options) {
			o.Dir, o.RDBFile, o.Config["supervised"] = dir, true, "auto"
			o.Clock = func() int64 { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro() }
		}).Dial())
	}
	w := start(2030)
	w.expect("SET k v EX 3600", "OK")
	w.expect("SAVE", "OK")
	info := start(2031).do("INFO")
	for _, want := range []string{"rdb_last_load_keys_expired:1", "process_supervised:systemd"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO lacks %s", want)
		}
	}
}
