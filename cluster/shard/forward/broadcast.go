package forward

// Published messages. Each receiving process has a queue, which a goroutine drains while it is not empty.

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/internal/tcpconn"
)

const (
	maxQueued = 32 << 20         // bytes for one process; the queues share their contents
	writeTime = 10 * time.Second // for a process that is alive, but does not read
)

// Broadcaster sends to every process of the other shards, in order and at most once.
type Broadcaster struct {
	Network   shard.Network
	Handshake string
	Dropped   atomic.Uint64 // bytes, counted for each process that has missed them

	mu     sync.Mutex
	queues map[process]*queue
}

type process struct {
	shard int
	node  uint64
}

type queue struct {
	batches  [][]byte
	size     int
	draining bool

	// These belong to the draining goroutine.
	conn net.Conn
	open context.Context // ends with conn
}

// Send queues whole messages. It never waits for a receiver. The connections end with ctx.
func (b *Broadcaster) Send(ctx context.Context, messages []byte) {
	messages = bytes.Clone(messages)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queues == nil {
		b.queues = map[process]*queue{}
	}
	shards := b.Network.Topology().Shards
	for i := range shards {
		for _, n := range shards[i].Nodes {
			if i != b.Network.Self() {
				b.enqueue(ctx, process{i, n.ID}, messages)
			}
		}
	}
}

func (b *Broadcaster) enqueue(ctx context.Context, to process, messages []byte) {
	q := b.queues[to]
	if q == nil {
		q = new(queue)
		b.queues[to] = q
	}
	if q.size >= maxQueued {
		b.Dropped.Add(uint64(len(messages)))
		return
	}
	q.batches, q.size = append(q.batches, messages), q.size+len(messages)
	if !q.draining {
		q.draining = true
		go b.drain(ctx, to, q)
	}
}

func (b *Broadcaster) drain(ctx context.Context, to process, q *queue) {
	for {
		b.mu.Lock()
		batches, size := q.batches, q.size
		q.batches, q.size, q.draining = nil, 0, batches != nil
		b.mu.Unlock()
		if batches == nil {
			return
		}
		if b.write(ctx, to, q, batches) != nil {
			b.Dropped.Add(uint64(size))
			time.Sleep(5 * retryTime)
		}
	}
}

func (b *Broadcaster) write(ctx context.Context, to process, q *queue, batches net.Buffers) error {
	if q.conn == nil || q.open.Err() != nil {
		c, err := dial(ctx, b.Network, to.shard, to.node, b.Handshake)
		if err != nil {
			return err
		}
		open, end := context.WithCancel(ctx)
		context.AfterFunc(open, func() { c.Close() })
		go func() { // notices a restart of the receiver before a message is lost to it
			io.Copy(io.Discard, c)
			end()
		}()
		q.conn, q.open = c, open
	}
	_, err := batches.WriteTo(tcpconn.WithProgress(q.conn, shard.Timeout(b.Network, writeTime)))
	if err != nil {
		q.conn.Close()
		q.conn = nil
	}
	return err
}
