// Package peer connects the nodes of a cluster. Each node listens on its peer port, by default the client port + 10000.
//
// Two nodes have one connection for each class of traffic, and both use it (remote.go, channel.go). Proxied clients, snapshots and the
// services of shards are streams on those (stream.go). On every connection both nodes first prove that they know the cluster's secret
// (handshake.go), and then say who they are (hello.go). A dialer without the other's ID gets its own connection (direct.go).
//
// # Multiplexing
//
// Streams use smux, which has a window for each stream, so a slow reader holds up no other. It lacks a stream reset, which our frames add.
// yamux has one, but is not under a permissive licence. The streams of a connection share a buffer of 2 GB, so those that have not been
// read for longest are reset before it fills (unread.go).
package peer
