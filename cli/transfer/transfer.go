// Package transfer moves keys and function libraries between RDB files and running servers: it is `evald import` and `evald export`.
//
// A running server is read from its snapshot, or else with SCAN and DUMP, and is written with pipelined RESTORE. It may be
// evald, Redis or Valkey. An import reads its source twice: the first pass checks every value, so that a corrupt or unsupported
// one is found while the target is still unchanged. The caller's goroutine does all the work, except for receiving snapshots.
package transfer

import (
	"errors"
	"fmt"
	"io"

	"github.com/evald/evald/cluster/remote"
)

// AllDatabases stands where a database's number would select only that one.
const AllDatabases = -1

// A Server is a source or a target. If it is a node of a cluster, the others are discovered from it.
type Server struct {
	Addr string
	DB   int         // the only database to read from a source, or AllDatabases
	Dial remote.Dial // to Addr and to the other nodes
}

// Output is where an import or export reports. No field may be nil.
type Output struct {
	Out      io.Writer // gets one line of summary
	Err      io.Writer // gets warnings, and the names of what is skipped
	Progress func(step string, done, total int)
}

// An Import says what to write to which server. File and Copy run it.
type Import struct {
	Output
	Format RDBFormat
	To     Server // may be zero with CheckOnly: the values are then checked against evald's default limits

	DB              int    // the only database to copy, or AllDatabases
	Match           string // glob pattern of the keys to copy; "" for all
	Replace         bool   // overwrite keys and libraries that exist
	Missing         bool   // leave keys that exist unchanged
	SkipUnsupported bool   // leave out what the target cannot load, instead of failing
	ForReplay       bool   // the target is a test server: it gets no jobs and no advice, and this user owns the libraries
	Now             int64  // Unix time of the target in ms, if its clock is not the real one

	Modules []string // the code of modules that the values need. They are written like imported libraries

	Adjust func(*RDBEntry) error // if set, File passes it each key before it is written

	CheckOnly  bool   // File stops after the first pass
	SinglePass bool   // Copy omits the first pass
	Scan       bool   // Copy asks for no snapshot
	Resume     string // the file in which Copy keeps its progress; "" for none. It implies Scan
}

// An Export says how to write an RDB file. Run writes it.
type Export struct {
	Output
	Format          RDBFormat
	For             string // the server that will load the file: "redis", "valkey", or "" if that may be evald
	SkipUnsupported bool   // leave out the keys that For cannot load, instead of failing
	Replace         bool   // overwrite the file
	Partial         bool   // leave out the shards that are down
	Scan            bool   // ask for no snapshot
}

// errInterrupted replaces whatever error the end of the context has caused, such as a closed connection.
var errInterrupted = errors.New("interrupted")

// count returns "1 file" or "2 files".
func count(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}
