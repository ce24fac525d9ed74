package mesh

// A leader keeps a connection to every other process, and writes to it only when its record changes. The connection
// also shows that the leader is alive, because the transport ends it if that goes silent.

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/redial"
)

const announceService = "topology"

// Lead announces the durable state of the shard that this process leads.
func (m *Mesh) Lead(s shard.Shard) {
	m.update(func() bool { return m.table.Lead(s, m.generation(m.table.Registry)) })
}

// Resign ends the announcements.
func (m *Mesh) Resign() { m.update(m.table.Resign) }

// Merge takes what is new in u.
func (m *Mesh) Merge(u topo.Update) { m.update(func() bool { return m.table.Merge(u) }) }

func (m *Mesh) changes() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// update runs change under the lock, and publishes the result if it returns true.
func (m *Mesh) update(change func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	version, own := m.table.Version(), m.table.Record(m.number)
	if !change() {
		return
	}
	if m.table.Version() != version || m.table.Record(m.number) != own {
		close(m.news)
		m.news = make(chan struct{})
	}
	close(m.changed)
	m.changed = make(chan struct{})
	m.relink()
	m.invalidate()
}

// Topology implements shard.Network. It is rebuilt on demand, because announcements come in bursts.
func (m *Mesh) Topology() *shard.Topology {
	if t := m.topology.Load(); t != nil {
		return t
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.table.Topology()
	for i := range t.Shards {
		if n := t.Shards[i].Node(t.Shards[i].Leader); n != nil {
			n.Alive = m.heard[n.ID] > 0 || n.ID == m.opts.Node.ID
		}
	}
	m.topology.Store(t)
	return t
}

func (m *Mesh) hear(node uint64, connections int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heard[node] += connections
	m.invalidate()
}

func (m *Mesh) invalidate() {
	m.topology.Store(nil)
	if m.server != nil {
		m.server.Wake()
	}
}

func (m *Mesh) relink() {
	audience := m.table.Audience()
	wanted := make(map[topo.Peer]bool, len(audience))
	for _, p := range audience {
		wanted[p] = true
		if m.links[p] == nil {
			ctx, cancel := context.WithCancel(m.ctx)
			m.links[p] = cancel
			go m.keepLink(ctx, p)
		}
	}
	for p, cancel := range m.links {
		if !wanted[p] {
			cancel()
			delete(m.links, p)
		}
	}
}

func (m *Mesh) keepLink(ctx context.Context, p topo.Peer) {
	var retry redial.Backoff
	for failures := 0; ctx.Err() == nil; retry.Wait(ctx) {
		c, err := m.dial(ctx, p, announceService)
		if err == nil {
			m.announce(ctx, c)
			retry, failures = 0, 0
		}
		failures++
		if failures == quietRetries && ctx.Err() == nil {
			m.opts.Log.Warn("Cannot reach a node", "of_shard", p.Shard, "error", err)
		}
	}
}

// quietRetries is how many attempts fail before one is logged. They take about two seconds.
const quietRetries = 12

func (m *Mesh) announce(ctx context.Context, c net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { c.Close() })
	var cursor topo.Cursor
	if receive(c, &cursor) != nil {
		return
	}
	go func() {
		c.Read(make([]byte, 1)) // returns when the other end closes
		cancel()
	}()
	for ctx.Err() == nil {
		m.mu.Lock()
		u, due := m.table.Next(&cursor)
		changed := m.news
		m.mu.Unlock()
		if due && send(c, u) != nil {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (m *Mesh) listen(h header, c net.Conn) {
	defer c.Close()
	m.hear(h.Node, 1)
	defer m.hear(h.Node, -1)
	if send(c, topo.Cursor{Registry: m.Registry().Version}) != nil {
		return
	}
	for {
		var u topo.Update
		if receive(c, &u) != nil {
			return
		}
		m.Merge(u)
		var err error
		if m.Read(func(t *topo.Table) { err = t.CheckFormat(h.Shard) }); err != nil {
			m.opts.Log.Error("Refusing slot moves and the catalog to a shard", "error", err)
		}
	}
}

// Refresh makes the process fetch the table of another one.
func (m *Mesh) Refresh() {
	select {
	case m.stale <- struct{}{}:
	default:
	}
}

// askAll waits for the table of the first other machine that answers, so that an outdated store is refused before it serves or
// commits anything. The shards of this machine are starting too, and may be as old.
//
// The timeouts are those of any call. An unreachable machine fails at the TCP connect. One that accepts the connection gets longer,
// because its key derivation can take seconds on a busy CPU.
func (m *Mesh) askAll(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var peers []topo.Peer
	var asking sync.WaitGroup
	m.Read(func(t *topo.Table) { peers = t.Peers() })
	for _, p := range peers {
		if e := m.Registry().Entry(p.Shard); e == nil || e.Machines == m.opts.Machines {
			continue
		}
		asking.Go(func() {
			if a, err := m.call(ctx, p, Request{}); err == nil {
				m.Merge(a.Known)
				cancel()
			}
		})
	}
	asking.Wait()
}

// catchUp fetches a table at the start, because shards that are down do not repeat what this process has missed.
func (m *Mesh) catchUp() {
	for retry := redial.Backoff(0); retry.Wait(m.ctx); {
		var peers []topo.Peer
		m.Read(func(t *topo.Table) { peers = t.Peers() })
		if len(peers) == 0 {
			continue
		}
		p := peers[rand.IntN(len(peers))]
		if p.ID == m.opts.Node.ID {
			continue
		}
		a, err := m.call(m.ctx, p, Request{})
		if err != nil {
			continue
		}
		m.Merge(a.Known)
		select {
		case <-m.stale:
		case <-m.ctx.Done():
		}
	}
}
