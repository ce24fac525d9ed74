// Package mesh implements shard.Network, and carries the messages of package topo. Any goroutine may use a Mesh.
//
// The leaders of the other shards sample shard 0's time every 2 s (time.go). A delayed sample is inaccurate, so they ignore one that took
// more than 9/8 of the link's round trip plus 20 ms.
package mesh
