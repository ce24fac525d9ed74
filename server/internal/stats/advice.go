package stats

import (
	"fmt"
	"strings"
)

// The LATENCY events of the store and the garbage collector. docs/operate/monitoring.md describes them.
const (
	WALWrite     = "aof-write"
	WALSync      = "aof-fsync-always"
	RaftCommit   = "raft-commit"
	Backpressure = "store-backpressure"
	QueueFull    = "store-queue-full"
	GCPause      = "gc-pause"
	GCMark       = "gc-mark"
)

// advice returns what LATENCY DOCTOR says about an event.
func (l *Latency) advice(event string) string {
	if (event == WALWrite || event == WALSync) && l.events[RaftCommit] != nil {
		return "In a cluster, this repeats " + RaftCommit + "."
	}
	switch event {
	case WALWrite:
		return "The store was slow to write its WAL or to start a new WAL file. Check the disk's latency (iostat -x) and what else " +
			"uses it. If the disk is idle, check for a lack of CPU."
	case WALSync:
		return "The store was slow to write and sync its WAL. Check the disk's latency (iostat -x). Use a faster disk, or " +
			"appendfsync everysec if a power failure may lose a second of writes."
	case RaftCommit:
		return "A majority of the nodes was slow to store a write. Check the followers' lag (evald cluster status), the network, " +
			"and each node's disk and store_throttled_usec in INFO persistence."
	case Backpressure:
		return "The store held commits back until its flushes or compactions caught up. See store_write_stalls and " +
			"store_throttled_usec in INFO persistence. Slow down bulk writers, or use a faster disk."
	case QueueFull:
		return "The store's commit queue was full, which blocked all clients. Slow down bulk writers, or use a faster disk."
	case GCPause:
		return "The garbage collector stopped the process. Long pauses mean that its threads lack CPU: check the container's " +
			"CPU limit and other processes on the host."
	case GCMark:
		return "The event loop waited for a core while the garbage collector ran. Add a core, or make collections rarer: " +
			"unset GOGC and GOMEMLIMIT, add memory, or allocate less in scripts."
	case "expire-cycle":
		return "Many keys, or large ones, expired at once. Add jitter to their TTLs."
	case "eviction-cycle":
		return "Many keys, or large ones, were evicted at once. Check BIGKEYS, or raise maxmemory."
	}
	return "See SLOWLOG GET for the commands that took long."
}

// advise writes a line of advice for each event.
func (l *Latency) advise(b *strings.Builder, events []string) {
	for _, name := range events {
		fmt.Fprintf(b, "- %s: %s", name, l.advice(name))
		samples, n := l.events[name].inOrder(), 0
		for _, sm := range samples {
			if sm.collecting {
				n++
			}
		}
		if n > 0 {
			fmt.Fprintf(b, " The garbage collector ran during %d of %d spikes, and may have caused them: code that allocates must "+
				"help it.", n, len(samples))
		}
		b.WriteByte('\n')
	}
}

func (l *Latency) followerNote() string {
	if l.Follows == nil || !l.Follows() {
		return ""
	}
	return "\nThis report covers only this node, which is a follower. Writes and scripts run on the leader, so ask it too: " +
		"evald cluster status has its address.\n"
}
