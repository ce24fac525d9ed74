package proxy

// The replies on their way to a relay's client.
//
// Normally one goroutine reads them from the leader and writes them to the client. While the client does not read, that goroutine waits,
// and so the replies back up to the leader, which applies its limits.
//
// A leader that has stepped down reads no more commands until its last reply is out. A client that writes its whole pipeline before it
// reads would then wait for ever. So after a change of leader the relay hurries: it takes the replies into a backlog, and another
// goroutine writes that while the relay continues with the next leader.

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// maxBacklog is the size from which on a relay waits for its client even while it hurries.
const maxBacklog = 1 << 30

type output struct {
	socket, client net.Conn     // client is socket, or TLS on it
	held           atomic.Int64 // bytes of the backlog
	progress       atomic.Int64 // reads from a leader
	draining       atomic.Bool

	mu        sync.Mutex
	changed   sync.Cond
	writing   bool // a goroutine writes to the client, and then writes the backlog
	backlog   [][]byte
	hurries   bool
	successor func() // continues pump, whose goroutine is the one that writes. nil: it is not
}

// pump passes on replies until leader returns an error, and calls done with that. It may return earlier, and continue on another goroutine.
func (o *output) pump(leader io.Reader, done func(error)) {
	buf, successor := make([]byte, relayBuffer), func() { o.pump(leader, done) }
	for {
		n, err := leader.Read(buf)
		o.progress.Add(1)
		if n > 0 && !o.write(buf[:n], successor) {
			return
		}
		if err != nil {
			done(err)
			return
		}
	}
}

// write sends p or adds it to the backlog. It returns false if successor has taken over meanwhile.
func (o *output) write(p []byte, successor func()) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && (!o.hurries || o.held.Load() >= maxBacklog) {
		o.changed.Wait()
	}
	if o.hurries {
		o.enqueue(bytes.Clone(p))
		return true
	}
	o.writing, o.successor = true, successor
	o.send(p)
	pumps := o.successor != nil
	o.successor = nil
	o.sendBacklog()
	return pumps
}

// begin sends the first replies without waiting for the client. It keeps p.
func (o *output) begin(p []byte) {
	o.changed.L = &o.mu
	o.mu.Lock()
	defer o.mu.Unlock()
	o.enqueue(p)
}

// enqueue keeps p. mu is held, as for the next two methods.
func (o *output) enqueue(p []byte) {
	o.backlog = append(o.backlog, p)
	o.held.Add(int64(len(p)))
	if !o.writing {
		o.writing = true
		go func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.sendBacklog()
		}()
	}
}

// send releases mu while it writes. After an error it closes the socket, which ends the relay.
func (o *output) send(p []byte) {
	o.mu.Unlock()
	defer o.mu.Lock()
	o.limitWrite()
	if _, err := o.client.Write(p); err != nil {
		o.socket.Close()
	}
}

func (o *output) sendBacklog() {
	for len(o.backlog) > 0 {
		p := o.backlog[0]
		o.backlog[0], o.backlog = nil, o.backlog[1:]
		o.send(p)
		o.held.Add(-int64(len(p)))
	}
	o.writing, o.backlog = false, nil
	o.changed.Broadcast()
}

// hurry says whether pump must continue although the client does not read.
func (o *output) hurry(on bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hurries = on; on && o.successor != nil {
		go o.successor()
		o.successor = nil
	}
	o.changed.Broadcast()
}

// close closes the client once it has everything.
func (o *output) close() {
	o.mu.Lock()
	for o.writing {
		o.changed.Wait()
	}
	o.mu.Unlock()
	o.client.Close()
}
