package server

// Health means that writes commit. This file shows when they do not, and for what they wait. The loop runs it.

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/backlog"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/internal/info"
)

// stallWarnings is the time, in ms, between two log lines about one stall.
const stallWarnings = 30_000

type stallWatch struct {
	clock   *clock.Clock
	log     *slog.Logger
	commits *commits
	disk    *diskRoom
	gate    *gate
	member  *member

	own     backlog.Age   // of the turns of a single server. In a cluster, every node has the leader's report
	longest time.Duration // age in the present stall; 0: there is none
	warning clock.Limiter
}

// age returns that of the oldest uncommitted write.
func (w *stallWatch) age() time.Duration {
	if w.member.inCluster() {
		return w.member.view.Uncommitted
	}
	return w.own.Oldest()
}

// stalled reports whether the commits of the Raft group have stalled.
func (m *member) stalled() bool { return m.inCluster() && m.view.Uncommitted >= cluster.StallTime }

// waitsFor lists the nodes that a stalled commit waits for, each with the cause in parentheses.
func (w *stallWatch) waitsFor() string {
	switch {
	case w.member.inCluster():
	case w.disk.err != nil:
		return fmt.Sprintf("this server (%v)", cluster.DiskFull)
	default:
		return fmt.Sprintf("this server (%v)", cluster.DiskStalled)
	}
	var list []string
	for _, n := range w.member.view.Nodes {
		if n.Awaited != 0 {
			list = append(list, fmt.Sprintf("%s:%d (%v)", n.Host, n.Port, n.Awaited))
		}
	}
	if list == nil {
		return fmt.Sprintf("unknown nodes (%v)", cluster.Slow)
	}
	return strings.Join(list, ", ")
}

// watch logs the beginning and the end of a stall. The loop calls it ten times a second.
func (w *stallWatch) watch() {
	w.own.Observe(time.Duration(w.clock.Uptime)*time.Millisecond, w.commits.newest, w.gate.durable)
	switch age := w.age(); {
	case age >= cluster.StallTime:
		if w.longest = max(w.longest, age); w.warning.Due(w.clock.Uptime, stallWarnings) {
			w.log.Warn("commits have stalled, so writes get no reply", "oldest_write", age, "waits_for", w.waitsFor())
		}
	case w.longest == 0:
	case w.member.inCluster() && w.member.leader() == nil:
		w.longest, w.warning = 0, clock.Limiter{} // the loss of the leader is in the log
	case age < cluster.StallTime/2: // a margin, so that slow commits do not fill the log
		w.log.Info("commits have resumed", "after", w.longest)
		w.longest, w.warning = 0, clock.Limiter{}
	}
}

// info writes fields of INFO replication.
func (w *stallWatch) info(b *strings.Builder) {
	info.Fields(b, "oldest_uncommitted_ms", w.age().Milliseconds())
	if w.age() >= cluster.StallTime {
		info.Fields(b, "commit_waits_for", w.waitsFor())
	}
}
