package remote

// A connection to all shards at once. One goroutine may write while another reads.

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

const (
	maxRedirects = 16
	maxWrites    = 1024 // whose replies have not been read
)

type link struct {
	net.Conn
	addr string
	in   *bufio.Reader
	out  []byte
}

// linkName tells a node's two links apart. A redirected request cannot wait behind the replies to later ones.
type linkName struct {
	addr      string
	redirects bool
}

type request struct {
	bytes []byte
	link  *link
}

type routedConn struct {
	net.Conn // one of the links, for its addresses
	cluster  *Cluster
	dial     Dial
	ctx      context.Context
	cancel   context.CancelCauseFunc
	written  chan []request

	mu       sync.Mutex
	links    map[linkName]*link
	keyAt    map[string]int // by command, where MOVED has shown that the key is not the first argument
	deadline time.Time

	args    [][]byte // the writer's
	used    []*link
	keyless int

	pending []request // the reader's
	replies []byte
	read    int
}

// Connect returns a connection that sends each request to the shard of its key, follows MOVED, and delivers the replies in
// order. A request without a key goes to any shard, so dial must set any connection state. Each Write takes whole requests.
func (c *Cluster) Connect(ctx context.Context, dial Dial) (net.Conn, error) {
	r := &routedConn{cluster: c, dial: dial, written: make(chan []request, maxWrites), links: map[linkName]*link{},
		keyAt: map[string]int{}}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	for _, addr := range c.Owners() {
		l, err := r.link(linkName{addr: addr})
		if err != nil {
			r.Close()
			return nil, err
		}
		r.Conn = l
	}
	return r, nil
}

func (r *routedConn) Close() error {
	r.cancel(net.ErrClosed)
	return nil
}

func (r *routedConn) SetDeadline(t time.Time) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deadline = t
	for _, l := range r.links {
		err = cmp.Or(err, l.SetDeadline(t))
	}
	return err
}

func (r *routedConn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (r *routedConn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

func (r *routedConn) link(name linkName) (*link, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.links[name]; l != nil {
		return l, nil
	}
	conn, err := r.dial(r.ctx, name.addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(r.ctx, func() { conn.Close() })
	r.links[name] = &link{Conn: conn, addr: name.addr, in: bufio.NewReaderSize(conn, 16<<10)}
	return r.links[name], conn.SetDeadline(r.deadline)
}

// cutRequest appends the arguments of the first request in b to args. It returns none unless that request is whole.
func cutRequest(args [][]byte, b []byte) (_ [][]byte, rest []byte) {
	length := func(kind byte) int {
		line, after, whole := bytes.Cut(b, []byte("\r\n"))
		b = after
		if !whole || len(line) == 0 || line[0] != kind {
			return -1
		}
		if n, err := strconv.Atoi(string(line[1:])); err == nil {
			return n
		}
		return -1
	}
	for range length('*') {
		n := length('$')
		if n < 0 || n > len(b)-2 {
			return nil, nil
		}
		args, b = append(args, b[:n]), b[n+2:]
	}
	return args, b
}

func callsScript(name []byte) bool {
	return bytes.EqualFold(name[:min(4, len(name))], []byte("eval")) || bytes.EqualFold(name[:min(5, len(name))], []byte("fcall"))
}

func withoutCallID(name []byte) []byte {
	name, _, _ = bytes.Cut(name, []byte("@"))
	return name
}

// guessSlot may be wrong, which costs a redirection.
func (r *routedConn) guessSlot(args [][]byte) int {
	at := len(args)
	if !callsScript(args[0]) {
		r.mu.Lock()
		at = max(1, r.keyAt[string(withoutCallID(args[0]))])
		r.mu.Unlock()
	} else if len(args) > 3 && string(args[2]) != "0" {
		at = 3
	}
	if at < len(args) {
		return int(engine.Slot(args[at]))
	}
	const stride = 10125 // slots.Count divided by the golden ratio spreads evenly
	r.keyless = (r.keyless + stride) % slots.Count
	return r.keyless
}

func (r *routedConn) Write(p []byte) (int, error) {
	if err := r.send(bytes.Clone(p)); err != nil {
		r.cancel(err)
		return 0, err
	}
	return len(p), nil
}

func (r *routedConn) send(p []byte) error {
	var batch []request
	r.used = r.used[:0]
	for rest := p; len(p) > 0; p = rest {
		if r.args, rest = cutRequest(r.args[:0], p); len(r.args) == 0 {
			return errors.New("malformed request")
		}
		l, err := r.link(linkName{addr: *r.cluster.owner[r.guessSlot(r.args)].Load()})
		if err != nil {
			return err
		}
		if len(l.out) == 0 {
			r.used = append(r.used, l)
		}
		q := request{p[:len(p)-len(rest)], l}
		batch, l.out = append(batch, q), append(l.out, q.bytes...)
	}
	if batch == nil {
		return nil
	}
	select {
	case r.written <- batch:
	case <-r.ctx.Done():
		return context.Cause(r.ctx)
	}
	for _, l := range r.used {
		if _, err := l.Write(l.out); err != nil {
			return err
		}
		l.out = l.out[:0]
	}
	return nil
}

func (r *routedConn) Read(p []byte) (int, error) {
	if r.read == len(r.replies) {
		r.replies, r.read = r.replies[:0], 0
		if err := r.receive(len(p)); err != nil {
			r.replies = nil
			r.cancel(err)
			return 0, context.Cause(r.ctx)
		}
	}
	n := copy(p, r.replies[r.read:])
	r.read += n
	return n, nil
}

// receive waits for one reply, and adds those that have arrived until it has limit bytes.
func (r *routedConn) receive(limit int) (err error) {
	if len(r.pending) == 0 {
		select {
		case r.pending = <-r.written:
		case <-r.ctx.Done():
		}
	}
	for err = r.ctx.Err(); err == nil; {
		err = r.answer(r.pending[0])
		r.pending = r.pending[1:]
		if len(r.pending) == 0 || r.pending[0].link.in.Buffered() == 0 || len(r.replies) >= limit {
			break
		}
	}
	return err
}

// answer appends the reply to q.
func (r *routedConn) answer(q request) (err error) {
	for start, hops := len(r.replies), 0; ; hops++ {
		if r.replies, err = appendReply(r.replies[:start], q.link.in); err != nil || r.replies[start] != '-' {
			return err
		}
		to, ok := ParseRedirect(q.link.addr, string(r.replies[start+1:]))
		if !ok || to.Ask || hops == maxRedirects {
			return nil
		}
		time.Sleep(time.Duration(hops*hops) * time.Millisecond) // the nodes disagree
		if q.link, err = r.link(linkName{to.Addr, true}); err != nil {
			return err
		}
		r.correct(q, to.Slot)
		if _, err := q.link.Write(q.bytes); err != nil {
			return err
		}
	}
}

// correct learns from a redirection of q to its new link, which is idle.
func (r *routedConn) correct(q request, slot int) {
	args, _ := cutRequest(nil, q.bytes)
	r.mu.Lock()
	r.keyAt[string(withoutCallID(args[0]))] = 1 + slices.IndexFunc(args[1:], func(a []byte) bool { return int(engine.Slot(a)) == slot })
	r.mu.Unlock()
	if *r.cluster.owner[slot].Swap(&q.link.addr) == q.link.addr {
		return
	}
	if list, err := readTopology(respclient.New(q.link)); err == nil { // slots move in groups
		r.cluster.learn(list)
	}
}

// appendReply copies one reply without decoding it.
func appendReply(b []byte, in *bufio.Reader) ([]byte, error) {
	for missing := 1; missing > 0; missing-- {
		h, err := reply.ReadHeader(in, reply.MaxLength)
		if err != nil {
			return b, err
		}
		b = append(append(append(b, h.Kind), h.Text...), "\r\n"...)
		if bulk := h.Kind == '$' || h.Kind == '=' || h.Kind == '!'; !bulk || h.Len < 0 {
			missing += max(0, h.Len)
			continue
		}
		b = append(b, make([]byte, h.Len+2)...)
		if _, err := io.ReadFull(in, b[len(b)-h.Len-2:]); err != nil {
			return b, err
		}
	}
	return b, nil
}
