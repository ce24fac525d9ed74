package command

import (
	"math"
	"slices"

	"github.com/evald/evald/engine"
)

func zsetAlgebra() []Spec {
	return []Spec{
		{Name: "zdiff", Arity: -3, Since: "6.2.0", Do: func(c *Ctx) error { return algebra(c, setDiff) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax:  "numkeys key [key ...] [WITHSCORES]",
			Summary: "Returns the difference between multiple sorted sets.",
			Complexity: "O(L + (N-K)log(N)) worst case where L is the total number of elements in all the " +
				"sets, N is the size of the first set, and K is the size of the result set."},
		{Name: "zdiffstore", Arity: -4, Since: "6.2.0", Do: func(c *Ctx) error { return algebraStore(c, setDiff) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, OW|Update), Counted(2, RO|Access)},
			Syntax:  "destination numkeys key [key ...]",
			Summary: "Stores the difference of multiple sorted sets in a key.",
			Complexity: "O(L + (N-K)log(N)) worst case where L is the total number of elements in all the " +
				"sets, N is the size of the first set, and K is the size of the result set."},
		{Name: "zinter", Arity: -3, Since: "6.2.0", Do: func(c *Ctx) error { return algebra(c, setInter) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax: "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>] " +
				"[WITHSCORES]",
			Summary: "Returns the intersect of multiple sorted sets.",
			Complexity: "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K being " +
				"the number of input sorted sets and M being the number of elements in the resulting sorted " +
				"set."},
		{Name: "zintercard", Arity: -3, Since: "7.0.0", Do: zintercard,
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax:  "numkeys key [key ...] [LIMIT limit]",
			Summary: "Returns the number of members of the intersect of multiple sorted sets.",
			Complexity: "O(N*K) worst case with N being the smallest input sorted set, K being the number of " +
				"input sorted sets."},
		{Name: "zinterstore", Arity: -4, Since: "2.0.0", Do: func(c *Ctx) error { return algebraStore(c, setInter) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, OW|Update), Counted(2, RO|Access)},
			Syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | " +
				"MAX | COUNT>]",
			Summary: "Stores the intersect of multiple sorted sets in a key.",
			Complexity: "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K being " +
				"the number of input sorted sets and M being the number of elements in the resulting sorted " +
				"set."},
		{Name: "zunion", Arity: -3, Since: "6.2.0", Do: func(c *Ctx) error { return algebra(c, setUnion) },
			Flags: ReadOnly, Keys: []KeySpec{Counted(1, RO|Access)},
			Syntax: "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>] " +
				"[WITHSCORES]",
			Summary: "Returns the union of multiple sorted sets.",
			Complexity: "O(N)+O(M*log(M)) with N being the sum of the sizes of the input sorted sets, and M " +
				"being the number of elements in the resulting sorted set."},
		{Name: "zunionstore", Arity: -4, Since: "2.0.0", Do: func(c *Ctx) error { return algebraStore(c, setUnion) },
			Flags: Write | DenyOOM, Keys: []KeySpec{At(1, OW|Update), Counted(2, RO|Access)},
			Syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | " +
				"MAX | COUNT>]",
			Summary: "Stores the union of multiple sorted sets in a key.",
			Complexity: "O(N)+O(M*log(M)) with N being the sum of the sizes of the input sorted sets, and M " +
				"being the number of elements in the resulting sorted set."},
	}
}

// setOp is union, intersection or difference.
type setOp uint8

const (
	setUnion setOp = iota
	setInter
	setDiff
)

// algebraArgs are the arguments of the ZUNION family.
type algebraArgs struct {
	sources []scoredSource
	weights []float64
	agg     func(a, b float64) float64
	count   bool // AGGREGATE COUNT
	scores  bool
	limit   int64
}

// scoredSource is an operand: a sorted set, or a set whose members all have score 1.
type scoredSource struct {
	zset  engine.ZSet
	set   engine.Set
	isSet bool
}

func (s *scoredSource) len() int {
	if s.isSet {
		return s.set.Len()
	}
	return s.zset.Len()
}

func (s *scoredSource) score(m []byte) (float64, bool) {
	if s.isSet {
		return 1, s.set.Has(m)
	}
	return s.zset.Score(m)
}

func (s *scoredSource) each(f func(m []byte, score float64) bool) {
	if s.isSet {
		s.set.Each(func(m []byte) bool { return f(m, 1) })
		return
	}
	s.zset.Walk(0, s.zset.Len(), false, f)
}

// parseAlgebra reads numkeys at argument i, the keys, and the options that the operation takes.
func parseAlgebra(c *Ctx, i int, op setOp, store, card bool) (a algebraArgs, err error) {
	n, ok := ParseInt(c.Args[i])
	if !ok {
		return a, ErrNotInt
	}
	if n < 1 {
		return a, Error("ERR at least 1 input key is needed for '" + c.Spec.FullName() + "' command")
	}
	if n > int64(len(c.Args)-i-1) {
		return a, ErrSyntax
	}
	a.sources, a.weights = make([]scoredSource, 0, n), make([]float64, 0, n)
	for _, key := range c.Args[i+1 : i+1+int(n)] {
		src, err := openSource(c, key)
		if err != nil {
			return a, err
		}
		a.sources = append(a.sources, src)
		a.weights = append(a.weights, 1)
	}
	a.agg = sumScores
	for i += 1 + int(n); i < len(c.Args); i++ {
		left := len(c.Args) - i - 1
		switch {
		case op != setDiff && !card && left >= int(n) && c.Is(i, "weights"):
			for j := range a.weights {
				i++
				w, ok := ParseFloat(c.Args[i])
				if !ok {
					return a, Error("ERR weight value is not a float")
				}
				a.weights[j] = w
			}
		case op != setDiff && !card && left >= 1 && c.Is(i, "aggregate"):
			i++
			a.count = c.Is(i, "count")
			switch {
			case c.Is(i, "sum"), a.count:
				a.agg = sumScores
			case c.Is(i, "min"):
				a.agg = lesserScore
			case c.Is(i, "max"):
				a.agg = greaterScore
			default:
				return a, ErrSyntax
			}
		case !store && !card && c.Is(i, "withscores"):
			a.scores = true
		case card && left >= 1 && c.Is(i, "limit"):
			i++
			if a.limit, ok = ParseInt(c.Args[i]); !ok || a.limit < 0 {
				return a, Error("ERR LIMIT can't be negative")
			}
		default:
			return a, ErrSyntax
		}
	}
	return a, nil
}

func openSource(c *Ctx, key []byte) (s scoredSource, err error) {
	if c.DB.Type(key) == engine.TypeSet {
		s.isSet = true
		s.set, err = c.DB.Set(key)
		return s, err
	}
	s.zset, err = c.DB.ZSet(key)
	return s, err
}

// sumScores adds; opposite infinities give 0, as in Redis.
func sumScores(a, b float64) float64 {
	if s := a + b; !math.IsNaN(s) {
		return s
	}
	return 0
}

// lesserScore and greaterScore keep the first of two zeros, whatever its sign.
func lesserScore(a, b float64) float64 {
	if b < a {
		return b
	}
	return a
}

func greaterScore(a, b float64) float64 {
	if b > a {
		return b
	}
	return a
}

// operand returns what a score contributes before it is weighted.
func (a *algebraArgs) operand(score float64) float64 {
	if a.count {
		return 1
	}
	return score
}

func weighted(w, s float64) float64 {
	if p := w * s; !math.IsNaN(p) {
		return p
	}
	return 0
}

// compute adds the result to out, in no order.
func (a *algebraArgs) compute(c *Ctx, op setOp, out *items) {
	switch op {
	case setUnion:
		a.union(out)
	case setInter:
		a.inter(0, out.add)
	case setDiff:
		a.diff(c, out)
	}
}

func (a *algebraArgs) union(out *items) {
	order := a.bySize()
	out.reserve(a.sources[order[len(order)-1]].len())
	for _, i := range order {
		a.sources[i].each(func(m []byte, s float64) bool {
			s = weighted(a.weights[i], a.operand(s))
			it, added := out.find(m)
			if !added {
				s = a.agg(it.score, s)
			}
			it.score = s
			return true
		})
	}
}

// bySize returns the sources' indexes, the smallest source first. The order of additions shows in the last
// digits.
func (a *algebraArgs) bySize() []int {
	order := make([]int, len(a.sources))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(x, y int) int { return a.sources[x].len() - a.sources[y].len() })
	return order
}

// inter calls f for every member that all sources have, until f returns false. It walks the smallest source.
func (a *algebraArgs) inter(limit int64, f func(m []byte, s float64) bool) {
	order := a.bySize()
	first := order[0]
	n := int64(0)
	a.sources[first].each(func(m []byte, s float64) bool {
		sum := weighted(a.weights[first], a.operand(s))
		for _, i := range order[1:] {
			s, ok := a.sources[i].score(m)
			if !ok {
				return true
			}
			sum = a.agg(sum, a.weights[i]*a.operand(s)) // sic: only the first product is checked for NaN
		}
		n++
		return f(m, sum) && (limit == 0 || n < limit)
	})
}

// diff adds the members that only the first source has. It overwrites the list of the other sources.
func (a *algebraArgs) diff(c *Ctx, out *items) {
	first, large := &a.sources[0], a.sources[1:1]
	var small memberSet
	defer small.release(c)
	for i := 1; i < len(a.sources); i++ {
		if src := &a.sources[i]; worthMerging(src.len(), first.len(), len(a.sources)) {
			src.each(func(m []byte, _ float64) bool { return small.add(c, m) })
		} else {
			large = append(large, *src)
		}
	}
	first.each(func(m []byte, s float64) bool {
		for i := range large {
			if _, ok := large[i].score(m); ok {
				return true
			}
			c.KS.YieldPoint(0)
		}
		return small.has(m) || out.add(m, s)
	})
}

func algebra(c *Ctx, op setOp) error {
	a, err := parseAlgebra(c, 1, op, false, false)
	if err != nil {
		return err
	}
	out := c.items()
	defer c.release(out)
	a.compute(c, op, out)
	out.sortByScore()
	w := pairWriter{c: c, scores: a.scores}
	w.begin(out.len())
	for i := range out.len() {
		w.pair(out.at(i))
	}
	return nil
}

func algebraStore(c *Ctx, op setOp) error {
	a, err := parseAlgebra(c, 2, op, true, false)
	if err != nil {
		return err
	}
	out := c.items()
	defer c.release(out)
	a.compute(c, op, out)
	storeScored(c, c.Args[1], out, c.Spec.Name, 1)
	c.Reply.Int(int64(out.len()))
	return nil
}

func zintercard(c *Ctx) error {
	a, err := parseAlgebra(c, 1, setInter, false, true)
	if err != nil {
		return err
	}
	n := int64(0)
	a.inter(a.limit, func([]byte, float64) bool { n++; return true })
	c.Reply.Int(n)
	return nil
}
