package chaos

import (
	"context"
	"errors"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/netlab"
)

// Leaders are cut off under writes, one after the other. No node restarts or reloads, so the digests at the end compare keyspaces that were
// repaired in place.
func TestDeposedLeaders(t *testing.T) {
	if !netlab.Inside() {
		rerun(t)
		return
	}
	r := newRun(t)
	r.play(func(ctx context.Context) {
		for ctx.Err() == nil {
			rest(ctx, r.some(phase/2))
			r.deposeLeader()
		}
	})
	repairs, reloads := r.sumInfo("keyspace_repairs"), r.sumInfo("keyspace_reloads")
	if t.Logf("%d repairs, %d reloads", repairs, reloads); repairs == 0 || reloads > 0 && !r.sharded { // a slot handover needs a reload
		r.fail("want repairs, and no reloads")
	}
}

// deposeLeader isolates the leader's machine until that node has stepped down.
func (r *run) deposeLeader() {
	var leader *node
	r.wait("no node is the leader", func() error {
		for _, leader = range r.nodes {
			if leads, _ := leader.leads(); leads {
				return nil
			}
		}
		return errors.New("all are followers")
	})
	r.faults()["isolate"](leader)
	r.wait("an isolated leader does not step down", func() error {
		if leads, _ := leader.leads(); leads {
			return errors.New("it is still the leader")
		}
		return nil
	})
	r.lab.Heal()
}

// sumInfo adds up a field of INFO persistence over all nodes.
func (r *run) sumInfo(field string) (sum int64) {
	for _, group := range r.groups {
		for _, n := range group {
			text, err := n.ask("INFO", "persistence")
			if err != nil {
				r.fail("INFO on node %d: %v", n.index, err)
			}
			sum += reply.ParseInfo(text.String()).Int(field)
		}
	}
	return sum
}
