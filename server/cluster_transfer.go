package server

import (
	"errors"
	"time"

	"github.com/evald/evald/command"
)

// A planned change of the leader: CLUSTER FAILOVER, and the shutdown of the leader. No acknowledged write waits for an
// election, and no client sees an error if it follows MOVED:
//
//  1. Writes wait, as with CLIENT PAUSE.
//  2. When every turn is committed, all commands wait, and the store gives the lead to another node.
//  3. When the new leader is known the commands go on, and learn where it is.

// handover is a planned change of the leader that is under way.
type handover struct {
	to          uint64 // 0: whoever is furthest
	done        func(error)
	transferred bool
	until       int64  // uptime when it is given up
	resume      func() // ends its pause
}

// transferTimeouts is how many election timeouts a handover may take. By default that is as long as Redis gives a manual failover.
const transferTimeouts = 10

// clusterFailover lets this node lead. The leader itself lets another one lead: the one named, or the one that is furthest.
// FORCE and TAKEOVER change nothing: only a majority can make a leader.
// CLUSTER FAILOVER [FORCE | TAKEOVER | TO node-id]
func (s *Server) clusterFailover(x *command.Ctx) error {
	m, to := &s.member, uint64(0)
	switch {
	case len(x.Args) == 2, len(x.Args) == 3 && (x.Is(2, "force") || x.Is(2, "takeover")):
	case len(x.Args) == 4 && x.Is(2, "to"):
		n, err := m.findNode(x.Args[3])
		if err != nil {
			return err
		}
		to = n.ID
	default:
		return command.ErrSyntax
	}
	switch {
	case m.leads && to == m.view.Self:
		return command.Error("ERR this node is already the leader")
	case m.leads:
		return s.waits.laterOK(x, func(done func(error)) { s.transferLeadership(to, done) })
	case m.view.Node(m.view.Self) == nil: // this node has not joined yet
		return errClusterDown
	case to == 0:
		to = m.view.Self
	}
	return s.askLeader(x, [][]byte{[]byte("CLUSTER"), []byte("FAILOVER"), []byte("TO"), []byte(m.view.Node(to).Name())})
}

// transferLeadership gives the lead to another node. done is called on the loop's goroutine.
func (s *Server) transferLeadership(to uint64, done func(error)) {
	if s.member.handover != nil {
		done(errors.New("a leadership transfer is already in progress"))
		return
	}
	until := s.clock.Uptime + transferTimeouts*s.member.electionTimeout().Milliseconds()
	s.member.handover = &handover{to: to, done: done, until: until, resume: s.paused.interpose(until)}
	s.Wake()
}

// advanceTransfer is called in every turn.
func (s *Server) advanceTransfer() {
	h := s.member.handover
	switch {
	case h == nil:
	case !s.member.leads && s.member.leader() != nil:
		s.endTransfer(nil)
	case s.clock.Uptime >= h.until:
		s.endTransfer(errors.New("no other node became the leader in time"))
	case !h.transferred && !s.ks.TurnTouched() && s.store.Durable() >= s.commits.newest:
		h.transferred = true
		s.paused.pause(h.until, true)
		s.member.store.Transfer(h.to, func(err error) {
			if err != nil {
				s.inbox.post(func() {
					if s.member.handover == h {
						s.endTransfer(err)
					}
				})
			}
		})
	}
}

func (s *Server) endTransfer(err error) {
	h := s.member.handover
	s.member.handover = nil
	h.resume()
	h.done(err)
}

// stepDownAndStop ends the server. If it leads, another node takes the lead first.
func (s *Server) stepDownAndStop() {
	if s.ending.leaving && s.member.handover != nil {
		return // one signal may ask twice
	}
	s.ending.leaving = true
	if s.member.store == nil || !s.member.leads || s.busy.depth+s.preempt.depth > 0 || len(s.member.replicas(s.member.master())) == 0 {
		s.ending.stopped = true
		return
	}
	start := time.Now()
	s.transferLeadership(0, func(err error) {
		if err != nil {
			s.opts.Log.Warn("leadership transfer failed before shutdown", "error", err)
		} else {
			s.opts.Log.Info("leadership transferred", "took", time.Since(start).Round(time.Millisecond))
		}
		s.ending.stopped = true
	})
}
