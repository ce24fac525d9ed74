// Package search has secondary indexes on hashes and JSON documents, and the FT.* commands. It runs on the command loop.
//
// Only definitions are stored. An index's content is a function of the keyspace and the time, except for the keys that
// the engine has invalidated. A query reindexes those first, so rollback, expiry and replication need no code here.
//
// # Queries
//
// A query that is an execution unit of its own reads a snapshot, so writes continue while it is preempted (snapshot.go). Ranking works on
// bitmaps, and skips the documents that cannot reach the requested page (score.go).
//
// # Vectors
//
// Vectors stay in their keys. The index has 8-bit codes that bound each distance (package ann), so an exact search reads few keys.
//
// An HNSW graph only chooses the candidates for that search. One goroutine builds a graph while the loop searches it without a lock. We
// wrote our own because coder/hnsw needs each vector as float32, and has neither filters nor concurrent searches.
package search
