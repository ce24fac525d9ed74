package server

import (
	"strings"
	"sync/atomic"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
)

// ending is the state of the server's shutdown.
type ending struct {
	quit      atomic.Pointer[string] // why another goroutine asks the loop to end
	leaving   bool                   // the server is to end, once another node leads
	stopped   bool
	save      bool // bring dbfilename up to date before the store closes
	err       error
	abandoned bool          // the shutdown has stopped a script: the turn is not committed
	loop      chan error    // takes the loop's result, on whatever goroutine it ends
	done      chan struct{} // closed when the server has ended
}

// shutdownCmd ends the server. Everything acknowledged is durable, whatever the options are. They are
// checked as in Redis, and a busy script can be ended with NOSAVE only.
// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]
func (s *Server) shutdownCmd(x *command.Ctx) error {
	seen := map[string]bool{}
	for _, a := range x.Args[1:] {
		word := strings.ToLower(string(a))
		switch word {
		case "nosave", "save", "now", "force", "abort":
			seen[word] = true
		default:
			return command.ErrSyntax
		}
	}
	if seen["abort"] && len(seen) > 1 || seen["save"] && seen["nosave"] {
		return command.ErrSyntax
	}
	if seen["abort"] {
		return command.Error("ERR No shutdown in progress.")
	}
	if s.busy.depth > 0 && !seen["nosave"] {
		return s.busy.refusal
	}
	if s.preempt.depth > 0 && !seen["nosave"] {
		panic(engine.Conflict{}) // it waits for the script
	}
	if seen["save"] && s.opts.RDBFile && s.saving.complete() {
		if err := s.saving.saveInCommand(); err != nil && !seen["force"] {
			return command.Error("ERR Errors trying to SHUTDOWN. Check logs.")
		}
	}
	s.ending.save = !seen["save"] && !seen["nosave"] && s.saving.savesAtExit()
	s.opts.Log.Info("Shutting down: SHUTDOWN was called", "client", s.running.client)
	s.leadership.stepDownAndStop()
	return nil
}

// stopRequested acts on a signal or on Close.
func (s *Server) stopRequested() {
	s.opts.Log.Info("Shutting down: " + *s.ending.quit.Swap(nil))
	s.ending.save = s.saving.savesAtExit()
	s.leadership.stepDownAndStop()
}

// savesAtExit reports whether a shutdown writes dbfilename. As in Redis it does so if there are save points.
func (sv *saving) savesAtExit() bool { return sv.rdbFile && sv.config.Save != "" && sv.complete() }
