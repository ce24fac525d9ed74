package diff

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// future is the time of the entries. It keeps the clock out of their IDs.
const future = "99999999999999"

// producerStep returns commands of idempotent producers, or a read with CLAIM.
func (g *generator) producerStep() [][]string {
	producer, message, pairs := g.pick("p", "q"), g.pick("1", "2", "3", "4", "5"), g.pick("a b", "a b c d", "c d a b", "a b a b", "ab c")
	id := fmt.Sprint(future, "-", g.rng.IntN(12))
	var list [][]string
	if g.one(6) {
		for order, n := range g.rng.Perm(12) { // distinct times: the order within a millisecond differs
			list = append(list, strings.Fields(fmt.Sprintf("XCLAIM s g old 0 %s-%d TIME %d", future, n, 1+order)))
		}
		return append(list, strings.Fields("XNACK s g FAIL IDS 1 "+id), call1(strings.Fields("XREADGROUP GROUP g c CLAIM 9000000"),
			g.maybe(2, "COUNT", g.pick("1", "3", "14")), g.maybe(4, "NOACK"), []string{"STREAMS", "s", g.pick(">", ">", ">", "0")}))
	}
	args := strings.Fields(g.pick(
		"XADD s IDMP "+producer+" "+message+" * "+pairs, "XADD s IDMPAUTO "+producer+" * "+pairs,
		"XADD s NOMKSTREAM IDMP "+producer+" "+message+" MAXLEN 60 * "+pairs, "XIDMPRECORD s "+producer+" "+message+" "+id,
		"XINFO STREAM s", "XPENDING s g", g.pick("XCFGSET s IDMP-MAXSIZE "+message, "XCFGSET s IDMP-DURATION 100"+message,
			"XDEL s "+id)))
	if g.one(8) && len(args) > 3 {
		args[2+g.rng.IntN(len(args)-2)] = g.pick("", "0", "x", "IDMP", "IDMPAUTO", "100000")
	}
	return append(list, args)
}

func TestProducersAndClaims(t *testing.T) {
	p := &pair{redis: redistest.Redis88.Start(t), own: proctest.Start(t, proctest.Build(t)), peer: redistest.Redis88}
	for n, first := 0, testseed.FirstOr(1); n*roundLen < *commands; n++ {
		g := newGenerator(first + uint64(n))
		setup := [][]string{{"HELLO", g.pick("2", "3")}, {"FLUSHALL"}, {"CONFIG", "SET", "stream-idmp-maxsize", g.pick("2", "100")},
			{"XADD", "s", future, "a", "b"}, {"XGROUP", "CREATE", "s", "g", "0"},
			{"XADD", "s", "IDMP", "p", "0", "*", "a", "b"}} // XINFO shows the producers' fields only after their first use
		var list [][]string
		for len(list) < roundLen {
			list = append(list, g.producerStep()...)
		}
		if d, err := p.run(newComparer(p.peer), slices.Concat(setup, list)); !p.passed(t, first+uint64(n), setup, list, d, err) {
			return
		}
	}
}
