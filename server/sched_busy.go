package server

import (
	"errors"

	"github.com/evald/evald/server/poll"
)

// The loop serves clients even while it loads the store or runs a long script. It does so in restricted
// turns. They run only the commands that are allowed meanwhile, and leave the open unit as it is.

// busy is the state of restricted turns.
type busy struct {
	depth   int   // 1 while a long script lets other clients in
	refusal error // the reply to commands that are not allowed meanwhile
	readBuf []byte
	events  []poll.Event
	console *console // nil: no script is in the debugger
}

// errStopped ends the load or the script when the server is to stop.
var errStopped = errors.New("the server is shutting down")

// cpuYield is how long, in ns, the loop rests after it has served a client from inside a script, unless the client sends
// something. Without the rest, the script and Go's garbage collector can hold two CPUs for whole time slices of the
// system, some milliseconds each. A client on the same machine would wait that long before it can read its reply.
// make script-kill shows it in the longest waits.
const cpuYield = 50_000

// yieldCPU leaves the CPU to other processes for that long.
func (s *Server) yieldCPU() { s.sockets.Rest(0, cpuYield) }

// pollBusy runs a restricted turn from inside a running script. Commands that are allowed while a script is
// busy run. All others get refusal, a BUSY error. The script's time, keyspace and unit stay as they are.
// pollBusy waits up to wait ms for something to serve. It returns an error if the server is to stop.
func (s *Server) pollBusy(refusal error, wait int) error {
	outer, buf := s.ctx, s.sockets.readBuf
	if s.busy.readBuf == nil {
		s.busy.readBuf = make([]byte, readSize)
	}
	s.sockets.readBuf, s.busy.refusal = s.busy.readBuf, refusal
	s.busy.depth++
	defer func() {
		s.busy.depth--
		s.ctx, s.sockets.readBuf = outer, buf
	}()
	err := s.restrictedTurn(wait)
	if len(s.busy.events) > 0 {
		s.yieldCPU()
	}
	return err
}

// pollWhileLoading runs a restricted turn between two rows. env.Loading refuses the commands that must wait
// for the data.
func (s *Server) pollWhileLoading() error {
	s.tick()
	s.gc.Loading(s.config.MaxMemory)
	return s.restrictedTurn(0)
}

func (s *Server) restrictedTurn(wait int) error {
	events, err := s.sockets.Wait(s.busy.events[:0], wait)
	if err != nil {
		return err
	}
	s.busy.events = events
	s.phases.run(restricted)
	if s.ending.quit.Load() != nil {
		s.stopRequested()
	}
	if s.ending.stopped {
		return errStopped
	}
	return nil
}

func (s *Server) serveRestricted() {
	for _, ev := range s.busy.events {
		if s.handleRestricted(ev) {
			break // the poller names the others again when the session has ended: they need not be refused
		}
	}
}

// handleRestricted handles an event of a restricted turn. A client whose script is in the debugger has a
// console, which takes the events. The output of a client whose command is running is left alone. It returns true
// if the user of the debugger has gone.
func (s *Server) handleRestricted(ev poll.Event) (left bool) {
	if c := s.clients.at(ev.FD); c != nil {
		if s.busy.console.of(c) {
			s.busy.console.ready(ev)
			return c.flags&closed != 0
		}
		if ev.Writable {
			s.clients.writable(c)
		}
		if ev.Readable {
			s.receive(c)
		}
		return false
	}
	s.acceptAt(ev.FD)
	return false
}
