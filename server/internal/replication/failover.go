package replication

import (
	"math"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/redisrepl"
)

// In a failover the primary pauses writes, waits for the replica, becomes a replica itself and sends PSYNC FAILOVER.
// Whichever message is lost, at most one side accepts writes. If neither does, `evald migrate` completes the promotion.

// takeover is a failover to this server. A Redis that misses the reply +CONTINUE becomes a primary again. So this server
// stays read-only until the old primary has acknowledged the new stream.
type takeover struct {
	from     *Replica // nil: none is in progress
	deadline int64    // uptime
}

// failoverTimeout is how long, in ms, the other side may take to confirm a failover.
const failoverTimeout = 5000

func (r *Replicator) beginTakeover(x *command.Ctx, id string, offset int64) error {
	switch link := r.KS.Link(); {
	case !r.KS.Linked():
		return command.Error("ERR PSYNC FAILOVER can't be sent to a master.")
	case id == "" || id != link.ID:
		return command.Error("ERR PSYNC FAILOVER replid must match my replid.")
	case offset > link.Offset || offset < 0: // it is lower if it leaves out a final GETACK
		return command.Error("ERR PSYNC FAILOVER would lose writes: this replica is behind")
	}
	r.up.disconnect()
	r.down.reset("a failover begins", false)
	r.down.start(offset)
	r.down.carryRecords(r.replicaOf(x))
	r.down.resume(x, offset)
	r.down.askAcks()
	r.takeover = takeover{r.replicaOf(x), r.Clock.Uptime + failoverTimeout}
	return nil
}

func (r *Replicator) stepTakeover() {
	switch p := r.takeover.from; {
	case p == nil:
		return
	case p.acked >= 0:
		r.Unit(r.up.promote)
	case p.c.Closed() || r.Clock.Uptime > r.takeover.deadline:
		r.Log.Warn("The primary did not confirm its failover, so this server stays a replica", "primary", p.addr())
	default:
		return
	}
	r.takeover = takeover{}
}

// failover is a failover from this server.
type failover struct {
	to       string // "": any replica
	deadline int64  // uptime
	resume   func() // ends the pause of writes
	asked    int64  // offset after the last GETACK, or -1
	needed   int64  // offset before it, which is what Redis acknowledges

	demoted bool
	turn    uint64             // that stores the demotion
	session *redisrepl.Session // that sends PSYNC FAILOVER, once the demotion is durable
}

func (f *failover) committing() bool { return f != nil && f.session == nil }

func (f *failover) state() string {
	switch {
	case f == nil:
		return "no-failover"
	case f.demoted:
		return "failover-in-progress"
	}
	return "waiting-for-sync"
}

// candidate returns a replica that may take over and has acknowledged offset, or nil.
func (f *failover) candidate(all []*Replica, offset int64) *Replica {
	i := slices.IndexFunc(all, func(p *Replica) bool {
		return p.stage == online && p.port != 0 && p.acked >= offset && (f.to == "" || f.to == p.addr())
	})
	if i < 0 {
		return nil
	}
	return all[i]
}

// FAILOVER [TO host port] [ABORT] [TIMEOUT milliseconds]
func (r *Replicator) failoverCmd(x *command.Ctx) error {
	if len(x.Args) == 2 && x.Is(1, "abort") {
		return r.abortFailover(x)
	}
	f, err := parseFailover(x, r.Clock.Uptime)
	switch {
	case err != nil:
		return err
	case r.failover != nil:
		return command.Error("ERR FAILOVER already in progress.")
	case r.Env.ReadOnlyReplica:
		return command.Error("ERR FAILOVER is not valid when server is a replica.")
	case r.down.backlog == nil || len(r.down.all) == 0:
		return command.Error("ERR FAILOVER requires connected replicas.")
	case f.candidate(r.down.all, -1) == nil:
		return command.Error("ERR FAILOVER target HOST and PORT is not a replica.")
	}
	r.failover, f.resume = f, r.PauseWrites()
	r.Log.Info("Failover: pausing writes until a replica has caught up", "to", f.to)
	x.Reply.Status("OK")
	return nil
}

func parseFailover(x *command.Ctx, now int64) (f *failover, err error) {
	f = &failover{deadline: math.MaxInt64, asked: -1}
	for i := 1; i < len(x.Args); i++ {
		switch {
		case x.Is(i, "to") && i+2 < len(x.Args):
			if f.to, _ = config.PrimaryAddr([]string{string(x.Args[i+1]), string(x.Args[i+2])}); f.to == "" {
				return nil, command.Error("ERR FAILOVER TO needs a host and a port")
			}
			i += 2
		case x.Is(i, "timeout") && i+1 < len(x.Args):
			i++
			ms, ok := command.ParseInt(x.Args[i])
			if !ok || ms <= 0 {
				return nil, command.Error("ERR FAILOVER timeout must be greater than 0")
			}
			f.deadline = now + min(ms, math.MaxInt32)
		case x.Is(i, "force"):
			return nil, command.Error("ERR FAILOVER FORCE is not supported: it can lose acknowledged writes")
		default:
			return nil, command.ErrSyntax
		}
	}
	return f, nil
}

func (r *Replicator) abortFailover(x *command.Ctx) error {
	switch {
	case r.failover == nil:
		return command.Error("ERR No failover in progress.")
	case r.failover.demoted:
		return command.Error("ERR too late to abort: the replica may already accept writes")
	}
	r.endFailover("FAILOVER ABORT")
	x.Reply.Status("OK")
	return nil
}

func (r *Replicator) stepFailover() {
	switch f := r.failover; {
	case f == nil:
	case !f.demoted:
		r.awaitReplica(f)
	case f.session == nil:
		// The demotion must be on disk whatever appendfsync says, or a restart would make this server a second primary.
		if r.Synced(f.turn) {
			r.up.connect(true)
			f.session, f.deadline = r.up.session, r.Clock.Uptime+failoverTimeout
		}
	case r.up.streaming:
		r.endFailover(nil)
	case r.up.session != f.session || r.Clock.Uptime > f.deadline:
		var why any = "timeout"
		if r.up.err != nil {
			why = r.up.err
		}
		if f.session.Withdraw() {
			r.Unit(r.up.promote)
		}
		r.up.disconnect()
		r.endFailover(why)
	}
}

// awaitReplica demotes this server once a replica has the whole stream. It does not rely on the pause, which CLIENT UNPAUSE
// can end.
func (r *Replicator) awaitReplica(f *failover) {
	b := r.down.backlog
	if b == nil || r.Clock.Uptime > f.deadline {
		r.endFailover("no replica caught up in time")
		return
	}
	if b.End != f.asked {
		f.needed = b.End
		r.down.askAcks()
		f.asked = b.End
	}
	p := f.candidate(r.down.all, f.needed)
	if p == nil {
		return
	}
	r.Unit(func() {
		r.up.follow(p.addr())
		link := r.KS.Link()
		link.ID, link.Offset = b.ID, f.needed
		r.KS.SetLink(link)
	})
	f.demoted, f.turn = r.KS.Linked(), r.NewestTurn()
}

// endFailover resumes the paused clients. failure is nil after a success.
func (r *Replicator) endFailover(failure any) {
	resume := r.failover.resume
	r.failover = nil
	resume()
	switch {
	case failure == nil:
		r.Log.Info("Failover complete", "primary", r.KS.Link().Primary)
	case r.KS.Linked():
		r.Log.Error("Failover unconfirmed, so this server stays a replica. Check the role of the other side", "why", failure)
	default:
		r.Log.Warn("Failover aborted", "why", failure)
	}
}
