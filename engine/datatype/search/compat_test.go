package search

// Behaviour that programs written for RediSearch rely on.

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestSortableIsNormalized(t *testing.T) {
	newWorld(t).play(`FT.CREATE i SCHEMA t TEXT SORTABLE c TAG SORTABLE c AS u TAG SORTABLE UNF c AS s TAG CASESENSITIVE SORTABLE c AS p TAG
		HSET a t Zebra c Red
		HSET b t apple c red
		FT.AGGREGATE i * GROUPBY 1 @c REDUCE COUNT 0 AS n -> [1 [c red n 2]]
		FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT_DISTINCT 1 @c AS c REDUCE COUNT_DISTINCT 1 @u AS u -> [1 [c 1 u 2]]
		FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT_DISTINCT 1 @s AS s REDUCE COUNT_DISTINCT 1 @p AS p -> [1 [s 2 p 2]]
		FT.AGGREGATE i * SORTBY 1 @t -> [2 [t apple] [t zebra]]
		FT.AGGREGATE i * FILTER '@t == "zebra"' -> [1 [t zebra]]
		FT.AGGREGATE i * LOAD 1 @t SORTBY 1 @t -> [2 [t Zebra] [t apple]]
		FT.AGGREGATE i * LOAD * SORTBY 1 @t -> [2 [t Zebra c Red] [t apple c red]]
		FT.AGGREGATE i * SORTBY 1 @t LOAD * -> [2 [t apple c red] [t Zebra c Red]]
		FT.AGGREGATE i zebra APPLY 'strlen(@t)' AS t LOAD * -> [1 [t 5 c Red]]`)
}

func TestAllMatchesInAggregations(t *testing.T) {
	newWorld(t).play(`FT.CREATE i ON JSON SCHEMA $.t[*] AS t TAG $.n AS n NUMERIC SORTABLE
		JSON.SET a $ '{"t":["x","y"],"n":[10,1]}'
		JSON.SET b $ '{"t":["x"],"n":9}'
		FT.AGGREGATE i * LOAD 1 @t SORTBY 1 @n DIALECT 3 -> [2 [t ["x"] n [9]] [t ["x","y"] n [[10,1]]]]
		FT.AGGREGATE i * LOAD 1 @t SORTBY 1 @n DIALECT 2 -> [2 [t x n 9] [t x n 10]]
		FT.AGGREGATE i @t:{y} GROUPBY 1 @t DIALECT 3 -> [1 [t ["x","y"]]]
		FT.AGGREGATE i * GROUPBY 1 @t REDUCE SUM 1 @n AS s SORTBY 1 @s DIALECT 3 -> [2 [t ["x"] s 9] [t ["x","y"] s 10]]
		FT.AGGREGATE i @t:{y} LOAD 3 $.n[*] AS m APPLY @m+1 AS x APPLY @m AS y DIALECT 3 -> [1 [m [10,1] x 11 y [10,1]]]
		FT.AGGREGATE i @t:{y} FILTER '@t == "x"' WITHCURSOR DIALECT 3 -> [[1 [t ["x","y"]]] 0]`)
}

// Before dialect 3, RediSearch returns a path's first match, also if that is an array. Of a SORTABLE array it has only the first element.
func TestNumericArraysInAggregations(t *testing.T) {
	w := newWorld(t)
	w.play(`FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC $.n[*] AS each NUMERIC $.n AS s NUMERIC SORTABLE $.k AS k TAG
		JSON.SET plain $ '{"k":"plain","n":8}'
		FT.AGGREGATE i * LOAD 1 @n -> [1 [n 8]]
		JSON.SET many $ '{"k":"many","n":[7,8,9]}'
		JSON.SET one $ '{"k":"one","n":[10]}'
		FT.AGGREGATE i @k:{many} LOAD 3 @n @each @s -> [1 [n [7,8,9] each 7 s 7]]
		FT.AGGREGATE i @k:{many} LOAD 3 @n AS m APPLY @m+1 AS x WITHCURSOR -> [[1 [m [7,8,9] x 8]] 0]
		FT.AGGREGATE i * SORTBY 1 @n -> [3 [n [7,8,9]] [n 8] [n [10]]]
		FT.AGGREGATE i @k:{many} GROUPBY 1 @n REDUCE SUM 1 @n AS sum -> [1 [n [7,8,9] sum 7]]
		FT.AGGREGATE i @k:{many} GROUPBY 0 REDUCE TOLIST 1 @n AS l REDUCE FIRST_VALUE 1 @n AS f -> [1 [l [[7,8,9]] f [7,8,9]]]
		FT.SEARCH i @k:{many} RETURN 1 n -> [1 many [n [7,8,9]]]
		JSON.SET none $ '{"k":"none","n":[]}'
		FT.AGGREGATE i @k:{none} LOAD 1 @n -> [1 [n []]]
		FT.ALTER i SCHEMA ADD $.n AS later NUMERIC
		FT.AGGREGATE i @k:{many} LOAD 2 @n @later -> [1 [n [7,8,9] later [7,8,9]]]`)
}

func TestMisspeltProperty(t *testing.T) {
	w := newWorld(t)
	w.play("FT.CREATE i SCHEMA t TEXT\nFT.AGGREGATE i * LOAD * SORTBY 1 @extra -> [0]\nHSET a t x extra 1\nHSET b t y")
	for _, step := range []string{"SORTBY 1 @%s", "GROUPBY 1 @%s", "APPLY @%s AS x", "FILTER @%s>0", "GROUPBY 0 REDUCE SUM 1 @%s"} {
		w.play("FT.AGGREGATE i * LOAD * " + fmt.Sprintf(step, "typo") + " -> !Property `typo` not loaded nor in schema")
		w.play("FT.AGGREGATE i y LOAD * " + fmt.Sprintf(step, "extra"))
	}
	w.play("FT.AGGREGATE i * LOAD * FILTER exists(@later) -> [0]")
}

func TestPunctuation(t *testing.T) {
	w := newWorld(t)
	w.play(`FT.CREATE i SCHEMA t TEXT c TAG
		HSET k t "what's x=y" c "C:\\Users\\bo,D:\\Übung,a-é"
		HSET other t what c C:Usersbo`)
	for _, dialect := range []string{"1", "2"} {
		for _, query := range []string{"what's", "x=y", "x<y", "x>y", "x <= y", "x==y", "x!=y", "'x", "x'", "x @ y", "x$", "=x=", "(x=y)",
			"@t:(what's) @t:(x'y)", "x=>{$weight: 2}", `@c:{"C:\Users\bo"}`, `@c:{"C:\\Users\\bo"}`, `@c:{C\:\Users\bo}`, `@c:{'D:\Übung'}`,
			`@c:{a\-\é}`, `@c:{"C:\U"*}`} {
			if got := flat(w.call("FT.SEARCH", "i", query, "NOCONTENT", "DIALECT", dialect)); got != "[1 k]" {
				t.Errorf("%s in dialect %s: %s", query, dialect, got)
			}
		}
	}
	w.play(`FT.SEARCH i '"wha"* x' NOCONTENT DIALECT 2 -> [1 k]
		FT.SEARCH i '*"hat" x' NOCONTENT DIALECT 2 -> [1 k]
		FT.SEARCH i "'y x'" DIALECT 2 -> [0]
		FT.SEARCH i '"x' DIALECT 2 -> !Syntax error`)
}

func TestExpressionValues(t *testing.T) {
	w := sample(t)
	for expression, want := range map[string]string{
		`substr("hello",0,-1)`: "hell", `substr("hello",1,-2)`: "el", `substr("hello",-2,9)`: "lo", `substr("hello",-9,2)`: "",
		`substr("hello",3,-9)`: "", `contains("aaa","aa")`: "2", `contains("é","")`: "3", `""+1`: "1", `""==0`: "1", `!2==1`: "1",
		`!0 && 0`: "0", `!split("")`: "1", `"C:\bo\"s"`: `C:\bo"s`, `exists(year(inf))`: "0",
	} {
		if got := flat(w.call("FT.AGGREGATE", "h", "blue", "APPLY", expression, "AS", "x")); got != "[1 [x "+want+"]]" {
			t.Errorf("%s: got %s, want %s", expression, got, want)
		}
	}
	w.play(`FT.DROPINDEX none -> !Unknown Index name
		FT.TAGVALS none t -> !Unknown Index name
		FT.SPELLCHECK none t -> !Unknown Index name
		FT.INFO none -> !Unknown index name`)
}

func TestIndexFilter(t *testing.T) {
	w := newWorld(t)
	w.play(`HSET a years 9 state new
		HSET b years 17 state new
		HSET c years 100 state deleted
		HSET d years 30
		FT.CREATE i FILTER '@age > "16" && @state != "deleted"' SCHEMA years AS age NUMERIC
		FT.SEARCH i * NOCONTENT -> [1 b]
		HSET c state new
		HSET b state deleted
		HSET d state new
		HPEXPIRE d 1 FIELDS 1 state
		FT.SEARCH i * NOCONTENT -> [2 c d]
		FT.ALTER i SCHEMA ADD state TAG
		FT.INFO i -> ~filter @age > "16" && @state != "deleted" default_score
		FT.SEARCH i * NOCONTENT -> [2 c d]`)
	w.ks.BeginTurn(w.ks.NowMicros() + 2000)
	w.play(`FT.SEARCH i * NOCONTENT -> [1 c]
		FT.DROPINDEX i DD
		EXISTS a b c d -> 3
		FT.CREATE keys FILTER 'startswith(@__key, "x") || !exists(@state)' SCHEMA t TAG
		RENAME a xa
		FT.SEARCH keys * NOCONTENT -> [2 d xa]
		FT.CREATE fails FILTER @state*2 SCHEMA t TAG
		FT.INFO fails -> ~indexing failures 2 last indexing error FILTER: "
		FT.CREATE j ON JSON FILTER '@n >= 2 && @on' SCHEMA $.o.n AS n NUMERIC
		JSON.SET j1 $ '{"o":{"n":2},"on":true}'
		JSON.SET j2 $ '{"o":{"n":2},"on":false}'
		JSON.SET j3 $ '{"o":{"n":1},"on":true}'
		FT.SEARCH j * NOCONTENT -> [1 j1]
		FT.CREATE bad FILTER '@a >' SCHEMA t TAG -> !Syntax error
		FT.CREATE bad FILTER '@a == $p' SCHEMA t TAG -> !No such parameter
		FT.CREATE bad FILTER '@a == NULL' SCHEMA t TAG -> !exists()
		FT.CREATE bad FILTER 1 FILTER 0 SCHEMA t TAG -> !one FILTER`)
	w.call("HSET", "big", "v", strings.Repeat("x", 1<<20))
	w.call("FT.CREATE", "costly", "PREFIX", "1", "big", "FILTER", "format('%s'"+strings.Repeat(",@v", 100)+")", "SCHEMA", "t", "TAG")
	w.play("FT.INFO costly -> ~more than 64 MB")
}

func TestHighlight(t *testing.T) {
	w := newWorld(t)
	far := strings.Repeat(" filler", 12)
	w.call("HSET", "k", "title", "The Running man", "tag", "run", "body", "One run."+far+" Cats  run\nand dogs run"+far+" cats"+far)
	w.play(`FT.CREATE i PREFIX 1 k SCHEMA title AS t TEXT body TEXT tag TAG
		FT.SEARCH i run HIGHLIGHT -> ~[1 k [title The <b>Running</b> man tag run body One <b>run</b>. filler
		FT.SEARCH i run HIGHLIGHT FIELDS 1 t TAGS [ ] -> ~[1 k [title The [Running] man tag run body One run. filler
		FT.SEARCH i 'ma* -(running cow)' HIGHLIGHT RETURN 3 t AS x -> [1 k [x The Running <b>man</b>]]
		FT.SEARCH i '@body:run' HIGHLIGHT RETURN 1 t -> [1 k [t The Running man]]
		FT.SEARCH i 'run cat' SUMMARIZE FRAGS 1 LEN 6 SEPARATOR | RETURN 1 body -> [1 k [body filler Cats run and dogs run filler|]]
		FT.SEARCH i 'run cat' SUMMARIZE FRAGS 2 LEN 0 HIGHLIGHT TAGS < > RETURN 1 body -> [1 k [body <run>... <Cats> <run> and dogs <run>... ]]
		FT.SEARCH i * SUMMARIZE FRAGS 1 LEN 2 -> [1 k [title The Running man tag run body One run. filler]]
		FT.SEARCH i run HIGHLIGHT NOCONTENT -> [1 k]
		FT.SEARCH i run HIGHLIGHT FIELDS 1 typo -> !Property
		FT.SEARCH i run SUMMARIZE FRAGS 0 -> !FRAGS
		FT.CREATE plain NOHL SCHEMA title TEXT
		FT.SEARCH plain run SUMMARIZE -> !NOHL
		FT.CREATE j ON JSON SCHEMA $.t AS t TEXT
		JSON.SET j1 $ '{"t":"say \"héllo\""}'
		JSON.SET j2 $ '{"t":["a list"]}'
		FT.SEARCH j héllo HIGHLIGHT RETURN 1 t -> [1 j1 [t say "<b>héllo</b>"]]
		FT.SEARCH j héllo HIGHLIGHT -> !need RETURN
		FT.SEARCH j list HIGHLIGHT RETURN 1 t -> !is an array`)
}

// Tags only add to a text, and each fragment is a part of it that has a match.
func TestMarkupOfRandomTexts(t *testing.T) {
	w, random := newWorld(t), rand.New(rand.NewPCG(5, 6))
	w.play("FT.CREATE i SCHEMA t TEXT")
	parts := []string{"cat", "Cats", "dog", "the", "é", "longerword", " ", " ", " ", ", ", "\n", "-", `\`}
	untag := strings.NewReplacer("<", "", ">", "")
	for range 500 {
		text := "x cat "
		for range random.IntN(120) {
			text += parts[random.IntN(len(parts))]
		}
		w.call("HSET", "k", "t", text)
		marked := func(options ...string) string {
			return w.call(append([]string{"FT.SEARCH", "i", "cat|dog", "HIGHLIGHT", "TAGS", "<", ">"}, options...)...).Elems[2].Elems[1].Text
		}
		if got := marked(); untag.Replace(got) != text {
			t.Fatalf("%q became %q", text, got)
		}
		spaces := regexp.MustCompile(`[ \t-\r]+`)
		summary := marked("SUMMARIZE", "SEPARATOR", "|", "LEN", fmt.Sprint(random.IntN(12)))
		for fragment := range strings.SplitSeq(strings.TrimSuffix(summary, "|"), "|") {
			if !strings.Contains(fragment, "<") || !strings.Contains(spaces.ReplaceAllString(text, " "), untag.Replace(fragment)) {
				t.Fatalf("%q has the fragment %q", text, fragment)
			}
		}
	}
}

func TestHybrid(t *testing.T) {
	w := newWorld(t)
	w.play(`FT.CREATE i SCHEMA t TEXT n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2
		HSET a t 'red red' n 1 v "\x03"
		HSET b t 'red blue' n 2 v "\x01"
		HSET c t blue n 2 v "\x00"
		HSET d t green n 4 v $`)
	for options, want := range map[string]string{
		"KNN 2 K 2 COMBINE RRF 2 CONSTANT 0":                 "3 results [[__key a __score 1] [__key b __score 1] [__key c __score 1]]",
		"COMBINE RRF 4 CONSTANT 1 WINDOW 1 YIELD_SCORE_AS s": "2 results [[__key a s 0.5] [__key c s 0.5]]",
		"LIMIT 0 1": "4 results [[__key a __score 0.032266458496]]",
		"COMBINE LINEAR 4 ALPHA 1 BETA 4 LIMIT 1 2":        "4 results [[__key b __score 3] [__key a __score 2.4]]",
		"COMBINE LINEAR 0 LIMIT 0 1":                       "4 results [[__key c __score 0.7]]",
		"RANGE 2 RADIUS 1 YIELD_SCORE_AS near LOAD 1 @n":   "3 results [[near 0.5 n 2] [n 1] [near 1 n 2]]",
		"KNN 2 K 1 FILTER @n:[4] LOAD 3 @__key AS k":       "3 results [[k a] [k d] [k b]]",
		"KNN 2 K 1 FILTER 3 @n:[4] POLICY ADHOC LOAD 1 @n": "3 results [[n 1] [n 4] [n 2]]",
		"LIMIT 0 1 SORTBY 2 @n DESC LOAD 1 t":              "4 results [[t green n 4]]",
		"GROUPBY 1 @n REDUCE COUNT 0 AS c FILTER @c>1":     "1 results [[n 2 c 2]]",
		"LOAD * LIMIT 3 1":                                 "4 results [[t green n 4 v $]]",
		"KNN 0":                                            "!KNN needs K",
		"COMBINE LINEAR 2 ALPHA 1":                         "!both ALPHA and BETA",
		"COMBINE RRF 2 ALPHA 1":                            "!ALPHA",
		"YIELD_SCORE_AS n":                                 "!more than once",
		"FILTER '@v:[VECTOR_RANGE 1 $v]'":                  "!cannot contain vector queries",
		"WITHCURSOR":                                       "!WITHCURSOR",
	} {
		if want[0] != '!' {
			want = "~[total_results " + want + " warnings [] execution_time "
		}
		w.play("FT.HYBRID i SEARCH red SCORER DISMAX VSIM @v $v " + options + ` PARAMS 2 v "\x00" -> ` + want)
	}
	w.resp3 = true
	w.play(`FT.HYBRID i SEARCH green SCORER DISMAX YIELD_SCORE_AS s VSIM @v $typo -> !No such parameter
		FT.HYBRID i SEARCH green SCORER DISMAX YIELD_SCORE_AS s VSIM @v $ LOAD 1 n LIMIT 0 1 -> ~{total_results 4 results [{s 1 n 4}]
		FT.HYBRID i SEARCH red VSIM @t $v -> !no VECTOR field`)
}
