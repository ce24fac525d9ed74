package server

// How stalls by the store and the garbage collector reach LATENCY and the waits of scripts.

import (
	"time"

	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/internal/stats"
)

// A throttlingStore reports backpressure. It calls held on any goroutine, and blocked inside Batch.
type throttlingStore interface {
	NotifyWaits(held, blocked func(time.Duration))
}

func (d *delays) watchCollector(sample func(withCPU bool) delay.Sample) {
	d.WatchCollector(sample,
		func(nanos int64) { d.latency.RecordWait(stats.GCPause, nanos) },
		func(nanos int64) { d.latency.RecordWait(stats.GCMark, nanos) })
}

func (d *delays) collecting(nanos int64) bool { return d.Collecting(d.env.Nanotime() - nanos) }

func (d *delays) watchStore() {
	store, ok := (*d.store).(throttlingStore)
	if !ok {
		return
	}
	nanotime := d.env.Nanotime
	held := func(took time.Duration) {
		now := nanotime()
		d.HeldBack(now-int64(took), now)
		if int64(took) > d.longestHold.Load() {
			d.longestHold.Store(int64(took))
		}
	}
	store.NotifyWaits(held, func(took time.Duration) {
		now := d.env.Nanotime()
		d.Stall(delay.Store, now-int64(took), now)
		d.latency.RecordWait(stats.QueueFull, int64(took))
	})
}

// recordCommits records slow commits under the names that Redis has for them. With appendfsync always, replies wait for the write
// and the sync. With the other policies, they wait for the write. A cluster has those names too, because alerts may rely on them.
func (d *delays) recordCommits() {
	if *d.store == nil {
		return
	}
	event, slowest := stats.WALWrite, int64((*d.store).SlowestCommit())
	if d.config.AppendFsync == "always" {
		event = stats.WALSync
	}
	d.latency.RecordWait(event, slowest)
	if d.commitCause() == delay.Raft {
		d.latency.RecordWait(stats.RaftCommit, slowest)
	}
	d.latency.RecordWait(stats.Backpressure, d.longestHold.Swap(0))
}
