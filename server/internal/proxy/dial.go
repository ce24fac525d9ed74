package proxy

// Connecting to the leader. Any goroutine may do it.

import (
	"context"
	"net"
)

// watch returns the leader, and a channel that is closed when that changes.
func (s *Set[T]) watch() (Leader, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.leader, s.changed
}

// DialLeader connects to the server of leader, and returns the leader that it has dialled last. A dial to a silent node takes seconds to
// fail. So as soon as SetLeader names a successor, DialLeader dials that instead. ctx limits only the dialling.
func (s *Set[T]) DialLeader(ctx context.Context, leader Leader) (net.Conn, Leader, error) {
	attempt := s.startDial(leader.Node)
	defer func() { close(attempt.abandoned) }()
	for {
		// The caller may know of a later term than the set does.
		known, changed := s.watch()
		if known.Node != 0 && known.Node != leader.Node && known.Term > leader.Term {
			close(attempt.abandoned)
			leader, attempt = known, s.startDial(known.Node)
		}
		select {
		case <-attempt.done:
			return attempt.conn, leader, attempt.err
		case <-changed:
		case <-ctx.Done():
			return nil, leader, ctx.Err()
		}
	}
}

// A dial is one call of Set.Dial, which cannot be interrupted. The goroutine that receives from done owns conn.
type dial struct {
	done, abandoned chan struct{}
	conn            net.Conn
	err             error
}

func (s *Set[T]) startDial(node uint64) *dial {
	d := &dial{done: make(chan struct{}), abandoned: make(chan struct{})}
	go func() {
		d.conn, d.err = s.Dial(node)
		select {
		case d.done <- struct{}{}:
		case <-d.abandoned:
			if d.err == nil {
				Abort(d.conn)
			}
		}
	}()
	return d
}
