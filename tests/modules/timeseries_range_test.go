package modules

// Results of range queries that RedisTimeSeries 1.12 gets wrong, and that its recorded replies therefore cannot cover.

import (
	"fmt"
	"testing"
)

func TestEmptyBucketsAtTheEndsOfARange(t *testing.T) {
	serve(t).play(`TS.CREATE a LABELS k v => OK
		TS.MADD a 10 1 a 50 5 a 90 9 => [10 50 90]
		TS.RANGE a 20 79 AGGREGATION count 10 EMPTY => [[20 0] [30 0] [40 0] [50 1] [60 0] [70 0]]
		TS.REVRANGE a 35 65 AGGREGATION last 10 EMPTY => [[60 5] [50 5] [40 1] [30 1]]
		TS.REVRANGE a 20 79 COUNT 2 AGGREGATION sum 10 EMPTY => [[70 0] [60 0]]
		TS.RANGE a 11 29 AGGREGATION last 10 EMPTY => [[10 1] [20 1]]
		TS.RANGE a 0 29 AGGREGATION sum 10 EMPTY => [[10 1] [20 0]]
		TS.RANGE a 75 + AGGREGATION sum 10 EMPTY => [[70 0] [80 0] [90 9]]
		TS.RANGE a 0 9 AGGREGATION sum 5 EMPTY => []
		TS.RANGE a 91 + AGGREGATION sum 5 EMPTY => []
		TS.RANGE a 40 30 AGGREGATION sum 5 EMPTY => []
		TS.MRANGE 60 79 AGGREGATION sum 10 EMPTY FILTER k=v => [[a [] [[60 0] [70 0]]]]
		TS.CREATE src => OK
		TS.CREATE dst => OK
		TS.CREATERULE src dst AGGREGATION sum 10 => OK
		TS.MADD src 0 1 src 50 6 => [0 50]
		TS.RANGE dst 10 29 AGGREGATION last 10 EMPTY => []
		TS.RANGE dst 10 29 LATEST AGGREGATION last 10 EMPTY => [[10 1] [20 1]]`)
}

// A filter must have the effect of a series without the other samples, also on the neighbors of the range.
func TestFiltersHideNeighbors(t *testing.T) {
	c := serve(t)
	c.play(`TS.CREATE all => OK
		TS.CREATE kept => OK
		TS.MADD all 3 99 all 10 1 all 18 99 all 33 99 all 50 5 all 62 99 all 90 2 all 120 99 => [...]
		TS.MADD kept 10 1 kept 50 5 kept 90 2 => [...]`)
	for _, aggregator := range []string{"twa", "last", "count"} {
		for _, span := range []string{"- +", "20 79", "20 45", "45 55", "0 9", "95 130"} {
			for _, filter := range []string{"FILTER_BY_VALUE 0 9", "FILTER_BY_TS 10 50 90"} {
				for _, form := range []string{"TS.RANGE %s %s %s AGGREGATION %s 7", "TS.REVRANGE %s %s %s AGGREGATION %s 7 EMPTY"} {
					c.Want(c.Try(fmt.Sprintf(form, "kept", span, "", aggregator)), fmt.Sprintf(form, "all", span, filter, aggregator))
				}
			}
		}
	}
}

func TestValuesThatAreNotFinite(t *testing.T) {
	serve(t).play(`TS.CREATE a LABELS k v => OK
		TS.CREATE b LABELS k v => OK
		TS.MADD a 0 1e308 a 1 1e308 a 20 -1e308 a 21 -1e308 b 0 1 b 20 1 => [...]
		TS.RANGE b - + AGGREGATION avg 10 EMPTY => [[0 1] [10 NaN] [20 1]]
		TS.RANGE a - + AGGREGATION sum 10 => [[0 Infinity] [20 -Infinity]]
		TS.MRANGE - + AGGREGATION sum 10 FILTER k=v GROUPBY k REDUCE max => [[k=v [] [[0 Infinity] [20 1]]]]
		TS.MRANGE 5 19 AGGREGATION max 10 EMPTY FILTER k=v GROUPBY k REDUCE max => [[k=v [] [[0 NaN] [10 NaN]]]]
		TS.MRANGE - + AGGREGATION max 10 EMPTY FILTER k=v GROUPBY k REDUCE count => [[k=v [] [[0 2] [10 0] [20 2]]]]
		TS.ADD a 21 -1e308 ON_DUPLICATE SUM => 21
		TS.GET a => [21 -Infinity]
		TS.RANGE a 21 21 => [[21 -Infinity]]
		HELLO 3 => ...
		TS.GET a => [21 -inf]
		TS.RANGE b 10 19 AGGREGATION avg 10 EMPTY => [[10 nan]]
		TS.MRANGE - + AGGREGATION max 10 EMPTY FILTER k=v GROUPBY k REDUCE count => ...[[0 2] [10 0] [20 2]]]]`)
}
