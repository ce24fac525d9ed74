package server

// The loop's part in continuous archiving. The commits reach the archiver from the store. The loop tells it who leads, up to
// which instant it has all commits, and which commands an operator may want to undo.

import (
	"log/slog"
	"strings"

	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
)

type archiving struct {
	to        host.Archiver // nil: off
	clock     *clock.Clock
	log       *slog.Logger
	ks        *engine.Keyspace
	env       *command.Env
	member    *member
	commits   *commits
	running   *running
	mesh      *mesh.Mesh
	store     *Store
	diskError *error
	unit      func(func()) bool
	config    *config.Table

	next   int64 // uptime
	sample sample
	prove  clock.Limiter
}

// A sample says that no turn after turn has a time before time.
type sample struct {
	time int64 // 0: none
	turn uint64
	term uint64
}

func (a *archiving) phase() phase {
	return phase{in: ordinary, off: a.to == nil, step: a.step, close: a.close} // the cron wakes the loop often enough
}

func (a *archiving) step() {
	if a.clock.Uptime >= a.next {
		a.next = a.clock.Uptime + cronInterval/2
		a.report()
	}
}

// report confirms the previous sample, and takes the next.
func (a *archiving) report() {
	p, ok := a.progress()
	if !ok {
		return
	}
	if !p.Leads || a.sample.term != p.Term {
		a.sample = sample{}
	}
	group, durable := a.member.store, (*a.store).Durable()
	switch {
	case a.sample.time == 0 || durable < a.sample.turn:
	case group == nil || durable > a.sample.turn || group.MayRead(): // no other node has led meanwhile
		p.Time, a.sample.time = a.sample.time, 0
		if log, ok := group.(interface{ CommittedIndex() uint64 }); ok {
			p.Number = log.CommittedIndex()
		}
	case a.prove.Due(a.clock.Uptime, 500): // without a lease, only a commit proves that
		a.unit(func() { a.ks.ShowTime() })
	}
	if p.Leads && a.sample.time == 0 {
		a.sample = sample{a.ks.NowMicros(), a.commits.newest, p.Term}
	}
	a.to.Report(p)
}

// progress returns false while the server does not know what it is a part of.
func (a *archiving) progress() (p host.Progress, ok bool) {
	if *a.store == nil || a.env.Loading {
		return p, false
	}
	p = host.Progress{Leads: a.member.leads, LowDisk: *a.diskError != nil, Checkpoint: (*a.store).Checkpoint}
	p.Shard = host.Unsharded
	if a.member.inCluster() {
		p.Group, p.Term = a.member.view.Cluster, a.member.term
	}
	if a.mesh == nil {
		return p, true
	}
	own, registry := a.ks.Ownership(), a.mesh.Registry()
	if own == nil || registry == nil {
		return p, false
	}
	p.Shard, p.Cluster, p.Incarnation, p.Slots = own.Shard, own.Cluster, registry.Incarnation, own.Slots.Len()
	if own.Prepared != nil {
		p.Slots += own.Prepared.Slots.Len()
	}
	shards := a.mesh.Topology().Shards
	for i := range shards {
		if shards[i].Slots.Len() > 0 {
			p.Owners = append(p.Owners, i)
		}
	}
	return p, true
}

// close makes the instant of a clean shutdown restorable.
func (a *archiving) close() {
	if *a.store != nil && !a.member.inCluster() && (*a.store).Sync() == nil {
		a.report()
		a.report()
	}
	a.to.Detach()
}

// watch makes the commands that replace data or code wholesale note their calls.
func (a *archiving) watch(table *command.Table) {
	if a.to == nil {
		return
	}
	for _, name := range []string{"flushall", "flushdb", "swapdb", "replicaof", "slaveof",
		"function|load", "function|delete", "function|flush", "function|restore", "function|rollback"} {
		spec := table.Find([]byte(name))
		do := spec.Do
		spec.Do = func(x *command.Ctx) error {
			began, db := a.ks.NowMicros(), x.DB.Index()
			text := describeCall(name, x.Args)
			err := do(x)
			if err == nil {
				a.note(x, host.Event{Time: began, Command: text, DB: db})
			}
			return err
		}
	}
}

// describeCall shows a library by its first line, which has its name, and leaves a payload out.
func describeCall(name string, args [][]byte) string {
	const longest = 80
	words := strings.Split(strings.ToUpper(name), "|")
	for i, arg := range args[len(words):] {
		if name != "function|restore" || i > 0 {
			line, _, _ := strings.Cut(string(arg[:min(len(arg), longest)]), "\n")
			words = append(words, line)
		}
	}
	return strings.Join(words, " ")
}

func (a *archiving) note(x *command.Ctx, e host.Event) {
	c, ok := x.Client.(*conn)
	if !ok {
		c = a.running.client
	}
	if c != nil {
		e.User, e.Client, e.Name = c.User.Name, c.Addr, c.Name
	}
	if e.Shard = host.Unsharded; a.ks.Ownership() != nil {
		e.Shard = a.ks.Ownership().Shard
	}
	a.log.Warn("Restore point before a command", "command", e.Command, "db", e.DB, "user", e.User, "client", e.Client,
		"client_name", e.Name, "until", host.FormatTime(e.Time))
	a.to.Note(e)
}

// info writes the fields of INFO persistence.
func (a *archiving) info(b *strings.Builder) {
	if a.to == nil {
		info.Fields(b, "archive_enabled", 0)
		return
	}
	s, status, digit := a.to.Status(a.clock.Micros), "ok", map[bool]int{true: 1}
	if s.Error != "" {
		status = "err"
	}
	info.Fields(b, "archive_enabled", 1, "archive_active", digit[s.Active], "archive_status", status, "archive_history", s.History,
		"archive_lag_ms", s.Lag/1000, "archive_gaps", s.Gaps, "archive_last_gap_time", s.LastGap/1e6,
		"archive_checkpoint_in_progress", digit[s.Checkpointing], "archive_last_checkpoint_time", s.LastCheckpoint/1e6,
		"archive_buffer_bytes", s.Buffered, "archive_uploaded_bytes", s.Uploaded, "archive_errors", s.Errors,
		"archive_last_error", strings.Join(strings.Fields(s.Error), " "))
}

// applyURL refuses a URL that nothing would write to.
func (a *archiving) applyURL() error {
	if a.config.Archive.URL != "" && a.to == nil {
		return config.Error("an embedded server cannot archive: use evald serve")
	}
	return nil
}
