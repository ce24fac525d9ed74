package peer

// How a direct connection notices silence (direct.go).
//
// TCP needs minutes to give up on a peer that is gone. And when the network returns, it waits out its retransmission backoff, and then
// delivers bytes that are long outdated. So all connections that a node dials to one address form a session, whose id is in their hellos.
// One more connection of the session carries only heartbeats, in both directions. When they stop, both nodes reset all connections of the
// session, which also discards their unsent bytes. Their users see an error and dial again, and that begins a new session.
//
// Heartbeats have their own connection so that a slow reader cannot hold them up, and so that their cost does not grow with the number of
// connections.

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/evald/evald/cluster"
)

const (
	heartbeatEvery = 500 * time.Millisecond
	silenceTime    = 4 * heartbeatEvery // without a heartbeat, after which a session ends
	setupTime      = 2 * silenceTime    // for the heartbeat connection's handshake
	// drainTime is how long the connections of a session outlive a heartbeat connection that the other node has closed. That node may have
	// shut down, and its last replies must still be read.
	drainTime = time.Second
	// idleTime is how long a session without connections is kept for the next one.
	idleTime = 30 * time.Second
)

// sessions are those of one direction: by address the ones that this node has dialled, or by id the ones that it has accepted.
type sessions struct {
	mu  sync.Mutex // also guards the fields of each session
	all map[string]*session
}

type session struct {
	in      *sessions
	key, id string
	conns   map[*secured]struct{}
	setup   *time.Timer // ends the session unless heartbeats begin; nil before the first connection
	used    time.Time   // when it was last asked for, or lost a connection
	ended   bool
}

// get returns the session with a key, which it begins if there is none.
func (in *sessions) get(key string) *session {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.all == nil {
		in.all = map[string]*session{}
	}
	s := in.all[key]
	if s == nil {
		s = &session{in: in, key: key, id: rand.Text(), conns: map[*secured]struct{}{}}
		in.all[key] = s
	}
	s.used = time.Now()
	return s
}

// add makes c a connection of the session, and reports whether it is the first. If the session has ended, it resets c instead.
func (s *session) add(c *secured) (first bool) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if s.ended {
		c.reset()
		return false
	}
	s.conns[c], c.session = struct{}{}, s
	if first = s.setup == nil; first {
		s.setup = time.AfterFunc(setupTime, func() { s.end(0) })
	}
	return first
}

func (s *session) remove(c *secured) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	delete(s.conns, c)
	s.used = time.Now()
}

// end resets the session's connections after a delay. Later connections belong to another session.
func (s *session) end(delay time.Duration) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if s.ended {
		return
	}
	s.ended = true
	delete(s.in.all, s.key)
	time.AfterFunc(delay, func() {
		s.in.mu.Lock()
		defer s.in.mu.Unlock()
		for c := range s.conns {
			c.reset()
		}
	})
}

// idle reports whether the session has had only its heartbeat connection for idleTime.
func (s *session) idle() bool {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	return len(s.conns) == 1 && time.Since(s.used) > idleTime
}

// beat exchanges heartbeats on c, a connection of the session, and ends the session when they stop. It returns why.
func (s *session) beat(c *secured, dialer bool) error {
	defer c.Close()
	s.in.mu.Lock()
	if s.setup != nil {
		s.setup.Stop()
	}
	s.in.mu.Unlock()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go sendHeartbeats(ctx, c)
	err := awaitHeartbeats(c, func() {
		if dialer && s.idle() {
			s.end(0)
		}
	})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.end(0)
	} else {
		s.end(drainTime)
	}
	return err
}

// watchDialled opens the heartbeat connection of a new session with n.
func (t *Transport) watchDialled(s *session, n cluster.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return
	}
	t.running.Go(func() {
		beats, theirs, err := t.greet(t.ctx, t.ctx, n, hello{Want: wantHeartbeats, Session: s.id})
		if err != nil {
			s.end(drainTime)
			return
		}
		s.add(beats)
		if errors.Is(s.beat(beats, true), os.ErrDeadlineExceeded) {
			t.log.printf("%s has been silent for %v: closing the connections to it", theirs.Addr(), silenceTime)
		}
	})
}

// sendHeartbeats writes a byte twice a second, until that fails or ctx ends.
func sendHeartbeats(ctx context.Context, c *secured) {
	ticker := time.NewTicker(heartbeatEvery)
	defer ticker.Stop()
	for {
		if _, err := c.Write([]byte{0}); err != nil {
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// awaitHeartbeats calls heard for each one. It returns when the connection breaks, or the other node has been silent for too long.
func awaitHeartbeats(c *secured, heard func()) error {
	var heartbeat [1]byte
	for {
		if err := c.SetReadDeadline(time.Now().Add(silenceTime)); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, heartbeat[:]); err != nil {
			return err
		}
		heard()
	}
}
