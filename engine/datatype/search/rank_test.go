package search

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

// A page is the beginning of the full result, although most matches are skipped.
func TestPagesAreTheFirstOfAll(t *testing.T) {
	testtier.Slow(t)
	const n = 20000
	w, r := newWorld(t), rand.New(rand.NewPCG(3, 3))
	zipf := rand.NewZipf(r, 1.1, 2, 300)
	text := func(words int) string {
		list := make([]string, words)
		for i := range list {
			list[i] = "w" + strconv.Itoa(int(zipf.Uint64()))
			if r.IntN(20) == 0 {
				list[i] = []string{"walk", "walks", "walking"}[r.IntN(3)]
			}
		}
		return strings.Join(list, " ")
	}
	w.play("FT.CREATE i SCHEMA title TEXT WEIGHT 2.3 SORTABLE body TEXT c TAG SORTABLE n NUMERIC")
	texts := map[string][2]string{}
	for i := range n + n/10 {
		key := fmt.Sprint("k:", r.IntN(n))
		texts[key] = [2]string{text(1 + r.IntN(3)), text(1 + r.IntN(30))}
		w.call("HSET", key, "title", texts[key][0], "body", texts[key][1])
		if r.IntN(10) > 0 {
			w.call("HSET", key, "n", fmt.Sprint(r.IntN(5000)-99), "c", strings.Repeat("Xx"[i%2:][:1], 55+r.IntN(12))+fmt.Sprint(r.IntN(999)))
		}
		if w.ks.EncodeTurn(nil); i%1000 == 0 {
			w.play("FT.SEARCH i none")
		}
	}
	w.env.MaxBulk = 1 << 30
	yields := 0
	w.ks.OnRest = func() { yields++ }
	page := func(request string, offset, size int) (hits []string, cost int) {
		before := yields
		words := strings.Split(request+";NOCONTENT;DIALECT;2;LIMIT;"+fmt.Sprint(offset, ";", size), ";")
		for _, e := range w.call(append([]string{"FT.SEARCH", "i"}, words...)...).Elems {
			hits = append(hits, e.Text)
		}
		return hits, yields - before
	}
	page("*", 0, 0)
	for _, request := range []string{"w0", "w0|w1|w2|w9|walk", "w0 w1", "w1*", "w0 ~w7 -w3", "(w0 w5)|(w1)=>{$weight:3}", "walks",
		"w0;SCORER;TFIDF", "w0|w1;SCORER;TFIDF.DOCNORM", "w0|w1;SCORER;DISMAX",
		"*;SORTBY;n", "w0;SORTBY;n;DESC", "*;SORTBY;title", "w1;SORTBY;title;DESC", "*;SORTBY;c", "*;SORTBY;c;DESC"} {
		all, fullCost := page(request, 0, n)
		first, cost := page(request, 3, 7)
		if len(all) < 2000 || !slices.Equal(first, append(all[:1:1], all[4:11]...)) {
			t.Errorf("%s: page %v of %v", request, first, all[:min(11, len(all))])
		}
		if cost > fullCost/8 && !strings.HasSuffix(request, "TFIDF") {
			t.Errorf("%s: the page reached %d yield points, and everything %d", request, cost, fullCost)
		}
	}

	// BM25 from its definition.
	var df, words float64
	tf := func(text string) float64 {
		return float64(strings.Count(" "+strings.ReplaceAll(text, " ", "  ")+" ", " w1 "))
	}
	length := func(d [2]string) float64 { return float64(len(strings.Fields(d[0] + " " + d[1]))) }
	for _, d := range texts {
		df, words = df+min(1, tf(d[0])+tf(d[1])), words+length(d)
	}
	hits, _ := page("w1;WITHSCORES", 0, n)
	for i, total := 1, float64(len(texts)); i < len(hits); i += 2 {
		d := texts[hits[i]]
		x := 2.3*tf(d[0]) + tf(d[1])
		want := math.Log(1+(total-df+0.5)/(df+0.5)) * x * 2.2 / (x + 1.2*(0.25+0.75*length(d)*total/words))
		if got, _ := strconv.ParseFloat(hits[i+1], 64); math.Abs(got-want) > 1e-9 {
			t.Fatalf("%s scores %v, want %v", hits[i], got, want)
		}
	}
}

func TestTheWordOutranksItsStem(t *testing.T) {
	newWorld(t).play(`FT.CREATE i SCHEMA t TEXT
		HSET a t universe
		HSET b t university
		FT.SEARCH i university NOCONTENT -> [2 b a]
		FT.SEARCH i universe NOCONTENT -> [2 a b]
		FT.SEARCH i university NOCONTENT SCORER TFIDF -> [2 b a]`)
}

func TestLengthClasses(t *testing.T) {
	for words := range uint32(5000) {
		if class := lengthClass(words); shortestOfClass(class) > words || shortestOfClass(class+1) <= words {
			t.Fatalf("%d words are not in class %d", words, class)
		}
	}
}

// Exact search gives what computing every distance gives, whatever the codes can tell.
func TestNearestAgainstAllDistances(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	for round := range 18 {
		w, metric, shift := newWorld(t), []string{"L2", "IP", "COSINE"}[round%3], []float64{0, 3, 1e5}[round/3%3]
		random := func() (v []float32) {
			for range 12 {
				v = append(v, float32(shift+r.NormFloat64()))
			}
			if r.IntN(30) == 0 {
				v = slices.Repeat([]float32{[]float32{0, 1, 1e18}[r.IntN(3)]}, 12)
			}
			return v
		}
		w.play("FT.CREATE i ON JSON SCHEMA $.v[*] AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 12 DISTANCE_METRIC " + metric)
		documents := map[string][][]float32{}
		for range 600 {
			key, list := fmt.Sprint(r.IntN(500)), [][]float32{random(), random()}[:1+r.IntN(2)]
			documents[key] = list
			w.call("JSON.SET", key, "$", `{"v":`+strings.ReplaceAll(fmt.Sprint(list), " ", ",")+"}")
		}
		for range 5 {
			target := blob(random()...)
			p, distances := newProbe(w.cat.find("i").fields[0], target), map[string]float64{}
			var keys []string
			for key, list := range documents {
				distances[key], keys = p.distance(blob(list[0]...)), append(keys, key)
				if d := p.distance(blob(list[len(list)-1]...)); compareNumbers(d, distances[key]) < 0 {
					distances[key] = d
				}
			}
			slices.SortFunc(keys, func(a, b string) int { return cmp.Or(compareNumbers(distances[a], distances[b]), cmp.Compare(a, b)) })
			ask := func(query string) string {
				return flat(w.call("FT.SEARCH", "i", query, "NOCONTENT", "SORTBY", "d", "LIMIT", "0", "7", "DIALECT", "2", "PARAMS", "2", "v", target))
			}
			if got, want := ask("*=>[KNN 7 @v $v AS d]"), fmt.Sprint(append([]string{"7"}, keys[:7]...)); got != want {
				t.Fatalf("%s, shifted by %g: got %s, want %s", metric, shift, got, want)
			}
			if radius := distances[keys[40]]; radius >= 0 && !math.IsInf(radius, 0) {
				within := len(slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !(distances[key] <= radius) }))
				got := ask(fmt.Sprintf("@v:[VECTOR_RANGE %s $v]=>{$yield_distance_as:d}", strconv.FormatFloat(radius, 'f', -1, 64)))
				if want := fmt.Sprint(append([]string{fmt.Sprint(within)}, keys[:7]...)); got != want {
					t.Fatalf("%s, shifted by %g, radius %g: got %s, want %s", metric, shift, radius, got, want)
				}
			}
		}
	}
}

func TestWhichIndexesHaveGraphs(t *testing.T) {
	const definition = "SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
	w, exact := newWorld(t), false
	w.cat.ExactVectors = func() bool { return exact }
	w.cat.SetRow([]byte(indexRow+"old"), []byte(definition)) // as 0.2.0 has stored it
	w.play("FT.CREATE new " + definition + "\nFT.ALTER old SCHEMA ADD t TAG\nFT.ALTER new SCHEMA ADD t TAG")
	for i := range 100 {
		w.call("HSET", fmt.Sprint(i), "v", blob(float32(i), float32(i%7)))
	}
	usesGraph := func(name string, want bool) {
		t.Helper()
		for w.cat.Behind() {
			w.cat.Step(w.env.Nanotime, 0)
		}
		ix := w.cat.find(name)
		for graph := ix.stores[0].vectors.Graph(); graph != nil && graph.Work(); {
		}
		before := ix.graphQueries
		w.call("FT.SEARCH", name, "*=>[KNN 1 @v $v HYBRID_POLICY BATCHES]", "DIALECT", "2", "PARAMS", "2", "v", blob(1, 1))
		w.play("FT.INFO " + name + " -> ~vector_search " + vectorSearch(want))
		if ix.graphQueries > before != want {
			t.Errorf("%s uses a graph: %t", name, !want)
		}
	}
	usesGraph("old", false)
	usesGraph("new", true)
	exact = true
	usesGraph("new", false)
	exact = false
	usesGraph("new", true)
	w.play("FT.DROPINDEX old\nFT.CREATE old " + definition)
	usesGraph("old", true)
}

func TestTimeoutDuringABuild(t *testing.T) {
	w := newWorld(t)
	w.populate(3000)
	w.play("FT.CREATE i SCHEMA w TEXT\nFT.SEARCH i red TIMEOUT 1 -> !Timeout limit was reached: the index is being built")
	var waited int64
	w.mode, w.env.Postponed = 0, func() int64 { return waited }
	if !w.conflicts("FT.SEARCH i red TIMEOUT 100") {
		t.Error("a query does not wait for the build")
	}
	waited = 101e6
	w.play("FT.SEARCH i red TIMEOUT 100 -> !being built")
	if !w.conflicts("FT.SEARCH i red TIMEOUT 0") || w.cat.Building() != 1 {
		t.Error("TIMEOUT 0 does not wait")
	}
}

func TestMovingSlotsRebuildsOnlyTheirIndexes(t *testing.T) {
	w := newWorld(t)
	w.play("FT.CREATE a PREFIX 1 {a} SCHEMA w TEXT\nFT.CREATE b PREFIX 1 {b} SCHEMA w TEXT\nFT.SEARCH a *\nFT.SEARCH b *")
	w.cat.InvalidateSlots(func(slot int) bool { return slot == w.cat.find("b").slot() })
	if w.cat.find("a").building || !w.cat.find("b").building {
		t.Error("the wrong index is built again")
	}
}
