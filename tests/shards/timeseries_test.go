package shards

import (
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestTimeSeriesOfAllShards(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1)
	first, last := p.DialShard(t, 0, 0), p.DialShard(t, 1, 0)
	first.WantMatch("1700000000000000001", "TS.ADD {b} 1700000000000000001 1.5 LABELS kind temp")
	last.WantMatch("1700000000000000001", "TS.ADD {a} 1700000000000000001 0.25 LABELS kind temp")
	first.WantMatch("OK", "TS.CREATE {b}:sum LABELS kind sum")
	first.WantMatch("OK", "TS.CREATERULE {b} {b}:sum AGGREGATION sum 10")
	first.WantMatch("1700000000000000002", "TS.ADD {b} 1700000000000000002 7")
	for _, d := range []*proctest.Conn{first, last} {
		d.WantMatch(`(?s){a}.*{b}`, "TS.QUERYINDEX kind=temp")
		d.WantMatch(`(?s){a}.*0\.25.*{b}.*7`, "TS.MGET FILTER kind=temp")
		d.WantMatch(`(?s){b}:sum.*1700000000000000000.*7`, "TS.MGET LATEST FILTER kind=sum")
		d.WantMatch(`(?s){a},{b}.*1700000000000000001.*1\.75`, "TS.MRANGE - + WITHLABELS FILTER kind=temp GROUPBY kind REDUCE sum")
	}
	first.WantMatch("OK", "RENAME {b} {b}:raw")
	first.WantMatch("1700000000000000010", "TS.ADD {b}:raw 1700000000000000010 8")
	first.WantMatch(`(?s)1700000000000000000.*7`, "TS.GET {b}:sum")
	first.WantMatch("1", "DEL {b}:sum")
	first.WantMatch("1700000000000000020", "TS.ADD {b}:raw 1700000000000000020 7")
}

func TestCompactionRuleAcrossSlots(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1)
	p.move(1, "8192 16383", "success")
	for _, line := range []string{"TS.CREATE b", "TS.CREATE a", "TS.CREATE c", "TS.CREATE {b}:sum", "TS.CREATERULE b a AGGREGATION sum 10",
		"TS.CREATERULE b c AGGREGATION sum 10", "TS.CREATERULE b {b}:sum AGGREGATION sum 10"} {
		p.want(0, line, "OK")
	}
	p.want(0, "INFO cluster", `cross_slot_calls:3\b`)
	p.want(0, "TS.ADD b 1 5", "1")
	p.want(0, "INFO cluster", `cross_slot_calls:4\b`)
	p.move(0, "8192 16383", "success") // a leaves, and c stays in another slot
	p.want(0, "TS.ADD b 2 6", "2")
	p.want(0, "TS.ADD b 10 1", "rule from 'b' to 'c' .* TS.DELETERULE b b")
	p.want(0, "TS.DELETERULE b b", "OK")
	p.want(0, "TS.DELETERULE b b", "rule does not exist")
	p.want(0, "TS.ADD b 10 1", `^\D*10\D*$`)
	p.want(0, "TS.RANGE b - +", "(?s)1.*5.*2.*6.*10.*1")
	p.want(0, "TS.GET {b}:sum", "11")
	p.await(1, "TS.GET a LATEST", "rule from 'b' to 'a' .* TS.DELETERULE a a")
	p.want(1, "TS.DELETERULE a a", "OK")
	p.want(1, "TS.GET a LATEST", "^[^E]*$")

	p.want(0, "CONFIG SET ts-compaction-policy max:1s:0", "OK")
	p.want(0, "TS.ADD bar 1 1", "ts-compaction-policy would create 'bar_MAX_1000'")
	p.want(0, "EXISTS bar", "0")
	p.want(0, "TS.ADD {bar} 7 1", `^\D*7\D*$`)
}
