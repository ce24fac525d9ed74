// Package tcpproxy forwards a test's TCP connections to a server, and injects faults into them:
//
//	proxy := tcpproxy.Start(t, server.Addr, tcpproxy.Options{})
//	proxy.CutReplies(100) // clients of proxy.Addr get 100 more bytes
//
// Requests are the bytes from a client, and replies those from the server. A chunk is what one read returns. To cut a connection is to
// close it on both sides. Each direction of a connection has its own goroutine, and any goroutine may call a Proxy's methods.
package tcpproxy

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Options configure a proxy. Its callbacks run concurrently for different connections.
type Options struct {
	// Listener accepts the clients. The default is a free port of 127.0.0.1.
	Listener net.Listener
	// BeforeRequest is called with each chunk of requests, which is forwarded when it returns.
	BeforeRequest func(chunk []byte)
	// EditReply is called with each chunk of replies, and returns what is forwarded in its place.
	EditReply func(chunk []byte) []byte
	// ByLine makes each line of the requests a chunk, with its line end.
	ByLine bool
	// Retransmit emulates TCP after an outage, which repeats one packet first. After a chunk that was delayed, the next one waits for
	// an eighth of that delay, and at most 100 ms.
	Retransmit bool
	// Exchange, if set, handles one RESP command at a time, and no other fault applies. send forwards the command and returns the
	// server's reply. Exchange returns the reply for the client, or nil to cut the connection instead.
	Exchange func(command []string, send func() []byte) []byte
}

// A Proxy forwards connections until its test ends.
type Proxy struct {
	Addr string // host:port for the clients

	opts Options
	gate sync.RWMutex // locked during a pause

	mu         sync.Mutex // guards the rest
	target     string
	limit      *replyLimit // nil: unlimited
	lostText   []byte
	untilPause int64 // bytes; 0: no pause is due
	paused     bool
	generation int // only connections of the current generation pass data
	cuts       int
}

// A replyLimit counts the replies of all connections together.
type replyLimit struct {
	left  int64  // bytes
	once  bool   // the limit is lifted when it is reached
	stall func() // if set, it is called instead of a cut
}

// Start starts a proxy to target, which is a host:port. If the target refuses a connection, the proxy closes the client's.
func Start(tb testing.TB, target string, o Options) *Proxy {
	tb.Helper()
	if o.Listener == nil {
		var err error
		if o.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			tb.Fatal(err)
		}
	}
	running, stop := context.WithCancel(context.Background()) // tb.Context ends before the cleanups, which may still need the proxy
	tb.Cleanup(func() { stop(); o.Listener.Close() })
	p := &Proxy{Addr: o.Listener.Addr().String(), opts: o, target: target}
	go func() {
		for client, err := o.Listener.Accept(); err == nil; client, err = o.Listener.Accept() {
			go p.serve(running, client)
		}
	}()
	return p
}

func (p *Proxy) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// SetTarget sends new connections to another server.
func (p *Proxy) SetTarget(target string) { p.locked(func() { p.target = target }) }

// CutReplies lets n more bytes of replies pass, and cuts the connection that reaches this limit. Until Heal, it then cuts every
// connection in place of its next reply. Requests still reach the server.
func (p *Proxy) CutReplies(n int64) { p.locked(func() { p.limit = &replyLimit{left: n} }) }

// CutRepliesOnce is CutReplies for only one cut.
func (p *Proxy) CutRepliesOnce(n int64) {
	p.locked(func() { p.limit = &replyLimit{left: n, once: true} })
}

// StallReplies is CutReplies, except that a connection stays open, without further replies, until its client closes it.
// The channel is closed when the limit is reached.
func (p *Proxy) StallReplies(n int64) <-chan struct{} {
	stalled := make(chan struct{})
	p.locked(func() { p.limit = &replyLimit{left: n, stall: sync.OnceFunc(func() { close(stalled) })} })
	return stalled
}

// CutAt drops every chunk of either direction that contains text, and cuts its connection, until Heal.
func (p *Proxy) CutAt(text string) { p.locked(func() { p.lostText = []byte(text) }) }

// Heal ends CutReplies, CutRepliesOnce, StallReplies and CutAt.
func (p *Proxy) Heal() { p.locked(func() { p.limit, p.lostText = nil, nil }) }

// Cuts returns the number of connections that CutReplies, CutRepliesOnce and CutAt have cut.
func (p *Proxy) Cuts() (n int) {
	p.locked(func() { n = p.cuts })
	return n
}

// Silence drops all further data of the present connections, as when a machine is gone. New connections work.
func (p *Proxy) Silence() { p.locked(func() { p.generation++ }) }

// Pause holds back everything until Resume, also the end of a connection. It first waits for the writes in flight. Nothing is lost.
func (p *Proxy) Pause() {
	p.gate.Lock()
	p.locked(func() { p.paused = true })
}

// PauseAfter begins a pause before the chunk with which both directions together reach n more bytes.
func (p *Proxy) PauseAfter(n int64) { p.locked(func() { p.untilPause = n }) }

// Paused reports whether a pause has begun.
func (p *Proxy) Paused() (paused bool) {
	p.locked(func() { paused = p.paused })
	return paused
}

// Resume ends a pause that has begun.
func (p *Proxy) Resume() {
	p.locked(func() { p.paused = false })
	p.gate.Unlock()
}

func (p *Proxy) serve(running context.Context, client net.Conn) {
	var target string
	var generation int
	p.locked(func() { target, generation = p.target, p.generation })
	server, err := net.Dial("tcp", target)
	if err != nil {
		client.Close()
		return
	}
	cut := func() { client.Close(); server.Close() }
	defer cut()
	defer context.AfterFunc(running, cut)()
	if p.opts.Exchange != nil {
		p.exchange(client, server)
		return
	}
	go func() {
		if stalled := p.forward(client, server, true, generation); !stalled {
			cut()
		}
	}()
	p.forward(server, client, false, generation)
}

// forward copies one direction, until it ends or meets a fault. It reports whether the connection must stay open.
func (p *Proxy) forward(to, from net.Conn, replies bool, generation int) (stalled bool) {
	read := chunks(from, !replies && p.opts.ByLine)
	for {
		chunk, err := read()
		if !replies && len(chunk) > 0 && p.opts.BeforeRequest != nil {
			p.opts.BeforeRequest(chunk)
		}
		if replies && len(chunk) > 0 && p.opts.EditReply != nil {
			chunk = p.opts.EditReply(chunk)
		}
		v := p.decide(chunk, replies, generation)
		if v.pause {
			p.Pause()
		}
		p.write(to, chunk[:v.pass])
		switch {
		case v.stall != nil:
			v.stall()
			return true
		case v.cut:
			p.locked(func() { p.cuts++ })
			return false
		case err != nil:
			return false
		}
	}
}

// chunks returns a function that reads the next chunk, which is valid until its next call.
func chunks(from net.Conn, byLine bool) func() ([]byte, error) {
	if byLine {
		lines := bufio.NewReader(from)
		return func() ([]byte, error) { return lines.ReadBytes('\n') }
	}
	buf := make([]byte, 64<<10)
	return func() ([]byte, error) {
		n, err := from.Read(buf)
		return buf[:n], err
	}
}

// A verdict says what happens to a chunk.
type verdict struct {
	pause bool   // before it is written
	pass  int    // how many of its bytes are written
	cut   bool   // afterwards
	stall func() // replaces the cut
}

// decide applies the faults to a chunk.
func (p *Proxy) decide(chunk []byte, isReply bool, generation int) (v verdict) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(chunk) == 0 || generation != p.generation {
		return v
	}
	v.pass = len(chunk)
	if p.untilPause > 0 {
		p.untilPause = max(0, p.untilPause-int64(len(chunk)))
		v.pause = p.untilPause == 0
	}
	if limit := p.limit; isReply && limit != nil {
		v.pass = int(min(int64(v.pass), limit.left))
		limit.left -= int64(v.pass)
		if limit.left == 0 {
			v.cut, v.stall = true, limit.stall
			if limit.once {
				p.limit = nil
			}
		}
	}
	if len(p.lostText) > 0 && bytes.Contains(chunk[:v.pass], p.lostText) {
		v.pass, v.cut = 0, true
	}
	return v
}

// write waits for the end of a pause, even without data. It ignores errors: the reader of that side ends the connection, after it
// has forwarded what is left.
func (p *Proxy) write(to net.Conn, data []byte) {
	began := time.Now()
	p.gate.RLock()
	_, _ = to.Write(data)
	p.gate.RUnlock()
	if p.opts.Retransmit {
		time.Sleep(testwait.Workload(min(time.Since(began)/8, 100*time.Millisecond)))
	}
}

// exchange serves a connection with Options.Exchange.
func (p *Proxy) exchange(client, server net.Conn) {
	requests := bufio.NewReader(client)
	for request, err := reply.Read(requests); err == nil; request, err = reply.Read(requests) {
		var command []string
		for _, e := range request.Elems {
			command = append(command, e.Text)
		}
		answer := p.opts.Exchange(command, func() []byte {
			var raw bytes.Buffer
			_, _ = server.Write(respclient.AppendCommand(nil, command...))
			_, _ = reply.Read(bufio.NewReader(io.TeeReader(server, &raw)))
			return raw.Bytes()
		})
		if answer == nil {
			return
		}
		_, _ = client.Write(answer)
	}
}
