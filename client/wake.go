package client

// This file wakes waiters by the messages of shard channels. The waiters of one channel share a connection and the goroutine that reads
// it. A message may be missed, so they also poll.

import (
	"context"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

// wakeups has the subscription of each channel that has waiters.
type wakeups struct {
	mu       sync.Mutex // also guards the subscriptions' fields
	channels map[string]*subscription
}

type subscription struct {
	waiters map[*listener]struct{}
	stop    context.CancelFunc // nil until a waiter listens
}

// A listener gives one waiter the messages of a channel.
type listener struct {
	c       *Client
	channel string
	name    string // what a message must contain
	sub     *subscription
	woken   chan struct{}
}

// newListener returns a listener that must be closed. With an id, it is woken only by messages that have the id between two spaces.
// Create it before the first attempt, so that it misses no message. It needs no connection until it listens.
func (c *Client) newListener(channel, id string) *listener {
	w := &listener{c: c, channel: channel, woken: make(chan struct{}, 1)}
	if id != "" {
		w.name = " " + id + " "
	}
	c.wakeups.mu.Lock()
	defer c.wakeups.mu.Unlock()
	if w.sub = c.wakeups.channels[w.channel]; w.sub == nil {
		w.sub = &subscription{waiters: map[*listener]struct{}{}}
		c.wakeups.channels[w.channel] = w.sub
	}
	w.sub.waiters[w] = struct{}{}
	return w
}

// listen subscribes, unless another waiter has, and returns a channel that signals the next message. A nil listener gets none.
func (w *listener) listen(ctx context.Context) <-chan struct{} {
	if w == nil {
		return nil
	}
	w.c.wakeups.mu.Lock()
	defer w.c.wakeups.mu.Unlock()
	if w.sub.stop == nil {
		ctx, w.sub.stop = context.WithCancel(context.WithoutCancel(ctx))
		go w.c.receive(ctx, w.channel, w.sub)
	}
	return w.woken
}

// close ends the subscription with its last waiter.
func (w *listener) close() {
	if w == nil {
		return
	}
	w.c.wakeups.mu.Lock()
	defer w.c.wakeups.mu.Unlock()
	delete(w.sub.waiters, w)
	if len(w.sub.waiters) == 0 {
		delete(w.c.wakeups.channels, w.channel)
		if w.sub.stop != nil {
			w.sub.stop()
		}
	}
}

// receive wakes the waiters until ctx ends. The server's confirmation wakes all, because they have missed the messages before it.
func (c *Client) receive(ctx context.Context, channel string, s *subscription) {
	channel, err := c.locate(ctx, "lock_release", channel)
	if err != nil {
		return
	}
	sub := c.rdb.SSubscribe(ctx, channel)
	defer sub.Close()
	for in := sub.ChannelWithSubscriptions(); ; {
		select {
		case <-ctx.Done():
			return
		case event, ok := <-in:
			if !ok {
				return
			}
			message, _ := event.(*redis.Message)
			c.wakeups.wake(s, message)
		}
	}
}

// wake signals the waiters that a message names, or all if it is nil.
func (u *wakeups) wake(s *subscription, message *redis.Message) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for w := range s.waiters {
		if message == nil || strings.Contains(message.Payload, w.name) {
			select {
			case w.woken <- struct{}{}:
			default:
			}
		}
	}
}
