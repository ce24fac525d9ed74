// Package replica keeps one copy of a keyspace that several machines share. What a majority of them has on disk is never lost.
//
// The machines agree by Raft (go.etcd.io/raft). One of them leads: its server runs the commands, and proposes the rows of
// its turns as log entries. The others follow: their servers apply the rows of committed entries.
//
// core.go and the files that it uses take every decision. They have no goroutine, lock, clock, disk or socket, so that the
// simulator in this folder's tests can run whole clusters in one goroutine, from one seed. node.go adds what they lack.
//
// To see the run of a seed: go test ./cluster/replica -v -run 'TestSimulate$' -args -seed 7 -seeds 1. The simulator finds 18 bugs that are
// planted on purpose; sim_plant_test.go names them, each with the seed that finds it.
//
// # Followers
//
// Under load, a follower that the quorum does not need is deferred: it gets several milliseconds of entries at once, or sooner if the
// others are late (outbox.go). Its log is often the shortest, so a node that refuses it a vote campaigns immediately.
//
// On a follower, the receiving goroutine appends entries itself to save a wake-up. Under a backlog another goroutine writes them in groups.
// If the disk stalls, a new goroutine takes over reading (peer/messages.go), so heartbeats continue.
//
// Followers report their priority and readiness in heartbeat responses, so neither is stored. A non-voting replica is a learner that is not
// promoted (placement.go).
package replica
