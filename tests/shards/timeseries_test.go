package shards

import (
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
)

func TestTimeSeriesOfAllShards(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1)
	first, last := talkTo(t, p.Addr(0, 0)), talkTo(t, p.Addr(1, 0))
	first.want("1700000000000000001", "TS.ADD {b} 1700000000000000001 1.5 LABELS kind temp")
	last.want("1700000000000000001", "TS.ADD {a} 1700000000000000001 0.25 LABELS kind temp")
	first.want("OK", "TS.CREATE {b}:sum LABELS kind sum")
	first.want("OK", "TS.CREATERULE {b} {b}:sum AGGREGATION sum 10")
	first.want("1700000000000000002", "TS.ADD {b} 1700000000000000002 7")
	for _, d := range []dialogue{first, last} {
		d.want(`(?s){a}.*{b}`, "TS.QUERYINDEX kind=temp")
		d.want(`(?s){a}.*0\.25.*{b}.*7`, "TS.MGET FILTER kind=temp")
		d.want(`(?s){b}:sum.*1700000000000000000.*7`, "TS.MGET LATEST FILTER kind=sum")
		d.want(`(?s){a},{b}.*1700000000000000001.*1\.75`, "TS.MRANGE - + WITHLABELS FILTER kind=temp GROUPBY kind REDUCE sum")
	}
	first.want("1", "DEL {b}:sum")
	first.want("1700000000000000020", "TS.ADD {b} 1700000000000000020 7")
}
