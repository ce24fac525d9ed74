package peer

// A remote is another process, known by its ID, with the channels to it.
//
// Each class of traffic has a TCP connection of its own, because streams on one connection would still wait for each other's bytes in
// the send buffer, and for each other's lost packets. A node dials only the classes that are missing. So it is enough that one of two nodes
// can resolve the other's name.
//
// A watchdog resets all channels when the process is silent. Their users then see an error instead of waiting for TCP's retransmission
// backoff, and nothing outdated arrives later. It also resets a single channel that is silent while others work.
//
// Any goroutine may use a remote.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/redial"
)

type class int

const (
	classControl class = iota // heartbeats, votes and lease rounds
	classLog                  // Raft appends and their responses
	classStreams              // proxied clients and published messages; between shards everything but slot moves
	classBulk                 // snapshots; between shards slot moves
	classCount
)

func (c class) String() string { return [...]string{"control", "log", "streams", "bulk"}[c] }

const (
	watchEvery = heartbeatEvery / 2
	// stallFactor is how much longer one channel may be silent than all together. A busy one loses more packets in a row.
	stallFactor = 3
	// dialGap spaces the attempts of one class, however many callers ask.
	dialGap = 10 * time.Millisecond
)

type remote struct {
	t     *Transport
	id    uint64
	shard bool // the process is reached as a shard, whichever Raft group it is in
	born  time.Time
	ctx   context.Context
	end   context.CancelFunc

	member  bool      // Members has named it. Guarded by Transport.mu
	senders [2]sender // of classControl and classLog

	mu       sync.Mutex
	node     cluster.Node
	channels []*channel // oldest first; of each class at most one dialled and one accepted
	attempts [classCount]*attempt
	changed  chan struct{} // closed and replaced when channels changes
	used     time.Time     // when it last had a stream, or was asked for one
}

// An attempt is one dial. Its other fields are set before done is closed.
type attempt struct {
	done  chan struct{}
	err   error
	ended time.Time
}

// newRemote starts a remote. t.mu is held.
func (t *Transport) newRemote(n cluster.Node, shard bool) *remote {
	r := &remote{t: t, id: n.ID, shard: shard, born: time.Now(), node: n, changed: make(chan struct{}), used: time.Now()}
	r.ctx, r.end = context.WithCancel(t.ctx)
	for c := range r.senders {
		r.senders[c] = sender{remote: r, class: class(c), wake: make(chan struct{}, 1)}
	}
	if t.ctx.Err() != nil {
		return r
	}
	t.running.Go(r.watch)
	if !shard {
		t.running.Go(r.senders[classControl].run)
		t.running.Go(r.senders[classLog].run)
		for c := range classCount {
			t.running.Go(func() { r.keep(c) })
		}
	}
	return r
}

func (r *remote) address() cluster.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.node
}

func (r *remote) name() string { return new(r.address()).FullAddr() }

// channel returns the newest channel of a class, or nil. The second result is closed when that may have changed.
func (r *remote) channel(c class) (*channel, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest(c), r.changed
}

func (r *remote) newest(c class) *channel {
	for _, ch := range slices.Backward(r.channels) {
		if ch.class == c {
			return ch
		}
	}
	return nil
}

// connect returns a channel of a class. If there is none, it waits for one dial, which all callers share and which outlives ctx.
func (r *remote) connect(ctx context.Context, c class) (*channel, error) {
	for a := (*attempt)(nil); ; {
		r.mu.Lock()
		ch, changed := r.newest(c), r.changed
		if r.used = time.Now(); ch == nil && a == nil {
			a = r.attempt(c)
		}
		r.mu.Unlock()
		if ch != nil {
			return ch, nil
		}
		select {
		case <-changed:
		case <-a.done:
			if a.err != nil {
				return nil, a.err
			}
			a = nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// attempt returns the dial that is in flight or has just failed, or else starts one. r.mu is held.
func (r *remote) attempt(c class) *attempt {
	if a := r.attempts[c]; a != nil && (a.ended.IsZero() || a.err != nil && time.Since(a.ended) < dialGap) {
		return a
	}
	a, n := &attempt{done: make(chan struct{})}, r.node
	r.attempts[c] = a
	go func() {
		err := r.dial(n, c)
		r.mu.Lock()
		defer r.mu.Unlock()
		a.err, a.ended = err, time.Now()
		close(a.done)
	}()
	return a
}

// keep keeps a channel of a class open to a node of this Raft group.
func (r *remote) keep(c class) {
	for retry := redial.Backoff(0); r.ctx.Err() == nil; {
		if !r.awaitGap(c) {
			return
		}
		_, err := r.connect(r.ctx, c)
		if err == nil {
			retry = 0
		} else if r.ctx.Err() == nil {
			r.failed(c, err)
		}
		retry.Wait(r.ctx)
	}
}

// awaitGap returns true when this node should dial a class. Only the control channel probes a node that is down. The node that has
// dialled it gets a head start for the others, so that they are not dialled twice.
func (r *remote) awaitGap(c class) bool {
	for late := (<-chan time.Time)(nil); ; {
		r.mu.Lock()
		own, control, changed := r.newest(c), r.newest(classControl), r.changed
		first := slices.ContainsFunc(r.channels, func(ch *channel) bool { return ch.class == classControl && ch.dialled })
		r.mu.Unlock()
		switch {
		case own == nil && (c == classControl || first):
			return true
		case own != nil || control == nil:
			late = nil
		case late == nil:
			late = time.After(heartbeatEvery + 8*time.Duration(control.roundTrip.Load()))
		}
		select {
		case <-changed:
		case <-late:
			return true
		case <-r.ctx.Done():
			return false
		}
	}
}

// failed drops the messages that have waited for a dial.
func (r *remote) failed(c class, err error) {
	if ch, _ := r.channel(c); ch != nil { // the other node has dialled meanwhile
		return
	}
	if c == classControl {
		r.senders[classControl].drop()
		r.t.log.printf("no connection to %s: %v", r.name(), cause(err))
	}
	if log, _ := r.channel(classLog); log == nil && c <= classLog {
		r.senders[classLog].drop()
	}
	r.t.forgetStranger(r)
}

// admits returns an error if a process that says that it is this one must be refused: another is connected under the same ID.
func (r *remote) admits(boot string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.channels, func(ch *channel) bool { return ch.boot != boot && ch.silence() < 2*heartbeatEvery }) {
		return refusedf("another process with the identity of %s is connected: if one data directory is a copy of the other, empty it",
			r.node.Addr())
	}
	return nil
}

// add starts a channel on a connection whose hellos have been exchanged. It replaces the channels that the other node has given up.
func (r *remote) add(c *secured, class class, dialled bool, boot string) {
	t := r.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.ctx.Err() != nil || !c.disown() {
		c.Abort()
		return
	}
	ch := newChannel(c, class, dialled, boot, t.started)
	if class >= classStreams {
		ch.multiplex(&t.log)
	}
	r.change(func() {
		for _, old := range r.channels {
			if old.boot != boot || old.class == class && old.dialled == dialled {
				old.abort()
			}
		}
		r.channels = append(r.channels, ch)
	})
	t.running.Go(func() { ch.flushLoop(r.ctx) })
	t.running.Go(func() { r.serve(ch) })
}

// change runs f, which changes the channels, and tells their users.
func (r *remote) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	for c := range r.senders {
		r.senders[c].use(r.newest(class(c)))
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// serve reads a channel until it ends.
func (r *remote) serve(ch *channel) {
	if ch.mux == nil {
		r.t.receive(ch, r.id)
	} else {
		ch.mux.serve(func(s *stream) { r.t.running.Go(func() { r.t.serveStream(r, s) }) })
	}
	ch.abort()
	r.change(func() { r.channels = slices.DeleteFunc(r.channels, func(other *channel) bool { return other == ch }) })
	if ch.class == classLog {
		r.senders[classLog].lost()
	}
}

// roundTrip returns the shortest of the channels, or 0 if none is known.
func (r *remote) roundTrip() (least time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ch := range r.channels {
		if d := time.Duration(ch.roundTrip.Load()); d != 0 && (least == 0 || d < least) {
			least = d
		}
	}
	return least
}

// watch is the watchdog. It also tells the replica that the node is alive, and ends a remote of another shard that is not used.
func (r *remote) watch() {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	for last := time.Now(); ; {
		select {
		case <-ticker.C:
		case <-r.ctx.Done():
			return
		}
		r.mu.Lock()
		channels := slices.Clone(r.channels)
		if slices.ContainsFunc(channels, func(ch *channel) bool { return ch.mux != nil && ch.mux.count() > 0 }) {
			r.used = time.Now()
		}
		r.mu.Unlock()
		if r.shard {
			r.t.forgetIdle(r)
		}
		now := time.Now()
		if len(channels) > 0 {
			if silence := r.check(channels); silence <= time.Since(last) && !r.shard {
				r.t.heard(r.id, silence, r.roundTrip())
			}
		}
		last = now
	}
}

// check resets the channels that have been silent for too long, and returns for how long all have been.
func (r *remote) check(channels []*channel) time.Duration {
	silence := channels[0].silence()
	for _, ch := range channels {
		silence = min(silence, ch.silence())
	}
	// A packet that is lost three times in a row arrives after seven retransmission timeouts.
	limit := max(silenceTime, time.Duration(r.t.electionTimeout.Load())) + 8*r.roundTrip()
	for _, ch := range channels {
		switch {
		case silence > limit:
			r.t.log.printf("%s has been silent for %v: closing the connections to it", r.name(), limit.Truncate(100*time.Millisecond))
			ch.abort()
		case ch.silence() > stallFactor*limit:
			r.t.log.printf("the %s connection with %s makes no progress, although others do: resetting it", ch.class, r.name())
			r.t.stalls.Add(1)
			ch.abort()
		}
	}
	return silence
}

// dial opens a channel.
func (r *remote) dial(n cluster.Node, c class) error {
	t := r.t
	return t.reach(r.ctx, r.ctx, n, func(conn *secured) error {
		theirs, err := t.introduce(conn, hello{Want: wantChannel, Class: c, Shard: r.shard, To: r.id})
		switch {
		case theirs.ID == 0 || theirs.ID == r.id:
		case theirs.Addr() != n.Addr():
			return misdirected(n, conn, theirs)
		case r.shard:
			return errReplaced
		}
		if err == nil {
			err = r.admits(theirs.Boot)
		}
		if err == nil {
			r.add(conn, c, true, theirs.Boot)
		}
		return err
	})
}

// errReplaced says that another process has the name of the one that was dialled.
var errReplaced = errors.New("another node has this address now")

func misdirected(n cluster.Node, c *secured, theirs hello) error {
	return fmt.Errorf("%s leads to %v, which is the node %s", n.Host, c.RemoteAddr(), theirs.Addr())
}
