package simulation

// A long election timeout delays elections, and nothing else.

import (
	"fmt"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// slowScenario is scenario with an election timeout. The last noVotes machines do not vote.
func slowScenario(t *testing.T, timeout time.Duration, noVotes int, f func(w *world)) {
	scenario(t, func(w *world) {
		for i := machines - noVotes; i < machines; i++ {
			start := w.restart(i, (*process).stop)
			w.machines[i].noVote = true
			start()
			w.checkService()
			sleep(time.Second) // the leader takes its vote
		}
		ms := fmt.Sprint(timeout.Milliseconds())
		for i := range machines {
			w.machines[i].electionTimeout = ms
		}
		w.want(0, "OK", "CONFIG", "SET", "cluster-election-timeout", ms)
		sleep(time.Second)
		f(w)
	})
}

// wantSoon fails the run unless a node serves a write within 2 s.
func (w *world) wantSoon(node int) {
	began := time.Now()
	w.want(node, "OK", "SET", "k", "v")
	if took := time.Since(began); took > testwait.Virtual(2*time.Second) {
		w.failf("node %d has served a write after %v", node, took)
	}
}

func TestRestartedFollowerServesSoon(t *testing.T) {
	for noVotes := range machines {
		t.Run(fmt.Sprint(machines-noVotes, " voters"), func(t *testing.T) {
			slowScenario(t, time.Minute, noVotes, func(w *world) {
				for _, missesWrite := range []bool{false, true} {
					for places := 1; places < machines; places++ {
						leader := w.leader()
						follower := (leader + places) % machines
						start := w.kill(follower)
						if hasMajority := w.machines[follower].noVote || noVotes == 0; missesWrite && hasMajority {
							w.want(leader, "OK", "SET", "missed", "v")
						}
						start()
						w.wantSoon(follower)
					}
				}
			})
		})
	}
}

func TestRestartedGroupServesSoon(t *testing.T) {
	for noVotes := range machines {
		t.Run(fmt.Sprint(machines-noVotes, " voters"), func(t *testing.T) {
			slowScenario(t, time.Minute, noVotes, func(w *world) {
				for _, start := range []func(){w.kill(0), w.kill(1), w.kill(2)} {
					start()
					sleep(16 * time.Millisecond) // nodes whose ticks coincide can split the vote
				}
				for i := range machines {
					w.wantSoon(i)
				}
			})
		})
	}
}
