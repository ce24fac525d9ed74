// Package transport moves the bytes of clients, and accounts for them. It knows nothing of users, keys or Raft.
//
//	Socket   a descriptor with or without TLS, which the event loop polls or an I/O thread serves (offload.go)
//	Stream   any net.Conn, served by two goroutines: a client that another node proxies, or one in this process
//	None     no bytes at all. Clients inside the server embed it, and override what they need
//
// # Where output waits
//
// Every transport behaves like a non-blocking socket: Send takes a bounded amount and never waits. The rest of a client's output stays
// in the loop's buffer, and the transport says when it has room again. This gives the three properties that the limits rely on:
//
//  1. The loop's buffer and Unsent have a client's output, apart from what a socket buffer or the window of a stream between nodes has
//     taken. So client-output-buffer-limit and maxmemory-clients mean the same on every transport.
//  2. The loop never waits for a client that does not read. It waits for an I/O thread only if that has fallen behind.
//  3. A transport sees only bytes that may be sent. Replies that wait for a commit are never passed to it.
//
// Input is bounded in the same way: while Watch has turned it off, what the client sends waits in the network, apart from ReadAhead.
//
// Only the loop's goroutine may call the methods of this package, unless their comment says otherwise.
//
// # I/O threads
//
// The loop and a thread share only two lock-free queues of batches, and wake each other only from sleep. Bytes are copied into the batches,
// so no buffer has two owners. A thread sends short replies before other clients' large ones (thread.go).
//
// A thread appends an index of the arguments to each read (server/resp/index.go). It has no session state, so AUTH or proxying can change
// the meaning of later bytes. The loop parses what the index lacks: inline commands, and those that span two reads or follow one.
//
// Each direction has a window (offload.go). The loop waits for a thread only if 2 MB of output are waiting for it, or before a limit would
// close a client (server/conn_drain.go).
package transport
