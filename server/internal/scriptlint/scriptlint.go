// Package scriptlint checks the scripts and libraries that clients load, and logs the diagnostics. It works in the background
// and never refuses anything.
package scriptlint

import (
	"log/slog"
	"sync"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/check"
)

// What is checked is bounded, because any client may load scripts without end.
const (
	maxChecked   = 64 << 10 // length of a source, bytes
	maxUnchecked = 64       // sources that wait
	maxLogged    = 20       // lines in the log an hour
)

// loadedSource is a script or library that a client has loaded.
type loadedSource struct{ name, source string }

// Linter has the sources that are to be checked. The goroutine that checks them lives as long as there are any.
type Linter struct {
	Log      *slog.Logger
	Commands func() *command.Table // builds a table that the loop does not share
	Done     <-chan struct{}       // closed when the server has ended

	mu struct {
		sync.Mutex
		waiting []loadedSource
		running bool
	}
	checker *check.Checker // the goroutine's
	since   time.Time      // of the goroutine: when the hour began
	logged  int            // and lines in the log since then
}

// Check queues a source. It does not block.
func (r *Linter) Check(name, source string) {
	if len(source) > maxChecked {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.waiting) < maxUnchecked {
		r.mu.waiting = append(r.mu.waiting, loadedSource{name, source})
	}
	if !r.mu.running {
		r.mu.running = true
		go r.run()
	}
}

// run checks sources until there are no more.
func (r *Linter) run() {
	if r.checker == nil {
		r.checker = check.New(r.Commands())
	}
	for {
		r.mu.Lock()
		if len(r.mu.waiting) == 0 {
			r.mu.running = false
			r.mu.waiting = nil
			r.mu.Unlock()
			return
		}
		next := r.mu.waiting[0]
		r.mu.waiting = r.mu.waiting[1:]
		r.mu.Unlock()
		r.report(next)
	}
}

// report writes one line to the log if the source has mistakes that matter when it runs.
func (r *Linter) report(l loadedSource) {
	defer func() { // an advice must not end the server
		if e := recover(); e != nil && !r.ended() {
			r.Log.Error("A loaded script cannot be checked", "script", l.name, "error", e)
		}
	}()
	var first check.Finding
	count := 0
	for _, f := range r.checker.Source(check.KindOf("", l.source), l.source) {
		if f.Extension || f.Rule == "unused" {
			continue
		}
		if count++; count == 1 {
			first = f
		}
	}
	if count == 0 || r.ended() {
		return
	}
	if now := time.Now(); now.Sub(r.since) > time.Hour {
		r.since, r.logged = now, 0
	}
	if r.logged++; r.logged > maxLogged {
		return
	}
	r.Log.Warn("A loaded script has problems, run evald check to list them", "script", l.name, "line", first.Line, "text", first.Text,
		"mistakes", count)
}

// ended reports whether the server has ended. Nothing may use its log then.
func (r *Linter) ended() bool {
	select {
	case <-r.Done:
		return true
	default:
		return false
	}
}
