// Package metrics shows a server to a monitoring system: its figures for Prometheus, whether it is alive, and whether it is
// ready for clients.
package metrics

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server"
)

// collector makes metrics of a server's figures. It implements prometheus.Collector.
type collector struct {
	figures func(context.Context) (server.Figures, error)
	fields  []shown
	d       descriptions
}

// descriptions are those of the metrics that have labels, or more than one number.
type descriptions struct {
	build, errors, dbKeys, dbExpiring, dbTTL, replicaLag, replicaOffset *prometheus.Desc
	replicaUp, unreachable, alternate, turns, commits                   *prometheus.Desc
	userCalls, userTime, userShare, threadBusy, threadClients           *prometheus.Desc
	command, commandRejected, commandFailed                             *prometheus.Desc
	script, scriptErrors, scriptRollbacks, scriptKills                  *prometheus.Desc
	scriptWait, scriptWaitMax, scriptLongWaits                          *prometheus.Desc
	memory, memoryLimit, awaited                                        *prometheus.Desc
}

func newCollector(figures func(context.Context) (server.Figures, error)) *collector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("evald_"+name, help, labels, nil)
	}
	return &collector{figures, describeFields(), descriptions{
		build: desc("build_info", "Always 1. Labels give the evald version and the compatible Redis version.",
			"version", "redis"),
		errors:        desc("errors_total", "Error replies, by code.", "code"),
		userShare:     desc("user_share", "What a user holds of a shared limit, for the 20 users with the most.", "pool", "user"),
		userCalls:     desc("user_script_calls_total", "Runs of scripts and functions, for the 100 users with the most time.", "user"),
		userTime:      desc("user_script_seconds_total", "Run time of scripts and functions, for the 100 users with the most.", "user"),
		threadBusy:    desc("thread_busy_seconds_total", "Time spent working. Thread 0 is the event loop, the others do I/O.", "thread"),
		threadClients: desc("thread_clients", "Connections that a thread serves.", "thread"),
		dbKeys:        desc("db_keys", "Keys per database.", "db"),
		dbExpiring:    desc("db_keys_expiring", "Keys with a TTL per database.", "db"),
		dbTTL:         desc("db_ttl_average_seconds", "Average TTL of keys that have one.", "db"),
		replicaLag:    desc("replica_lag_seconds", "Time that a follower has been silent, or behind (up to a minute).", "replica"),
		replicaUp:     desc("replica_up", "1 if the leader has heard from a follower within the last second.", "replica"),
		replicaOffset: desc("replica_offset", "Last Raft log index replicated to a follower.", "replica"),
		unreachable:   desc("peer_unreachable", "1 for each Raft member and each shard that this node cannot reach.", "peer"),
		awaited:       desc("commit_waits_for", "1 for each node that has held up a commit for 2 s or more.", "peer", "cause"),
		alternate:     desc("peer_alternate_secret", "1 for each node that is connected by cluster-secret-alternate.", "peer"),
		turns: desc("loop_turn_duration_seconds",
			"Duration of event-loop iterations. A new command waits for the current iteration."),
		commits: desc("store_commit_duration_seconds",
			"Duration of commits: the WAL write, its fsync under appendfsync always, or on a Raft leader the wait for a majority."),
		command:         desc("command_duration_seconds", "Run time of commands, including calls from scripts.", "command"),
		commandRejected: desc("command_rejected_total", "Calls refused before the command ran.", "command"),
		commandFailed:   desc("command_failed_total", "Calls that ended with an error.", "command"),
		script: desc("script_duration_seconds",
			"Run time of scripts and functions, for the 100 with the highest total.", "script", "script_name"),
		scriptErrors:    desc("script_errors_total", "Failed runs, for the 10 most frequent codes.", "script", "script_name", "code"),
		scriptRollbacks: desc("script_rollbacks_total", "Runs rolled back.", "script", "script_name"),
		memory:          desc("memory_share_bytes", "Process memory by component, as in MEMORY STATS.", "share"),
		memoryLimit:     desc("memory_share_max_bytes", "Memory limit per component; absent if unlimited.", "share"),
		scriptKills:     desc("script_kills_total", "Runs ended by SCRIPT KILL or FUNCTION KILL.", "script", "script_name"),
		scriptWait:      desc("script_wait_seconds_total", "Time that calls waited, by cause.", "script", "script_name", "cause"),
		scriptWaitMax: desc("script_wait_max_seconds",
			"Longest wait of a call since SCRIPT STATS RESET, by cause.", "script", "script_name", "cause"),
		scriptLongWaits: desc("script_long_waits_total",
			"Calls that waited over 1 ms, by cause.", "script", "script_name", "cause"),
	}}
}

// Describe implements prometheus.Collector. What is described depends on the figures.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// answerTime is how long the server has to answer.
const answerTime = 5 * time.Second

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	f, err := c.figures(ctx)
	if err != nil {
		ch <- prometheus.NewInvalidMetric(c.d.build, err)
		return
	}
	p := page{ch}
	in := parseInfo(f.Info)
	for _, s := range c.fields {
		if n, ok := in.number(s.info); ok {
			p.put(prometheus.NewConstMetric(s.desc, s.kind, n*s.unit))
		}
	}
	c.collectInfo(p, in)
	c.collectCommands(p, f.Commands)
	collectTriggers(p, f.Triggers)
	p.histogram(c.d.turns, &f.Turns)
	for _, m := range f.Memory {
		p.gauge(c.d.memory, float64(m.Bytes), m.Name)
		if m.Limit > 0 {
			p.gauge(c.d.memoryLimit, float64(m.Limit), m.Name)
		}
	}
	for _, s := range f.Scripts {
		p.histogram(c.d.script, &s.Usage, s.Name, s.Label)
		p.counter(c.d.scriptRollbacks, s.RolledBack, s.Name, s.Label)
		p.counter(c.d.scriptKills, s.Killed, s.Name, s.Label)
		c.collectWaits(p, s.Name, s.Label, &s.Waits)
		for code, n := range byCode(s.Errors, maxScriptCodes) {
			p.counter(c.d.scriptErrors, n, s.Name, s.Label, code)
		}
	}
}

// collectWaits shows what the calls of one script waited for.
func (c *collector) collectWaits(p page, script, name string, waits *delay.Stats) {
	for i, w := range waits.By {
		cause := delay.Cause(i).String()
		p.put(prometheus.NewConstMetric(c.d.scriptWait, prometheus.CounterValue, float64(w.Total)/1e9, script, name, cause))
		p.gauge(c.d.scriptWaitMax, float64(w.Max)/1e9, script, name, cause)
		p.counter(c.d.scriptLongWaits, uint64(w.Long), script, name, cause)
	}
}

// cutUser splits a line of INFO that ends with a user's name, and returns that as a label. INFO has unusual names in hex. They stay so
// only if they are not UTF-8, which a label must be.
func cutUser(value string) (fields, user string) {
	fields, user, _ = strings.Cut(value, ",name=")
	if digits, ok := strings.CutPrefix(user, "hex "); ok {
		if name, _ := hex.DecodeString(digits); utf8.Valid(name) {
			user = string(name)
		}
	}
	return fields, user
}

// collectInfo shows the fields of INFO that are more than a number.
func (c *collector) collectInfo(p page, in info) {
	p.gauge(c.d.build, 1, in["evald_version"], in["redis_version"])
	codes := map[string]uint64{}
	followers := map[string]map[string]float64{}
	for name, value := range in {
		switch {
		case strings.HasPrefix(name, "errorstat_"):
			codes[strings.TrimPrefix(name, "errorstat_")] = uint64(pairs(value)["count"])
		case strings.HasPrefix(name, "script_user"):
			numbers, user := cutUser(value)
			p.counter(c.d.userCalls, uint64(pairs(numbers)["calls"]), user)
			p.put(prometheus.NewConstMetric(c.d.userTime, prometheus.CounterValue, pairs(numbers)["usec"]/1e6, user))
		case strings.HasPrefix(name, "user_share"):
			fields, user := cutUser(value)
			pool, numbers, _ := strings.Cut(strings.TrimPrefix(fields, "pool="), ",")
			p.gauge(c.d.userShare, pairs(numbers)["held"], pool, user)
		case strings.HasPrefix(name, "io_thread_"):
			thread := strings.TrimPrefix(name, "io_thread_")
			p.put(prometheus.NewConstMetric(c.d.threadBusy, prometheus.CounterValue, pairs(value)["busy_usec"]/1e6, thread))
			p.gauge(c.d.threadClients, pairs(value)["clients"], thread)
		case database.MatchString(name):
			db := pairs(value)
			p.gauge(c.d.dbKeys, db["keys"], name[2:])
			p.gauge(c.d.dbExpiring, db["expires"], name[2:])
			p.gauge(c.d.dbTTL, db["avg_ttl"]*milli, name[2:])
		case replica.MatchString(name):
			m := replicaLine.FindStringSubmatch(value)
			if m == nil {
				continue
			}
			// A replaced node and its successor share an address for a while, and a duplicate series fails the scrape.
			if addr := m[1] + ":" + m[2]; followers[addr]["up"] == 0 {
				followers[addr] = pairs(value)
			}
		case (name == "unreachable_nodes" || name == "unreachable_shards") && value != "":
			prefix := map[string]string{"unreachable_shards": "shard "}[name]
			for _, peer := range slices.Compact(slices.Sorted(strings.SplitSeq(value, ","))) { // a replaced node has two identities
				p.gauge(c.d.unreachable, 1, prefix+peer)
			}
		case name == "commit_waits_for":
			for _, item := range slices.Compact(slices.Sorted(strings.SplitSeq(value, ", "))) {
				peer, cause, _ := strings.Cut(strings.TrimSuffix(item, ")"), " (")
				p.gauge(c.d.awaited, 1, peer, cause)
			}
		case name == "alternate_secret_peers" && value != "":
			for peer := range strings.SplitSeq(value, ",") {
				p.gauge(c.d.alternate, 1, peer)
			}
		case name == "store_commit_times":
			sum, _ := in.number("store_commit_usec")
			p.commits(c.d.commits, pairs(value), sum)
		}
	}
	for addr, r := range followers {
		p.gauge(c.d.replicaUp, r["up"], addr)
		p.gauge(c.d.replicaLag, r["lag"], addr)
		p.gauge(c.d.replicaOffset, r["offset"], addr)
	}
	for code, n := range byCode(codes, len(codes)) {
		p.counter(c.d.errors, n, code)
	}
}

var (
	database    = regexp.MustCompile(`^db\d+$`)
	replica     = regexp.MustCompile(`^follower\d+$`)
	replicaLine = regexp.MustCompile(`^ip=(.*),port=(\d+),`)
	errorCode   = regexp.MustCompile(`^[A-Z][A-Z0-9_]{0,31}$`)
)

// Bounds of what clients can make the page show.
const (
	maxCommands    = 500 // function libraries can bring any number
	maxScriptCodes = 10
)

func (c *collector) collectCommands(p page, list []server.CommandFigures) {
	list = slices.Clone(list) // other requests read it now
	slices.SortFunc(list, func(a, b server.CommandFigures) int { return cmp.Compare(b.Nanos, a.Nanos) })
	for _, u := range list[:min(len(list), maxCommands)] {
		p.histogram(c.d.command, &u.Usage, u.Name)
		p.counter(c.d.commandRejected, u.Rejected, u.Name)
		p.counter(c.d.commandFailed, u.Failed, u.Name)
	}
}

// byCode returns the most frequent errors. Scripts can invent codes: what does not look like one is counted as "other".
func byCode(counts map[string]uint64, limit int) map[string]uint64 {
	list := map[string]uint64{}
	for code, n := range counts {
		if !errorCode.MatchString(code) {
			code = "other"
		}
		list[code] += n
	}
	for _, code := range slices.SortedFunc(maps.Keys(list), func(a, b string) int {
		return cmp.Or(cmp.Compare(list[b], list[a]), cmp.Compare(a, b))
	})[min(limit, len(list)):] {
		delete(list, code)
	}
	return list
}

// page takes metrics. One that Prometheus would refuse is left out, so that nobody can spoil the others.
type page struct{ ch chan<- prometheus.Metric }

func (p page) put(m prometheus.Metric, err error) {
	if err == nil {
		p.ch <- m
	}
}

func (p page) gauge(d *prometheus.Desc, n float64, labels ...string) {
	p.put(prometheus.NewConstMetric(d, prometheus.GaugeValue, n, labels...))
}

func (p page) counter(d *prometheus.Desc, n uint64, labels ...string) {
	p.put(prometheus.NewConstMetric(d, prometheus.CounterValue, float64(n), labels...))
}

// histogram shows calls and their times. The server counts in finer buckets. These are powers of four from 4 us to 17 s.
func (p page) histogram(d *prometheus.Desc, u *command.Usage, labels ...string) {
	buckets, below, i := map[float64]uint64{}, uint64(0), 0
	for limit := int64(1) << 12; limit <= 1<<34; limit <<= 2 {
		for ; i < len(u.Buckets) && command.BucketLimit(i) <= limit; i++ {
			below += uint64(u.Buckets[i])
		}
		buckets[float64(limit)/1e9] = below
	}
	p.put(prometheus.NewConstHistogram(d, u.Calls, float64(u.Nanos)/1e9, buckets, labels...))
}

// commits shows the times of commits. Each name in times is a limit in us, with the commits that took less than it but more
// than the limit before.
func (p page) commits(d *prometheus.Desc, times map[string]float64, sum float64) {
	buckets, total := map[float64]uint64{}, uint64(0)
	for name, count := range times {
		total += uint64(count)
		limit, err := strconv.ParseFloat(name, 64)
		if err != nil || math.IsInf(limit, 1) {
			continue
		}
		for other, n := range times {
			if o, err := strconv.ParseFloat(other, 64); err == nil && o <= limit {
				buckets[limit*micro] += uint64(n)
			}
		}
	}
	p.put(prometheus.NewConstHistogram(d, total, sum*micro, buckets))
}
