package server

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// ending is the state of the server's shutdown.
type ending struct {
	quit      atomic.Pointer[string] // why another goroutine asks the loop to end
	leaving   bool                   // the server is to end, once another node leads
	draining  bool                   // it only waits for the commands in progress
	deadline  int64                  // Nanotime from which on nothing delays it; 0: not set
	hurried   atomic.Bool            // by Close or a second SIGINT: it waits for no script or reader
	stopped   bool
	save      bool // bring dbfilename up to date before the store closes
	err       error
	abandoned bool          // the shutdown has stopped a script: the turn is not committed
	loop      chan error    // takes the loop's result, on whatever goroutine it ends
	done      chan struct{} // closed when the server has ended
}

const errShutdownAbort command.Error = "ERR the shutdown in progress cannot be aborted"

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
	if seen["abort"] && s.ending.deadline != 0 {
		return errShutdownAbort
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
	if seen["save"] && !seen["force"] && s.saving.noSave != "" {
		return s.saving.refusal()
	}
	if seen["save"] && s.opts.RDBFile && s.saving.complete() {
		if err := s.saving.saveInCommand(); err != nil && !seen["force"] {
			return command.Error("ERR Errors trying to SHUTDOWN. Check logs.")
		}
	}
	s.ending.save = !seen["save"] && !seen["nosave"] && s.saving.savesAtExit()
	s.limitShutdown(seen["now"])
	s.opts.Log.Info("Shutting down: SHUTDOWN was called", "client", s.running.client)
	s.leadership.stepDownAndStop()
	return nil
}

// stopOn runs on its own goroutine, and asks the loop to end at a signal or when ctx ends. One signal may do both.
func (s *Server) stopOn(ctx context.Context, signals <-chan os.Signal) {
	for cancelled, interrupted := ctx.Done(), false; ; {
		select {
		case <-cancelled:
			cancelled = nil
			s.stop(context.Cause(ctx).Error())
		case sig := <-signals:
			if sig == os.Interrupt && interrupted { // as in Redis. SIGTERM does not count: a supervisor passes Ctrl-C on as one
				s.ending.hurried.Store(true)
			}
			interrupted = interrupted || sig == os.Interrupt
			if ctx.Err() == nil {
				s.stop(sig.String())
			}
		case <-s.ending.done:
			return
		}
	}
}

// stopRequested acts on a signal or on Close.
func (s *Server) stopRequested() {
	first := s.ending.deadline == 0
	if s.limitShutdown(false); s.awaitsScripts() {
		if first {
			s.opts.Log.Info("the shutdown waits for a script: SHUTDOWN NOSAVE or a second Ctrl-C stops it",
				"shutdown-timeout", s.config.ShutdownTimeout)
		}
		return
	}
	s.opts.Log.Info("Shutting down: " + *s.ending.quit.Swap(nil))
	s.ending.save = s.saving.savesAtExit()
	s.leadership.stepDownAndStop()
}

// limitShutdown starts shutdown-timeout, or ends it now.
func (s *Server) limitShutdown(now bool) {
	if now {
		s.ending.deadline = -1
	} else if s.ending.deadline == 0 {
		s.ending.deadline = s.env.Nanotime() + int64(s.config.ShutdownTimeout)*1e9
	}
}

// awaitsScripts reports whether the shutdown cannot begin yet. A Raft leader stops the scripts that are out of time, and waits for that,
// because it cannot transfer its leadership from inside one.
func (s *Server) awaitsScripts() bool {
	switch {
	case s.busy.depth+s.preempt.depth == 0 || s.busy.console != nil:
		return false
	case !s.ending.hurried.Load() && s.env.Nanotime() < s.ending.deadline:
		return true
	case s.busy.depth == 0 && s.member.inCluster() && s.member.leads:
		s.scripts.Stop()
		return true
	}
	return false
}

// drain stops the server once the commands in progress have their replies. Meanwhile it sends none to other nodes (refusedOrRouted), and
// accepts no connections, so that clients turn to another node.
func (s *Server) drain() {
	if !s.ending.draining {
		return
	}
	relays, requests := s.member.relays.Drain(), s.rest.gateway == nil || s.rest.gateway.Drain()
	tasks := slices.ContainsFunc(s.clients.all, func(c *conn) bool { return c.wait.rule().delaysShutdown }) || !s.group.flushed()
	sent, scripts := s.clients.finishOutput(), s.busy.depth+s.preempt.depth > 0
	switch {
	case relays && requests && !tasks && (sent && !scripts || s.ending.hurried.Load()):
		s.ending.stopped = true
	case s.env.Nanotime() >= s.ending.deadline:
		s.opts.Log.Warn("the shutdown leaves commands without a reply", "proxied_clients", s.member.relays.Len())
		s.ending.stopped = true
	case len(s.listeners.All) > 0:
		s.opts.Log.Info("the shutdown waits for the commands in progress", "shutdown-timeout", s.config.ShutdownTimeout)
		s.listeners.Refuse()
	}
}

// savesAtExit reports whether a shutdown writes dbfilename. As in Redis it does so if there are save points.
func (sv *saving) savesAtExit() bool { return sv.rdbFile && sv.config.Save != "" && sv.complete() }
