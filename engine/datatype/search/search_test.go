package search

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testheap"
)

func testdata(t testing.TB, name string) string {
	b, err := os.ReadFile("testdata/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func sample(t testing.TB) *world {
	w := newWorld(t)
	w.play(testdata(t, "setup"))
	w.ks.EncodeTurn(nil)
	return w
}

func TestCommands(t *testing.T) {
	w := sample(t)
	w.play(testdata(t, "options"))
	w.play(testdata(t, "commands"))
	for _, spec := range w.env.Table.All() {
		if spec.Module == ModuleName && spec.Do != nil && spec.Usage().Calls == 0 {
			t.Errorf("no test calls %s", spec.FullName())
		}
	}
}

func TestRESP3(t *testing.T) {
	w := sample(t)
	w.resp3 = true
	w.play(`FT.SEARCH h blue RETURN 1 n -> ~total_results 1 warning [] results [{id h:2 extra_attributes {n 3} values []}]}
		FT.AGGREGATE h blue LOAD 1 n -> ~results [{extra_attributes {n 3} values []}]
		FT.PROFILE h SEARCH QUERY blue NOCONTENT -> ~results [{id h:2 values []}]} Profile {Shards [{Total
		FT.INFO h -> ~{identifier w attribute w type TEXT WEIGHT 2 flags [SORTABLE]}`)
}

func TestUnfitFieldExpires(t *testing.T) {
	w := sample(t)
	w.play("HSET h:2 n unfit\nHPEXPIRE h:2 1 FIELDS 1 n\nFT.SEARCH h blue -> [0]")
	w.ks.BeginTurn(w.ks.NowMicros() + 2000)
	w.play("FT.SEARCH h blue -> ~[1 h:2")
	if got := flat(w.call("FT.SEARCH", "h", "blue")); strings.Contains(got, "unfit") {
		t.Errorf("an expired field is returned: %s", got)
	}
	w.ks.SetClock(w.ks.NowMicros() - 2000) // as for a preempted script that resumes
	w.play("FT.SEARCH h blue -> [0]")
}

func TestCollidingKeys(t *testing.T) {
	table, seen := &sample(t).cat.find("h").docs, map[uint32]string{}
	var keys [2]string
	for i := 0; keys[0] == ""; i++ {
		key := fmt.Sprint(i)
		keys, seen[table.hash(key)] = [2]string{seen[table.hash(key)], key}, key
	}
	for gone := range keys {
		docs := []*document{table.insert(keys[0]), table.insert(keys[1])}
		table.unlink(docs[gone])
		if table.find(keys[gone]) != nil || table.find(keys[1-gone]) != docs[1-gone] {
			t.Errorf("deleting key %d of a chain fails", gone)
		}
		table.unlink(docs[1-gone])
	}
}

func TestLimits(t *testing.T) {
	w := sample(t)
	for query, want := range map[string]string{
		strings.Repeat("(", 999): "levels", strings.Repeat("x ", 9999): "clauses", strings.Repeat("x", maxQuery+1): "bytes",
		"@t:{" + strings.Repeat("x|", 20000) + "x}": "Timeout",
	} {
		w.play("FT.SEARCH h '" + query + "' TIMEOUT 1 -> !" + want)
	}
	w.play("FT.AGGREGATE h * FILTER " + strings.Repeat("!", 999) + " -> !levels")
	w.play("FT.AGGREGATE h *" + strings.Repeat(` APPLY 'format("%s%s",@w,@w)' AS w`, 60) + " -> !query-max-memory")
}

func TestStoredDefinitions(t *testing.T) {
	w := newWorld(t)
	w.cat.SetRow([]byte(indexRow+"i"), []byte("SCHEMA a FUTURE"))
	w.play("HSET k a 1\nFT.SEARCH i * -> !FUTURE\nFT.DROPINDEX i\nFT._LIST -> []")
}

// A path that is now refused as arithmetic was a name in 0.3.0.
func TestStoredDefinitionKeepsItsPaths(t *testing.T) {
	w := newWorld(t)
	const field = "$.a[?@.x+1==2].v AS v TAG"
	w.play("FT.CREATE new ON JSON SCHEMA " + field + " -> !no arithmetic")
	w.cat.SetRow([]byte(indexRow+"old"), []byte("ON JSON SCHEMA "+field))
	w.play(`JSON.SET k $ '{"a":[{"x+1":2,"v":"red"}],"n":1}'
		FT.SEARCH old @v:{red} NOCONTENT -> [1 k]
		FT.AGGREGATE old * LOAD 1 @v DIALECT 3 -> ~red
		FT.SEARCH old * RETURN 1 $.a[?@.x+1==2] -> !no arithmetic
		FT.ALTER old SCHEMA ADD $.a[?@.y+1==2].v AS w TAG -> !no arithmetic
		FT.ALTER old SCHEMA ADD $.n AS n NUMERIC -> OK`)
}

func TestCommandsOfAPrimary(t *testing.T) {
	w := sample(t)
	w.ks.Replaying = true
	w.play(`FT._CREATEIFNX h SCHEMA a TAG
		FT._ALTERIFNX h SCHEMA ADD n TAG
		FT._ALTERIFNX notcopied SCHEMA ADD n TAG
		FT._ALIASADDIFNX a notcopied
		FT._DROPINDEXIFX notcopied DD -> !keys to delete are unknown
		FT._DROPINDEXIFX h DD
		DBSIZE -> 2`)
}

func TestIndexesThatWereToSkipKeysDeleteNone(t *testing.T) {
	w := sample(t)
	w.cat.SetRow([]byte(indexRow+"stored"), []byte("PREFIX 1 h: SKIPINITIALSCAN SCHEMA w TEXT"))
	w.ks.Replaying = true
	w.play(`FT._CREATEIFNX replicated PREFIX 1 h: SKIPINITIALSCAN SCHEMA w TEXT
		FT._ALTERIFNX replicated SKIPINITIALSCAN SCHEMA ADD n NUMERIC
		FT.SYNUPDATE replicated cold SKIPINITIALSCAN blue azure
		FT._DROPINDEXIFX replicated DD -> !DD is refused`)
	w.ks.Replaying = false
	w.play(`FT.ALTER stored SCHEMA ADD n NUMERIC
		FT.DROPINDEX stored DD -> !DD is refused
		FT.SEARCH stored blue NOCONTENT -> [1 h:2]
		FT.DROPINDEX stored
		EXISTS h:1 h:2 -> 2`)
}

func (w *world) conflicts(line string) (conflict bool) {
	defer func() {
		if p := recover(); p != nil {
			_ = p.(engine.Conflict)
			w.ks.Rollback()
			conflict = true
		}
	}()
	w.play(line)
	return false
}

func TestPreemption(t *testing.T) {
	const query, write = "FT.SEARCH h @n:[7]", "HSET h:9 n 7"
	for _, c := range []struct {
		preempted, other string
		waits            bool
	}{
		{write, query, true}, {write + "\n" + query, query, true}, {write + "\n" + query, "FT.INFO h", true},
		{query, write, true}, {query, "FLUSHALL", true}, {query, "SWAPDB 1 0", true}, {query, "FT.DROPINDEX h", true},
		{query, query, false}, {query, "SET other 1", false}, {query, "HGET h:1 n", false},
		{write, "HSET h:1 n 2", false}, {write, "FT.SEARCH j *", false},
	} {
		w := sample(t)
		w.ks.Begin(true)
		w.ks.TrackReads()
		w.play(c.preempted)
		unit, _ := w.ks.Suspend(false)
		if w.conflicts(c.other) != c.waits {
			t.Errorf("%+v does not hold", c)
		}
		w.ks.Resume(unit)
		w.ks.Rollback()
		w.play(query + " -> [0]")
	}
	w := sample(t)
	w.ks.Begin(true)
	w.ks.TrackReads()
	w.play("FLUSHALL")
	if unit, _ := w.ks.Suspend(false); unit != nil {
		t.Error("an uncommitted drop of an index could be stored")
	}
}

func TestWritersDoNotStarve(t *testing.T) {
	w := newWorld(t)
	w.populate(1000)
	w.play(buildIndex)
	w.ks.Begin(true)
	w.ks.TrackReads()
	w.play("FT.SEARCH i red")
	w.mode = command.FromClient
	unit, _ := w.ks.Suspend(false)
	w.conflicts("DEL k:1")
	w.ks.Resume(unit)
	w.ks.End()
	for turn, waits := range []bool{true, true, false} {
		if w.conflicts("FT.SEARCH i red") != waits || w.conflicts("FT.SEARCH i @n:[1]") {
			t.Errorf("turn %d: want that only a long query waits: %t", turn, waits)
		}
		w.cat.Step(w.env.Nanotime, 0)
	}
}

func TestReplyWaitsForCommit(t *testing.T) {
	w := sample(t)
	w.ks.Committed(w.ks.Turn() - 1)
	w.play("DEL h:2")
	w.ks.Begin(true)
	w.play("FT.SEARCH h blue -> [0]")
	if saw := w.ks.End().Saw; saw != w.ks.Turn() {
		t.Errorf("the reply waits for turn %d", saw)
	}
}

func (w *world) populate(n int) {
	for i := range n {
		w.call("HSET", fmt.Sprint("k:", i), "n", fmt.Sprint(i), "t", fmt.Sprint("all,t", i/10), "w", fmt.Sprint("red shoes size", i%50))
		w.ks.EncodeTurn(nil)
	}
}

const buildIndex = "FT.CREATE i SCHEMA n NUMERIC t TAG w TEXT\nFT.SEARCH i none"

func TestMemory(t *testing.T) {
	const n = 20000
	w := newWorld(t)
	measure := func() (heap, counted float64) {
		return float64(testheap.Live()), float64(w.ks.UsedMemory())
	}
	w.populate(n)
	heap0, counted0 := measure()
	w.play(buildIndex)
	heap, counted := measure()
	t.Logf("bytes per document: %.0f counted, %.0f on the heap", (counted-counted0)/n, (heap-heap0)/n)
	if ratio := (counted - counted0) / (heap - heap0); ratio < 0.8 || ratio > 1.25 {
		t.Errorf("the index counts %.2f times its heap", ratio)
	}

	yields := 0
	w.ks.OnRest = func() { yields++ }
	w.play("FT.SEARCH i 'red @n:[0 inf] @t:{all} -size1 @t:{t7}' LIMIT 0 1 NOCONTENT -> [10 k:70]")
	selective := yields
	w.play("FT.SEARCH i red NOCONTENT LIMIT 0 20000")
	if selective > 2 || yields < 100 {
		t.Errorf("a selective query reached %d yield points, and a broad one %d", selective, yields)
	}

	w.ks.Begin(true)
	evicted, _ := w.ks.Evict(engine.AllKeysRandom, 1, int64(0.9*counted), n)
	w.ks.End()
	if evicted < n/20 || evicted > n/6 {
		t.Errorf("freeing a tenth of the memory evicted %d of %d keys", evicted, n)
	}
	w.play(fmt.Sprintf("FT.SEARCH i * LIMIT 0 0 -> [%d]", n-evicted))
}

func BenchmarkIndex(b *testing.B) {
	w := newWorld(b)
	w.populate(100_000)
	b.Run("build", func(b *testing.B) {
		for b.Loop() {
			w.play("FT._DROPINDEXIFX i\n" + buildIndex)
		}
	})
	for _, query := range []string{"red @n:[0 inf] @t:{t7}", "red", "@n:[0 inf]"} {
		b.Run(query, func(b *testing.B) {
			for b.Loop() {
				w.call("FT.SEARCH", "i", query, "NOCONTENT")
			}
		})
	}
}

// fuzz seeds the corpus with the lines of commands.txt, or with their arguments. A run must give one well-formed reply.
func fuzz(f *testing.F, whole bool, run func(w *world, text string)) {
	seen := map[string]bool{}
	for line := range strings.Lines(testdata(f, "commands") + testdata(f, "setup")) {
		request, _, _ := strings.Cut(line, " -> ")
		texts := []string{request}
		if !whole {
			texts, _ = reply.Words(request)
		}
		for _, text := range texts {
			if !seen[text] && strings.ContainsAny(text, " (@") {
				seen[text] = true
				f.Add(text)
			}
		}
	}
	w := sample(f)
	f.Fuzz(func(t *testing.T, text string) {
		w.TB = t
		w.ks.Begin(true)
		defer w.ks.Rollback()
		run(w, text)
	})
}

func FuzzQuery(f *testing.F) {
	fuzz(f, false, func(w *world, text string) {
		for _, dialect := range []string{"1", "2"} {
			v := w.call("FT.SEARCH", "h", text, "DIALECT", dialect, "PARAMS", "6", "v", "ab", "r", "1", "p", "POINT(1 1)")
			if err := CheckQuery(text); err != nil && v.Kind != '-' {
				w.Errorf("the check refuses a valid query: %v", err)
			}
		}
	})
}

func FuzzExpression(f *testing.F) {
	fuzz(f, false, func(w *world, text string) {
		w.call("FT.AGGREGATE", "h", "*", "APPLY", text, "AS", "x", "FILTER", text, "SORTBY", "1", "x", "GROUPBY", "1", "x")
	})
}

func FuzzCommand(f *testing.F) {
	fuzz(f, true, func(w *world, text string) {
		if words, err := reply.Words(text); err == nil && (strings.HasPrefix(text, "FT.") || strings.HasPrefix(text, "HSET ")) {
			w.call(words...)
			w.call("FT.SEARCH", "h", "*")
		}
	})
}

func TestTimeoutCountsWork(t *testing.T) {
	w := sample(t)
	var now int64
	w.env.Nanotime = func() int64 { now += 60e9; return now } // the process pauses between any two readings
	query := func(timeout string, parts int) string {
		return flat(w.call("FT.AGGREGATE", "h", "*", "TIMEOUT", timeout, "APPLY", "split('"+strings.Repeat("a,", parts)+"')", "AS", "a",
			"APPLY", "@a", "AS", "b", "GROUPBY", "2", "@a", "@b"))
	}
	if got := query("10000", 50); strings.Contains(got, "Timeout") {
		t.Errorf("a short query: %s", got)
	}
	if got := query("1", 2000); !strings.Contains(got, "Timeout") {
		t.Errorf("a long query: %.100s", got)
	}
}

func BenchmarkText(b *testing.B) {
	w, r := newWorld(b), rand.New(rand.NewPCG(1, 1))
	zipf, words := rand.NewZipf(r, 1.0001, 10, 49_999), make([]string, 50_000)
	for i := range words {
		words[i] = strconv.FormatUint(1<<20+r.Uint64N(1<<40), 36) + "x"
	}
	text := func(n int) string {
		list := make([]string, n)
		for i := range list {
			list[i] = words[zipf.Uint64()]
		}
		return strings.Join(list, " ")
	}
	for i := range 100_000 {
		w.call("HSET", fmt.Sprint("k:", i), "title", text(5), "body", text(15+r.IntN(80)), "n", fmt.Sprint(i*7919%100_000))
		w.ks.EncodeTurn(nil)
	}
	b.Run("build", func(b *testing.B) {
		for b.Loop() {
			w.play("FT._DROPINDEXIFX i\nFT.CREATE i SCHEMA title TEXT WEIGHT 2 body TEXT n NUMERIC SORTABLE\nFT.SEARCH i none TIMEOUT 0")
		}
	})
	b.Run("or", func(b *testing.B) {
		for b.Loop() {
			w.call("FT.SEARCH", "i", strings.Join(words[:8], "|"))
		}
	})
}

func BenchmarkGraph(b *testing.B) {
	w, r := newWorld(b), rand.New(rand.NewPCG(1, 1))
	vector := func() string {
		v, seed := make([]float32, 768), [16]float64{}
		for i := range seed {
			seed[i] = r.NormFloat64()
		}
		for i := range v {
			v[i] = float32(seed[i%16] * float64(1+i%7))
		}
		return blob(v...)
	}
	w.play("FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 768 DISTANCE_METRIC COSINE EF_CONSTRUCTION 50")
	for i := range 20_000 {
		w.call("HSET", fmt.Sprint(i), "v", vector())
		w.ks.EncodeTurn(nil)
	}
	for w.cat.Behind() {
		w.cat.Step(w.env.Nanotime, 0)
	}
	for w.cat.find("i").stores[0].vectors.Graph().Work() {
	}
	for b.Loop() {
		w.call("FT.SEARCH", "i", "*=>[KNN 10 @v $v EF_RUNTIME 50]", "NOCONTENT", "PARAMS", "2", "v", vector())
	}
}
