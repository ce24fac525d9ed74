package server

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/cluster"
)

// A follower relays the connections of clients that know no cluster: from the first command on that only the leader can
// run, everything that the client sends goes to the leader, and everything that the leader replies to the client. Two
// goroutines copy the bytes, so a relay never holds up the loop, and has two small buffers and nothing else. When either
// end closes, the leader goes silent or another one is elected, the relay ends: the client connects again, as after the restart of a
// single server.
//
// The leader takes the client for who it is here: see introduction.

const (
	relayBuffer = 8 << 10 // bytes, one for each direction
	relayDial   = 5 * time.Second
	relayRetry  = 20 * time.Millisecond
	// relayDelay is how long the commands of a client that has closed its connection may still take to reach the leader. A client that has
	// given up may write newer values through another node, which they must not overwrite.
	relayDelay = 200 * time.Millisecond
)

// relays are the connections that this follower relays.
type relays struct {
	mu   sync.Mutex
	open map[*relay]struct{}
}

// relay is one of them.
type relay struct {
	client, leader net.Conn
	node           uint64 // the leader
	closed         bool
}

// relay hands c over to a relay. args is the command that the leader must run first. Only the loop calls it.
func (s *Server) relay(c *conn, args [][]byte) error {
	switch {
	case s.member.leader() == nil || s.member.view.Leader == s.member.view.Self:
		return errPark
	case c.internal != nil, c.stream != nil && c.flags&relayed == 0:
		return s.router.moved(c, 0) // there is no socket to hand over
	case !c.portable():
		s.clients.close(c) // what it has begun here cannot go on elsewhere
		return nil
	}
	client, err := takeSocket(c.fd)
	if err != nil {
		s.opts.Log.Warn("proxy a client to the leader", "error", err)
		s.clients.close(c)
		return nil
	}
	if c.secure != nil {
		client, c.secure = c.secure.release(client), nil
	}
	input := appendCall(appendCall(nil, introduction(c)...), args...)
	input = append(input, c.in.Rest()...)
	output := bytes.Clone(c.out.Buf[c.sent:])
	r := &relay{client: client}
	s.member.relays.add(r)
	store := s.member.store
	go func() {
		defer s.member.relays.end(r)
		if _, err := client.Write(output); err != nil {
			return
		}
		began, stop := time.Now(), r.readAhead(input)
		connected := s.connectRelay(store, r)
		if input, left := stop(); connected && (!left || time.Since(began) < relayDelay) {
			r.copy(input)
		}
	}()
	s.clients.close(c)
	return nil
}

// takeSocket returns a connection of its own for the socket fd.
func takeSocket(fd int) (net.Conn, error) {
	own, err := unix.Dup(fd)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(own), "client")
	defer f.Close()
	return net.FileConn(f)
}

// portable reports whether the connection can go on at another node: nothing that it has begun is left here, and
// nothing is held back.
func (c *conn) portable() bool {
	const begun = inMulti | dirtyCAS | dirtyExec | monitoring | replyOff | replySkip | replySkipNext | wantWrite
	return c.stream == nil && c.secure.unsent() == 0 && c.flags&begun == 0 && c.subs.count() == 0 &&
		len(c.watched) == 0 && c.tracking == nil && len(c.holds) == 0 && c.triggers == 0
}

func (l *relays) add(r *relay) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[*relay]struct{}{}
	}
	l.open[r] = struct{}{}
}

func (l *relays) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open)
}

// connectRelay connects r to the node that leads. It tries again for a while: the lead may just be changing.
func (s *Server) connectRelay(store ClusterStore, r *relay) bool {
	for start := time.Now(); time.Since(start) < relayDial; time.Sleep(relayRetry) {
		view := store.View()
		if view.Leader == 0 {
			continue
		}
		nc, err := s.dialNode(store, view)
		if err != nil {
			continue
		}
		l := &s.member.relays
		l.mu.Lock()
		defer l.mu.Unlock()
		r.leader, r.node = nc, view.Leader
		return !r.closed
	}
	return false
}

// dialNode connects to the server of the node that leads, which may be this one by now.
func (s *Server) dialNode(store ClusterStore, view *cluster.View) (net.Conn, error) {
	if view.Leader != view.Self {
		return store.Dial(view.Leader)
	}
	near, far := net.Pipe()
	s.acceptNode(far)
	return near, nil
}

// end closes both ends.
func (l *relays) end(r *relay) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, r)
	r.close()
}

func (r *relay) close() {
	r.closed = true
	r.client.Close()
	if r.leader != nil {
		abort(r.leader)
	}
}

// abortable is a connection of package peer.
type abortable interface {
	CloseWrite() error
	// Abort closes it, and discards what the other node has not received.
	Abort()
}

func abort(nc net.Conn) {
	if c, ok := nc.(abortable); ok {
		c.Abort()
	} else {
		nc.Close()
	}
}

// readAhead appends what the client sends to input, until stop is called. That is how a relay notices that its client has left while it
// connects to the leader.
func (r *relay) readAhead(input []byte) (stop func() (all []byte, left bool)) {
	const most = 1 << 20
	all, left := bytes.NewBuffer(input), make(chan bool)
	go func() {
		n, err := all.ReadFrom(io.LimitReader(r.client, most))
		left <- n < most && !errors.Is(err, os.ErrDeadlineExceeded)
	}()
	return func() ([]byte, bool) {
		r.client.SetReadDeadline(time.Unix(1, 0))
		defer r.client.SetReadDeadline(time.Time{})
		gone := <-left
		return all.Bytes(), gone
	}
}

// relayGrace is how long a relay to a node that has lost the lead may go on: the replies that are under way must arrive, or
// the client would do again what is done. A node that is alive closes its end itself.
const relayGrace = 200 * time.Millisecond

// endOthers ends the relays to any node but this one.
func (l *relays) endOthers(leader uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.open {
		if r.leader != nil && r.node != leader {
			time.AfterFunc(relayGrace, func() { l.end(r) })
		}
	}
}

// endAll ends every relay.
func (l *relays) endAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.open {
		r.close()
	}
}

// copy copies bytes in both directions until one of the ends closes.
func (r *relay) copy(input []byte) {
	if _, err := r.leader.Write(input); err != nil {
		return
	}
	replies := make(chan struct{})
	go func() {
		defer close(replies)
		copyBytes(r.client, r.leader)
		r.client.Close()
	}()
	toLeader := &timedWriter{r.leader, time.Now()}
	copyBytes(toLeader, r.client)
	if c, ok := r.leader.(abortable); ok && c.CloseWrite() == nil { // at once, or the leader might pop an element for this client
		select {
		case <-replies:
		case <-time.After(time.Until(toLeader.last.Add(relayDelay))):
		}
	}
	abort(r.leader)
	<-replies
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
func copyBytes(to io.Writer, from io.Reader) {
	io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relayBuffer))
}
