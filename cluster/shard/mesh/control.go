package mesh

// Requests between processes: enrollment, removal, ACL LOAD, and the time of shard 0 (time.go).

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/redial"
)

const controlService = "control"

// A Request has at most one field set. An empty one asks for the table.
type Request struct {
	Enroll    *topo.Enrollment `json:",omitempty"` // to shard 0
	Remove    int              `json:",omitempty"` // to that shard, and then to shard 0
	Lead      uint64           `json:",omitempty"` // the follower that asks for the leadership
	Clock     bool             `json:",omitempty"`
	LoadUsers bool             `json:",omitempty"` // to any process of the same machine: read the aclfile
}

type answer struct {
	Known     topo.Update `json:",omitzero"`
	Refusal   string      `json:",omitempty"`
	Retry     bool        `json:",omitempty"`
	Time      int64       `json:",omitempty"` // unix ns
	Remaining int64       `json:",omitempty"` // see clock.Guide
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
	case server == nil || !leads && !q.LoadUsers:
		a.Retry = true
	case q.Clock:
		return m.tellTime()
	case q.Enroll != nil && !m.admits(q.Enroll):
		return answer{Refusal: "the cluster has no cluster-secret, and this machine lacks its current password: " +
			"give all machines a cluster-secret first"}
	default:
		if err := server.Decide(q); err == ErrRetry {
			a.Retry = true
		} else if err != nil {
			a.Refusal = err.Error()
		}
	}
	if q.Enroll != nil {
		now := m.tellTime()
		a.Time, a.Remaining = now.Time, now.Remaining
	}
	m.Read(func(t *topo.Table) { a.Known = t.Snapshot() })
	return a
}

// admits reports whether a group may enroll. Only the first shard of a new machine is checked: the machine's others wait for it.
func (m *Mesh) admits(q *topo.Enrollment) bool {
	return m.opts.Admission == nil || q.Index > 0 || q.Claim != nil || m.opts.Admission.Admits(q.References)
}

func (m *Mesh) call(ctx context.Context, p topo.Peer, q Request) (a answer, err error) {
	c, err := m.dial(ctx, p, controlService)
	if err != nil {
		return a, err
	}
	defer c.Close()
	if err = m.exchange(ctx, c, q, &a); err == nil && a.Retry {
		err = ErrRetry
	}
	return a, err
}

// enroll finds the shard's number. It retries until shard 0 admits or refuses the group.
func (m *Mesh) enroll(ctx context.Context) error {
	o, retry, denied := &m.opts, redial.Backoff(0), 0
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
			m.clock.enrolled(a)
		case !retry.Wait(ctx):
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
	if err := t.CheckFormat(0); err != nil {
		return a, err
	}
	q := topo.Enrollment{Place: o.Place, Group: o.Group, Node: o.Node, Claim: o.Claim, Reset: o.Reset, Format: storeformat.Current}
	if o.Admission != nil {
		q.References = o.Admission.References()
	}
	return m.call(ctx, leader, Request{Enroll: &q})
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// Reach returns nil if all the nodes run as shard processes.
func (m *Mesh) Reach(nodes []cluster.Node) error {
	for _, n := range nodes {
		if _, err := m.call(m.ctx, topo.PeerOf(0, n), Request{}); err != nil {
			return err
		}
	}
	return nil
}

// Siblings returns the processes of the other shards on this machine. They share its configuration files.
func (m *Mesh) Siblings() (list []cluster.Node) {
	self := m.opts.Node
	first := self.Port - m.opts.Index
	for _, s := range m.Topology().Shards {
		for _, n := range s.Nodes {
			if n.Host == self.Host && n.Port != self.Port && n.Port >= first && n.Port < first+m.opts.Processes {
				list = append(list, n)
			}
		}
	}
	return list
}

// LoadUsers has a sibling read the aclfile.
func (m *Mesh) LoadUsers(n cluster.Node) error {
	a, err := m.call(m.ctx, topo.PeerOf(0, n), Request{LoadUsers: true})
	if err == nil && a.Refusal != "" {
		err = errors.New(a.Refusal)
	}
	return err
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
