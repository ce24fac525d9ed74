package server

// The setting io-threads, and the load of each thread. As in Redis, the event loop counts as thread 0. The loop runs this file;
// server/internal/transport has the threads themselves.

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"

	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/internal/transport"
)

// threadFiles is how many file descriptors the poller of an I/O thread has.
const threadFiles = 3

type ioThreads struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	stats   *stats.Counters
	sockets *sockets
	clients *clients
	inbox   *inbox

	spareCore bool         // the machine has more cores than there are threads
	loads     []stats.Rate // busy ns per second of each thread
}

func (t *ioThreads) start() error {
	n := t.config.IOThreads
	t.loads = make([]stats.Rate, n)
	if n == 1 {
		return nil
	}
	if n > runtime.NumCPU() {
		t.log.Warn("io-threads exceeds the number of CPUs, which makes the server slower", "io-threads", n, "cpus", runtime.NumCPU())
	}
	// A busy poller keeps one of Go's GOMAXPROCS slots while it waits (server/poll). The store and the collector need one too.
	// Unlike NumCPU, GOMAXPROCS reflects a container's limit and a shard's share. With a store it is one more than the cores.
	slots := runtime.GOMAXPROCS(0)
	if slots < n+1 {
		runtime.GOMAXPROCS(n + 1)
	}
	t.spareCore = slots > n+1
	if err := t.sockets.StartThreads(n-1, t.config.IOUring); err != nil {
		return fmt.Errorf("start io-threads: %w", err)
	}
	return nil
}

// offloadsCommit reports whether another goroutine should write the turn to the WAL, or propose it to Raft, because more commands are
// waiting for the loop. Without a spare core that goroutine would wait for a CPU, and the replies with it.
func (t *ioThreads) offloadsCommit() bool {
	return t.spareCore && (t.sockets.Pending() || len(t.clients.resumed) > 0 || t.inbox.hasArrivals())
}

// all describes the loop, and then the I/O threads.
func (t *ioThreads) all() []transport.ThreadStats {
	loop := transport.ThreadStats{Clients: len(t.clients.all), Reads: t.stats.Reads, Writes: t.stats.Writes,
		BusyNanos: int64(t.stats.Turns.Nanos)}
	list := append([]transport.ThreadStats{loop}, t.sockets.ThreadStats()...)
	for _, other := range list[1:] {
		list[0].Clients = max(0, list[0].Clients-other.Clients)
	}
	return list
}

// sample updates the loads. The loop calls it ten times a second.
func (t *ioThreads) sample() {
	for i, thread := range t.all() {
		t.loads[i].Sample(t.clock.Uptime, uint64(thread.BusyNanos))
	}
}

// transfers returns the reads and writes of all I/O threads.
func (t *ioThreads) transfers() (reads, writes uint64) {
	for _, thread := range t.sockets.ThreadStats() {
		reads, writes = reads+thread.Reads, writes+thread.Writes
	}
	return reads, writes
}

func (t *ioThreads) info(b *strings.Builder) {
	for i, thread := range t.all() {
		fmt.Fprintf(b, "io_thread_%d:clients=%d,reads=%d,writes=%d,busy_usec=%d,load=%.2f\r\n", i, thread.Clients, thread.Reads, thread.Writes,
			thread.BusyNanos/1000, min(1, t.loads[i].Mean()/float64(time.Second)))
	}
}
