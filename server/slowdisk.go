package server

// How the loop has work done on the disk without waiting for it. docs/internals/design.md lists the calls that stay on the loop.

import (
	"sync"
	"sync/atomic"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/config"
)

// A freezer keeps the store's rows unchanged while another goroutine takes a checkpoint or a snapshot of them. Reads are served
// meanwhile. Two things hold the rows still:
//
//   - Writes are paused, as by CLIENT PAUSE WRITE, so the data that readers see is durable and their replies need not wait.
//   - What the pause lets through, such as ACL SETUSER or the end of a preempted script, stays in the open turn. A commit that
//     cannot be put off waits on the loop (Server.encodeTurn).
type freezer struct {
	ks     *engine.Keyspace
	paused *pauser
	inbox  *inbox
	commit func()

	pending sync.WaitGroup // freezes whose goroutine still needs the rows
	copying sync.Mutex     // held during a checkpoint: a failed one removes its directory, which may be that of another
}

// freeze commits the turn, and freezes the rows until thaw is called. Any goroutine may call thaw, also repeatedly. No unit may be open.
func (f *freezer) freeze() (thaw func()) {
	f.commit()
	f.pending.Add(1)
	f.paused.freeze()
	return sync.OnceFunc(func() {
		f.inbox.post(f.paused.thaw)
		f.pending.Done()
	})
}

// active reports whether the rows are frozen.
func (f *freezer) active() bool { return f.paused.freezes > 0 }

// holdsTurn reports whether a commit would have to wait. A turn that only stores the time changes no data, and may pass.
func (f *freezer) holdsTurn() bool { return f.active() && f.ks.TurnBytes() > 0 }

// wait blocks the loop until no goroutine needs the rows any more.
func (f *freezer) wait() { f.pending.Wait() }

// checkpoint has write copy the store to dir, with exactly the units that have ended. It calls done on another goroutine.
func (f *freezer) checkpoint(write func(dir string) error, dir string, done func(error)) {
	thaw := f.freeze()
	go func() {
		f.copying.Lock()
		defer f.copying.Unlock()
		defer thaw()
		done(write(dir))
	}()
}

// flushAhead returns the work that makes the next freeze short, or nil.
func flushAhead(store Store) func() {
	if buffered, ok := store.(interface{ FlushAhead() func() }); ok {
		return buffered.FlushAhead()
	}
	return nil
}

// slowDisk has flushes, syncs and configuration files handled by other goroutines, while the loop serves other clients.
type slowDisk struct {
	config          *config.Table
	gate            *gate
	member          *member
	store           *Store
	isClientCommand func() bool
	scriptEnded     func()
	serveDuring     func(work func())
	wake            func()

	syncer    syncer
	usingFile bool // a command is preempted in useFile
}

// beforeFreeze does that work for the running command, and serves other clients meanwhile. It can raise engine.Conflict.
func (d *slowDisk) beforeFreeze() {
	if flush := flushAhead(*d.store); flush != nil && d.member.leads && d.isClientCommand() {
		d.serveDuring(flush)
		d.scriptEnded() // such a command ends its unit itself, so endUnit does not know that it was preempted
	}
}

// A syncer puts turns on disk in the background, for those that must survive a power failure whatever appendfsync says.
type syncer struct {
	below   atomic.Uint64 // the turns below this one are on disk
	running atomic.Bool
	done    sync.WaitGroup
}

// synced reports whether turn is on disk. If not, the caller asks again in a later turn: the end of a sync wakes the loop.
func (d *slowDisk) synced(turn uint64) bool {
	y := &d.syncer
	switch {
	case *d.store == nil:
		return true
	case d.gate.durable < turn:
		return false
	case d.member.inCluster() || d.config.AppendFsync == "always" || turn < y.below.Load():
		return true
	case y.running.Swap(true):
		return false
	}
	store, durable := *d.store, d.gate.durable
	y.done.Go(func() {
		if store.Sync() != nil { // the disk is full, and waking the loop would retry at once
			y.running.Store(false)
			return
		}
		y.below.Store(durable + 1)
		y.running.Store(false)
		d.wake()
	})
	return false
}

// useFile runs work, with which the running command reads or replaces a configuration file, and serves other clients meanwhile if the
// command can be preempted. work must not touch the server. useFile can raise engine.Conflict, also after work has run.
func (d *slowDisk) useFile(work func()) {
	if d.usingFile { // such commands run one after the other, so that the file ends with the newest state
		panic(engine.Conflict{})
	}
	if !d.isClientCommand() {
		work()
		return
	}
	d.usingFile = true
	defer func() { d.usingFile = false }()
	d.serveDuring(work)
}
