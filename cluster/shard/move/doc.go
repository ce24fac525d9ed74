// Package move moves slots between shards, as a two-phase commit that the source decides:
//
//	source                                 target
//	connecting       Offer   ->  <- Accept    importing: its keys are hidden
//	copying          Data    ->  <- Ack
//	frozen           Prepare ->  <- Prepared  prepared (durable): only the source can end the import
//	released         Commit  ->  <- Done      owns the slots (durable)
//	(durable, the commit point)
//
// The source stores nothing before the release, so a move that it does not know is aborted. The target finds out by Query.
// Messages may be lost, late or duplicated, and may reach a former leader.
//
// Machine has no I/O, clock or goroutine. The event loop of a shard's leader runs it. Links carries its messages.
//
// # Copying
//
// Values are read when they are sent (engine/slotexport.go). Big values go in 64 KB chunks, and a renamed one is copied again. The target
// verifies their lengths, and at the handover the numbers of keys, expiries and hidden records. Each move scans the source's keyspace
// twice, to copy and to purge, but the handover scans nothing.
package move
