package server

import (
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/replication"
)

// replicaAcks implements WAIT and WAITAOF: clients wait until enough followers have their writes.
type replicaAcks struct {
	ks      *engine.Keyspace
	member  *member
	commits *commits
	waits   *waits
	gate    *gate
	repl    *replication.Replicator
	durable bool // the server has a store

	waiters []*waiter
}

// waiter is a client in WAIT or WAITAOF.
type waiter struct {
	w     *wait
	turn  uint64     // the newest when the command came
	index uint64     // log entry that has all turns up to that one, 0: not known yet
	want  int        // replicas
	local bool       // this node's disk, too
	redis func() int // counts Redis replicas instead, on a single server
}

// wait replies by reply when enough nodes have all turns so far, or ms have passed.
func (ra *replicaAcks) wait(x *command.Ctx, t *waiter, ms int64, reply func(r command.Reply, replicas int, local bool)) {
	if ra.member.modeOf(x.Client) == modeStandalone { // it has no replicas
		count := reply
		t.want, reply = 0, func(r command.Reply, _ int, local bool) { count(r, 0, local) }
	}
	t.turn = ra.commits.newest
	if ra.ks.TurnTouched() {
		t.turn = ra.ks.Turn()
	}
	replicas, local := t.copies(ra.member)
	if replicas >= t.want && (local || !t.local) || x.Mode != command.FromClient {
		reply(x.Reply, replicas, local)
		return
	}
	c := x.Client.(*conn)
	finish := func(r command.Reply) {
		replicas, local := t.copies(ra.member)
		reply(r, replicas, local)
	}
	c.Block(x, command.Block{Wait: ms, Timeout: finish})
	t.w = c.wait.block
	ra.waiters = append(ra.waiters, t)
}

// serve replies to the clients in WAIT and WAITAOF for whom enough nodes have answered.
func (ra *replicaAcks) serve() {
	kept := ra.waiters[:0]
	for _, t := range ra.waiters {
		if t.w.c.wait.block != t.w {
			continue // gone, or its time is over
		}
		if replicas, local := t.copies(ra.member); replicas >= t.want && (local || !t.local) {
			ra.waits.timeOut(t.w)
		} else {
			kept = append(kept, t)
		}
	}
	clear(ra.waiters[len(kept):])
	ra.waiters = kept
}

// waitCmd replies how many replicas have all writes so far. A cluster counts only its followers.
// WAIT numreplicas timeout
func (ra *replicaAcks) waitCmd(x *command.Ctx) error {
	if ra.member.store != nil && !ra.member.leads {
		return errWaitReplica
	}
	n, err := x.Int(1)
	if err != nil {
		return err
	}
	if err := checkTimeout(x, 2); err != nil {
		return err
	}
	t := &waiter{want: int(n)}
	if ra.member.store == nil {
		if !ra.repl.Streams() || ra.ks.Linked() {
			x.Reply.Int(0)
			return nil
		}
		t.redis = ra.repl.AwaitAll(false)
	}
	ms, _ := command.ParseInt(x.Args[2])
	ra.wait(x, t, ms, func(r command.Reply, replicas int, _ bool) { r.Int(int64(replicas)) })
	return nil
}

// waitaof counts this server's disk if numlocal asks for it, and the disks of replicas. Without a cluster SawAll holds the
// reply back until all writes are on this server's disk.
// WAITAOF numlocal numreplicas timeout
func (ra *replicaAcks) waitaof(x *command.Ctx) error {
	local, err := x.Int(1)
	if err != nil {
		return err
	}
	if local < 0 || local > 1 {
		return command.Error("ERR value is out of range, value must between 0 and 1")
	}
	n, ok := command.ParseInt(x.Args[2])
	if !ok || n < 0 {
		return command.ErrPositive
	}
	if err := checkTimeout(x, 3); err != nil {
		return err
	}
	if local > 0 && !ra.durable {
		return command.Error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
	}
	ms, _ := command.ParseInt(x.Args[3])
	if ra.member.store == nil {
		ra.waitaofSingle(x, int(n), local > 0, ms)
		return nil
	}
	if !ra.member.leads {
		return command.Error(strings.Replace(string(errWaitReplica), "WAIT", "WAITAOF", 1))
	}
	ra.wait(x, &waiter{want: int(n), local: local > 0}, ms, replyWaitaof)
	return nil
}

// waitaofSingle counts the replicas by REPLICAOF that report their fsync, as Redis does since 7.2 with appendonly.
func (ra *replicaAcks) waitaofSingle(x *command.Ctx, want int, local bool, ms int64) {
	x.KS.SawAll()
	if !ra.repl.Streams() || ra.ks.Linked() {
		replyWaitaof(x.Reply, 0, local)
		return
	}
	t := &waiter{want: want, redis: ra.repl.AwaitAll(true)}
	ra.wait(x, t, ms, func(r command.Reply, replicas int, _ bool) {
		replyWaitaof(r, replicas, local && (t.w == nil || ra.gate.durable >= t.turn))
	})
}

func checkTimeout(x *command.Ctx, i int) error {
	n, ok := command.ParseInt(x.Args[i])
	if !ok {
		return command.Error("ERR timeout is not an integer or out of range")
	}
	if n < 0 {
		return command.Error("ERR timeout is negative")
	}
	return nil
}
