package search

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/geohash"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// item is a document as ordinary commands read it.
type item map[string]string

func (it item) number(name string) float64 {
	x, err := strconv.ParseFloat(it[name], 64)
	if err != nil {
		return math.NaN()
	}
	return x
}

func (it item) words() []string { return strings.Fields(strings.ReplaceAll(it["w"], "the", "")) }

func blob(v ...float32) string {
	b, _ := binary.Append(nil, binary.LittleEndian, v)
	return string(b)
}

// distance is that to the vector (1, 2).
func (it item) distance() float64 {
	var v [2]float32
	if _, err := binary.Decode([]byte(it["v"]), binary.LittleEndian, &v); err != nil {
		return math.NaN()
	}
	return float64((v[0]-1)*(v[0]-1) + (v[1]-2)*(v[1]-2))
}

func (w *world) scan(index string) (items []item) {
	for _, key := range w.call("KEYS", "d:*").Elems {
		it, kind := item{"key": key.Text}, w.call("TYPE", key.Text).Text
		switch {
		case index == "hash" && kind == "hash":
			for _, name := range strings.Fields("n t w g s v") {
				if v := w.call("HGET", key.Text, name); !v.IsNull() {
					it[name] = v.Text
				}
			}
		case index == "json" && kind == "ReJSON-RL":
			var doc map[string]any
			json.Unmarshal([]byte(w.call("JSON.GET", key.Text).Text), &doc)
			for name, v := range doc {
				it[name] = fmt.Sprint(v)
				if list, ok := v.([]any); ok {
					it[name] = blob(float32(list[0].(float64)), float32(list[1].(float64)))
				}
			}
		default:
			continue
		}
		if it["n"] != "unfit" {
			items = append(items, it)
		}
	}
	slices.SortFunc(items, func(a, b item) int { return cmp.Compare(a["key"], b["key"]) })
	return items
}

type model struct {
	*rand.Rand
	keys, hits int
	commit     func()
	depth      int // of preempted queries
	overtaken  int // writes that ran while a query was preempted
	byGraph    int // queries
}

func (m *model) pick(words string) string {
	list := strings.Fields(words)
	return list[m.IntN(len(list))]
}

func (m *model) word() string { return m.pick("walk walks walking wall tea team red") }

func (m *model) key() string { return m.pick("d: d: d: d: x:") + strconv.Itoa(m.IntN(m.keys)) }

// field returns a value for a hash and for JSON.
func (m *model) field(name string) (text, asJSON string) {
	x, y := m.IntN(9)-4, m.IntN(9)-4
	if name == "n" && y < 4 {
		return fmt.Sprint(float64(x) / 2), fmt.Sprint(float64(x) / 2)
	} else if name == "v" {
		return blob(float32(x), float32(y)), fmt.Sprintf("[%d,%d]", x, y)
	}
	text = map[string]string{"n": "unfit", "t": m.pick("a A,b ab c,a a,a b"), "g": fmt.Sprint(x, ",", y),
		"s": fmt.Sprintf("POINT(%d %d)", x, y), "pad": strings.Repeat("x", 5000),
		"w": m.word() + " " + m.pick("the red tea") + " " + m.word()}[name]
	return text, strconv.Quote(text)
}

func (m *model) fill(w *world, key string, names ...string) {
	if m.IntN(2) == 0 {
		w.call("JSON.SET", key, "$", "{}", "NX")
	}
	for _, name := range names {
		text, asJSON := m.field(name)
		w.call("HSET", key, name, text)
		w.call("JSON.SET", key, "$."+name, asJSON)
	}
}

func defineIndexes(w *world) {
	const schema = " PREFIX 1 d: SCHEMA .n AS n NUMERIC .t AS t TAG SEPARATOR , INDEXMISSING .w AS w TEXT SORTABLE .g AS g GEO " +
		".s AS s GEOSHAPE FLAT .v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
	w.play("FT._CREATEIFNX hash" + strings.ReplaceAll(schema, ".", ""))
	w.play("FT._CREATEIFNX json ON JSON" + strings.ReplaceAll(schema, ".", "$."))
}

func (m *model) write(w *world) {
	key, name := m.key(), m.pick("n t w g s v pad")
	switch n := m.IntN(200); {
	case n < 50:
		m.fill(w, key, strings.Fields("n t w g s v")...)
	case n < 100:
		m.fill(w, key, name)
	case n < 195:
		line := m.pick("DEL,k SET,k,1 HDEL,k,f JSON.DEL,k,$.f RENAME,k,o COPY,k,o,REPLACE MOVE,k,1 PEXPIRE,k,t PERSIST,k " +
			"HPEXPIRE,k,t,FIELDS,1,f HPEXPIRE,k,t,FIELDS,1,f HPERSIST,k,FIELDS,1,f HINCRBYFLOAT,k,n,1 JSON.NUMINCRBY,k,$.n,1")
		line = strings.NewReplacer("k", key, "o", m.key(), "f", name, "t", m.pick("1 5 20")).Replace(line)
		w.call(strings.Split(line, ",")...)
	case n < 197:
		w.ks.Evict(engine.AllKeysRandom, 1, 0, 2)
	default:
		w.call(strings.Split(m.pick("SWAPDB,0,1 SWAPDB,1,0 FLUSHDB FT.DROPINDEX,hash FT.DROPINDEX,json,DD "+
			"FT.ALTER,hash,SCHEMA,ADD,more,TAG"), ",")...)
		defineIndexes(w)
	}
}

type clause struct {
	text  string
	holds func(item) bool
}

func (m *model) clause(depth int) clause {
	if depth > 0 && m.IntN(4) > 0 {
		a, b := m.clause(depth-1), m.clause(depth-1)
		return []clause{
			{"(" + a.text + " " + b.text + ")", func(it item) bool { return a.holds(it) && b.holds(it) }},
			{"(" + a.text + " | " + b.text + ")", func(it item) bool { return a.holds(it) || b.holds(it) }},
			{"(" + a.text + " -" + b.text + ")", func(it item) bool { return a.holds(it) && !b.holds(it) }},
			{"(" + a.text + " ~" + b.text + ")", a.holds},
		}[m.IntN(4)]
	}
	x, word, other := float64(m.IntN(5)-2), m.word(), m.word()
	among := func(values []string, list string) bool {
		return slices.ContainsFunc(values, func(s string) bool { return slices.Contains(strings.Fields(list), s) })
	}
	words := func(list string) func(item) bool { return func(it item) bool { return among(it.words(), list) } }
	tags := func(list string) func(item) bool {
		return func(it item) bool { return among(strings.Split(it["t"], ","), list) }
	}
	leaves := []clause{
		{"*", func(item) bool { return true }},
		{fmt.Sprintf("@n:[%v (%v]", x, x+2), func(it item) bool { return it.number("n") >= x && it.number("n") < x+2 }},
		{fmt.Sprint("@n>", x), func(it item) bool { return it.number("n") > x }},
		{fmt.Sprint("@n!=", x), func(it item) bool { return it.number("n") != x }},
		{"@t:{a}", tags("a A")}, {"@t:{B | c}", tags("b c")}, {"@t:{a*}", tags("a A ab")},
		{"ismissing(@t)", func(it item) bool { return it["t"] == "" }},
		{"walked", words("walk walks walking")}, {"@w:tea*", words("tea team")}, {"*ing", words("walking")},
		{"%wal%", words("walk wall")}, {"w'?e*'", words("tea team red")}, {`"` + word + `"`, words(word)},
		{`"` + word + " " + other + `"`, func(it item) bool {
			return strings.Contains(" "+strings.Join(it.words(), " ")+" ", " "+word+" "+other+" ")
		}},
		{"(red tea)=>{$slop: 0}", func(it item) bool {
			text := strings.Join(it.words(), " ") + " "
			return strings.Contains(text, "red tea ") || strings.Contains(text, "tea red")
		}},
		{fmt.Sprintf("@g:[%v 1 300 km]", x), func(it item) bool {
			var lon, lat float64
			n, _ := fmt.Sscanf(it["g"], "%g,%g", &lon, &lat)
			return n == 2 && geohash.Distance(lon, lat, x, 1) <= 300e3
		}},
		{"@s:[WITHIN $s]", func(it item) bool { return it["s"] != "" && !strings.ContainsAny(it["s"], "-0") }},
		{"@v:[VECTOR_RANGE 9 $v]", func(it item) bool { return it.distance() <= 9 }},
	}
	return leaves[m.IntN(len(leaves))]
}

// compare queries before it scans, because the scan removes expired keys.
func (m *model) compare(w *world) {
	index, c := m.pick("hash json"), m.clause(2)
	ask := func(name, query, options string) string {
		return flat(w.call(slices.Concat([]string{name, index, query}, strings.Fields(options),
			[]string{"DIALECT", "2", "PARAMS", "4", "v", blob(1, 2), "s", "POLYGON((0 0,0 9,9 0,0 0))"})...))
	}
	got := []string{ask("FT.SEARCH", c.text, "NOCONTENT SCORER DOCSCORE LIMIT 0 9999"),
		ask("FT.SEARCH", c.text, "NOCONTENT SORTBY n DESC LIMIT 1 3"),
		ask("FT.SEARCH", c.text+"=>[KNN 3 @v $v]", "NOCONTENT"),
		ask("FT.SEARCH", c.text+"=>[KNN 3 @v $v EF_RUNTIME 99 HYBRID_POLICY BATCHES]", "NOCONTENT"),
		ask("FT.AGGREGATE", c.text, "FILTER exists(@t) APPLY @n*2 AS x GROUPBY 1 @t REDUCE SUM 1 @x AS s SORTBY 1 @t")}

	items := slices.DeleteFunc(w.scan(index), func(it item) bool { return !c.holds(it) })
	page := func(total, from, to int, descending func(item) float64) string {
		list := []any{total}
		sorted := slices.SortedStableFunc(slices.Values(items), func(a, b item) int { return cmp.Compare(descending(b), descending(a)) })
		for _, it := range sorted[min(from, total):min(to, total)] {
			list = append(list, it["key"])
		}
		return fmt.Sprint(list)
	}
	sums, vectors := map[string]float64{}, 0
	for _, it := range items {
		n, _ := strconv.ParseFloat(it["n"], 64)
		sums[it["t"]] += 2 * n
		vectors += len(it["v"]) / 8
	}
	delete(sums, "")
	groups := []any{len(sums)}
	for _, tag := range slices.Sorted(maps.Keys(sums)) {
		groups = append(groups, []any{"t", tag, "s", sums[tag]})
	}
	want := []string{page(len(items), 0, 9999, func(item) float64 { return 0 }),
		page(len(items), 1, 4, func(it item) float64 { return it.number("n") }),
		page(min(3, vectors), 0, 3, func(it item) float64 { return -it.distance() }), "", fmt.Sprint(groups)}
	want[3] = want[2] // the walk is wide enough to reach every vector
	m.byGraph += w.cat.find(index).graphQueries
	if !slices.Equal(got, want) {
		w.Fatalf("%s: %s\n got %q\nwant %q", index, c.text, got, want)
	}
	m.hits += len(items)
}

// unit writes and queries, and rolls back some or all of it.
func (m *model) unit(w *world) {
	w.ks.Begin(true)
	for range 3 {
		save := w.ks.Savepoint()
		for range 1 + m.IntN(3) {
			m.write(w)
			if m.IntN(5) == 0 {
				m.compare(w)
			}
		}
		if m.IntN(4) == 0 {
			w.ks.RollbackTo(save)
		} else {
			w.ks.Release(save)
		}
	}
	if m.IntN(4) == 0 {
		w.ks.Rollback()
	} else {
		w.ks.End()
	}
}

type tee struct{ a, b engine.RowWriter }

func (t tee) Set(k, v []byte)         { t.a.Set(k, v); t.b.Set(k, v) }
func (t tee) Delete(k []byte)         { t.a.Delete(k); t.b.Delete(k) }
func (t tee) DeleteRange(k, l []byte) { t.a.DeleteRange(k, l); t.b.DeleteRange(k, l) }

func (m *model) run(t *testing.T, turns int) {
	var disk enginetest.Rows
	leader, follower := newWorld(t), newWorld(t)
	defineIndexes(leader)
	for range m.keys {
		m.fill(leader, m.key(), "n", "t", "w", "v")
	}
	m.commit = func() {
		applier := follower.ks.NewApplier()
		applier.Begin()
		leader.ks.EncodeTurn(tee{&disk, applier})
		if err := applier.End(); err != nil {
			t.Fatal(err)
		}
	}
	for range turns {
		leader.ks.Following, follower.ks.Following = false, true
		m.commit()
		now := leader.ks.NowMicros() + m.Int64N(4000)
		leader.ks.BeginTurn(now)
		follower.ks.SetClock(now - m.Int64N(9000))
		follower.cat.Step(follower.env.Nanotime, 0)
		m.compare(follower)
		m.preempted(leader)
		m.unit(leader)
		switch m.IntN(12) {
		case 0, 1: // a crash loses the open turn
			leader = newWorld(t)
			if err := disk.Load(leader.ks); err != nil {
				t.Fatal(err)
			}
			if m.IntN(2) == 0 {
				leader, follower = follower, leader
			}
		case 2, 3:
			leader.ks.Begin(true)
			leader.ks.ExpireDue(9)
			leader.ks.End()
		}
		leader.cat.Step(leader.env.Nanotime, 0)
		m.link(leader)
		m.link(follower)
	}
	leader.ks.Following = false
	ix := leader.cat.find("hash")
	leader.play("FT.DROPINDEX hash DD")
	vectors, _, _ := ix.vectorStatistics()
	if left := ix.termBytes | ix.docBytes | ix.records | ix.words | vectors; left != 0 || m.hits == 0 || m.overtaken == 0 {
		t.Errorf("%d hits, %d writes during queries; the emptied index has %+v", m.hits, m.overtaken, ix.content)
	}
}

func TestAgainstFullScan(t *testing.T) {
	testtier.Slow(t)
	// Writes inside queries make ever new stacks. The heap profiler keeps them all, and visits each at every garbage collection.
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 0
	byGraph := 0
	for seed := range testseed.Range(3) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			m := &model{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), keys: []int{6, 30, 600}[seed%3]}
			m.run(t, []int{300, 150, 25}[seed%3])
			byGraph += m.byGraph
		})
	}
	if byGraph == 0 && testseed.AtLeast(3) {
		t.Error("no query has used a graph")
	}
}
