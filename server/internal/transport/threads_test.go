package transport

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// testLoop stands for the event loop. Unlike that it has no timers, so a lost wake-up stops it.
type testLoop struct {
	Sockets
	t      *testing.T
	events []poll.Event
	stuck  atomic.Bool
}

func newTestLoop(t *testing.T, uring bool) *testLoop {
	kernel, err := OpenKernel(uring)
	if err != nil {
		t.Fatal(err)
	}
	l := &testLoop{t: t, Sockets: Sockets{Kernel: kernel, Stats: new(stats.Counters), Resized: func(int) {}}}
	guard := time.AfterFunc(testwait.Timeout, func() { l.stuck.Store(true); kernel.Wake() })
	t.Cleanup(func() { guard.Stop(); l.StopThreads(); kernel.Close() })
	if err := l.StartThreads(2, uring); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *testLoop) wait() []poll.Event {
	for l.events = l.events[:0]; len(l.events) == 0; {
		if l.events, _ = l.Wait(l.events, -1); l.stuck.Load() {
			l.t.Fatal("no socket becomes ready")
		}
	}
	return l.events
}

// connect returns a socket of a thread, whose kernel buffer takes about that many bytes, and its client.
func (l *testLoop) connect(buffer int) (*Socket, *net.UnixConn) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	unix.SetNonblock(fds[0], true)
	unix.SetsockoptInt(fds[0], unix.SOL_SOCKET, unix.SO_SNDBUF, buffer)
	f := os.NewFile(uintptr(fds[1]), "client")
	defer f.Close()
	client, err := net.FileConn(f)
	if err != nil {
		l.t.Fatal(err)
	}
	client.SetDeadline(time.Now().Add(testwait.Timeout))
	s := l.New(fds[0])
	s.Offload()
	l.t.Cleanup(func() {
		if client.Close(); s.FD() >= 0 {
			s.Close(true)
		}
	})
	return s, client.(*net.UnixConn)
}

// echo is the loop's state for a client that gets its bytes back.
type echo struct {
	*Socket
	out       []byte
	ended     bool
	releaseAt int // bytes until the loop gives the socket away, as to a relay
}

// step handles an event, and reports whether the loop is done with the socket.
func (e *echo) step(t *testing.T, ev poll.Event, buf []byte) bool {
	if ahead := len(e.offload.input); ahead > inputWindow+ReadSize || e.Unsent() > outputWindow {
		t.Fatalf("%d bytes of input and %d of output exceed the windows", ahead, e.Unsent())
	}
	if ev.Readable {
		n, err := e.Read(buf)
		e.out, e.ended, e.releaseAt = append(e.out, buf[:n]...), n == 0 && err == nil, e.releaseAt-n
	}
	n, _ := e.Send(e.out)
	e.out = e.out[n:]
	if e.releaseAt < 0 {
		_, conn, err := e.Release()
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer conn.Close()
			conn.Write(e.out)
			io.Copy(conn, conn)
		}()
		return true
	}
	e.Watch(!e.ended && len(e.out) == 0, e.ended || len(e.out) > 0)
	return e.ended && len(e.out) == 0 && e.InFlight() == 0
}

// Every byte arrives once and in order, whatever the sizes of writes, reads and kernel buffers, and wherever a socket is released.
func TestThreadsEcho(t *testing.T) {
	for seed := range testseed.Range(uint64(8)) {
		rng, l := rand.New(rand.NewPCG(seed, 96)), newTestLoop(t, seed%2 == 0)
		open := map[int]*echo{}
		var clients sync.WaitGroup
		for i := range 1 + rng.IntN(64) {
			sent, part := make([]byte, 1+rng.IntN(2<<rng.IntN(21))), 64<<rng.IntN(13)
			rand.NewChaCha8([32]byte{byte(i)}).Read(sent)
			s, client := l.connect(2048 << rng.IntN(8))
			open[s.FD()] = &echo{Socket: s, releaseAt: rng.IntN(2 * len(sent))}
			clients.Go(func() {
				for chunk := range slices.Chunk(sent, part) {
					client.Write(chunk)
				}
				client.CloseWrite()
			})
			clients.Go(func() {
				defer client.Close()
				if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, sent) {
					t.Errorf("seed %d: client %d got %d bytes and %v, want the %d that it sent", seed, i, len(got), err, len(sent))
				}
			})
		}
		for buf := make([]byte, ReadSize); len(open) > 0; {
			for _, ev := range l.wait() {
				if e := open[ev.FD]; rng.IntN(4) > 0 && e.step(t, ev, buf[:1+rng.IntN(len(buf))]) { // an ignored event must come again
					e.Close(false)
					delete(open, ev.FD)
				}
			}
		}
		l.StopThreads()
		clients.Wait()
	}
}

// A client that has gone without reading its replies still has its commands read.
func TestInputOutlivesAFailedWrite(t *testing.T) {
	l := newTestLoop(t, true)
	s, client := l.connect(4096)
	const size = 2*inputWindow + 1000 // more than the thread reads ahead
	l.Flush()
	client.SetWriteBuffer(size)
	client.Write(make([]byte, size))
	client.Close()
	total := 0
	for buf, n := make([]byte, 4096), 1; n > 0; total += n {
		l.wait()
		n, _ = s.Read(buf)
		s.Send([]byte("reply"))
	}
	if total != size {
		t.Errorf("read %d bytes, want %d", total, size)
	}
}

// The loop closes a socket at the end of its input, so that must not overtake output for which the kernel has room.
func TestEndOfInputWaitsForOutput(t *testing.T) {
	l := newTestLoop(t, true)
	s, client := l.connect(4096)
	client.CloseWrite()
	l.wait()
	s.Send([]byte("reply"))
	if _, err := s.Read(make([]byte, 1)); !WouldBlock(err) {
		t.Errorf("Read with output in flight: %v, want EAGAIN", err)
	}
	l.wait()
	if n, err := s.Read(make([]byte, 1)); n != 0 || err != nil || s.InFlight() > 0 {
		t.Errorf("Read after the output = %d, %v, want the end", n, err)
	}
}

// A thread does not watch a socket that has hung up, which would be ready for ever.
func TestThreadSleepsBesideAnEndedSocket(t *testing.T) {
	l := newTestLoop(t, true)
	s, client := l.connect(4096)
	l.Settle()
	client.Close()
	l.wait()
	thread := s.offload.thread
	thread.order(nil, orderStop, 0, nil)
	l.Flush()
	<-thread.done
	if events, _ := thread.sockets.Kernel.Wait(nil, 0); len(events) > 0 {
		t.Errorf("the thread's poller still reports %v", events)
	}
}

// A large command keeps its place in the scheduler while the thread reads on, so Wait must return even though the loop watches no socket.
func TestRefillingEndsAWait(t *testing.T) {
	l := newTestLoop(t, true)
	s, client := l.connect(4096)
	s.Watch(false, false)
	client.SetWriteBuffer(2 * inputWindow)
	client.Write(make([]byte, inputWindow))
	for !s.offload.paused && !l.stuck.Load() {
		l.Wait(nil, 1)
	}
	if n, _ := s.Read(make([]byte, inputWindow)); n != inputWindow || !s.Refilling() {
		t.Fatalf("after %d bytes Refilling = %v, want true after %d", n, s.Refilling(), inputWindow)
	}
	l.Flush()
	testwait.For(t, "the thread's answer", s.offload.thread.reports.waiting)
	if l.Wait(nil, -1); s.Refilling() || l.stuck.Load() {
		t.Errorf("Refilling = %v, and Wait has timed out: %v", s.Refilling(), l.stuck.Load())
	}
}

// Sockets that stay ready do not hide those behind them.
func TestEveryReadySocketGetsItsTurn(t *testing.T) {
	var k Sockets
	for fd := range maxReady + 10 {
		s := k.New(fd)
		s.offload = offload{wantsInput: true, input: []byte("x")}
		s.list()
	}
	first, second := k.appendReady(nil), k.appendReady(nil)
	if len(first) != maxReady || second[0].FD != maxReady || second[10].FD != 0 {
		t.Errorf("%d events are followed by %v, want %d and then the others", len(first), second[:11], maxReady)
	}
}

// The loop cannot pile up output faster than a thread writes it.
func TestFlushWaitsForAThreadThatIsBehind(t *testing.T) {
	l := newTestLoop(t, true)
	for range 2 * (maxOrdered/outputWindow + 8) {
		s, _ := l.connect(4096)
		s.Send(make([]byte, outputWindow))
	}
	l.Flush()
	for _, thread := range l.threads.all {
		if left := thread.ordered - thread.offered.Load(); left > maxOrdered {
			t.Errorf("%d bytes wait for a thread, want at most %d", left, maxOrdered)
		}
	}
}

// A short reply overtakes the large output of another socket, but not that of its own.
func TestShortRepliesGoFirst(t *testing.T) {
	l := newTestLoop(t, true)
	large, client := l.connect(4096)
	l.connect(4096)
	short, _ := l.connect(4096) // on the first thread again
	thread := large.offload.thread
	thread.orderNow(orderStop)
	<-thread.done // the test takes its place
	large.Send(bytes.Repeat([]byte("a"), 3*batchBytes))
	large.Send([]byte("b"))
	short.Send([]byte("c"))
	l.Flush()
	thread.takeOrders()
	thread.reports.publish()
	l.Collect()
	if short.InFlight() > 0 || !thread.hasOrders() {
		t.Errorf("after one step, %d bytes of the short reply and %d batches are left, want 0 and some", short.InFlight(), len(thread.later))
	}
	if first, _ := io.ReadAll(io.LimitReader(client, 1)); string(first) != "a" {
		t.Errorf("the large output begins with %q, want a", first)
	}
}

func TestQueueKeepsAWakeUp(t *testing.T) {
	wakes := 0
	q := queue[int]{consumer: &sleeper{wake: func() { wakes++ }}}
	q.add(nil, 0, 0, []byte("a"))
	q.urgent = true
	q.publish()
	q.consumer.asleep.Store(true) // as if it had looked while the next publish had taken the list back
	q.add(nil, 0, 0, []byte("b"))
	q.publish()
	if b := q.take(); wakes != 1 || string(b.data) != "ab" {
		t.Errorf("%d wake-ups for %q, want 1 for ab", wakes, b.data)
	}
}

// A client's commands wait while it has much output in flight, so the loop must hear when the kernel has taken only a part.
func TestPartialProgressIsReportedOnce(t *testing.T) {
	l := newTestLoop(t, true)
	s, _ := l.connect(4096)
	s.Send([]byte("fits"))
	s.Send(make([]byte, batchBytes))
	s.Watch(true, true)
	l.Settle()
	if events, _ := l.Wait(nil, 0); len(events) != 1 || !events[0].Writable || s.InFlight() != batchBytes {
		t.Fatalf("events %v with %d bytes in flight, want a writable socket with %d", events, s.InFlight(), batchBytes)
	}
	s.Watch(true, false)
	s.Watch(true, true)
	if events, _ := l.Wait(nil, 0); len(events) > 0 {
		t.Errorf("events %v without further progress", events)
	}
}
