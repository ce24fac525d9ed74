// Package archive copies a store's commits and checkpoints to a bucket, and reads them back. docs/operate/archive.md is its guide.
//
// A stream is what one store, or one Raft group, has written. A history is a stream, or the streams of one cluster of shards.
// A restored store writes a new stream, so that it changes nothing of the one that it came from. The objects are:
//
//	streams/STREAM                                      Stream
//	data/STREAM/checkpoints/NUMBER-TIME-FROM-ID         manifest, written after its parts
//	data/STREAM/parts/NUMBER-TIME-FROM-ID.N             a part of a checkpoint's file
//	data/STREAM/commits/LAST-AFTER-TIME-THROUGH         Segment
//	data/STREAM/events/TIME-ID                          host.Events
//	data/STREAM/head                                    Head
//
// Only the head is ever replaced. Two Raft leaders may write one stream at once: both have only committed entries, so their
// segments agree where they overlap.
//
// Times are server time in unix us. The state at an instant has the commits before that instant.
//
// # Gaps and idle time
//
// Uploads are concurrent, so readers ignore the segments after a missing one, unless an empty segment, the head or a checkpoint shows that
// the gap is final.
//
// The head records up to which server time all commits are durable. An idle writer doubles the interval between heads, up to 5 minutes, and
// announces it. A restore can then presume that nothing was committed meanwhile (head.go).
package archive
