// Package pubsub has the subscriptions of one server (Hub), and the stream that carries messages between the nodes of a Raft group
// (Stream). The event loop owns both.
//
// # What a subscriber may rely on
//
//  1. A message waits until everything that its publisher has written or read is durable. So does a keyspace event.
//  2. All subscribers of a group get the messages and events in one order, which is the order of execution on the leader.
//  3. A node delivers a message only after it has applied every write that was committed before. So a read there, after the message, is
//     not stale, and the invalidations of those writes come first.
//  4. A subscriber gets each message once, or its connection closes before it gets a later one.
//
// # The stream
//
// Every node dials a link to every other one. The leader writes its messages and events, the items, to one buffer behind the reply gate.
// What the gate releases goes to all its links. A follower has no stream of its own: it submits its clients' messages to the leader.
//
//	MESSAGES name stream=1        begins a link. A node without the suffix is too old for this one
//
//	STREAM term skipped           the items of that term follow. skipped is 1 if some were sent before
//	AFTER index                   the next items wait until the node has applied this entry of the Raft log
//	ITEM channel payload          SITEM for a shard channel
//	MOVES ...                     a subscriber is about to move to the next leader: see Move
//	END                           the leader has stepped down, and no item is missing
//	ABORT                         it has stepped down with items that it could not release
//
//	SUBMIT term channel payload   SSUBMIT for a shard channel. The leader replies TAKEN, or REFUSED if its term is over
//
//	PUBLISH channel payload       or SPUBLISH: deliver at once. Other shards send these
//
// A link loses and reorders nothing, so the items need no numbers. The subscribers of a node have missed nothing if it has read a stream
// from its start to END, and continues with the start of the next term. Everything else is a gap, which closes them.
//
// Items that must wait stay in the link, whose input then pauses. The leader closes a link whose output exceeds the limit of a subscriber,
// which bounds the memory on both sides.
//
// tests/mutations/mutations.txt has a bug for each of these rules, with the test that notices it.
package pubsub
