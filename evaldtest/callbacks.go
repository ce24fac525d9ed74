package evaldtest

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/server"
)

// callbackErrors collects the failures that no client gets as a reply. The server's loop adds them.
type callbackErrors struct {
	mu       sync.Mutex
	files    []project.File // of Options.Functions
	failures []server.CallbackFailure
}

const maxCallbackErrors = 100

func (c *callbackErrors) add(f server.CallbackFailure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	retry := func(old server.CallbackFailure) bool { return old.Error == f.Error && old.Key == f.Key }
	if len(c.failures) < maxCallbackErrors && !slices.ContainsFunc(c.failures, retry) {
		c.failures = append(c.failures, f)
	}
}

func (c *callbackErrors) loaded(f project.File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = append(c.files, f)
}

// CallbackErrors returns the errors of timers, cron jobs, consumers and expiry or eviction triggers since its last call, joined,
// or nil. Each names its file and line. Errors that a test does not fetch this way fail it when it ends.
func (s *Server) CallbackErrors() error {
	c := &s.callbacks
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []error
	for _, f := range c.failures {
		where := "library " + f.Library + ": " + f.Error
		if cause := project.Cause(c.files, f.Error); cause != nil {
			where = cause.String()
		}
		list = append(list, fmt.Errorf("callback %s failed for key %q: %s", f.Name, f.Key, where))
	}
	c.failures = nil
	return errors.Join(list...)
}

// finishJobs waits for the jobs that are due, such as a consumer's for the last entry of a test.
func (s *Server) finishJobs() {
	const maxTurns = 1000 // a timer may set itself without a delay
	s.ask(func() {
		for now, i := s.clock.now(), 0; i < maxTurns; i++ {
			if next := s.run.NextCallback() * 1000; next == 0 || next > now {
				return
			}
		}
	})
}
