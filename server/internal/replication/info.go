package replication

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/info"
	"github.com/evald/evald/server/redisrepl"
)

// On a single server, ROLE and Redis's fields of INFO replication describe replication from and to Redis. In a cluster they
// describe Raft. The fields link_* and feed_* are the same in both.

const noReplicationID = "0000000000000000000000000000000000000000"

// stream returns the backlog, or an empty one with the given ID.
func (d *downstream) stream(id string) *redisrepl.Backlog {
	if d.backlog == nil {
		return &redisrepl.Backlog{ID: id}
	}
	return d.backlog
}

func (u *upstream) primary() (host string, port int) {
	host, text, _ := net.SplitHostPort(u.KS.Link().Primary)
	port, _ = strconv.Atoi(text)
	return host, port
}

// silence returns the seconds since the primary last sent something, or -1.
func (u *upstream) silence() int64 {
	if at := u.stats.LastReceive.Load(); at != 0 {
		return max(0, time.Now().UnixMilli()-at) / 1000
	}
	return -1
}

func (u *upstream) syncing() bool {
	return u.session != nil && !u.streaming && u.session.Phase() != "connecting"
}

// Role is the command ROLE.
func (r *Replicator) Role(x *command.Ctx) error {
	switch out := x.Reply; {
	case r.InCluster():
		return r.RaftRole(x)
	case r.KS.Linked():
		host, port := r.up.primary()
		state := "connect"
		if r.up.streaming {
			state = "connected"
		} else if r.up.syncing() {
			state = "sync"
		}
		out.Array(5)
		out.BulkString("slave")
		out.BulkString(host)
		out.Int(int64(port))
		out.BulkString(state)
		out.Int(r.up.offset())
	default:
		out.Array(3)
		out.BulkString("master")
		out.Int(r.down.stream("").End)
		out.Array(len(r.down.all))
		for _, p := range r.down.all {
			out.Array(3)
			out.BulkString(p.host)
			out.BulkString(strconv.Itoa(p.port))
			out.BulkString(fmt.Sprint(max(0, p.acked)))
		}
	}
	return nil
}

// Stats are counters for INFO stats.
type Stats struct{ BytesIn, BytesOut, FullSyncs, PartialSyncs, RefusedSyncs uint64 }

// Stats returns the counters.
func (r *Replicator) Stats() Stats {
	d := &r.down
	return Stats{uint64(r.up.stats.Received.Load()), d.sentBytes, d.fullSyncs, d.partialSyncs, d.refusedSyncs}
}

// BacklogBytes returns the size of the stream that is kept for Redis replicas. They all share it.
func (r *Replicator) BacklogBytes() int64 {
	log := r.down.stream("")
	return log.End - log.Start
}

// Info writes INFO replication. runID is the replication ID of a server that has no stream.
func (r *Replicator) Info(b *strings.Builder, runID string) {
	d, log := &r.down, r.down.stream(runID)
	if r.InCluster() {
		r.RaftInfo(b)
	} else {
		r.infoStandalone(b, log)
	}
	r.up.info(b)
	var lag int64
	for _, p := range d.all {
		if p.psync && !p.rdbOnly {
			lag = max(lag, log.End-max(p.acked, log.Start))
		}
	}
	failover := r.failover.state()
	if r.takeover.from != nil {
		failover = "taking-over"
	}
	info.Fields(b, "feed_replicas", len(d.all), "feed_replid", log.ID, "feed_offset", log.End, "feed_lag_bytes", lag,
		"feed_backlog_bytes", log.End-log.Start, "feed_dropped_replicas", d.dropped, "feed_whole_keys", d.wholeKeys,
		"feed_refused_replicas", len(d.refusals()), "feed_failover_state", failover)
	d.infoReplicas(b, "feed_replica")
}

func (r *Replicator) infoStandalone(b *strings.Builder, log *redisrepl.Backlog) {
	id, offset := log.ID, log.End
	if link, u := r.KS.Link(), &r.up; r.KS.Linked() {
		host, port := u.primary()
		if offset = u.offset(); link.ID != "" {
			id = link.ID
		}
		info.Fields(b, "role", "slave", "master_host", host, "master_port", port,
			"master_link_status", [...]string{"down", "up"}[info.Flag(u.streaming)], "master_last_io_seconds_ago", u.silence(),
			"master_sync_in_progress", info.Flag(u.syncing()), "slave_read_repl_offset", offset, "slave_repl_offset", offset,
			"slave_priority", 0, "slave_read_only", 1, "replica_announced", 1) // no Sentinel promotes priority 0
	} else {
		info.Fields(b, "role", "master")
	}
	info.Fields(b, "connected_slaves", len(r.down.all))
	r.down.infoReplicas(b, "slave")
	active := info.Flag(r.down.backlog != nil)
	info.Fields(b, "master_failover_state", r.failover.state(), "master_replid", id, "master_replid2", noReplicationID,
		"master_repl_offset", offset, "second_repl_offset", -1, "repl_backlog_active", active,
		"repl_backlog_size", r.Config.Replication.BacklogSize, "repl_backlog_first_byte_offset", log.Start+int64(active),
		"repl_backlog_histlen", log.End-log.Start)
}

func (d *downstream) infoReplicas(b *strings.Builder, prefix string) {
	for i, p := range d.all {
		state := [...]string{queuedForSync: "wait_bgsave", syncing: "send_bulk", online: "online"}[p.stage]
		info.Fields(b, prefix+strconv.Itoa(i), info.Parts{"ip", p.host, "port", p.port, "state", state, "offset", max(0, p.acked),
			"lag", d.silence(p)})
	}
}

func (u *upstream) info(b *strings.Builder) {
	link, reason := u.KS.Link(), ""
	if u.err != nil {
		reason = fmt.Sprintf("%.500s", strings.Join(strings.Fields(u.err.Error()), " "))
	}
	info.Fields(b, "link_state", u.state(), "link_down", info.Flag(u.KS.Linked() && u.Leads() && !u.streaming),
		"link_stopped", info.Flag(u.stopped), "link_offset", u.offset(), "link_last_io_seconds_ago", u.silence(),
		"link_full_syncs", u.fullSyncs, "link_partial_syncs", u.partialSyncs,
		"link_carries_jobs", info.Flag(u.streaming && u.session.Records()),
		"link_carries_attributes", info.Flag(u.streaming && u.session.Attributes()))
	if u.KS.Linked() || reason != "" {
		info.Fields(b, "link_primary", link.Primary, "link_replid", link.ID, "link_sync_bytes", u.stats.SyncBytes.Load(),
			"link_sync_keys", u.stats.SyncKeys.Load(), "link_loaded_keys", u.stats.LoadedKeys.Load(),
			"link_skipped_types", strings.Join(u.skipped(), ","), "link_error", reason)
	}
}
