// Package host has what a server tells its archiver. It is apart from package archive so that an embedded server links
// neither a store nor an S3 client. All times are server time in unix us.
package host

import "time"

// FormatTime writes a time as --until takes it.
func FormatTime(micros int64) string {
	return time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000000Z")
}

// An Archiver takes the news of one server after another. No method waits for the archive.
type Archiver interface {
	// Report is called ten times a second.
	Report(Progress)
	// Note records an event in the archive.
	Note(Event)
	// Detach is called before the server closes its store. Progress.Checkpoint is not running or called afterwards.
	Detach()
	Status(now int64) Status
}

// Unsharded is the shard number of a server without shards.
const Unsharded = -1

// Identity says whose commits the archiver gets.
type Identity struct {
	Group       string // id of the Raft group; "" for a store that is not replicated
	Shard       int
	Cluster     string // of the shards; a restored copy keeps it
	Incarnation string // of that cluster; a restored copy has a new one
}

// Progress is the state of a server.
type Progress struct {
	Identity
	Leads bool
	Term  uint64
	// All commits before Time are durable, and have numbers up to Number. Time is 0 if the server cannot say that now.
	// Number is 0 unless the store is replicated.
	Time   int64
	Number uint64

	Slots      int   // how many this shard owns or is about to own
	Owners     []int // the shards that own slots
	LowDisk    bool
	Checkpoint func(dir string) error
}

// An Event is a command that an operator may want to undo.
type Event struct {
	Time    int64 // its commit is not earlier
	Command string
	DB      int
	User    string
	Client  string // address
	Name    string `json:",omitempty"` // of the client
	Shard   int
	// Inferred says that it was read from a commit, which tells only Time and Shard. The real event may exist too.
	Inferred bool `json:",omitempty"`
}

// Status is what INFO shows.
type Status struct {
	Active         bool // this node writes the archive
	History        string
	Lag            int64 // us since the newest restorable instant, or since this node became active if there is none
	Checkpointing  bool
	LastCheckpoint int64
	Gaps, LastGap  int64
	Buffered       int64 // bytes
	Uploaded       int64 // bytes
	Errors         int64
	Error          string // "" unless an attempt has failed, or the newest commits are not restorable
}
