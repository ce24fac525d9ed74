package search

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
	"github.com/evald/evald/tests/testutil/testtier"
)

const testBudget = 1 << 20

// budgetWorld has a hash and a JSON document of 30 KB each, and 200 small hashes.
func budgetWorld(t *testing.T) *world {
	w, text := newWorld(t), strings.Repeat("cat ", 7500)
	w.env.QueryMemory, w.env.MaxBulk = testBudget, 512<<20
	w.play(`FT.CREATE h PREFIX 1 h: SCHEMA t TEXT tag TAG
		FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $[0] AS t TEXT
		FT.CREATE small PREFIX 1 s: SCHEMA n NUMERIC`)
	w.call("HSET", "h:1", "t", text)
	w.call("HSET", "h:2", "t", strings.Repeat("dog a1 a2 a3 a4 a5 a6 a7 a8 a9 ", 1000))
	w.call("JSON.SET", "j:1", "$", `["`+text+`"]`)
	for i := range 200 {
		w.call("HSET", fmt.Sprint("s:", i), "n", fmt.Sprint(i))
	}
	w.play("FT.SEARCH h * LIMIT 0 0 -> [2]\nFT.SEARCH j * LIMIT 0 0 -> [1]\nFT.SEARCH small * LIMIT 0 0 -> [200]")
	return w
}

// numbered repeats a format with the numbers from 0 to n-1.
func numbered(format string, n int) (s string) {
	for i := range n {
		s += fmt.Sprintf(format, i)
	}
	return s
}

func doubling(name string, times int) string {
	return strings.Repeat(fmt.Sprintf(` APPLY 'format("%%s%%s",@%s,@%[1]s)' AS %[1]s`, name), times)
}

func TestBudgetRefusesAmplification(t *testing.T) {
	w, long := budgetWorld(t), strings.Repeat("X", 20_000)
	growing := `FT.AGGREGATE small * SORTBY 1 @n APPLY 'case(@n == 0, "", $long)' AS v GROUPBY 0`
	for name, query := range map[string]string{
		"tags":          "FT.SEARCH h cat HIGHLIGHT TAGS " + long[:2000] + " >",
		"separator":     "FT.SEARCH h dog SUMMARIZE FRAGS 1000 SEPARATOR " + long,
		"return":        "FT.SEARCH h cat RETURN 3000" + numbered(" t AS a%d", 1000),
		"returned name": "FT.SEARCH small * LIMIT 0 200 RETURN 3 n AS " + long,
		"repeated path": "FT.SEARCH j * DIALECT 3 RETURN 1 $[" + strings.Repeat("0,", 1000) + "0]",
		"parameter":     "FT.SEARCH h @tag:{" + strings.Repeat("$p|", 1000) + "x} DIALECT 2 PARAMS 2 p " + long,
		"doubling":      "FT.AGGREGATE h cat LOAD 1 @t" + doubling("t", 10),
		"cursor":        "FT.AGGREGATE h cat LOAD 1 @t" + doubling("t", 10) + " WITHCURSOR",
		"load":          "FT.AGGREGATE h cat LOAD 3000" + numbered(" @t AS a%d", 1000),
		"loaded name":   "FT.AGGREGATE small * LOAD 3 @n AS " + long,
		"operators":     "FT.AGGREGATE h cat APPLY " + strings.Repeat("upper(@t)==(", 60) + "1" + strings.Repeat(")", 60),
		"product": "FT.AGGREGATE h dog" + numbered(` APPLY 'split("0,1,2,3,4,5,6,7")' AS a%d`, 6) +
			" GROUPBY 6" + numbered(" @a%d", 6),
		"reducers":        "FT.AGGREGATE h cat GROUPBY 0" + numbered(" REDUCE FIRST_VALUE 1 @t AS r%d", 1000),
		"replaced first":  growing + numbered(" REDUCE FIRST_VALUE 4 @v BY @n DESC AS r%d", 200) + " LIMIT 0 0",
		"replaced sample": growing + numbered(" REDUCE RANDOM_SAMPLE 2 @v 1 AS r%d", 200) + " LIMIT 0 0",
	} {
		if strings.Contains(query, "$long") {
			query += " PARAMS 2 long " + long
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		t.Run(name, func(t *testing.T) {
			w.TB = t
			w.play(query + " -> !query-max-memory")
		})
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 10*testBudget {
			t.Errorf("%s allocated %d bytes with a budget of %d", name, n, testBudget)
		}
	}
	w.TB = t
	w.play("FT.INFO h -> ~global_total 0")
	w.env.QueryMemory = 0
	w.play("FT.AGGREGATE h cat LOAD 1 @t" + doubling("t", 6) + " APPLY strlen(@t) AS t -> [1 [t 1920000]]")
}

// A part of a text must not keep the whole in memory.
func TestPartsOfLongTexts(t *testing.T) {
	testtier.Slow(t)
	w := budgetWorld(t)
	for _, part := range []string{"substr(@v,0,1)", `split(@v,"",",")`, `format("%%s",@v)`} {
		before, most, yields := testheap.Live(), int64(0), 0
		w.ks.OnRest = func() {
			if yields++; yields%1000 == 0 {
				most = max(most, testheap.Live())
			}
		}
		w.play(`FT.AGGREGATE small * APPLY 'format("%s%s",@n,$p)' AS v APPLY '` + part + "' AS v PARAMS 2 p " +
			strings.Repeat(",", 100_000) + " -> ~[200 ")
		if most == 0 || most > before+4*testBudget {
			t.Errorf("%s: the heap grew from %d to %d bytes", part, before, most)
		}
	}
}

// Results that are proportional to the documents need no budget of their own.
func TestBudgetAllowsProportionalResults(t *testing.T) {
	testtier.Slow(t)
	w := newWorld(t)
	w.env.QueryMemory = 16 << 10
	w.play(`FT.CREATE h PREFIX 1 h: SCHEMA t TEXT n NUMERIC
		FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC
		FT.CREATE small PREFIX 1 s: SCHEMA n NUMERIC`)
	for i := range 1000 {
		text, n := fmt.Sprint("cat w", i, strings.Repeat(" .", 1500)), fmt.Sprint(i)
		w.call("HSET", "h:"+n, "t", text, "n", n)
		w.call("JSON.SET", "j:"+n, "$", `{"t":"`+text+`","n":`+n+`}`)
		w.call("HSET", "s:"+n, "n", n)
	}
	for _, query := range []string{
		"FT.SEARCH h 'cat w*' LIMIT 0 1000 WITHSCORES",
		"FT.SEARCH h cat LIMIT 0 1000 SORTBY t HIGHLIGHT",
		"FT.SEARCH h cat LIMIT 0 1000 RETURN 2 t n HIGHLIGHT SUMMARIZE",
		"FT.SEARCH j * LIMIT 0 1000 RETURN 2 $ $.t DIALECT 3",
		"FT.AGGREGATE h * LOAD * SORTBY 1 @t SORTBY 1 @n SORTBY 2 @t DESC WITHCURSOR COUNT 10",
		"FT.AGGREGATE h * LOAD 1 @t APPLY upper(@t) AS u SORTBY 1 @u",
		"FT.AGGREGATE h * GROUPBY 1 @t REDUCE TOLIST 1 @n SORTBY 1 @t",
		"FT.AGGREGATE h * LOAD 1 @t GROUPBY 1 @n REDUCE FIRST_VALUE 1 @t" + numbered(" REDUCE FIRST_VALUE 3 @n BY @n AS r%d", 10),
		"FT.AGGREGATE small * GROUPBY 1 @n REDUCE COUNT 0 AS c REDUCE SUM 1 @n REDUCE AVG 1 @n REDUCE MAX 1 @n SORTBY 1 @c",
	} {
		w.play(query + " -> ~[1000 ")
	}
}

func TestLongTextsYield(t *testing.T) {
	w, yields := budgetWorld(t), 0
	w.env.QueryMemory = 32 << 20
	w.ks.OnRest = func() { yields++ }
	count := func(query string) int {
		yields = 0
		w.play(query)
		return yields
	}
	const size = 30_000 << 7
	long := "FT.AGGREGATE h cat LOAD 1 @t" + doubling("t", 7)
	built := count(long + " APPLY 1 AS t")
	for name, got := range map[string]int{
		"format":    built,
		"upper":     count(long+" APPLY upper(@t) AS t APPLY 1 AS t") - built,
		"lower":     count(long+" APPLY lower(@t) AS t APPLY 1 AS t") - built,
		"split":     count(long+" APPLY split(@t) AS t APPLY 1 AS t") - built,
		"highlight": count("FT.SEARCH h cat HIGHLIGHT TAGS > " + strings.Repeat("x", size/7500)),
	} {
		if want := size / (2 * checkEffort); got < want {
			t.Errorf("%s: %d yield points for %d bytes, want %d or more", name, got, size, want)
		}
	}
}

func TestMapTextKeepsCharacters(t *testing.T) {
	for shift := range 4 {
		s := strings.Repeat("a", shift) + strings.Repeat("é𐐨\x80\x80\x80\x80\x80ⱥ", 5000)
		if mapText(new(indexFilter), s, strings.ToUpper) != strings.ToUpper(s) {
			t.Errorf("shift %d: the chunks differ from the whole", shift)
		}
	}
}

func TestIndexingIsBounded(t *testing.T) {
	w := budgetWorld(t)
	w.play("FT.CREATE paths ON JSON PREFIX 1 j: SCHEMA $[" + strings.Repeat("0,", 600) + "0] AS t TAG\n" +
		"FT.CREATE fields PREFIX 1 h:1 SCHEMA" + numbered(" t AS t%d TAG", 600) + "\n" +
		`FT.CREATE filter PREFIX 1 h:1 FILTER 'format("` + strings.Repeat("%s", 3000) + `"` + strings.Repeat(",@t", 3000) + `)' SCHEMA t TAG
		FT.SEARCH paths * NOCONTENT -> [0]
		FT.INFO paths -> ~the schema selects more than 16 MB
		FT.SEARCH fields * NOCONTENT -> [0]
		FT.INFO fields -> ~the schema selects more than 16 MB
		FT.SEARCH filter * NOCONTENT -> [0]
		FT.INFO filter -> ~FILTER: it needs more than 64 MB`)
}
