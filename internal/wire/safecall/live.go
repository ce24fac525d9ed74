package safecall

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"
)

// liveSilence is the time without a message after which a subscription is probed, and after which an unanswered probe ends it.
const liveSilence = 3 * time.Second

// liveRedirects is how many MOVED replies without a value in between end the watch of a client that cannot follow them.
// The first few may come from a former leader that a Sentinel still names.
const liveRedirects = 5

var (
	liveRetryable   = regexp.MustCompile(`^(MOVED|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|BUSY Redis|ERR max number of) `)
	liveUnsupported = regexp.MustCompile(`(?i)unknown subcommand|live-queries`)
)

// liveError is an error that the server has sent in a message.
type liveError string

func (e liveError) Error() string { return string(e) }
func (liveError) RedisError()     {}

// liveUpdate is a reply as go-redis would decode it, or the error that ends the watch.
type liveUpdate struct {
	value any
	hash  string
	err   error
}

// liveWatch keeps one subscription alive on a goroutine of its own.
type liveWatch struct {
	rdb          redis.UniversalClient
	channel, key string
	newest       chan liveUpdate // holds one, which a newer one replaces
	established  bool
	redirects    int           // since the last value
	delay        time.Duration // before the next attempt
}

// LiveReplies yields the reply of a read-only function, and again whenever it changes, until ctx ends. It subscribes again
// after a lost connection, a failover or a slot move. An error ends the sequence.
func LiveReplies(ctx context.Context, rdb redis.UniversalClient, function string, keys, args []any) iter.Seq2[any, error] {
	query, _ := json.Marshal([]any{function, liveWords(keys), liveWords(args)})
	return func(yield func(any, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		w := &liveWatch{rdb: rdb, channel: "__live__:" + string(query), newest: make(chan liveUpdate, 1)}
		if len(keys) > 0 {
			w.key = fmt.Sprint(keys[0])
		}
		go w.run(ctx)
		for seen := ""; ; {
			select {
			case <-ctx.Done():
				return
			case u := <-w.newest:
				if u.err != nil {
					yield(nil, u.err)
					return
				}
				if u.hash != seen && !yield(u.value, nil) {
					return
				}
				seen = u.hash
			}
		}
	}
}

func liveWords(words []any) []any {
	list := []any{}
	for _, w := range words {
		if s := fmt.Sprint(w); utf8.ValidString(s) {
			list = append(list, s)
		} else {
			list = append(list, map[string][]byte{"base64": []byte(s)})
		}
	}
	return list
}

func (w *liveWatch) offer(u liveUpdate) {
	select {
	case <-w.newest:
	default:
	}
	w.newest <- u
}

func (w *liveWatch) run(ctx context.Context) {
	for {
		err := w.listen(ctx)
		cluster, routes := w.rdb.(interface{ ReloadState(context.Context) })
		if !routes && strings.HasPrefix(err.Error(), "MOVED ") {
			w.redirects++
		}
		var reply redis.Error
		switch isReply := errors.As(err, &reply); {
		case ctx.Err() != nil:
			return
		case isReply && !liveRetryable.MatchString(reply.Error()), !isReply && !w.established, errors.Is(err, redis.ErrClosed),
			w.redirects == liveRedirects:
			w.offer(liveUpdate{err: err})
			return
		}
		if routes {
			cluster.ReloadState(ctx)
		}
		w.delay = min(max(2*w.delay, 50*time.Millisecond), time.Second)
		select {
		case <-ctx.Done():
			return
		case <-time.After(w.delay/2 + time.Duration(time.Now().UnixNano())%(w.delay/2)): // not all clients at once
		}
	}
}

// node returns the client of the server that has the keys.
func (w *liveWatch) node(ctx context.Context) (redis.UniversalClient, error) {
	switch rdb := w.rdb.(type) {
	case *redis.ClusterClient:
		return rdb.MasterForKey(ctx, w.key)
	case interface {
		GetShardClientForKey(string) (*redis.Client, error)
	}:
		return rdb.GetShardClientForKey(w.key)
	}
	return w.rdb, nil
}

// listen subscribes once, and returns why that has ended.
func (w *liveWatch) listen(ctx context.Context) error {
	node, err := w.node(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	sub, received := node.Subscribe(ctx), make(chan any)
	defer sub.Close()
	defer cancel()
	if err := sub.Subscribe(ctx, w.channel); err != nil {
		return err
	}
	go func() {
		// After an error, go-redis reconnects inside Receive. If that reaches a dying server, it repeats the handshake MaxRetries
		// times while it holds the subscription's lock. A cancelled context prevents the dial, and does not interrupt reads.
		noDial, end := context.WithCancel(ctx)
		end()
		for err := error(nil); err == nil; {
			var v any
			if v, err = sub.Receive(noDial); err != nil {
				v = err
			}
			select {
			case received <- v:
			case <-ctx.Done():
				return
			}
		}
	}()
	for probed, served := false, false; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(liveSilence):
			if probed {
				return errors.New("the server does not answer")
			}
			probed = true
			if err := w.probe(ctx, node, sub, served); err != nil {
				return err
			}
		case v := <-received:
			if err, failed := v.(error); failed {
				return err
			}
			probed, w.established = false, true
			if m, ok := v.(*redis.Message); ok {
				u := liveDecode(m.Payload)
				if u.err != nil {
					return u.err
				}
				served, w.delay, w.redirects = true, 0, 0
				w.offer(u)
			}
		}
	}
}

// probe sends PING. Other servers accept the subscription and never send a value, so it first asks about that.
func (w *liveWatch) probe(ctx context.Context, node redis.UniversalClient, sub *redis.PubSub, served bool) error {
	if !served {
		if err := node.Do(ctx, "PUBSUB", "LIVE", 0).Err(); err != nil && liveUnsupported.MatchString(err.Error()) {
			return liveError("ERR the server has no live queries: they need evald 0.3 or later, with live-queries yes")
		}
	}
	return sub.Ping(ctx)
}

func liveDecode(payload string) liveUpdate {
	var m struct {
		Value any
		Error *string
		Hash  string
	}
	d := json.NewDecoder(strings.NewReader(payload))
	d.UseNumber()
	if d.Decode(&m) != nil || m.Hash == "" {
		return liveUpdate{err: liveError("ERR the message is not from a live query")}
	}
	if m.Error != nil {
		return liveUpdate{err: liveError(*m.Error)}
	}
	return liveUpdate{value: liveValue(m.Value), hash: m.Hash}
}

func liveValue(v any) any {
	switch v := v.(type) {
	case json.Number:
		n, _ := v.Int64()
		return n
	case []any:
		for i := range v {
			v[i] = liveValue(v[i])
		}
	case map[string]any:
		if text, ok := v["error"].(string); ok {
			return liveError(text)
		}
		b, _ := base64.StdEncoding.DecodeString(fmt.Sprint(v["base64"]))
		return string(b)
	}
	return v
}
