package poll

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// pollers calls f with a poller of each kind that the system has.
func pollers(t *testing.T, f func(t *testing.T, p *Poller)) {
	for _, uring := range []bool{false, true} {
		p, err := New(uring)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(p.Name(), func(t *testing.T) {
			defer p.Close()
			if uring && !strings.Contains(p.Name(), "io_uring") {
				t.Skip("not applicable: this system has no io_uring, or forbids it")
			}
			f(t, p)
		})
	}
}

// pairs returns n connected pairs of sockets that do not block.
func pairs(t testing.TB, n int) (a, b []int) {
	for range n {
		fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, fd := range fds {
			unix.SetNonblock(fd, true)
			t.Cleanup(func() { unix.Close(fd) })
		}
		a, b = append(a, fds[0]), append(b, fds[1])
	}
	return a, b
}

// TestRest: the first part of a rest is kept although something is ready, and the second is not.
func TestRest(t *testing.T) {
	pollers(t, func(t *testing.T, p *Poller) {
		p.Wake()
		const least = time.Millisecond
		longest := time.Duration(0)
		for range 10 { // a signal of Go's scheduler may end some of them early
			began := time.Now()
			p.Rest(int64(least), int64(time.Minute))
			longest = max(longest, time.Since(began))
		}
		if longest < least || longest > 30*time.Second {
			t.Errorf("the longest rest takes %v", longest)
		}
	})
}

// TestTransfers sends and receives on more sockets than one system call serves. Some of them have nothing to read, are
// full, or have lost the other end: none of these may keep the others back.
func TestTransfers(t *testing.T) {
	pollers(t, func(t *testing.T, p *Poller) {
		const n = 75
		from, to := pairs(t, n)
		var full, sent, got []Transfer
		for i, fd := range from {
			switch i % 5 {
			case 1:
				full = append(full, Transfer{FD: fd, Buf: make([]byte, 1<<20)})
			case 2:
				unix.Shutdown(to[i], unix.SHUT_RDWR)
			}
		}
		p.Send(full)
		for i, tr := range full {
			if tr.Err != nil || tr.N <= 0 || tr.N == len(tr.Buf) {
				t.Errorf("a socket takes %d of %d bytes, %v", tr.N, len(full[i].Buf), tr.Err)
			}
		}
		for round := range 3 {
			sent, got = sent[:0], got[:0]
			for i, fd := range from {
				if i%5 != 3 {
					sent = append(sent, Transfer{FD: fd, Buf: bytes.Repeat([]byte{byte(i)}, i+1)})
				}
				if i%5 != 1 {
					got = append(got, Transfer{FD: to[i], Buf: make([]byte, 100)})
				}
			}
			p.Send(sent)
			for _, tr := range sent {
				want, wantN := error(nil), len(tr.Buf)
				switch tr.Buf[0] % 5 {
				case 1:
					want, wantN = syscall.EAGAIN, 0
				case 2:
					want, wantN = syscall.EPIPE, 0
				}
				if !errors.Is(tr.Err, want) || tr.N != wantN {
					t.Errorf("round %d, socket %d: sent %d, %v; want %d, %v", round, tr.Buf[0], tr.N, tr.Err, wantN, want)
				}
			}
			p.Receive(got)
			for _, tr := range got {
				i := 0
				for to[i] != tr.FD {
					i++
				}
				switch i % 5 {
				case 2:
					if tr.N != 0 || tr.Err != nil {
						t.Errorf("round %d, socket %d has ended: got %d, %v", round, i, tr.N, tr.Err)
					}
				case 3:
					if tr.N != 0 || tr.Err != syscall.EAGAIN {
						t.Errorf("round %d, socket %d is empty: got %d, %v", round, i, tr.N, tr.Err)
					}
				default:
					if tr.Err != nil || !bytes.Equal(tr.Buf[:tr.N], bytes.Repeat([]byte{byte(i)}, i+1)) {
						t.Errorf("round %d, socket %d: got %q, %v", round, i, tr.Buf[:tr.N], tr.Err)
					}
				}
			}
		}
	})
}

func TestTransfersAllocateNothing(t *testing.T) {
	pollers(t, func(t *testing.T, p *Poller) {
		from, to := pairs(t, 40)
		sent, got := make([]Transfer, len(from)), make([]Transfer, len(to))
		for i := range from {
			sent[i] = Transfer{FD: from[i], Buf: []byte("hello")}
			got[i] = Transfer{FD: to[i], Buf: make([]byte, 10)}
		}
		if n := testing.AllocsPerRun(100, func() {
			p.Send(sent)
			p.Receive(got)
			p.Receive(got) // nothing is left
		}); n != 0 {
			t.Fatalf("%v allocations", n)
		}
	})
}
