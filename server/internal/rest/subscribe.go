package rest

// Subscriptions as server-sent events. In a planned failover, the leader's last reply is the command that continues them at the next one.
// After any other interruption the stream subscribes again, and the repeated event "subscribe" tells the client that it may have missed
// messages.

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/internal/redial"
)

// keepAlive is the time between two comments on a stream. Proxies close silent connections, and clients notice a dead one by it.
const keepAlive = 5 * time.Second

// A stream is the response to a subscription. The request's goroutine and a timer write to it.
type stream struct {
	*exchange
	mu    sync.Mutex
	timer *time.Timer // nil until the response has begun
	ended bool
}

// subscribe serves SUBSCRIBE or PSUBSCRIBE until the client leaves or an error is permanent.
func (x *exchange) subscribe(args []string) error {
	var list commands
	list.add(args...)
	x.client.Queued = Subscribe
	ctx, s := x.ctx, &stream{exchange: x}
	defer s.end()
	defer context.AfterFunc(x.r.Context(), func() { x.cancel(nil) })()
	var retry redial.Backoff
	for shard, stuck := here, time.Now(); ; {
		last, served := s.listen(ctx, shard, list.resp)
		if !served && (len(last) == 0 || last[0] != Redirect) {
			x.moved = nil
		}
		if served {
			retry, stuck = 0, time.Now()
		}
		var err error
		switch shard = here; {
		case x.gaveWay():
			err = replyFailure("TRYAGAIN " + textGaveWay)
		case len(last) > 0 && last[0] == Redirect:
			shard = shardOf(last)
		case len(last) > 0:
			err = replyFailure(firstLine(last))
		}
		if err == nil && time.Since(stuck) > searchTime {
			err = replyFailure(textNoNode)
		}
		switch {
		case err != nil && s.timer == nil:
			return err
		case err != nil:
			x.finish()
			s.event([]byte("error"), nil, []byte(err.Error()))
			return nil
		case x.g.closing.Load(), retry != 0 && !retry.Wait(ctx), ctx.Err() != nil:
			return nil
		}
		retry = max(retry, 1)
	}
}

// listen subscribes at one node, and passes on its messages. It returns the error or redirect that has ended this, if any.
func (s *stream) listen(ctx context.Context, shard int, command []byte) (last []byte, served bool) {
	var nc net.Conn
	if shard != here {
		dialing, cancel := context.WithTimeout(ctx, searchTime)
		defer cancel()
		var err error
		if nc, err = s.g.Node.Dial(dialing, shard); err != nil {
			return nil, false
		}
	}
	if nc == nil {
		nc = s.g.Node.DialSelf()
	}
	if nc == nil {
		return []byte("-" + TextMaxClients + "\r\n"), false
	}
	if s.moved != nil {
		command = nil
	}
	defer s.connect(ctx, nc, command)()
	held, chunk := s.newBuffer(), make([]byte, 4<<10)
	defer held.release()
	for {
		n, err := nc.Read(chunk)
		if _, full := held.Write(chunk[:n]); full != nil { // the next event "subscribe" reports the gap
			return nil, served
		}
		buf := held.Bytes
		for len(buf) > 0 {
			if buf[0] != '*' && firstLine(buf) != "" {
				return buf, served
			}
			rest, ok := skip(buf)
			if !ok {
				break
			}
			words := wordsOf(buf)
			if bytes.HasSuffix(words[0], []byte("unsubscribe")) { // the keys of a live query have moved
				return nil, served
			}
			switch s.moved = nil; string(words[0]) {
			case Resumes:
				s.moved = bytes.Clone(buf[:len(buf)-len(rest)])
				return nil, true
			case "resumed":
			default:
				s.event(words...)
			}
			if s.r.Method == http.MethodHead { // the header is the whole response
				s.cancel(nil)
				return nil, true
			}
			buf, served = rest, true
		}
		if err != nil {
			return nil, served
		}
		held.keepLast(len(buf))
	}
}

// wordsOf returns the elements of a Pub/Sub message.
func wordsOf(b []byte) [][]byte {
	t, b, _ := next(b)
	words := make([][]byte, t.length)
	for i := range words {
		t, b, _ = next(b)
		words[i] = t.text
	}
	return words
}

// event sends words with commas between them. The last one is the payload, and those before it are names.
func (s *stream) event(words ...[]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		s.w.Header().Set("X-Accel-Buffering", "no")
		s.begin(http.StatusOK, "text/event-stream")
		s.timer = time.AfterFunc(keepAlive, s.comment)
	}
	s.put("data: ")
	for _, name := range words[:len(words)-1] {
		s.put(escapeName(string(name)) + ",")
	}
	// A further line of the payload continues the event. Upstash's client takes each line that starts with "data: " for an event, so a
	// publisher could forge one. It ignores the form without the space.
	for payload := words[len(words)-1]; ; {
		end := bytes.IndexAny(payload, "\r\n")
		if end < 0 {
			s.putLong(payload)
			break
		}
		s.putLong(payload[:end])
		s.put("\ndata:")
		s.flushIfLong()
		if bytes.HasPrefix(payload[end:], []byte("\r\n")) {
			end++
		}
		if payload = payload[end+1:]; bytes.HasPrefix(payload, []byte(" ")) {
			s.put(" ") // a reader removes one
		}
	}
	s.put("\n\n")
	s.send()
}

// putLong adds text without making a second copy of it.
func (s *stream) putLong(text []byte) {
	for part := range slices.Chunk(text, chunkSize) {
		s.out = append(s.out, part...)
		s.flushIfLong()
	}
}

// escapeName encodes a channel as JavaScript's encodeURIComponent does, if it would break the event otherwise.
func escapeName(name string) string {
	if !strings.ContainsAny(name, ",\r\n") {
		return name
	}
	return strings.NewReplacer("+", "%20", "%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*").Replace(url.QueryEscape(name))
}

func (s *stream) send() {
	s.flush()
	_ = s.control.Flush() // net/http cancels the request after a failed write
	if cap(s.out) > chunkSize {
		s.out = nil
	}
}

func (s *stream) comment() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.put(":\n\n")
		s.send()
		s.timer.Reset(keepAlive)
	}
}

func (s *stream) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}
