package replica

import (
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine"
)

// This file proves that the simulator finds bugs. Each of these was planted in the simulator's own parts, or in a core's state, so
// the product has no trace of them.

type bug string

const (
	replyBeforeCommit  bug = "replies leave before their turn is committed"
	forgottenVote      bug = "the log keeps no terms and no votes"
	unsyncedLog        bug = "the log says that entries are on disk before they are"
	votesAfterRestart  bug = "a node votes right after a restart, when it has forgotten its leader"
	leaseFromAnswer    bug = "a lease counts from the answer, not from the question"
	leaseInTransfer    bug = "a lease outlives the transfer of the lead"
	leaseByOldClock    bug = "a lease is compared with the time at which the turn began"
	leadsTooEarly      bug = "a new leader serves before it has committed an entry of its own"
	skippedElement     bug = "a follower loses the row of an element now and then"
	appliedBeforeReady bug = "the tables take entries that are not committed"
	appliedAgain       bug = "entries that were truncated are applied when others take their places"
	halfUnit           bug = "the first part of a large unit counts as applied"
	unsealedChange     bug = "a change of the members ends before a majority has on disk that it is committed"
	reusedID           bug = "a node that has lost its disk comes back with its old id"
	entryIsNow         bug = "a node takes the timestamp of an applied entry for the leader's present time"
	outageIgnored      bug = "time resumes after an outage where it stopped"
	ownWallClock       bug = "a new leader takes the time from its wall clock"
	forgottenBatch     bug = "a repair ignores the entries in flight"
	timeNotStored      bug = "TIME does not wait for a recent timestamp to be durable"
)

// plants has the bugs, each with a seed that finds it. Faults of the kind often happen more often in its runs.
var plants = []struct {
	bug   bug
	seed  uint64
	often func(*simCluster)
}{
	{replyBeforeCommit, 6, nil},
	{forgottenVote, 71, (*simCluster).crashAny},
	{unsyncedLog, 4, (*simCluster).crashAny},
	{votesAfterRestart, 636, (*simCluster).forget},
	{leaseFromAnswer, 37, (*simCluster).strand},
	{leaseInTransfer, 28, (*simCluster).strand},
	{leaseByOldClock, 13, (*simCluster).strand},
	{leadsTooEarly, 3, nil},
	{skippedElement, 1, nil},
	{appliedBeforeReady, 5, nil},
	{appliedAgain, 459, nil},
	{halfUnit, 4, (*simCluster).crashAny},
	{unsealedChange, 371, nil},
	{reusedID, 12, nil},
	{entryIsNow, 187, (*simCluster).crashAny},
	{outageIgnored, 9, (*simCluster).outage},
	{forgottenBatch, 25, nil},
	{ownWallClock, 25, nil},
	{timeNotStored, 510, (*simCluster).outage},
}

// plan returns the run of a seed with a bug.
func (b bug) plan(seed uint64) plan {
	for _, p := range plants {
		if p.bug == b {
			return plan{seed: seed, bug: b, often: p.often}
		}
	}
	return plan{seed: seed, varied: true}
}

// TestSimulateFindsPlantedBugs simulates clusters with a bug until one breaks a promise. Whoever changes the core or the simulator
// changes what happens in a run. Then another seed may be the first to find a bug, and the test says which.
func TestSimulateFindsPlantedBugs(t *testing.T) {
	withoutChance(t)
	for _, p := range plants {
		t.Run(string(p.bug), func(t *testing.T) {
			t.Parallel()
			if what := p.bug.foundBy(p.seed); what != "" {
				t.Log(what)
				return
			}
			for seed := uint64(1); seed < 3000; seed++ {
				if what := p.bug.foundBy(seed); what != "" {
					t.Logf("seed %d finds it now, not %d: %s", seed, p.seed, what)
					return
				}
			}
			t.Error("it was not found")
		})
	}
}

// foundBy returns the promise that a run breaks with the bug, and not without it.
func (b bug) foundBy(seed uint64) string {
	with, without := b.plan(seed), b.plan(seed)
	without.bug = ""
	if w := simulate(with); len(w.failed) > 0 && len(simulate(without).failed) == 0 {
		what, _, _ := strings.Cut(w.failed[0], "\n")
		return what
	}
	return ""
}

// forget returns m without its term and its vote.
func forget(m *raftpb.Message) *raftpb.Message {
	return &raftpb.Message{Type: m.Type, Entries: m.Entries}
}

// lossy is a writer that loses the row of an element now and then.
type lossy struct {
	engine.PatchWriter
	w *world
}

func (l lossy) Set(key, value []byte) {
	if key[0] != 'o' || !l.w.chance(2) {
		l.PatchWriter.Set(key, value)
	}
}
