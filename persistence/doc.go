// Package persistence keeps the keyspace on disk as rows: the current state, one row per key or element, and no command log.
//
// The event loop hands the store the rows of one iteration (a turn) at a time. They take this path:
//
//	commit.go       the committer appends them to the WAL, in groups, and the turn may then be acknowledged
//	apply.go        they enter the write buffer, where a row overwrites its previous version
//	flush.go        the applier writes a full buffer as sorted tables, which Pebble ingests, and the WAL is released
//	compactor.go    the compactor merges tables to free the space of overwritten and deleted rows
//	load.go         a start replays the WAL (recover.go), and reads every row into the keyspace
//
// A Raft node has a log of its own instead of the WAL, and uses only the Tables.
//
// A failed write or sync of the WAL or the manifest, and any corruption, end the process, so that nothing is acknowledged which may be
// lost. A full disk does not: disk.go refuses writes before it fills.
//
// # The write buffer
//
// A commit may patch a row. The buffer applies the patch if it has the row, and otherwise leaves it to Pebble (patch.go).
//
// The buffer is flushed when it is full, has taken many patches, or the WAL needs to reuse a file. Commits wait if 32 MB of new rows or two
// WAL files accumulate during one flush. A flush that does not fit on the disk is not written. Later commits join its buffer until
// deletions have made it small enough.
//
// # Compaction
//
// Live data is estimated from a sample of about 8,000 rows, so the store knows where its garbage is without reading anything (live.go). The
// key space is divided into about 32 segments of equal live size (segments.go). A compaction rewrites the segment with the largest share of
// garbage, and needs free space only for that.
//
// Garbage may reach 3/4 of the live data under load, and 3/10 when the store is idle. Both limits are lower on a nearly full disk. A
// segment with many tables or tombstones is compacted too, because they slow down a start.
//
// A compaction sleeps most of the time to leave CPU time for the loop, and less as it falls behind. Then commits are delayed, and finally
// flushes wait (compactor.go).
//
// # What we rely on in Pebble
//
// Check these when you update it. TestPebbleFormat, the crash tests and space_test.go cover most of them.
//
//   - Ingest is atomic and durable when it returns, also with Pebble's WAL disabled. The row that holds the newest commit's number
//     therefore says exactly which commits the tables have.
//   - A range delete in an ingested table covers older tables, but not the rows of its own ingestion.
//   - A writable Open removes files named temporary.*.dbtmp, and tables that the manifest lacks. So we inspect a store read-only first.
//   - Only the manifest that Peek names is needed. Open and each rotation write a new one before they remove any file (manifest.go),
//     and they tolerate that an obsolete file is gone.
//   - A manifest above MaxManifestFileSize is rotated once its edits have added or removed more tables than the store has. Excise drops
//     whole tables in one edit, without a record that older releases cannot read (manifest_trim.go).
//   - The encoding of a batch (package batchrepr) is stable. WAL records, Raft entries and the archive use it.
//   - A merge calls Finish with includesBase unless an older version of the row may exist. Its oldest value is then the row or an
//     operand, and its result becomes a plain row. The merger's name must be that in the store's files.
//   - Logger.Fatalf must not return, or Pebble reports a lost write as successful.
//   - Compact takes every table that overlaps the range, and in level 0 also those that overlap these. It does not wait 30 s
//     after a failure, as Pebble's own compactions do.
//   - With a huge LBaseMaxBytes, level 0 is compacted straight into the bottom level once the levels in between are empty.
//   - Ingest ignores L0StopWritesThreshold, so the compactor bounds level 0.
//   - Metrics waits for a sync of the manifest. The event loop reads a copy.
//   - A file-only snapshot holds on to tables, and does not change what compactions keep.
package persistence
