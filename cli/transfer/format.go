package transfer

// This file has Redis's file format as import and export see it. cli/app passes in the implementation.

import (
	"context"
	"io"
)

// RDBFormat reads and writes RDB files.
type RDBFormat struct {
	Read       func(io.Reader) RDBReader
	Write      func(io.ReadWriteSeeker) RDBWriter
	CheckValue func(payload []byte) error // whether RESTORE would take it
	CheckCode  func(payload []byte) error // whether FUNCTION RESTORE would, the code itself aside
	DumpCode   func(sources []string) (payload []byte)

	// The rest is optional.

	// NewCheck returns a CheckValue that also knows the limits of a server with these parameters; nil stands for evald's
	// defaults. An error that matches errors.ErrUnsupported allows the key to be skipped.
	NewCheck func(parameters map[string]string) func(RDBEntry) error
	// NewLoadCheck returns a CheckValue for a server that has the libraries of a FUNCTION DUMP payload, which may be nil.
	// It fails if they do not load.
	NewLoadCheck func(libraries []byte) (func(payload []byte) error, error)
	// NewModuleCheck is NewCheck for the types that the libraries of a FUNCTION DUMP payload declare. It fails if they do not load.
	// Without whole, it passes only the beginning of a large value through its load callback.
	NewModuleCheck func(parameters map[string]string, libraries []byte, whole bool) (func(RDBEntry) error, error)
	// NewLayoutCheck returns a function that fails if a server with these libraries would misread a value from evald.
	NewLayoutCheck func(libraries []byte) (func(payload []byte) error, error)
	// ModuleCode returns the libraries of a FUNCTION DUMP payload that declare a module, and those that they require.
	ModuleCode func(payload []byte) (sources []string, err error)
	// ReadCode is the reverse of DumpCode.
	ReadCode func(payload []byte) (sources []string, err error)
	// Describe names the type of a value for a message, as in "a time series".
	Describe func(payload []byte) string
	// OnlyEvaldReads reports whether no other server can load a payload.
	OnlyEvaldReads func(payload []byte) bool
	// String returns the value of a payload if that is a string which SET stores as RESTORE would.
	String func(key, payload []byte) ([]byte, bool)
	// ConvertAOF writes the data of append-only files as an RDB file, and reports the keys that it leaves out. The file lacks the modules.
	ConvertAOF func(ctx context.Context, path string, dst io.ReadWriteSeeker, modules Modules,
		unsupported func(db int, key []byte, why error) error) error
	TempDir     string // for that file; "" is the system's
	WriteValkey func(io.ReadWriteSeeker) RDBWriter
	// ConvertStores writes the keys of stopped stores as an RDB file.
	ConvertStores func(ctx context.Context, dirs []string, dst io.ReadWriteSeeker) error
	// CountJobs returns the number of waiting timer jobs in stopped stores.
	CountJobs func(dirs []string) (int, error)
	// PortableCode removes the libraries that Redis or Valkey cannot load, and returns "name: reason" for each.
	PortableCode func(payload []byte, valkey bool) (portable []byte, leftOut []string, err error)
}

// RDBReader returns the entries of a file, and then io.EOF if the file is complete.
type RDBReader interface {
	Next() (RDBEntry, error)
}

// RDBEntry is one key, or one function library. Key and Payload are valid until the next one is read.
type RDBEntry struct {
	Function bool // a library, or the attributes of all: only Payload counts, for FUNCTION RESTORE
	Record   bool // a job or dead letter: see rdb.RecordsDB
	DB       int
	Key      []byte
	Payload  []byte // as DUMP gives it
	ExpireAt int64  // unix milliseconds, 0 for never
	Idle     int64  // seconds, -1 if not known
	Freq     int    // -1 if not known
}

// RDBWriter writes a file: fields, functions, then databases with their keys.
type RDBWriter interface {
	Aux(name, value string)
	Functions(payload []byte) error // as FUNCTION DUMP gives it
	SelectDB(db int, keys, expiring uint64)
	SelectRecords()
	Key(key []byte, expireAt int64, payload []byte) error
	Close() (version int, err error)
}
