package replication

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/redisrepl"
)

// upstream is the link to a primary. The keyspace stores what must survive a crash; step makes the connection follow that.
type upstream struct {
	*Host
	replay replayer

	configured string // the parameter replicaof as host:port, until it has been obeyed
	shown      string // the address that the parameter shows
	changed    bool   // the running unit may have changed the role

	session   *redisrepl.Session
	streaming bool                // the session is past its sync
	marks     redisrepl.Watermark // of the session's offsets
	stored    redisrepl.Watermark // of the link's offsets, across sessions
	retryAt   int64               // uptime
	stopped   bool                // by err, until REPLICAOF, a restart or a new leader
	asked     bool                // REPLICAOF has come since the link was last up, so any full sync is wanted
	err       error               // why the last session ended

	stats                   redisrepl.Stats
	fullSyncs, partialSyncs uint64
}

const (
	linkRetry    = 500       // ms between failed connections
	linkBudget   = 1_000_000 // ns per turn
	linkMaxTurns = 64        // that may wait for their commit
)

// start takes the role that the store and the configuration give, before any command can write.
func (u *upstream) start() {
	u.configured, _ = config.PrimaryAddr(strings.Fields(u.Config.Replication.ReplicaOf))
	u.shown = u.configured
	if u.configured == "" {
		u.Config.Replication.ReplicaOf, u.Config.Find("replicaof").Start = "", "" // it may be "no one"
	}
	u.obeyConfiguration()
	u.showRole()
}

// obeyConfiguration acts on each value of the parameter replicaof once. Otherwise a restart after a cutover would replace
// the new primary's data by that of the old one.
func (u *upstream) obeyConfiguration() {
	addr := u.configured
	if addr == "" || !u.Leads() {
		return
	}
	if link := u.KS.Link(); addr == link.Configured || addr == link.Primary {
		if !u.KS.Linked() || addr != link.Primary {
			u.Log.Warn("Ignoring the parameter replicaof: REPLICAOF or a failover has replaced it", "replicaof", addr)
		}
		u.configured = ""
		u.showRole()
		return
	}
	u.Unit(func() {
		u.follow(addr)
		link := u.KS.Link()
		link.Configured, u.configured = addr, ""
		u.KS.SetLink(link)
	})
}

// follow makes this server a replica, within a unit. One that is a replica already keeps its position, which the new
// primary may know.
func (u *upstream) follow(addr string) {
	u.Triggers.SettleOwners(u.KS.Linked())
	link := u.KS.Link()
	link.Stage, link.Primary = max(link.Stage, engine.Linked), addr
	u.change(link)
	u.asked = true
	u.UnblockWriters()
	u.Log.Info("Replicating from a primary; writes are refused", "primary", addr)
}

// promote ends the link, within a unit.
func (u *upstream) promote() {
	u.Triggers.SettleOwners(u.KS.Linked())
	link := u.KS.Link()
	u.change(engine.Link{Primary: link.Primary, Configured: link.Configured})
	u.Log.Info("Promoted to primary", "old_primary", link.Primary, "offset", link.Offset)
}

func (u *upstream) change(link engine.Link) {
	u.disconnect()
	u.stopped, u.err, u.retryAt = false, nil, 0
	u.KS.SetLink(link)
	u.changed = true
}

// showRole derives from the stored link whether writes are refused, and what CONFIG GET and REWRITE show.
func (u *upstream) showRole() {
	u.changed = false
	u.Env.ReadOnlyReplica = !u.Leads() || u.KS.Linked() || u.configured != ""
	addr := u.configured
	if u.KS.Linked() {
		addr = u.KS.Link().Primary
	}
	if addr != u.shown {
		u.shown, u.Config.Replication.ReplicaOf = addr, ""
		if host, port, err := net.SplitHostPort(addr); err == nil {
			u.Config.Replication.ReplicaOf = host + " " + port
		}
		u.Config.Find("replicaof").Start = u.Config.Replication.ReplicaOf // it needs no row of its own
	}
}

func (u *upstream) step(wanted bool) {
	if !wanted {
		u.disconnect()
		return
	}
	if u.session == nil && !u.stopped && u.Clock.Uptime >= u.retryAt {
		u.connect(false)
	}
	for end := u.Env.Nanotime() + linkBudget; u.session != nil && len(u.session.Batches) > 0; {
		if u.marks.Pending() >= linkMaxTurns || u.Env.Nanotime() > end {
			return
		}
		session := u.session
		b := <-session.Batches
		if err := u.take(b); err != nil {
			u.fail(err)
		}
		session.Recycle(b)
	}
}

// ready reports whether step has a batch to apply.
func (u *upstream) ready() bool {
	return u.session != nil && len(u.session.Batches) > 0 && u.marks.Pending() < linkMaxTurns
}

// port is where the primary reaches this server for a failover.
func (u *upstream) port() int {
	if u.Config.TLS.Replication {
		return cmp.Or(u.Config.Replication.AnnouncePort, u.Config.TLS.Port, u.Config.Port)
	}
	return cmp.Or(u.Config.Replication.AnnouncePort, u.Config.Port)
}

// connect starts a session. With failover it asks the other side to become the primary.
func (u *upstream) connect(failover bool) {
	cfg, link := &u.Config.Replication, u.KS.Link()
	set := redisrepl.Settings{Addr: link.Primary, User: cfg.User, Password: cfg.Password, AnnounceIP: cfg.AnnounceIP,
		AnnouncePort: u.port(), Timeout: time.Duration(cfg.Timeout) * time.Second, Dir: u.Config.Dir,
		Databases: u.KS.Databases(), From: redisrepl.Position{ID: link.ID, Offset: link.Offset, DB: link.DB},
		Codecs: u.KS.Codecs, CodecsWith: u.CodecsWith, CheckLayout: u.layoutCheck(), Failover: failover, Wake: u.Wake, TLS: u.dialer()}
	u.session, u.marks = redisrepl.Connect(set, &u.stats), redisrepl.Watermark{}
}

// dialer returns the TLS settings for a connection to a primary or a replica, or nil.
func (h *Host) dialer() *tls.Config {
	if !h.Config.TLS.Replication {
		return nil
	}
	return h.Certs.Loaded().Dialer
}

func (u *upstream) disconnect() {
	if u.session != nil {
		u.session.Close()
		u.session, u.streaming = nil, false
	}
}

// take applies a batch, and stores the position that it has reached in the same unit.
func (u *upstream) take(b *redisrepl.Batch) (err error) {
	if b.Step == redisrepl.End {
		return b.Err
	}
	if b.Step == redisrepl.BeginLoad {
		if err := u.checkFullSync(b.Position.ID); err != nil {
			return err
		}
	}
	u.stored.Durable = u.offset()
	ok := u.Unit(func() {
		link := u.KS.Link()
		if b.Step == redisrepl.BeginLoad {
			link.DB = 0
		}
		err = u.replay.units(b.Units, &link, u.session)
		switch at := b.Position; {
		case b.Step == redisrepl.BeginLoad && err != nil:
			return
		case b.Step == redisrepl.BeginLoad:
			link.Stage, link.ID, link.Offset = engine.LinkLoading, "", 0
			u.dropRecords(true)
		case b.Step == redisrepl.EndLoad, b.Step == redisrepl.Resume:
			link.Stage, link.ID, link.Offset, link.DB = engine.Linked, at.ID, at.Offset, min(at.DB, 255)
			u.KS.SetOrigin(inheritedHistory)
			u.Triggers.SettleOwners(u.session.Foreign() == nil) // Redis cannot have sent such a library
			if !u.session.Records() {
				u.dropRecords(false)
			}
		}
		u.KS.SetLink(link)
	})
	if !ok {
		return errors.New("internal error, see the log")
	}
	link := u.KS.Link()
	u.marks.Add(u.NewestTurn(), link.Offset)
	if link.Stage == engine.LinkLoading { // the earlier offsets belong to another stream
		u.stored = redisrepl.Watermark{}
	}
	u.stored.Add(u.NewestTurn(), link.Offset)
	u.CommitIfLarge()
	switch {
	case err != nil:
	case b.Step == redisrepl.BeginLoad:
		u.Log.Info("Full sync: replacing the data", "primary", link.Primary, "keys", u.stats.SyncKeys.Load(),
			"bytes", u.stats.SyncBytes.Load())
	case b.Step == redisrepl.EndLoad:
		for _, text := range u.skipped().Warnings() {
			u.Log.Warn("The full sync has left out data", "what", text)
		}
		u.linkUp("full", &u.fullSyncs)
	case b.Step == redisrepl.Resume:
		u.linkUp("partial", &u.partialSyncs)
	}
	return err
}

// skipped is what the last full sync of this process has left out.
func (u *upstream) skipped() rdb.Skipped {
	types, _ := u.stats.SyncSkipped.Load().(rdb.Skipped)
	return types
}

// offset is the committed position. INFO and ROLE wait for no commit, and a cutover relies on what they show.
func (u *upstream) offset() int64 {
	if u.stored.Advance(u.Durable()); u.stored.Pending() > 0 && u.KS.Linked() {
		return u.stored.Durable
	}
	return u.KS.Link().Offset
}

// dropRecords deletes the jobs and call ids that no primary keeps current, within a unit. After a later promotion they
// would run for keys that have moved on. A demotion calls it only once the link is up, because a failover can still be
// aborted until then. Dead letters never run by themselves, so they stay unless all data is replaced.
func (u *upstream) dropRecords(letters bool) {
	dropped := 0
	for _, q := range u.KS.Queues() {
		if letters || !trigger.HoldsLetters(q) {
			dropped += q.Len()
			q.Clear()
		}
	}
	if dropped > 0 {
		u.Triggers.Invalidate() // a promotion schedules the cron jobs again
		u.Log.Info("Dropped this server's own jobs and call ids", "count", dropped)
	}
}

func (u *upstream) linkUp(sync string, count *uint64) {
	*count++
	u.streaming, u.asked, u.err = true, false, nil
	link := u.KS.Link()
	u.Log.Info("Replication link is up", "primary", link.Primary, "sync", sync, "offset", link.Offset)
}

// fail ends the session. Only errors of the network or the handshake are retried: others would repeat.
func (u *upstream) fail(err error) {
	link := u.KS.Link()
	u.stopped = !redisrepl.Transient(err)
	switch {
	case u.stopped && u.Loading():
		u.Log.Error("Replication stopped during a full sync. Remove the cause and repeat REPLICAOF, or give up with REPLICAOF DISCARD SYNC",
			"primary", link.Primary, "error", err)
	case u.stopped:
		u.Log.Error("Replication stopped. Remove the cause and repeat REPLICAOF", "primary", link.Primary,
			"offset", link.Offset, "error", err)
	case u.err == nil || u.err.Error() != err.Error():
		u.Log.Warn("Replication link is down, reconnecting", "primary", link.Primary, "offset", link.Offset, "error", err)
	}
	u.err, u.retryAt = err, u.Clock.Uptime+linkRetry
	if u.streaming {
		u.retryAt = 0
	}
	u.disconnect()
}

// state is the INFO field link_state.
func (u *upstream) state() string {
	switch {
	case !u.KS.Linked():
		return "none"
	case !u.Leads():
		return "follower"
	case u.stopped:
		return "stopped"
	case u.streaming:
		return "up"
	case u.session != nil:
		return u.session.Phase()
	}
	return "connecting"
}
