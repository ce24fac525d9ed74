package server

import (
	"time"

	"github.com/evald/evald/engine"
)

// Store makes turns durable. Package persistence has the one that keeps them on the disk of this machine.
//
// The loop calls Load first, then Batch and Commit for every turn that has changed something, and Close last. It does
// not wait for a turn: it holds back the replies that depend on the turn until Durable has reached it. A store may
// therefore take its time, and may do more than write to a disk, such as ask other machines.
//
// Unless a method says that any goroutine may call it, only the loop does.
type Store interface {
	// Load gives every stored row to an empty keyspace. It calls progress now and then with the number of rows done and
	// an estimate of all of them. The loop answers clients there, with LOADING. An error of progress ends the load and
	// is returned.
	Load(ks *engine.Keyspace, progress func(done, total int) error) error
	// Batch returns the writer for the rows of the next turn.
	Batch() engine.RowWriter
	// Commit hands over the rows written since Batch, as turn seq. It does not wait until they are durable.
	Commit(seq uint64)
	// Durable returns the newest turn whose replies may be sent. Under appendfsync always it is on disk, otherwise the
	// operating system has it. Turns become durable in order. Any goroutine may call it.
	Durable() uint64
	// Notify names the function to call, from any goroutine, whenever Durable has advanced. It is called once, before
	// the first Commit.
	Notify(f func())
	// WriteError returns the error with which writes are refused while the disk is about to be full, else nil.
	WriteError() error
	// SetFsync changes the policy: always, everysec or no.
	SetFsync(policy string) error
	// Sync returns when every turn handed over is on disk, whatever the policy is.
	Sync() error
	// SaveCopy makes a copy of the store in dir, under the time as its name, and removes the oldest copies there until keep
	// are left; 0 keeps all. Any goroutine may call it, but only one at a time.
	SaveCopy(dir string, keep int) error
	// Checkpoint makes dir, which must not hold a store, a copy of the store as of the turns handed over so far. Any
	// goroutine may call it.
	Checkpoint(dir string) error
	// SlowestCommit returns how long the longest commit since its last call has taken, 0 if there was none.
	SlowestCommit() time.Duration
	// AppendInfo appends lines for INFO persistence, "name:value\r\n" each.
	AppendInfo(dst []byte) []byte
	// Close finishes what was handed over and closes the store.
	Close() error
}

// InlineStore is a Store that can also write a turn on the loop's goroutine. This is quicker on a fast disk (see
// commit.go). The server does without it if a store has no such method.
type InlineStore interface {
	Store
	// CommitInline is Commit if it returns nil. Otherwise the caller must call write next. That returns when the turn is
	// durable, and Notify's function is not called for it. Until then another goroutine may make the loop's calls.
	// Only if maySync is true, write may wait for a sync.
	CommitInline(seq uint64, maySync bool) (write func())
}

// QueueStore is a Store that tells how many bytes of rows wait in memory.
type QueueStore interface {
	Store
	// Queued returns how many there are. Any goroutine may call it.
	Queued() int
}
