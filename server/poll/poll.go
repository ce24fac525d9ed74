// Package poll waits for many non-blocking sockets at once: with epoll on Linux, with kqueue on the BSDs
// and macOS.
package poll

// Event is one descriptor that is ready.
type Event struct {
	FD                 int
	Readable, Writable bool
}

// Transfer is one read from a non-blocking socket, or one write to it. N and Err are its result.
type Transfer struct {
	FD  int
	Buf []byte
	N   int
	Err error
}

// Receive makes many reads, with as few system calls as the system allows.
func (p *Poller) Receive(ts []Transfer) { each(ts[p.receive(ts):], Read) }

// Send makes many writes, with as few system calls as the system allows.
func (p *Poller) Send(ts []Transfer) { each(ts[p.send(ts):], Write) }

func each(ts []Transfer, transfer func(fd int, b []byte) (int, error)) {
	for i := range ts {
		ts[i].N, ts[i].Err = transfer(ts[i].FD, ts[i].Buf)
	}
}
