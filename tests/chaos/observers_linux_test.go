package chaos

// Subscribers and live queries that stay connected through partitions. What they get carries the time at which it was sent.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

const (
	watchLibrary = `#!lua name=watch
redis.register_function{function_name = 'watched', flags = {'no-writes'}, callback = function(keys)
  return redis.call('GET', keys[1]) or '0'
end}`
	watchChannel = `__live__:["watched",["watched"],[]]`
)

// outdated is the age at which a message must no longer arrive, and a live query must no longer show a replaced value. A node needs
// 2 s to notice silence.
func outdated() time.Duration { return 2*time.Second + *recovery }

type observers struct {
	r       *run
	cancel  func()
	running sync.WaitGroup

	mu       sync.Mutex
	messages map[[2]string]time.Time // when the newest was sent, by the addresses of its publisher and subscriber
	values   map[string]time.Time    // the newest of the live query, by the address where it began
	written  []write                 // acknowledged, in order
}

type write struct{ value, acked time.Time }

func (r *run) observe() *observers {
	ctx, cancel := context.WithCancel(r.t.Context())
	o := &observers{r: r, cancel: cancel, messages: map[[2]string]time.Time{}, values: map[string]time.Time{}}
	r.wait("the live query does not load", func() error {
		_, err := r.nodes[0].ask("FUNCTION", "LOAD", "REPLACE", watchLibrary)
		return err
	})
	repeat := func(f func()) {
		o.running.Go(func() {
			for ; ctx.Err() == nil; rest(ctx, 100*time.Millisecond) {
				f()
			}
		})
	}
	for _, n := range slices.Concat(r.groups...) {
		repeat(func() { _, _ = n.ask("PUBLISH", "news", n.addr+" "+stamp()) })
		repeat(func() { o.subscribe(ctx, n) })
		repeat(func() { o.watch(ctx, n) })
	}
	for _, n := range r.nodes {
		do := r.through(n)
		repeat(func() {
			value := stamp()
			if _, err := do("EVAL", raise, "1", "watched", value); err == nil {
				o.mu.Lock()
				defer o.mu.Unlock()
				o.written = append(o.written[max(0, len(o.written)-2000):], write{parseStamp(value), time.Now()})
			}
		})
	}
	return o
}

const raise = "if ARGV[1] > (redis.call('GET', KEYS[1]) or '') then redis.call('SET', KEYS[1], ARGV[1]) end"

func (o *observers) stop() {
	o.cancel()
	o.running.Wait()
}

// listen subscribes, and calls got with each message until the connection ends. It returns the error that has ended it.
func listen(ctx context.Context, addr, channel string, got func(message string)) error {
	c, err := respclient.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	for v, err := c.Do("SUBSCRIBE", channel); ; v, err = c.Receive() {
		if err != nil {
			return err
		}
		if parts := v.Array(); len(parts) == 3 && parts[0].String() == "unsubscribe" {
			return nil
		} else if len(parts) == 3 && parts[0].String() == "message" {
			got(parts[2].String())
		}
	}
}

func (o *observers) subscribe(ctx context.Context, n *node) {
	_ = listen(ctx, n.addr, "news", func(message string) {
		from, sent, _ := strings.Cut(message, " ")
		if age := time.Since(parseStamp(sent)); age > outdated() {
			o.r.t.Errorf("%s has got a message of %s that is %v old", n.addr, from, age)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.messages[[2]string{from, n.addr}] = parseStamp(sent)
	})
}

// watch keeps a live query open, which a follower proxies. It must be closed rather than show a value that was replaced long ago.
func (o *observers) watch(ctx context.Context, n *node) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var shown time.Time // guarded by o.mu
	o.running.Go(func() {
		for ; ctx.Err() == nil; rest(ctx, 500*time.Millisecond) {
			o.mu.Lock()
			i := slices.IndexFunc(o.written, func(w write) bool { return w.value.After(shown) })
			if !shown.IsZero() && i >= 0 && time.Since(o.written[i].acked) > outdated() {
				o.r.t.Errorf("the live query at %s shows a value that was replaced %v ago", n.addr, time.Since(o.written[i].acked))
				cancel()
			}
			o.mu.Unlock()
		}
	})
	for addr, moved := n.addr, true; moved && ctx.Err() == nil; rest(ctx, 10*time.Millisecond) {
		err := listen(ctx, addr, watchChannel, func(message string) {
			var update struct{ Value string }
			if json.Unmarshal([]byte(message), &update) != nil || update.Value == "" { // an error: its slot has moved
				cancel()
				return
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			shown = parseStamp(update.Value)
			o.values[n.addr] = shown
		})
		to, ok := remote.ParseRedirect(addr, fmt.Sprint(err))
		addr, moved = to.Addr, ok && !to.Ask
	}
}

// heard returns an error unless the subscriber at n has a message from every process that was sent since a time.
func (o *observers) heard(n *node, since time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, from := range slices.Concat(o.r.groups...) {
		if !o.messages[[2]string{from.addr, n.addr}].After(since) {
			return fmt.Errorf("none from %s", from.addr)
		}
	}
	return nil
}

// watched returns an error unless the live query at n shows a value that was written since a time.
func (o *observers) watched(n *node, since time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if shown := o.values[n.addr]; !shown.After(since) {
		return fmt.Errorf("its value is %v old", time.Since(shown))
	}
	return nil
}
