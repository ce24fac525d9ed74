package mesh

// Requests between processes: enrollment, removal, and the clock of shard 0.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/shard/topo"
)

const controlService = "control"

// A Request has at most one field set. An empty one asks for the table.
type Request struct {
	Enroll *topo.Enrollment `json:",omitempty"` // to shard 0
	Remove int              `json:",omitempty"` // to that shard, and then to shard 0
	Lead   uint64           `json:",omitempty"` // the follower that asks for the leadership
	Clock  bool             `json:",omitempty"`
	Behind time.Duration    `json:",omitempty"` // how far the sender's time lags shard 0's
}

type answer struct {
	Known   topo.Update `json:",omitzero"`
	Refusal string      `json:",omitempty"`
	Retry   bool        `json:",omitempty"`
	Time    int64       `json:",omitempty"` // unix ns
}

// ErrRetry says that a server cannot decide a request now.
var ErrRetry = errors.New("the shard has no leader that is ready")

// A Server is the event loop of this process.
type Server interface {
	// Wake says that the topology has changed. It must not block.
	Wake()
	// Decide returns nil once the effect of the request is durable.
	Decide(Request) error
}

// Attach sets the server, or nil.
func (m *Mesh) Attach(s Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.server = s
}

func (m *Mesh) serveControl(_ int, c net.Conn) {
	defer c.Close()
	for {
		var q Request
		if receive(c, &q) != nil || send(c, m.answer(q)) != nil {
			return
		}
	}
}

func (m *Mesh) answer(q Request) (a answer) {
	m.mu.Lock()
	server, leads := m.server, m.table.Leads()
	m.mu.Unlock()
	switch {
	case q == Request{}:
	case server == nil || !leads:
		a.Retry = true
	case q.Behind > 0:
		m.clock.waitFor(q.Behind)
		return a
	case q.Clock:
		return answer{Time: time.Now().UnixNano() + m.clock.own.Load()}
	default:
		if err := server.Decide(q); err == ErrRetry {
			a.Retry = true
		} else if err != nil {
			a.Refusal = err.Error()
		}
	}
	m.Read(func(t *topo.Table) { a.Known = t.Snapshot() })
	return a
}

func (m *Mesh) call(ctx context.Context, p topo.Peer, q Request) (a answer, err error) {
	c, err := m.dial(ctx, p, controlService)
	if err != nil {
		return a, err
	}
	defer c.Close()
	if err = exchange(ctx, c, q, &a); err == nil && a.Retry {
		err = ErrRetry
	}
	return a, err
}

// enroll finds the shard's number. It retries until shard 0 admits or refuses the group.
func (m *Mesh) enroll(ctx context.Context) error {
	o, retry, denied := &m.opts, backoff(0), 0
	for i := 0; m.table.Registry.Find(o.Group) < 0; i++ {
		a, err := m.askSeed(ctx, o.Seeds[i%len(o.Seeds)])
		if o.Fatal(err) {
			denied++ // a seed that dies in the handshake looks the same, once
		}
		switch {
		case a.Refusal != "":
			return errors.New(a.Refusal)
		case denied == 3:
			return fmt.Errorf("join %w", err)
		case err == nil:
			m.table.Merge(a.Known)
		case !retry.wait(ctx):
			return ctx.Err()
		case i%quietRetries == quietRetries-1:
			o.Log.Info("Waiting for shard 0 to admit this shard", "why", err)
		}
	}
	m.number = m.table.Registry.Find(o.Group)
	o.Machines = m.table.Registry.Entry(m.number).Machines
	return m.save()
}

func (m *Mesh) askSeed(ctx context.Context, seed topo.Peer) (answer, error) {
	o := &m.opts
	a, err := m.call(ctx, seed, Request{})
	if err != nil || a.Known.Registry.Find(o.Group) >= 0 {
		return a, err
	}
	if !o.Founder {
		return a, errors.New("the bootstrap node of this Raft group has not enrolled it")
	}
	var t topo.Table
	t.Merge(a.Known)
	leader, err := find(t.Topology(), 0, 0)
	if err != nil {
		return a, errors.New("shard 0 has no leader, or not all of its nodes run with --shards")
	}
	if isLoopback(leader.Host) != isLoopback(o.Node.Host) {
		return answer{Refusal: fmt.Sprintf("shard 0 is at %s and this shard at %s, so one cannot reach the other: "+
			"use --addr or cluster-announce-ip to replace the loopback address", leader.Host, o.Node.Host)}, nil
	}
	q := topo.Enrollment{Place: o.Place, Group: o.Group, Node: o.Node, Claim: o.Claim, Reset: o.Reset}
	return m.call(ctx, leader, Request{Enroll: &q})
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// Reach returns nil if all the nodes run as shard processes.
func (m *Mesh) Reach(nodes []cluster.Node) error {
	for _, n := range nodes {
		if _, err := m.call(m.ctx, topo.Peer{ID: n.ID, Host: n.Host, Port: n.Port}, Request{}); err != nil {
			return err
		}
	}
	return nil
}

// AskToLead asks the shard's leader to transfer the leadership to this node.
func (m *Mesh) AskToLead() {
	if leader, err := find(m.Topology(), m.number, 0); err == nil {
		m.call(m.ctx, leader, Request{Lead: m.opts.Node.ID}) // the caller asks again if it still follows
	}
}

// Remove removes an empty shard. The shard first commits that it takes no more slots; force skips that if it is down.
func (m *Mesh) Remove(number int, force bool) error {
	for _, to := range []int{number, 0} {
		var a answer
		p, err := find(m.Topology(), to, 0)
		if err == nil {
			a, err = m.call(m.ctx, p, Request{Remove: number})
		}
		switch {
		case a.Refusal != "":
			return errors.New(a.Refusal)
		case err == nil:
			m.Merge(a.Known)
		case to == 0:
			return fmt.Errorf("shard 0 has not confirmed the removal, so repeat the command: %w", err)
		case !force:
			return fmt.Errorf("shard %d does not answer; add FORCE if it is gone for good: %w", number, err)
		}
	}
	return nil
}

// clockOffsets are in ns from this machine's wall clock.
type clockOffsets struct {
	own     atomic.Int64
	wanted  atomic.Pointer[int64]   // of shard 0; nil: not measured
	slowest atomic.Pointer[laggard] // on shard 0
}

// A laggard is a shard whose time is behind. Each failover costs a Raft group some time, and catching up would end locks
// early. So shard 0, and with it every other shard, slows down instead.
type laggard struct {
	offset int64
	heard  time.Time
}

func (l *laggard) current() bool { return l != nil && time.Since(l.heard) < 2*clockInterval }

func (c *clockOffsets) waitFor(behind time.Duration) {
	offset := c.own.Load() - int64(behind)
	if l := c.slowest.Load(); !l.current() || offset <= l.offset+int64(minBehind) {
		c.slowest.Store(&laggard{offset, time.Now()})
	}
}

const (
	clockInterval = 2 * time.Second
	maxRoundTrip  = 20 * time.Millisecond // a sample can be wrong by half of it
	minBehind     = 5 * time.Millisecond
)

// Clock takes the offset of the shard's time from the wall clock, and returns the one to approach, or nil.
func (m *Mesh) Clock(own int64) *int64 {
	m.clock.own.Store(own)
	if l := m.clock.slowest.Load(); l.current() {
		return &l.offset
	}
	return m.clock.wanted.Load()
}

func (m *Mesh) leads() (yes bool) {
	m.Read(func(t *topo.Table) { yes = t.Leads() })
	return yes
}

// followClock samples the time of shard 0 while this process leads.
func (m *Mesh) followClock() {
	for retry := backoff(0); retry.wait(m.ctx); {
		if !m.leads() {
			continue
		}
		c, err := m.Dial(m.ctx, 0, 0, controlService)
		if err != nil {
			continue
		}
		for m.leads() && m.sampleClock(c) {
			sleep(m.ctx, clockInterval)
		}
		c.Close()
	}
}

func (m *Mesh) sampleClock(c net.Conn) bool {
	var a answer
	start := time.Now()
	if m.ctx.Err() != nil || exchange(m.ctx, c, Request{Clock: true}, &a) != nil || a.Retry {
		return false
	}
	if trip := time.Since(start); trip <= maxRoundTrip {
		offset := a.Time - start.Add(trip/2).UnixNano()
		first := m.clock.wanted.Swap(&offset) == nil // a shard without slots is about to jump
		if behind := time.Duration(offset-m.clock.own.Load()) - trip/2; behind > minBehind && !first {
			return exchange(m.ctx, c, Request{Behind: behind}, &a) == nil
		}
	}
	return true
}
