package transport

// The loop's side of all I/O threads: starting them, and waiting for their reports together with its own poller.

import (
	"slices"

	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/poll"
)

// maxReady is how many sockets of threads one Wait reports. It is the poller's number, so the scheduler chooses among as many clients.
const maxReady = 256

// A ThreadStats describes an I/O thread. Its counters begin at the start, or at ResetThreadStats.
type ThreadStats struct {
	Clients       int
	Reads, Writes uint64
	BusyNanos     int64
}

// A threadHandle is what the loop keeps for a thread.
type threadHandle struct {
	*thread
	stats   ThreadStats
	ordered int64 // bytes of output
}

// threads is the part of Sockets that is empty without I/O threads.
type threads struct {
	all       []*threadHandle
	loop      *sleeper
	ready     []*Socket // may have an event, in the order in which they get their turn
	borrowers []*Socket // their input may lie in the batches of loans
	loans     []loan
	changed   bool // the result of a socket's Refilling may have changed since the last Wait
}

// A loan is a list of reports that the loop has applied.
type loan struct {
	from  *thread
	first *batch[Socket]
}

// StartThreads starts n I/O threads. StopThreads must be called even after an error.
func (k *Sockets) StartThreads(n int, uring bool) error {
	k.threads.loop = &sleeper{wake: k.Kernel.Wake}
	for range n {
		kernel, err := OpenKernel(uring)
		if err != nil {
			return err
		}
		t := &thread{resume: make(chan struct{}, 1), settled: make(chan struct{}, 1), done: make(chan struct{})}
		t.buf = make([]byte, groupSize*ShareSize)
		t.sockets = Sockets{Kernel: kernel, Stats: new(stats.Counters), Post: func(f func()) { t.posted = append(t.posted, f) }}
		t.sleeper.wake, t.orders.consumer, t.reports.consumer = kernel.Wake, &t.sleeper, k.threads.loop
		k.threads.all = append(k.threads.all, &threadHandle{thread: t})
		go t.run()
	}
	return nil
}

// StopThreads returns when the threads have carried out all orders and have ended. Their sockets must have been closed.
func (k *Sockets) StopThreads() {
	for _, t := range k.threads.all {
		t.orderNow(orderStop)
		<-t.done
		t.sockets.Kernel.Close()
		k.apply(t, t.reports.take()) // a relay may be waiting for its socket
	}
	k.threads = threads{}
}

// Threaded reports whether there are I/O threads.
func (k *Sockets) Threaded() bool { return k.threads.all != nil }

// ThreadStats describes each I/O thread.
func (k *Sockets) ThreadStats() (list []ThreadStats) {
	for _, t := range k.threads.all {
		t.stats.BusyNanos = t.busy.Load()
		list = append(list, t.stats)
	}
	return list
}

// ResetThreadStats sets their counters to zero.
func (k *Sockets) ResetThreadStats() {
	for _, t := range k.threads.all {
		t.stats = ThreadStats{Clients: t.stats.Clients}
		t.busy.Store(0)
	}
}

func (t *threadHandle) order(s *served, kind messageKind, n int, data []byte) {
	t.orders.add(s, kind, n, data)
	t.orders.urgent = true
}

// orderNow gives an order for whose result the loop will wait.
func (t *threadHandle) orderNow(kind messageKind) {
	t.order(nil, kind, 0, nil)
	t.orders.publish()
	t.unblock()
}

func (t *threadHandle) unblock() {
	select {
	case t.resume <- struct{}{}:
	default:
	}
}

// Settle waits until the threads have offered all output to the kernel. What is then Unsent waits for its client, not for a thread.
func (k *Sockets) Settle() {
	for _, t := range k.threads.all {
		t.orderNow(orderSettle)
	}
	for _, t := range k.threads.all {
		<-t.settled
	}
	k.Collect()
}

// Flush passes on to the threads what their sockets have been asked to do. Wait and Rest do so too. It waits for a thread that is far behind.
func (k *Sockets) Flush() {
	behind := false
	for _, t := range k.threads.all {
		t.orders.publish()
		behind = behind || t.ordered-t.offered.Load() > maxOrdered
	}
	if behind {
		k.Settle()
	}
}

// Wait is Kernel.Wait for the sockets of the loop and of the threads. It reports a socket for as long as that is ready.
func (k *Sockets) Wait(dst []poll.Event, timeout int) ([]poll.Event, error) {
	if !k.Threaded() {
		return k.Kernel.Wait(dst, timeout)
	}
	k.Flush()
	k.endLoans()
	if timeout != 0 && !k.maySleep() {
		timeout = 0
	}
	dst, err := k.Kernel.Wait(dst, timeout)
	k.threads.loop.asleep.Store(false)
	k.Collect()
	k.threads.changed = false
	return k.appendReady(dst), err
}

// Rest is Kernel.Rest for the same sockets.
func (k *Sockets) Rest(least, more int64) {
	if !k.Threaded() {
		k.Kernel.Rest(least, more)
		return
	}
	k.Flush()
	if k.maySleep() {
		k.Kernel.Rest(least, more)
	}
	k.threads.loop.asleep.Store(false)
}

// Pending reports whether a socket of a thread is ready.
func (k *Sockets) Pending() bool {
	k.Collect()
	return k.threads.changed || slices.ContainsFunc(k.threads.ready, (*Socket).isReady)
}

// maySleep reports whether no socket of a thread is ready. The threads then wake the loop for the next one.
func (k *Sockets) maySleep() bool {
	if k.Pending() {
		return false
	}
	k.threads.loop.asleep.Store(true)
	return !k.Pending()
}

// Collect applies the reports of all threads, which brings Unsent up to date.
func (k *Sockets) Collect() {
	for _, t := range k.threads.all {
		if first := t.reports.take(); first != nil {
			t.unblock()
			k.apply(t, first)
		}
	}
}

func (k *Sockets) apply(t *threadHandle, first *batch[Socket]) {
	for b := first; b != nil; b = b.next {
		data := b.data
		for _, m := range b.messages {
			m.to.apply(m, data[:m.size])
			data = data[m.size:]
		}
	}
	k.threads.loans = append(k.threads.loans, loan{t.thread, first})
}

// endLoans gives the batches back, after copying the input that the loop has not read.
func (k *Sockets) endLoans() {
	ts := &k.threads
	for _, s := range ts.borrowers {
		s.keepInput()
	}
	for _, l := range ts.loans {
		for b := l.first; b != nil; {
			b = l.from.reports.recycle(b)
		}
	}
	clear(ts.borrowers)
	clear(ts.loans)
	ts.borrowers, ts.loans = ts.borrowers[:0], ts.loans[:0]
}

// appendReady reports the first sockets that are ready, and moves them to the end of the list, as epoll does.
func (k *Sockets) appendReady(dst []poll.Event) []poll.Event {
	list, before, seen := k.threads.ready, len(dst), 0
	for _, s := range list {
		if len(dst)-before == maxReady {
			break
		}
		seen++
		if s.offload.listed = s.isReady(); s.offload.listed {
			dst, list = append(dst, poll.Event{FD: s.fd, Readable: s.offload.readable(), Writable: s.offload.writable()}), append(list, s)
		}
	}
	k.threads.ready = slices.Delete(list, 0, seen)
	return dst
}
