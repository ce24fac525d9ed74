package server

import (
	"log/slog"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/server/config"
)

// Replication from and to Redis. It is independent of Raft: in a cluster the leader holds the connections, and followers
// get the rows. Everything here runs on the loop.
//
//	repl_upstream.go    this server as a replica, with repl_replay.go
//	repl_downstream.go  this server as a primary, with repl_snapshot.go
//	repl_failover.go    exchanging these roles

// replEnv is what the parts of replication use of the server.
type replEnv struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	ks      *engine.Keyspace
	env     *command.Env
	clients *clients
	member  *member
	gate    *gate
	commits *commits
	waits   *waits
	wake    func()
	commit  func()
	freezer *freezer
	synced  func(turn uint64) bool
	ownUnit func(func()) bool
}

// newestTurn returns the turn whose commit makes all finished units durable.
func (e *replEnv) newestTurn() uint64 {
	if e.gate.enabled && e.ks.TurnTouched() {
		return e.ks.Turn()
	}
	return e.commits.newest
}

// replicator coordinates both directions.
type replicator struct {
	*replEnv
	paused *pauser

	up       upstream
	down     downstream
	takeover takeover
	failover *failover // nil: FAILOVER is not in progress
}

// step does the work that changes data or roles. Nested turns do not call it, so no unit is preempted.
func (r *replicator) step() {
	r.up.obeyConfiguration()
	r.stepTakeover()
	leads := r.member.leads && r.member.handover == nil // a transfer of leadership waits for the writes to end
	if !r.freezer.active() {                            // a pause does not stop the primary's writes
		r.up.step(leads && r.ks.Linked() && r.takeover.from == nil && !r.failover.committing())
	}
	r.stepFailover()
	if !r.member.leads { // the leader's rows may have changed the link
		r.up.showRole()
	}
	if r.down.backlog != nil && r.ks.Linked() && r.takeover.from == nil && r.failover == nil {
		r.down.reset("this server is now a replica", false)
	}
	r.down.stepSnapshot()
}

// leadershipChanged drops all that is not stored: another leader may change the data and the link.
func (r *replicator) leadershipChanged() {
	const why = "this node is no longer the leader"
	if r.failover != nil {
		r.endFailover(why)
	}
	r.takeover, r.up.stopped, r.up.err = takeover{}, false, nil
	r.up.disconnect()
	r.down.reset(why, true)
	r.up.showRole()
}

// endUnit is called when the running unit can no longer roll back.
func (r *replicator) endUnit() {
	if r.down.backlog != nil {
		r.down.capture()
	}
	if r.up.changed {
		r.up.showRole()
	}
}

// endTurn passes on what has become durable.
func (r *replicator) endTurn() {
	if u := &r.up; u.marks.Advance(r.gate.durable) && u.session != nil {
		u.session.Ack(u.marks.Durable, r.gate.enabled && r.config.AppendFsync == "always")
	}
	if len(r.down.all) > 0 || r.down.backlog != nil {
		r.down.send()
	}
}

// ready reports whether step has input from the primary to apply.
func (r *replicator) ready() bool { return r.up.ready() && !r.freezer.active() }

// polls reports whether there is work for which no event wakes the loop.
func (r *replicator) polls() bool { return r.down.behind || r.failover != nil }

// close must precede closing the store.
func (r *replicator) close() {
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

// refusal returns why a replica cannot serve a command, or nil.
func (r *replicator) refusal(spec *command.Spec, queued command.Flags) error {
	needsData := spec.Flags&command.Stale == 0 && spec.Group != command.GroupConnection && spec.Group != command.GroupCluster ||
		spec.Group == command.GroupScripting || spec.Name == "exec" && queued&command.ReadOnly != 0
	switch {
	case !needsData:
	case r.loading():
		return command.ErrLoading
	case !r.config.Replication.ServeStale && r.member.leads && !r.up.streaming:
		return errMasterDown
	}
	return nil
}

// goodReplicas is what min-replicas-to-write compares with. A replica refuses writes with READONLY instead.
func (r *replicator) goodReplicas() int {
	switch {
	case r.ks.Linked():
		return r.config.MinReplicas
	case r.member.inCluster():
		return r.member.goodReplicas()
	}
	return r.down.count(0, r.config.MinReplicasLag)
}

// loading reports whether a full sync has left the data incomplete.
func (e *replEnv) loading() bool { return e.ks.Link().Stage == engine.LinkLoading }

func (r *replicator) commands() []command.Spec {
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
		{Name: "replconf", Arity: -1, Since: "3.0.0", Do: replconf,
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
func (r *replicator) replicaof(x *command.Ctx) error {
	discard := x.Is(1, "discard") && x.Is(2, "sync")
	addr, err := config.PrimaryAddr([]string{string(x.Args[1]), string(x.Args[2])})
	switch link := r.ks.Link(); {
	case err != nil && !discard:
		return command.Error("ERR " + err.Error())
	case !r.member.leads:
		return errReplFollower
	case r.failover != nil || r.takeover.from != nil:
		return command.Error("ERR REPLICAOF not allowed while failing over.")
	case discard && !r.loading():
		return command.Error("ERR there is no incomplete full sync to discard")
	case addr == "" && r.loading() && !discard:
		return command.Error("ERR the full sync is incomplete: wait for it, or delete all keys with REPLICAOF DISCARD SYNC")
	case addr == "" && link.Primary == "": // it never was a replica
	case addr == "" && !r.ks.Linked():
		r.ks.SetLink(link) // the reply waits for another client's promotion to commit
	case r.ks.Linked() && addr == link.Primary && !r.up.stopped:
		r.ks.SetLink(link)
		x.Reply.Status("OK Already connected to specified master")
		return nil
	case r.ks.HasSuspended(): // a preempted script must end in the role in which it began
		panic(engine.Conflict{})
	case addr == "":
		if discard {
			r.ks.FlushAll()
		}
		r.up.promote()
	default:
		if err := r.up.follow(addr); err != nil {
			return err
		}
		r.down.reset("this server is now a replica", false)
	}
	x.Reply.Status("OK")
	return nil
}
