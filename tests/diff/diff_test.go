// Package diff gives the same random commands to a real redis-server and to evald, and compares replies and final contents.
package diff

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/wire/reply"
)

var (
	commands = flag.Int("commands", 5000, "how many commands to compare")
	seed     = flag.Uint64("seed", 1, "of the first round; 0: by the clock")
	rounds   = flag.Int("differences", 20, "stop after so many differing rounds")
)

func firstSeed() uint64 {
	if *seed == 0 {
		return uint64(time.Now().UnixNano())
	}
	return *seed
}

// rareSeeds are rounds that reach a difference from Redis 8.8 which short runs miss. Every run includes them.
var rareSeeds = []uint64{
	1798246677928129441, // coordinates near zero in the reply of a script: see roundCoordinates
	1798246745630062006, // entries added to a node that has only deleted ones: see sameStream
}

// roundLen is how many commands a round has before the servers are emptied.
const roundLen = 600

func TestSameReplies(t *testing.T) {
	bin := proctest.Build(t)
	own := proctest.Start(t, bin, "--set", "enable-debug-command=yes")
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
	first := firstSeed()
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
	d, err := p.run(append(setup[:len(setup):len(setup)], list...))
	if err == nil && d == nil {
		var show [][]string
		if show, err = p.contents(); err == nil {
			d, err = p.run(show)
			list = append(list, show...)
		}
	}
	if err != nil {
		t.Errorf("seed %d: %v", seed, err)
		return false
	}
	if d == nil {
		return true
	}
	short, last := p.shrink(setup, list)
	if last == nil {
		last = d
	}
	var text strings.Builder
	for _, args := range short {
		text.WriteString(reply.Line(args) + "\n")
	}
	t.Errorf("seed %d, after %s:\n%s%s", seed, limits(setup), text.String(), last)
	return false
}

func limits(setup [][]string) string {
	var b strings.Builder
	for _, args := range setup {
		if args[0] == "CONFIG" || args[0] == "HELLO" {
			b.WriteString(reply.Line(args) + "; ")
		}
	}
	return b.String()
}
