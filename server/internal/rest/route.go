package rest

// Running commands on the nodes that must run them, in their order.
//
// A request's client gets one RESP2 reply for each command. It may end early with one of two frames that RESP2 lacks, so no script can
// forge them. Both promise that neither this command nor a later one has run. If the client just ends, the outcome of the
// unanswered commands is unknown, and they are never sent again.

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/evald/evald/internal/redial"
)

// The first bytes of the two frames. One line follows.
const (
	Redirect = '>' // the number of the shard whose leader must run the command
	Refusal  = '!' // an error of the request as a whole
)

// ServerError replaces the '-' of an error reply to a Single client, if the server itself says that it is [Unavailable]. A script can
// return the same text after it has written, so the text alone must not decide the status.
const ServerError = '?'

// End follows the commands of a request, and ends its client. It is a command without a name.
const End = "*1\r\n$0\r\n\r\n"

const (
	// Resumes begins a former leader's last reply to a subscriber, which is the command that continues its subscriptions at the next one.
	Resumes = "RESUMES"
	// Resumed is the answer of that one: no message is missing.
	Resumed = "*1\r\n$7\r\nresumed\r\n"
)

// Handshake is the first word on a connection to another node. The fields of a Client follow.
const Handshake = "REST"

// A Client says who sends commands. Every node that runs some checks the token itself.
type Client struct {
	Token, Addr, LocalAddr string
	Queued                 int // the number of commands between MULTI and EXEC, Plain, Subscribe or Single

	HalfClosed <-chan struct{} // closed when its input ends; nil on another node
}

// Values of Client.Queued for requests that are no transaction.
const (
	Plain     = -1
	Subscribe = -2
	Single    = -3 // like Plain, for the only command of a request
)

// Node is the server. Any goroutine may call it.
type Node interface {
	// Run runs commands, the last of which is End, on this node, and writes their replies to out. It returns when their client has
	// ended, which it makes happen when ctx ends or out is full. A preempted script may read commands even later.
	// It returns the user of the token, if that is valid.
	Run(ctx context.Context, c Client, commands []byte, out *Buffer) (user string, valid bool)
	// Dial connects to the leader of a shard. It returns nil if that is this node, or if this node should wait for one.
	Dial(ctx context.Context, shard int) (net.Conn, error)
	// DialSelf connects to this node. Unlike Run, a connection pushes back on a slow reader. It returns nil at maxclients.
	DialSelf() net.Conn
}

const (
	here        = -1              // instead of a shard: this node
	searchTime  = 5 * time.Second // for which a request follows redirects without progress
	blockedTime = 3 * time.Second // a node that keeps a command for longer has let it block, which is progress
	minWindow   = 8
	textUnknown = "UNCONFIRMED the node failed, lost its leadership or closed the client, so the command may or may not have run"
	textNoNode  = "CLUSTERDOWN the command was not run: the node that must run it is unreachable"
	textSkipped = "TRYAGAIN the command was not run, because an earlier one of the pipeline was interrupted"
	textTooBig  = "UNCONFIRMED the replies exceed rest-max-memory, so they were dropped: the command may have run"
)

// connect sends the handshake and commands. It writes concurrently, because a node replies, or closes, before it has read everything.
func (x *exchange) connect(ctx context.Context, nc net.Conn, body []byte) (stop func()) {
	hello := commands{resp: slices.Clone(x.moved)}
	hello.add(Handshake, x.client.Token, x.client.Addr, x.client.LocalAddr, strconv.Itoa(x.client.Queued))
	passes := x.endpoint != subscription
	go func() {
		all := net.Buffers{hello.resp, body}
		_, _ = all.WriteTo(nc) // the reader notices
		if passes {
			x.passHalfClose(ctx, nc)
		}
	}()
	abort := func() {
		if c, ok := nc.(interface{ Abort() }); ok { // so that an abandoned write cannot overtake its retry
			c.Abort()
		}
		nc.Close()
	}
	cancel := context.AfterFunc(ctx, abort)
	return func() {
		if cancel() {
			nc.Close()
		}
	}
}

// send runs commands at a shard, and adds to x.replies. It returns an error if it has sent nothing.
func (x *exchange) send(shard int, commands []byte) error {
	if shard != here {
		if sent, err := x.forward(shard, commands); sent || err != nil {
			return err
		}
	}
	x.g.Node.Run(x.ctx, x.client, commands, &x.replies)
	return nil
}

// forward is send, if another node leads the shard.
func (x *exchange) forward(shard int, commands []byte) (sent bool, err error) {
	x.g.forwarded.Add(1)
	defer x.g.forwarded.Add(-1)
	if x.g.closing.Load() || x.abandoned() {
		return false, net.ErrClosed
	}
	ctx, stop := x.untilAbandoned()
	defer stop()
	dialing, cancel := context.WithTimeout(ctx, searchTime)
	nc, err := x.g.Node.Dial(dialing, shard)
	if cancel(); err != nil || nc == nil {
		return false, err
	}
	defer x.connect(ctx, nc, commands)()
	_, _ = io.CopyBuffer(&x.replies, struct{ io.Reader }{nc}, make([]byte, 4<<10)) // run finds what is missing
	x.g.Barrier.await(ctx, commands)
	return true, nil
}

// run leaves one reply for each command in x.replies, or that of EXEC for a transaction. An error is that of the whole request.
func (x *exchange) run(list *commands) error {
	total, out := len(list.ends), &x.replies
	x.started = time.Now()
	if total == 0 {
		return x.authenticate()
	}
	switch x.endpoint {
	case transaction:
		x.client.Queued = total - 2
	case single:
		x.client.Queued = Single
	}
	// window bounds the commands that are sent at once. Otherwise a pipeline that alternates between shards would be sent again and again.
	done, shard, window := 0, here, total
	var retry redial.Backoff
	var stuck time.Time // since when redirects have brought no progress
	for done < total {
		from, end := len(out.Bytes), min(total, done+window)
		n, rest, sent := 0, []byte{Redirect}, time.Now()
		if err := x.send(shard, list.batch(done, end)); err == nil {
			if time.Since(sent) > blockedTime {
				retry, stuck = 0, time.Time{}
			}
			if len(out.Bytes) > from && out.Bytes[from] == ServerError {
				out.Bytes[from], x.unavailable = '-', true
			}
			n, rest = countReplies(out.Bytes[from:], end-done)
			out.Bytes = out.Bytes[:len(out.Bytes)-len(rest)]
		}
		redirected := len(rest) > 0 && rest[0] == Redirect
		if x.endpoint == transaction && n < total { // nothing has run, unless the reply of EXEC is lost
			n, out.Bytes = 0, out.Bytes[:0]
		} else if done+n > 0 || !stuck.IsZero() { // a follower passes all of it on at once
			window = max(minWindow, 2*n)
		}
		if done += n; n > 0 {
			retry, stuck = 0, time.Time{}
		}
		switch {
		case done == end:
			continue
		case len(rest) > 0 && rest[0] == Refusal && firstLine(rest) != "":
			if done == 0 {
				return replyFailure(firstLine(rest))
			}
			return x.fill(total-done, 1, firstLine(rest))
		case !redirected && x.gaveWay():
			return x.fill(total-done, end-done, "UNCONFIRMED the command may or may not have run: "+textGaveWay)
		case !redirected && out.full:
			return x.fill(total-done, end-done, textTooBig)
		case !redirected:
			return x.fill(total-done, end-done, textUnknown)
		case stuck.IsZero():
			stuck = time.Now()
		case time.Since(stuck) > searchTime, x.g.closing.Load(), x.abandoned(), retry != 0 && !retry.Wait(x.ctx):
			return x.fill(total-done, 1, textNoNode)
		default:
			retry = max(retry, 1) // two redirects are normal: to a shard, and to its new leader
		}
		shard = shardOf(rest)
	}
	return nil
}

// fill adds errors for the last missing commands: text for the first n of them. Only a pipeline can report part of a job.
func (x *exchange) fill(missing, n int, text string) error {
	if x.endpoint != pipeline {
		return &failure{http.StatusServiceUnavailable, text}
	}
	for i := range missing {
		if i == n {
			text = textSkipped
		}
		x.replies.Bytes = append(append(append(x.replies.Bytes, '-'), text...), '\r', '\n')
	}
	return nil
}

// shardOf returns where a redirect points. After a failed dial there is only its first byte, and this node must be asked again.
func shardOf(redirect []byte) int {
	if shard, err := strconv.Atoi(firstLine(redirect)); err == nil {
		return shard
	}
	return here
}

// firstLine returns the first line without its type byte, or "" if it is incomplete.
func firstLine(b []byte) string {
	if end := bytes.IndexByte(b, '\r'); end > 0 {
		return string(b[1:end])
	}
	return ""
}

// countReplies returns the number of whole replies at the start of b, up to most, and what follows them.
func countReplies(b []byte, most int) (n int, rest []byte) {
	for ; n < most; n++ {
		rest, ok := skip(b)
		if !ok {
			break
		}
		b = rest
	}
	return n, b
}

// A token is the header of a RESP2 value, and the content of a string.
type token struct {
	kind   byte
	text   []byte
	length int // of a string or array; -1: nil
}

// next reads one token. It returns false if b does not begin with a whole one.
func next(b []byte) (t token, rest []byte, ok bool) {
	end := bytes.IndexByte(b, '\n')
	if end < 2 {
		return t, nil, false
	}
	t, rest = token{kind: b[0], text: b[1 : end-1]}, b[end+1:]
	switch t.kind {
	case '+', '-', ':':
		return t, rest, true
	case '*', '$':
		n, err := strconv.Atoi(string(t.text))
		if t.length = n; err != nil || t.kind == '*' || n < 0 {
			return t, rest, err == nil
		}
		if n <= len(rest)-2 {
			t.text = rest[:n]
			return t, rest[n+2:], true
		}
	}
	return t, nil, false
}

// skip returns what follows the first reply.
func skip(b []byte) (rest []byte, ok bool) {
	for missing := 1; missing > 0; missing-- {
		var t token
		if t, b, ok = next(b); !ok {
			return nil, false
		}
		if t.kind == '*' {
			missing += max(0, t.length)
		}
	}
	return b, true
}
