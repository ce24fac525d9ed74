package modules

import "testing"

func TestSeriesWithNaN(t *testing.T) {
	serve(t).play(`TS.ADD a 1 NaN LABELS k v => 1
		TS.MADD a 11 2 a 12 -nan a 13 4 a 21 nan a 41 6 => [11 12 13 21 41]
		TS.RANGE a 11 12 => [[11 2] [12 NaN]]
		TS.RANGE a - + AGGREGATION avg 10 => [[10 3] [40 6]]
		TS.RANGE a - + AGGREGATION countNaN 10 => [[0 1] [10 1] [20 1]]
		TS.RANGE a - + AGGREGATION countnan 10 EMPTY => [[0 1] [10 1] [20 1] [30 0] [40 0]]
		TS.RANGE a - + AGGREGATION min,max 10 => [[10 2 4] [40 6 6]]
		TS.RANGE a - + AGGREGATION last,sum,countall 10 => [[0 NaN 0 1] [10 4 6 3] [20 4 0 1] [40 6 6 1]]
		TS.REVRANGE a - + COUNT 3 AGGREGATION max,countnan 10 BUCKETTIMESTAMP mid EMPTY => [[45 6 0] [35 NaN 0] [25 NaN 1]]
		TS.MRANGE 11 12 FILTER k=v GROUPBY k REDUCE countnan => [[k=v [] [[11 0] [12 1]]]]
		TS.MRANGE - + AGGREGATION min,max 10 FILTER k=v GROUPBY k REDUCE max => ERR TSDB: GROUPBY is not allowed ...
		TS.RANGE a - + AGGREGATION min, 10 => ERR TSDB: Empty aggregation type in list
		TS.ADD a 11 nan ON_DUPLICATE SUM => ERR ...cannot combine...
		TS.ADD a 11 nan ON_DUPLICATE LAST => 11
		TS.ADD a 12 3 ON_DUPLICATE FIRST => 12
		TS.RANGE a 11 12 => [[11 2] [12 3]]
		TS.ADD a 50 nan => 50
		TS.INCRBY a 1 => ERR TSDB: cannot increment/decrement NaN value
		TS.INFO a => ...duplicatePolicy block ...`)
}

func TestRulesWithNaN(t *testing.T) {
	c := serve(t)
	c.Want("OK", "TS.CREATE a CHUNK_SIZE 48")
	for _, name := range []string{"avg", "twa", "countnan", "countall"} {
		c.Want("OK", "TS.CREATE", name)
		c.Want("OK", "TS.CREATERULE a", name, "AGGREGATION", name, "10")
	}
	c.Want("[1 2 11 21 22]", "TS.MADD a 1 2 a 2 nan a 11 nan a 21 nan a 22 2")
	c.Want("OK", "RESTORE a 0", c.Try("DUMP a"), "REPLACE")
	c.play(`TS.ADD a 31 nan => 31
		TS.RANGE avg - + LATEST => [[0 2] [20 2]]
		TS.RANGE twa - + => [[0 2] [20 2]]
		TS.RANGE countall - + => [[0 2] [10 1] [20 2]]
		TS.ADD a 11 5 ON_DUPLICATE LAST => 11
		TS.RANGE avg - + => [[0 2] [10 5] [20 2]]
		TS.RANGE countnan - + LATEST => [[0 1] [20 1] [30 1]]`)
}
