package vectors

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
)

// lab has one stored set inside an open unit, and its model. Graphs are built only on request, so that a seed repeats.
type lab struct {
	ks      *engine.Keyspace
	rng     *rand.Rand
	space   reserved.Space
	indexes Indexes
	model   map[string][]float64
}

func newLab(seed uint64, o reserved.VectorOptions) *lab {
	l := &lab{rng: rand.New(rand.NewPCG(seed, 1)), space: o.Space, model: map[string][]float64{}}
	l.ks, l.indexes.open = engine.New(engine.Options{Random: l.rng.Uint64}), map[*Index]struct{}{}
	l.ks.BeginTurn(1)
	l.ks.Begin(false)
	l.value().Create(engine.ModuleType{Name: "lab", PageSize: 64})
	l.set().Entries.Set(reserved.AppendOptionsKey(nil, 1), o.Encode())
	return l
}

func (l *lab) value() *engine.ModuleValue {
	m, _ := l.ks.DB(0).ModuleForUpdate([]byte("k"), "lab")
	return &m
}

func (l *lab) set() Set { return Set{l.value().Map(reserved.Map), 1} }

func (l *lab) vector() (b []byte, numbers []float64) {
	b = make([]byte, l.space.Bytes())
	b[len(b)-1] = byte(l.rng.Uint32()) // padding bits must not count
	scale := min(l.rng.IntN(200), 1)
	for i := range l.space.Dimensions {
		n := (l.rng.IntN(256) - 128) * scale
		switch l.space.Type {
		case reserved.F32:
			binary.LittleEndian.PutUint32(b[4*i:], math.Float32bits(float32(n)))
		case reserved.I8:
			b[i] = byte(n)
		default:
			b[i/8] = b[i/8]&^(1<<(i%8)) | byte(n&1)<<(i%8)
			n = n&1*2 - 1
		}
		numbers = append(numbers, float64(n))
	}
	return b, numbers
}

func (l *lab) put(id string) {
	b, numbers := l.vector()
	l.set().Entries.Set(reserved.AppendVectorKey(nil, 1, []byte(id)), b)
	l.model[id] = numbers
}

func (l *lab) remove(id string) {
	l.set().Entries.Delete(reserved.AppendVectorKey(nil, 1, []byte(id)))
	delete(l.model, id)
}

func (l *lab) bruteForce(query []float64, accept func(string) bool) (all []Result) {
	for id, v := range l.model {
		var ab, aa, bb float64
		for i, a := range query {
			ab, aa, bb = ab+a*v[i], aa+a*a, bb+v[i]*v[i]
		}
		if accept == nil || accept(id) {
			all = append(all, Result{id, []float64{1 - ab/max(math.Sqrt(aa*bb), 1), aa + bb - 2*ab, 1 - ab}[l.space.Metric]})
		}
	}
	slices.SortFunc(all, compareResults)
	return all
}

func (l *lab) query(vector []byte) *Query {
	return &Query{Space: l.space, Vector: vector, K: 5, Effort: 50, Open: l.set, Yield: func(int) {}}
}

func TestAgainstBruteForce(t *testing.T) {
	const size, rounds = 1200, 40
	for seed := range byte(9) {
		l := newLab(uint64(seed), reserved.VectorOptions{Space: reserved.Space{Dimensions: 35 + 32*int(seed/6), Metric: seed % 3, Type: seed / 3},
			M: 8, Effort: 30})
		for i := range size {
			l.put(fmt.Sprint(i))
		}
		hits, searches := 0, 0
		for round := range rounds {
			save, before := l.ks.Savepoint(), maps.Clone(l.model)
			for range 8 {
				l.put(fmt.Sprint(l.rng.IntN(2 * size)))
				l.remove(fmt.Sprint(l.rng.IntN(2 * size)))
			}
			l.indexes.Fill()
			if l.rng.IntN(3) == 0 {
				l.ks.RollbackTo(save)
				l.model = before
			}
			x := l.indexes.Use(l.value(), 1)
			if x != nil && !maps.EqualFunc(x.slots, l.model, func(uint32, []float64) bool { return true }) {
				t.Fatalf("%+v, round %d: the index has other ids than the set", l.space, round)
			}
			for x != nil && round%3 == 0 && x.store.Graph().Work() {
			}
			vector, numbers := l.vector()
			q := l.query(vector)
			if round%2 == 0 {
				q.Accept = func(id string) bool { return id[len(id)-1]%2 == 0 }
			}
			want := l.bruteForce(numbers, q.Accept)
			if got := q.Run(nil); !slices.Equal(got, want[:q.K]) {
				t.Fatalf("%+v, round %d: a scan found %v, want %v", l.space, round, got, want[:q.K])
			}
			if q.best = nil; x == nil || !q.search(x) {
				continue
			}
			searches++
			for _, r := range slices.Compact(q.Run(x)) {
				if !slices.Contains(want, r) {
					t.Fatalf("%+v, round %d: the graph found %v, which is removed, refused or stale", l.space, round, r)
				} else if r.Distance <= want[q.K-1].Distance {
					hits++
				}
			}
		}
		if searches < rounds/4 || hits < searches*4 {
			t.Errorf("%+v: %d searches of the graph found %d of their 5 nearest", l.space, searches, hits)
		}
	}
}

func indexedLab() (*lab, *Index) {
	l := newLab(1, reserved.VectorOptions{Space: reserved.Space{Dimensions: 8}, M: 4, Effort: 20})
	for i := range 1100 {
		l.put(fmt.Sprint(i))
		l.indexes.Use(l.value(), 1)
	}
	x := l.indexes.Use(l.value(), 1)
	for x.store.Graph().Work() {
	}
	return l, x
}

func TestAcceptRemovesVectors(t *testing.T) {
	l, x := indexedLab()
	vector, _ := l.vector()
	q := l.query(vector)
	q.Accept = func(id string) bool { l.remove(id); return true }
	if got := q.Run(x); len(got) != 0 {
		t.Errorf("found the removed vectors %v", got)
	}
}

func TestIndexIsCountedAndFreed(t *testing.T) {
	for name, drop := range map[string]func(l *lab){
		"delete": func(l *lab) { l.ks.DB(0).Delete([]byte("k")); l.ks.End() },
		"flush":  func(l *lab) { l.ks.FlushAll(); l.ks.End() },
		"close":  func(l *lab) { l.ks.Discard() },
		"shrink": func(l *lab) {
			for i := range 800 {
				l.remove(fmt.Sprint(i))
			}
		},
	} {
		l, x := indexedLab()
		if size, copied := l.value().Size(), l.value().Clone().Size(); size < l.set().Entries.Bytes()+x.store.Memory() || copied != size {
			t.Errorf("the value takes %d bytes and its copy %d, with an index of %d", size, copied, x.store.Memory())
		}
		drop(l)
		if n, _ := l.indexes.Stats(); n != 0 || l.indexes.Filling() || x.store.Graph().Work() {
			t.Errorf("%s: the index is still open", name)
		}
	}
}

func TestExtremeFloats(t *testing.T) {
	for _, x := range []float32{1e-40, 1e-22, 1e20, math.MaxFloat32} {
		v := binary.LittleEndian.AppendUint32(nil, math.Float32bits(x))
		if p := newProbe(reserved.Space{Dimensions: 1}, v); !(p.distance(v) < 1e-9) {
			t.Errorf("the cosine distance of %g to itself = %v, want 0", x, p.distance(v))
		}
	}
}
