// Package engine is the keyspace: data, expiry, undo and a record of all changes.
//
// It has one owner, the command loop. It starts no goroutine, takes no mutex and does no I/O. It has no
// clock and no randomness of its own: the loop passes the time to BeginTurn and a random source in Options.
// Work comes in units (a command, a MULTI, a script):
//
//	ks.BeginTurn(now)
//	ks.Begin(undo)   // one unit
//	...              // lookups and typed mutators
//	ks.End()         // or ks.Rollback()
//	ks.EncodeTurn(w) // the durable rows of every element the turn touched
//
// Typed mutators (string.go, hash.go, ...) are the only code that changes data. Each of them records a
// touch. The durable rows, undo, WATCH, the waking of blocked clients and client tracking all derive from
// the touches, so a command handler cannot forget one.
//
// # Memory layout
//
// A key is one pointer-free block: a 16-byte header, the name, an optional expiry and the value. A value that stays in its size class is
// overwritten in place. Large collections are referenced by index through an object table. Blocks come from a slab allocator (blocks.go),
// and the loop defragments its pages between iterations (compaction.go). Strings of 4 to 32 KB have slabs too (stringslabs.go).
//
//   - The hash table uses linear hashing (package dict). It resizes one bucket at a time, without pauses, and preserves SCAN's guarantee.
//   - A large hash, set or sorted set keeps its elements and tables in pages without pointers (package paged), so the garbage collector
//     marks pages, not elements. A sorted set adds a counted B+tree.
//   - A list consists of chunks that a Fenwick tree indexes.
//   - A small collection is one byte sequence in its key's block (package compact). So is a medium hash, set or sorted set, which exceeds
//     Redis's limits but not 4 KB (medium.go). That includes the expiries of fields (hashtimed.go).
//   - Expiry uses an exact indexed heap per database, without sampling.
//   - Arrays that grow with the data consist of fixed-size pages (package chunked), so they grow and shrink without copying. These are the
//     expiry heap, the object table, the touches and the tables of indexes.
//
// # Undo
//
// A string, or a small or medium collection, is one block. Its first change in a unit copies it to an arena. A block over 32 KB is retained
// and replaced instead, and a partial update of a long string copies only that part. A large collection records the previous row of each
// changed element, using the store's codec.
//
// # Rows
//
// The store has one row per key, and one per element of a large collection (rows.go). Three kinds of value have their own layout:
//
//   - A collection that is created with 128 or more small elements, as by COPY, is stored in chunks of 32 KB. Later changes add element
//     rows and tombstones, which gradually replace the chunks, so no later write pays for the whole collection (chunks.go).
//   - A string over 4 KB is one row, plus a row for each 256-byte page that a command such as SETBIT or APPEND has changed (longstring.go).
//   - A module's value is a type name, a version, byte buffers and ordered maps (module.go). A large one has a row for each map entry, and
//     for each page that is not zero. Its index terms, deadline and vectors are reserved map entries, so they need no rows or undo of their
//     own. Every change of an entry passes one function, which updates the indexes that derive from it.
//
// If a bulk change touches at least as many elements as a collection has afterwards, the collection can get a new object ID and be
// rewritten, which takes fewer rows (prepare.go).
package engine
