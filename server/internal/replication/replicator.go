package replication

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/redisrepl"
)

// A Replicator coordinates both directions of replication.
type Replicator struct {
	*Host

	up       upstream
	down     downstream
	takeover takeover
	failover *failover // nil: FAILOVER is not in progress
}

// Open connects the replicator with its server.
func (r *Replicator) Open(h *Host) {
	r.Host, r.down.Host, r.up.Host, r.up.replay.Host = h, h, h, h
}

// Start takes the role that the store and the configuration give. It follows the load, and precedes the first write.
func (r *Replicator) Start() {
	r.beginHistory()
	r.up.start()
}

// Streams reports whether changes are being encoded for replicas.
func (r *Replicator) Streams() bool { return r.down.backlog != nil }

// NeedsCommands reports whether the stream takes the commands that Lua modules name for their changes.
func (r *Replicator) NeedsCommands() bool { return r.Streams() && !r.down.encoder.Patches }

// GetsPatches reports whether the primary is an evald that can be expected to send the conversion of a module's value. That is so for a
// second after a time in Unix ms, and then for as long as patches keep coming: a stream with a Redis replica has none.
func (r *Replicator) GetsPatches(since int64) bool {
	u := &r.up
	return u.session != nil && u.streaming && u.session.Foreign() == nil && r.KS.Now()-max(since, u.replay.patched) < 1000
}

// FailingOver reports whether FAILOVER is in progress.
func (r *Replicator) FailingOver() bool { return r.failover != nil }

// EndStream disconnects the replicas, which then need a full sync.
func (r *Replicator) EndStream(why string) { r.down.reset(why, false) }

// Step does the work that changes data or roles. Nested turns do not call it, so no unit is preempted.
func (r *Replicator) Step() {
	r.up.obeyConfiguration()
	r.stepTakeover()
	leads := r.Leads() && !r.Transferring() // a transfer of leadership waits for the writes to end
	if !r.Frozen() {                        // a pause does not stop the primary's writes
		r.up.step(leads && r.KS.Linked() && r.takeover.from == nil && !r.failover.committing())
	}
	r.stepFailover()
	if !r.Leads() { // the leader's rows may have changed the link
		r.up.showRole()
	}
	if r.down.backlog != nil && r.KS.Linked() && r.takeover.from == nil && r.failover == nil {
		r.down.reset("this server is now a replica", false)
	}
	r.down.stepSnapshot()
}

// LeadershipChanged drops all that is not stored: another leader may change the data and the link.
func (r *Replicator) LeadershipChanged() {
	const why = "this node is no longer the leader"
	if r.failover != nil {
		r.endFailover(why)
	}
	r.takeover, r.up.stopped, r.up.asked, r.up.err, r.up.stored = takeover{}, false, false, nil, redisrepl.Watermark{}
	r.up.disconnect()
	r.down.reset(why, true)
	r.up.showRole()
	r.beginHistory()
}

// EndUnit is called when the running unit can no longer roll back. It is short enough to be inlined.
func (r *Replicator) EndUnit() {
	if r.down.backlog != nil || r.up.changed {
		r.endUnit()
	}
}

func (r *Replicator) endUnit() {
	if r.down.backlog != nil {
		r.down.capture()
	}
	if r.up.changed {
		r.up.showRole()
	}
}

// EndTurn passes on what has become durable.
func (r *Replicator) EndTurn() {
	if u := &r.up; u.marks.Advance(r.Durable()) && u.session != nil {
		u.session.Ack(u.marks.Durable, r.Persistent() && r.Config.AppendFsync == "always")
	}
	if len(r.down.all) > 0 || r.down.backlog != nil {
		r.down.send()
	}
}

// Ready reports whether Step has input from the primary to apply.
func (r *Replicator) Ready() bool { return r.up.ready() && !r.Frozen() }

// Polls reports whether there is work for which no event wakes the loop.
func (r *Replicator) Polls() bool { return r.down.behind || r.failover != nil }

// Close must precede closing the store.
func (r *Replicator) Close() {
	r.up.disconnect()
	r.down.reset("the server is shutting down", true)
	r.down.snapshots.Wait()
	if len(r.down.nextFile) > 0 {
		(<-r.down.nextFile).file.Close()
	}
}

const (
	errMasterDown   command.Error = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	errReplFollower command.Error = "ERR only the Raft leader replicates from and to Redis"
)

// Refusal returns why a replica cannot serve a command, or nil.
func (r *Replicator) Refusal(spec *command.Spec, queued command.Flags) error {
	needsData := spec.Flags&command.Stale == 0 && spec.Group != command.GroupConnection && spec.Group != command.GroupCluster ||
		spec.Group == command.GroupScripting || spec.Name == "exec" && queued&command.ReadOnly != 0
	switch {
	case !needsData:
	case r.Loading():
		return command.ErrLoading
	case !r.Config.Replication.ServeStale && r.Leads() && !r.up.streaming:
		return errMasterDown
	}
	return nil
}

// GoodReplicas is what min-replicas-to-write compares with. A replica refuses writes with READONLY instead.
func (r *Replicator) GoodReplicas() int {
	switch {
	case r.KS.Linked():
		return r.Config.MinReplicas
	case r.InCluster():
		return r.GoodFollowers()
	}
	return r.down.count(0, r.Config.MinReplicasLag)
}

// Loading reports whether a full sync has left the data incomplete.
func (h *Host) Loading() bool { return h.KS.Link().Stage == engine.LinkLoading }

// Commands declares the commands of replication.
func (r *Replicator) Commands() []command.Spec {
	const admin = command.Admin | command.NoScript | command.LeaderOnly
	return command.Family(command.GroupServer, []command.Spec{
		{Name: "failover", Arity: -1, Since: "6.2.0", Do: r.failoverCmd,
			Flags:      admin | command.Stale,
			Syntax:     "[TO host port] [ABORT] [TIMEOUT milliseconds]",
			Summary:    "Exchanges roles with a Redis replica without losing a write.",
			Complexity: "O(1)"},
		{Name: "psync", Arity: -3, Since: "2.8.0", Do: r.syncCmd,
			Flags:      admin | command.NoAsyncLoading | command.NoMulti,
			Syntax:     "replicationid offset",
			Summary:    "Starts or resumes the replication stream. Replicas send it.",
			Complexity: "O(N) for a full sync, where N is the size of the data"},
		{Name: "replconf", Arity: -1, Since: "3.0.0", Do: r.replconf,
			Flags:      admin | command.Loading | command.Stale | command.AllowBusy,
			Summary:    "Describes a replica to its primary. Replicas send it.",
			Complexity: "O(1)"},
		{Name: "replicaof", Arity: 3, Since: "5.0.0", Do: r.replicaof,
			Flags:      admin | command.Stale | command.NoAsyncLoading,
			Syntax:     "<host port | NO ONE>",
			Summary:    "Configures a server as replica of another, or promotes it to a master.",
			Complexity: "O(1)"},
		{Name: "slaveof", Arity: 3, Since: "1.0.0", Do: r.replicaof,
			Flags:      admin | command.Stale | command.NoAsyncLoading,
			Syntax:     "<host port | NO ONE>",
			Summary:    "Sets a Redis server as a replica of another, or promotes it to being a master.",
			Complexity: "O(1)"},
		{Name: "sync", Arity: 1, Since: "1.0.0", Do: r.syncCmd,
			Flags:      admin | command.NoAsyncLoading | command.NoMulti,
			Summary:    "Sends a snapshot as an RDB file, and then the replication stream.",
			Complexity: "O(N) where N is the size of the data"},
	})
}

// replicaof changes the stored link. The next step connects or disconnects, so a rollback undoes the command.
// REPLICAOF <host port | NO ONE | DISCARD SYNC>
func (r *Replicator) replicaof(x *command.Ctx) error {
	discard := x.Is(1, "discard") && x.Is(2, "sync")
	addr, err := config.PrimaryAddr([]string{string(x.Args[1]), string(x.Args[2])})
	switch link := r.KS.Link(); {
	case err != nil && !discard:
		return command.Error("ERR " + err.Error())
	case !r.Leads():
		return errReplFollower
	case r.failover != nil || r.takeover.from != nil:
		return command.Error("ERR REPLICAOF not allowed while failing over.")
	case discard && !r.Loading():
		return command.Error("ERR there is no incomplete full sync to discard")
	case addr == "" && r.Loading() && !discard:
		return command.Error("ERR the full sync is incomplete: wait for it, or delete all keys with REPLICAOF DISCARD SYNC")
	case addr == "" && link.Primary == "": // it never was a replica
	case addr == "" && !r.KS.Linked():
		r.KS.SetLink(link) // the reply waits for another client's promotion to commit
	case r.KS.Linked() && addr == link.Primary && !r.up.stopped:
		r.KS.SetLink(link)
		x.Reply.Status("OK Already connected to specified master")
		return nil
	case r.KS.HasSuspended(): // a preempted script must end in the role in which it began
		panic(engine.Conflict{})
	case addr == "":
		if discard {
			r.KS.FlushAll()
		}
		r.up.promote()
	default:
		r.up.follow(addr)
		r.down.reset("this server is now a replica", false)
	}
	x.Reply.Status("OK")
	return nil
}
