package server

// A client waits for at most one thing. Meanwhile none of its later commands runs. The subsystem that ends a wait keeps an index of its
// clients, and skips those whose reason has changed.

import "unsafe"

// A waitReason says what a client's command waits for.
type waitReason uint8

const (
	notWaiting waitReason = iota

	// The command has run, and is blocked (block.go).
	forKey  // or for replicas, or for the end of a scan
	forTask // another goroutine or node makes its reply, or the client waits to move (cluster_subscribers.go)

	// The command is postponed. continueClient runs it from its start, and may do so early: it then waits again.
	forPause      // CLIENT PAUSE or a leadership transfer (pause.go)
	forCheckpoint // writes are frozen (slowdisk.go)
	forLeader     // there is none, or the slot is moving (cluster_redirect.go)
	forReadIndex  // a follower asks how far the log is committed (cluster_reads.go)
	forStandIns   // a follower asks about its proxied clients (cluster_local.go)
	forOwnCommit  // the client's earlier writes (cluster_flow.go)
	forBacklog    // the followers are behind (cluster_flow.go)
	forIndexes    // search indexes must show whether a write fits (index_wait.go)
	forValue      // a module's value must be woken or converted (value_wait.go)
	forStream     // a link's item, for the log or an earlier stream (cluster_stream.go)
	forScript     // a preempted one has its keys (sched_preempt.go)
	forBatch      // it cannot be preempted until the open commit batch is submitted
	forTurn       // only for the scheduler

	waitReasons
)

// A waitRule says what each ending does to a waiting command. The idle timeout ends no wait.
type waitRule struct {
	survivesClose    bool // it still runs after a close or a half close. Otherwise it could take an element, or run after its retry
	keepsHalfClosed  bool // halfClosedTimeout does not apply, because the wait has its own bound
	delaysShutdown   bool // within shutdown-timeout, because it may have taken effect. Otherwise it runs in the last turn, or never
	survivesStepDown bool // it continues on this node. Otherwise it starts again at the next leader
}

var waitRules = [waitReasons]waitRule{
	forKey:        {},
	forTask:       {survivesClose: true, delaysShutdown: true, survivesStepDown: true},
	forPause:      {},
	forCheckpoint: {survivesClose: true},
	forLeader:     {},
	forReadIndex:  {survivesClose: true},
	forStandIns:   {survivesClose: true},
	forOwnCommit:  {survivesClose: true},
	forBacklog:    {survivesClose: true},
	forIndexes:    {survivesClose: true},
	forValue:      {survivesClose: true},
	forStream:     {survivesClose: true, survivesStepDown: true},
	forScript:     {survivesClose: true, keepsHalfClosed: true},
	forBatch:      {survivesClose: true, keepsHalfClosed: true},
	forTurn:       {survivesClose: true, keepsHalfClosed: true},
}

// waitState is the command that a client has sent and that cannot finish now.
type waitState struct {
	reason   waitReason
	passed   waitReason // is over, so the command does not wait for it again
	slow     bool       // the command need not be tried beside a slow script
	args     [][]byte
	bytes    int   // of a postponed command
	deadline int64 // uptime at which a postponed command is refused; 0: never
	told     told
	block    *wait // of a blocked command, with its keys and timers
}

func (w *waitState) rule() waitRule { return waitRules[w.reason] }

func (w *waitState) postponed() bool { return w.reason > forTask }

// skips reports, once, whether the command has already waited for that reason.
func (w *waitState) skips(reason waitReason) bool {
	if w.passed != reason {
		return false
	}
	w.passed = notWaiting
	return true
}

// stopped reports whether no further command may be taken from the client's input.
func (c *conn) stopped() bool { return c.flags&(closeAfter|closed) != 0 || c.wait.reason != notWaiting }

// postpone keeps a command that must wait.
func (c *conn) postpone(reason waitReason, args [][]byte) {
	c.wait = waitState{reason: reason, passed: c.wait.passed, args: cloneArgs(args)}
	if r := &c.s.running; r.client == c {
		c.wait.told.arrival = r.toldBefore.arrival
	}
	for _, a := range args {
		c.wait.bytes += len(a) + int(unsafe.Sizeof(a))
	}
}

// proceed schedules the postponed command.
func (c *conn) proceed() {
	c.wait.reason = forTurn
	c.s.clients.resumeLater(c)
}

// pass is proceed for a command that must not wait for the same reason again.
func (c *conn) pass() {
	c.wait.passed = c.wait.reason
	c.proceed()
}

// dismiss closes the connection after its output, without running the command that is postponed.
func (c *conn) dismiss() {
	if c.wait.postponed() {
		c.wait = waitState{}
	}
	c.flags |= closeAfter
	c.s.clients.wrote(c)
}
