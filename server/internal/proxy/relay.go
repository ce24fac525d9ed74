// Package proxy passes the connections of a follower's clients on to the leader.
//
// From a client's first command that only the leader can run, a relay copies all its bytes there, and all replies back. It does not parse
// them, and it has its own goroutines, so it never holds up the follower's loop.
//
// A leader that steps down hands each client back: it returns the client's state and the input that it has not executed. The relay
// takes these to the next leader, so no command runs twice. If the leader fails instead, or the client has state that cannot move, the
// relay closes the client, as the restart of a single server would.
package proxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/redial"
)

const (
	relayBuffer = 8 << 10 // bytes, one for each direction
	// relayDelay is how long the commands of a client that has closed its connection may still be sent. A client that has given up may write
	// newer values through another node, which they must not overwrite.
	relayDelay = 200 * time.Millisecond
	// maxReadAhead bounds what a relay reads while it has no leader.
	maxReadAhead = 1 << 20
)

// A Leader is what a follower knows of the leader.
type Leader struct {
	Node, Term uint64        // Node 0: there is none
	Timeout    time.Duration // for which a relay looks for one
}

// A Set has the relays of one server. T is what the server remembers of each client. Any goroutine may use it.
type Set[T any] struct {
	// Dial connects to the server of a node.
	Dial func(node uint64) (net.Conn, error)
	// CatchUp calls done when this node has applied what the leader has committed, or has given that up.
	CatchUp func(done func(ok bool))

	draining atomic.Bool
	stamp    atomic.Uint64

	mu      sync.Mutex
	open    map[*Relay[T]]struct{}
	leader  Leader
	changed chan struct{} // closed when leader changes; nil: nothing waits
}

// A Relay serves one client.
type Relay[T any] struct {
	Client T

	set            *Set[T]
	socket, client net.Conn // client is socket, or TLS on it
	out            output
	input          atomic.Int64 // bytes that a leader has handed back, until the next one has them
	ctx            context.Context
	cancel         context.CancelFunc

	// The mutex of the set guards these.
	upstream net.Conn // nil: none
	leader   Leader   // at its other end
}

// A Handover is a client as the loop gives it away.
type Handover struct {
	Socket, Conn net.Conn // Conn is Socket, or TLS on it
	Output       []byte   // replies that the client has not got yet
	Greeting     []byte   // precedes Input at every leader
	Input        []byte   // for the leader
}

// Start relays a client until either side closes.
func (s *Set[T]) Start(client T, h Handover) *Relay[T] {
	r := &Relay[T]{Client: client, set: s, socket: h.Socket, client: h.Conn}
	r.out.socket, r.out.client = h.Socket, h.Conn
	r.out.begin(h.Output)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*Relay[T]]struct{}{}
	}
	s.open[r] = struct{}{}
	go r.run(h)
	return r
}

// Len returns the number of relays. Each has one file descriptor.
func (s *Set[T]) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}

// Stamp returns the newest entry of the Raft log on which a message depends that a relay has passed to its client.
func (s *Set[T]) Stamp() uint64 { return s.stamp.Load() }

func (s *Set[T]) raiseStamp(index uint64) {
	for old := s.stamp.Load(); old < index && !s.stamp.CompareAndSwap(old, index); {
		old = s.stamp.Load()
	}
}

// All returns the relays in a new slice.
func (s *Set[T]) All() []*Relay[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*Relay[T], 0, len(s.open))
	for r := range s.open {
		all = append(all, r)
	}
	return all
}

// Holding returns the relays that hold more than least bytes.
func (s *Set[T]) Holding(least int) (list []*Relay[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.open {
		if r.held() > least {
			list = append(list, r)
		}
	}
	return list
}

// Held returns how many bytes this node holds for the client: replies that it has not taken, and commands that were handed back.
func (r *Relay[T]) Held() int {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	return r.held()
}

func (r *Relay[T]) held() int {
	n := int(r.out.held.Load() + r.input.Load())
	if c, ok := r.upstream.(interface{ Unread() int }); ok {
		n += c.Unread()
	}
	return n
}

// SetLeader says where new connections go.
func (s *Set[T]) SetLeader(l Leader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l == s.leader {
		return
	}
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
	elected := l.succeeds(s.leader)
	if s.leader = l; !elected {
		return
	}
	for r := range s.open {
		r.out.hurry(r.upstream != nil && l.succeeds(r.leader))
	}
}

// succeeds reports whether l is a leader, and not the same one as former.
func (l Leader) succeeds(former Leader) bool {
	return l.Node != 0 && (l.Node != former.Node || l.Term != former.Term)
}

// EndStragglers ends the relays that are now connected to another node than the leader, once that has sent them nothing for a while.
func (s *Set[T]) EndStragglers(after time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.open {
		if r.upstream != nil && r.leader.Node != s.leader.Node {
			r.endIfSilent(r.upstream, after)
		}
	}
}

func (r *Relay[T]) endIfSilent(upstream net.Conn, after time.Duration) {
	s, before := r.set, r.out.progress.Load()
	time.AfterFunc(after, func() {
		s.mu.Lock()
		stays := r.upstream == upstream && r.leader.Node != s.leader.Node && r.ctx.Err() == nil
		s.mu.Unlock()
		switch {
		case stays && r.out.progress.Load() == before:
			r.End()
		case stays:
			r.endIfSilent(upstream, after)
		}
	})
}

// End closes the client, and discards its commands that have not reached the leader. It does not wait.
func (r *Relay[T]) End() {
	s := r.set
	s.mu.Lock()
	delete(s.open, r)
	r.cancel()
	upstream := r.upstream
	s.mu.Unlock()
	r.socket.Close()
	if upstream != nil {
		Abort(upstream)
	}
}

func (r *Relay[T]) run(h Handover) {
	defer r.End()
	input, greeting := h.Input, h.Greeting
	for former := (Leader{}); input != nil; {
		began, stop := time.Now(), r.readAhead(input)
		upstream, leader := r.connect(former)
		all, left := stop()
		r.input.Store(int64(len(all)))
		if upstream == nil || left && time.Since(began) >= relayDelay {
			return
		}
		input = r.copy(upstream, greeting, all)
		former = leader
	}
}

// catchUp waits at a barrier. If the node lags too far, the client still gets its reply: the command has been committed.
func (r *Relay[T]) catchUp() {
	done := make(chan struct{})
	r.set.CatchUp(func(bool) { close(done) })
	select {
	case <-done:
	case <-r.ctx.Done():
	}
}

// connect returns a connection to the leader, or nil. It waits for another one than former, which has handed the client back.
// A failed Dial is no attempt on the network: the transport shares one among all callers.
func (r *Relay[T]) connect(former Leader) (net.Conn, Leader) {
	s := r.set
	for start, retry := time.Now(), redial.Backoff(0); ; {
		leader, changed := s.watch()
		pause := leader.Timeout - time.Since(start)
		if pause <= 0 {
			return nil, leader
		}
		if leader.succeeds(former) {
			if upstream, reached, err := s.DialLeader(r.ctx, leader); err == nil {
				return r.attach(upstream, reached), reached
			}
			pause = retry.Next()
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-r.ctx.Done():
			return nil, leader
		}
	}
}

// attach returns upstream, or closes it and returns nil if the relay has ended.
func (r *Relay[T]) attach(upstream net.Conn, leader Leader) net.Conn {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	if r.ctx.Err() != nil {
		Abort(upstream)
		return nil
	}
	r.upstream, r.leader = upstream, leader
	r.out.hurry(r.set.leader.succeeds(leader))
	if c, ok := upstream.(interface{ OnReset(func()) }); ok {
		c.OnReset(func() { r.lost(upstream) })
	}
	return upstream
}

// lost ends a relay whose leader has reset the connection, as for an output limit. Its goroutines may both be waiting for the client.
func (r *Relay[T]) lost(upstream net.Conn) {
	r.set.mu.Lock()
	current := r.upstream == upstream
	r.set.mu.Unlock()
	if current {
		r.End()
	}
}

// detach forgets the connection to a leader that has returned all of the client's input. That leader may now stop.
func (r *Relay[T]) detach() {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	r.upstream = nil
}

// readAhead appends what the client sends to input, until stop is called. That is how a relay notices that its client has left while it
// connects to the leader.
func (r *Relay[T]) readAhead(input []byte) (stop func() (all []byte, left bool)) {
	all, left := bytes.NewBuffer(input), make(chan bool)
	go func() {
		n, err := all.ReadFrom(io.LimitReader(r.client, maxReadAhead))
		left <- n < maxReadAhead && !errors.Is(err, os.ErrDeadlineExceeded)
	}()
	return func() ([]byte, bool) {
		r.interruptRead()
		gone := <-left
		_ = r.resumeRead() // the next read fails too
		return all.Bytes(), gone
	}
}

func (r *Relay[T]) interruptRead() { _ = r.client.SetReadDeadline(time.Unix(1, 0)) } // fails only if it is closed

// copy copies bytes in both directions, beginning with greeting and input. If the leader hands the client back, copy returns the
// input for the next one.
func (r *Relay[T]) copy(upstream net.Conn, greeting, input []byte) (next []byte) {
	leader := &Conn{Conn: upstream, onBarrier: r.catchUp, onStamp: r.set.raiseStamp}
	replies := make(chan struct{})
	go r.out.pump(leader, func(err error) {
		defer close(replies)
		if err != ErrHandBack {
			r.out.close()
			return
		}
		r.interruptRead()
		next = r.takeBack(leader)
	})
	toLeader := &timedWriter{Writer: leader}
	first := net.Buffers{greeting, input}
	_, err := first.WriteTo(toLeader)
	r.input.Add(-int64(len(input)))
	if err == nil {
		err = copyBytes(toLeader, r.client)
	}
	// Drain interrupts the read too.
	handedBack := errors.Is(err, os.ErrDeadlineExceeded)
	if leader.CloseWrite() == nil { // at once, or the leader might pop an element
		var late <-chan time.Time
		if !handedBack {
			late = time.After(time.Until(toLeader.last.Add(relayDelay + roundTrip(upstream))))
		}
		select {
		case <-replies:
		case <-late:
		}
	}
	Abort(upstream)
	if !handedBack {
		r.socket.Close() // the other goroutine may be waiting for the client
	}
	if <-replies; !handedBack || r.resumeRead() != nil {
		return nil
	}
	return next
}

// takeBack returns the input that a leader hands back, or nil if that is incomplete.
func (r *Relay[T]) takeBack(leader io.Reader) []byte {
	var input bytes.Buffer
	for {
		n, err := input.ReadFrom(io.LimitReader(leader, 8*relayBuffer))
		r.input.Add(n)
		r.out.progress.Add(1)
		if err != nil {
			return nil
		}
		if n == 0 {
			r.detach()
			return input.Bytes()
		}
	}
}

// A timedWriter knows when its last write has ended.
type timedWriter struct {
	io.Writer
	last time.Time
}

func (w *timedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.last = time.Now()
	return n, err
}

// copyBytes hides the methods by which io.Copy would use a pipe of the system: it takes two file descriptors.
func copyBytes(to io.Writer, from io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relayBuffer))
	return err
}

// The connections of package peer have further methods.

// Abort closes a connection, and discards what the other node has not read.
func Abort(nc net.Conn) {
	if c, ok := nc.(interface{ Abort() }); ok {
		c.Abort()
	} else {
		nc.Close()
	}
}

func roundTrip(nc net.Conn) time.Duration {
	if c, ok := nc.(interface{ RoundTrip() time.Duration }); ok {
		return c.RoundTrip()
	}
	return 0
}
