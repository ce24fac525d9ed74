// Package simulation runs whole clusters in one process, on the virtual clock of testing/synctest. It has only tests.
//
// Each of three machines has a real server.Server with its sessions, sockets and relays, a real replica.Node, and real Pebble tables and
// Raft log. The kernel, the network and the disks are in memory. The network stands for package peer: its streams have the same windows,
// resets and timeout, without TLS and smux.
//
// A seed chooses which programs the clients run, which faults happen and how small the buffers are. The clients check what the packages
// session and pubsub promise, and that no acknowledged write is lost. After the faults, every node must serve again and all must have the
// same data.
//
//	go test ./server/internal/simulation -run 'TestSimulate$' -args -seed 7 -seeds 1
//
// Go's scheduler and select are not seeded, so a seed does not always repeat its run. With four planted bugs, the seed that had found
// each failed again in 3, 10, 17 and 20 of 20 runs. A failure therefore prints its history.
package simulation
