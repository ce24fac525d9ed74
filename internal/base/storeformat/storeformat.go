// Package storeformat numbers the store formats. Package engine exports the earlier ones too, but Current cannot be there: the value
// of an exported constant may not change between releases.
package storeformat

const (
	// V6 is the format of 0.2.0, and V7 that of 0.3.0.
	V6, V7 = 6, 7
	// V8 is the format of 0.4.0. It adds the row of time zone data, timers outside the database of their registration,
	// deadlines and vectors in modules' values, arrays, vector sets, and libraries that declare rdb.copy, wake, fifo, writekey or counters.
	// Search gains suggestions, synonyms, result limits and SKIPINITIALSCAN, and time series the rules countnan and countall.
	// A command's syntax may have the type double.
	// In the WAL of a single server, deltas have a checksum.
	// Streams have idempotent producers.
	V8 = 8
	// V9 is the format of 0.5.0. It adds range deletions and range tombstones within lists and streams, the names of scripts,
	// Roaring bitmaps, and the owners of functions.
	V9 = 9
	// V10 is the format of 0.7.0. It stores a medium hash, set or sorted set as one row, with the expiries of its fields.
	V10 = 10
	// V11 is the format of 0.8.0. It has no row that 0.7.0 could misread. It says that all nodes scan in one order, and check cursors.
	V11 = 11

	// Current is the format that this program writes, and the newest that it reads.
	Current = V11
)

// Row is the key of the row that has a store's format, as one byte.
const Row = "!format"

// OfType returns the format of the first release that can serve and export the values of a module type. A library brings its types
// with it, so only bundled types can be newer than modules themselves.
func OfType(name string) byte {
	switch name {
	case "TSDB-TYPE":
		return V7
	case "array", "vectorset", "trietype0":
		return V8
	case "reroaring", "roaring64":
		return V9
	}
	return V6
}
