// Package diff gives the same random commands to a real redis-server and to evald, and compares replies and final contents.
package diff

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	commands = flag.Int("commands", 5000, "how many commands to compare")
	rounds   = flag.Int("differences", 20, "stop after so many differing rounds")
)

// rareSeeds are rounds that reach a difference from Redis 8.8 which short runs miss. Every run includes them.
var rareSeeds = []uint64{
	1798246677928129441, // coordinates near zero in the reply of a script: see fixedCoordinate
	1798246745630062006, // entries added to a node that has only deleted ones: see sameStream
}

// roundLen is how many commands a round has before the servers are emptied.
const roundLen = 600

func TestSameReplies(t *testing.T) {
	t.Setenv("LC_ALL", "C") // the peers' SORT ALPHA follows the locale
	bin := proctest.Build(t)
	own := proctest.Start(t, bin, "--set", "enable-debug-command=yes", "--set", "script-rollback=no")
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			p := &pair{redis: peer.Start(t, "--enable-debug-command", "yes"), own: own, peer: peer}
			p.rounds(t)
			p.extensions(t)
			if peer == redistest.Redis88 {
				for _, seed := range rareSeeds {
					p.round(t, seed)
				}
			}
		})
	}
}

func (p *pair) rounds(t *testing.T) {
	first := testseed.FirstOr(1)
	t.Logf("%d commands, seeds from %d", *commands, first)
	failed := 0
	for n := uint64(0); int(n)*roundLen < *commands && failed < *rounds; n++ {
		if !p.round(t, first+n) {
			failed++
		}
	}
}

// round runs one seed's commands and compares what the servers then hold.
func (p *pair) round(t *testing.T, seed uint64) bool {
	g := newGenerator(seed)
	g.peer, g.inOrder = p.peer, slices.Contains(rareSeeds, seed)
	setup := g.setup()
	if seed%2 == 1 {
		setup = append([][]string{{"HELLO", "3"}}, setup...)
	}
	var list [][]string
	for len(list) < roundLen {
		list = append(list, g.next()...)
	}
	c := newComparer(p.peer)
	d, err := p.run(c, slices.Concat(setup, list))
	if err == nil && d == nil {
		var show [][]string
		if show, err = p.contents(); err == nil {
			d, err = p.run(c, show)
			list = append(list, show...)
		}
	}
	return p.passed(t, seed, setup, list, d, err)
}

// passed takes the result of pair.run. It reports a failure together with the fewest commands that still cause it.
func (p *pair) passed(t *testing.T, seed uint64, setup, list [][]string, d *difference, err error) bool {
	t.Helper()
	f := failure{peer: p.peer.Name, seed: seed, commands: slices.Concat(setup, list)}
	switch {
	case err != nil:
		f.problem = err.Error()
	case d != nil:
		f.problem = d.String()
		if short, last := p.shrink(setup, list); last != nil {
			f.problem += fmt.Sprintf("\nafter the first %d commands, these suffice:\n%s%s", len(setup), lines(short), last)
		}
	default:
		return true
	}
	f.report(t)
	return false
}
