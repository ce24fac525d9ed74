package peer

// The remotes of this node's Raft group.

import (
	"context"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/evald/evald/cluster"
)

// Members says who belongs to the cluster, this node included. Only these get messages, and nodes that are connected: a new node
// does not know the members yet, and must answer them.
func (t *Transport) Members(nodes []cluster.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, group := *t.group.Load(), map[uint64]*remote{}
	for _, n := range nodes {
		if t.isSelf(n) {
			continue
		}
		r := old[n.ID]
		if r == nil || r.name() != n.FullAddr() {
			r = t.newRemote(n, false)
		}
		r.member = true
		group[n.ID] = r
	}
	for id, r := range old {
		switch {
		case group[id] == r:
		case group[id] == nil && !r.member && r.connected():
			group[id] = r
		default:
			r.end() // if it was removed and connects again, it is told so
		}
	}
	t.group.Store(&group)
}

// connected reports whether the other node has a connection with this one.
func (r *remote) connected() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.channels) > 0
}

// answerable returns the remote of a node that has connected, or nil if that is this node. t.mu is held.
func (t *Transport) answerable(n cluster.Node) *remote {
	group := *t.group.Load()
	if group[n.ID] == nil && !t.isSelf(n) {
		group = maps.Clone(group)
		group[n.ID] = t.newRemote(n, false)
		t.group.Store(&group)
	}
	return group[n.ID]
}

// forgetStranger ends the remote of a node that is no member and has gone.
func (t *Transport) forgetStranger(r *remote) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if group := *t.group.Load(); time.Since(r.born) > idleTime && !r.member && !r.connected() && group[r.id] == r {
		group = maps.Clone(group)
		delete(group, r.id)
		t.group.Store(&group)
		r.end()
	}
}

// isSelf reports whether a node is this one, or what this one was before its directory was emptied.
func (t *Transport) isSelf(n cluster.Node) bool {
	self := t.self.Load()
	return n.ID == self.ID || n.Host == self.Host && n.Port == self.Port
}

// member returns the remote of a node of the group.
func (t *Transport) member(id uint64) (*remote, error) {
	if r := (*t.group.Load())[id]; r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("node %x is not a member", id)
}

// open returns a new stream on the channel of a class.
func (r *remote) open(ctx context.Context, c class) (net.Conn, error) {
	ch, err := r.connect(ctx, c)
	if err != nil {
		return nil, err
	}
	return ch.mux.open()
}

// A linkedReplica is a Replica that adapts to the network.
type linkedReplica interface {
	// RoundTrip is called with the recent minimum whenever Heard is.
	RoundTrip(node uint64, d time.Duration)
}

// A timedReplica is a Replica that needs to know since when a node has been silent.
type timedReplica interface {
	// HeardAgo is called in place of Heard.
	HeardAgo(node uint64, age time.Duration)
}

// heard tells the replica that a node was alive age ago. roundTrip is 0 if it is not known.
func (t *Transport) heard(node uint64, age, roundTrip time.Duration) {
	r := t.replica.Load()
	if r == nil {
		return
	}
	if linked, ok := (*r).(linkedReplica); ok && roundTrip != 0 {
		linked.RoundTrip(node, roundTrip)
	}
	if timed, ok := (*r).(timedReplica); ok {
		timed.HeardAgo(node, age)
	} else {
		(*r).Heard(node)
	}
}
