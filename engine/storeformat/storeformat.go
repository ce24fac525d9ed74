// Package storeformat numbers the store formats. This program reads all of them.
//
//	5   pages of long strings
//	6   0.2.0: modules, triggers and shards
//	7   0.3.0: collections in chunks, maps and terms in module values, and time series
//	8   0.4.0: time zone data, deadlines and vectors in module values, arrays, vector sets, idempotent producers, and checksums of deltas
//	9   0.5.0: range deletions within lists and streams, the names of scripts, Roaring bitmaps, and the owners of functions
package storeformat

const (
	// V10 is the format of 0.7.0. It stores a medium hash, set or sorted set as one row, with the expiries of its fields.
	V10 = 10
	// V11 has no row that 0.7.0 could misread. It says that all nodes scan in one order, and check cursors.
	V11 = 11
	// V12 has patches (package rowpatch) in commits and tables, and larger rows for the buffers of new module values.
	V12 = 12
	// V13 is the format of 0.8.0. Module values have tables (package table), and their maps have keys of any length.
	V13 = 13
	// V14 has the mark against eviction in a key's header row. It also says that all nodes mark every key that a script protects.
	// It has the records of stamped call ids whose calls changed nothing, and module values whose conversion is unfinished.
	V14 = 14

	// Minimum is the format that every member and shard must read. The first write raises an older store to it.
	Minimum = V10
	// Current is the format that this program writes, and the newest that it reads.
	Current = V14
)

// UpgradeAdvice ends the message about a node that does not read Minimum.
const UpgradeAdvice = "a rolling upgrade starts from 0.7.0. Upgrade every node to 0.7.0 first, or stop all nodes and upgrade them together"

// Row is the key of the row that has a store's format, as one byte.
const Row = "!format"
