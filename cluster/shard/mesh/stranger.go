package mesh

// A wiped or restored directory starts a separate cluster, and cannot know that the former one still runs. But the leaders of
// that cluster keep dialling its address. This file notices those calls, so that two clusters do not serve the same slots.

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/evald/evald/cluster/shard/topo"
)

const (
	probation    = 3 * time.Second  // the longest backoff of any release, and a handshake
	maxProbation = 15 * time.Second // callers with a wrong secret can keep the key derivation busy
	strangerTime = 5 * time.Second  // for which a call counts
)

// A stranger is a leader of another cluster that expects one of its own nodes at this address.
type stranger struct {
	addr  string
	heard time.Time
	err   error // set once this process must stop
}

// fromStranger reports whether a stranger has sent h. r is nil before this process has a cluster.
func (h *header) fromStranger(self uint64, r *topo.Registry) bool {
	return h.Service != controlService && h.To != 0 && h.To != self && h.Incarnation != "" && (r == nil || h.Incarnation != r.Incarnation)
}

// unrelated reports whether r belongs to a cluster that was not even restored from the sender's.
func (h *header) unrelated(r *topo.Registry) bool { return h.Cluster != "" && h.Cluster != r.Cluster }

func (h *header) errContested() error {
	return fmt.Errorf("shard %d at %s belongs to a running cluster that had a node at this address, and two clusters must not serve "+
		"the same slots. To rebuild the lost shards, run evald cluster recover --addr %[2]s --dir NEW (add --from BACKUP if you "+
		"have one), and start with that directory. To give that cluster up instead, stop all its nodes", h.Shard, h.Addr)
}

// listenForStrangers returns an error if one calls during the probation.
func (m *Mesh) listenForStrangers(ctx context.Context) error {
	r, found := m.table.Registry, make(chan error, 1)
	m.opts.Transport.AcceptShards(func(c net.Conn) {
		defer c.Close()
		h, err := readHeader(c)
		if err == nil && h.fromStranger(m.opts.Node.ID, r) && (r == nil || h.unrelated(r)) {
			select {
			case found <- h.errContested():
			default:
			}
		}
		_ = send(c, "it is starting") // the caller tries again in any case
	})
	// A first call needs a key derivation, which takes seconds on a busy machine. That time does not count, nor does a pause of the process.
	const step = 100 * time.Millisecond
	for left, began := probation, time.Now(); left > 0 && time.Since(began) < maxProbation; {
		select {
		case err := <-found:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(step):
		}
		if left -= step; m.opts.Transport.DerivingKey() {
			left = max(left+step, time.Second)
		}
	}
	return nil
}

// noteStranger is called with the lock held. Only a cluster that was created at this address stops. A process that has joined a cluster,
// or has moved here, has merely inherited the address. A restored cluster continues too: the operator has chosen it over the original,
// one of whose machines may have come back.
func (m *Mesh) noteStranger(h *header, r *topo.Registry) {
	if time.Since(m.stranger.heard) > strangerTime {
		m.opts.Log.Error("A node of another cluster expects one of its shards at this address, and may serve the same slots: stop it",
			"node", h.Addr)
	}
	m.stranger.addr, m.stranger.heard = h.Addr, time.Now()
	if h.unrelated(r) && m.opts.Machines == "" && !m.opts.Moved {
		m.stranger.err = cmp.Or(m.stranger.err, h.errContested())
	}
}

// Stranger returns the address of a leader of another cluster that has just looked for one of its shards here, or "".
func (m *Mesh) Stranger() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.stranger.heard) > strangerTime {
		return ""
	}
	return m.stranger.addr
}

func (m *Mesh) contested() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stranger.err
}
