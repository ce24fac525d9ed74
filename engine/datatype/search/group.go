package search

// GROUPBY and its reducers.

import (
	"math"
	"slices"
	"strings"
)

// A reducer folds the rows of a group into an accumulator.
type reducer struct {
	add    func(*accumulator, *row)
	result func(*accumulator) value
}

type accumulator struct {
	n, x, squares float64
	values        []value
	seen          map[string]bool
	first         *row
}

const accumulatorSize = 64

func (p *pipeline) parseGroup() func() {
	var names, functions []string
	var arguments []args
	keys := p.list("GROUPBY")
	for _, key := range keys {
		names = append(names, strings.TrimPrefix(key, "@"))
	}
	for p.accept("REDUCE") {
		function, list := p.keyword("REDUCE"), p.list("REDUCE")
		functions, arguments = append(functions, function), append(arguments, list)
		names = append(names, p.alias("__generated_alias"+fold(function+strings.ReplaceAll(strings.Join(list, ","), "@", ""))))
	}
	limitStages(len(names))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			fail("Property `%.64s` specified more than once", name)
		}
	}
	return func() {
		g := &grouping{call: p.call, byKey: map[string]*group{}}
		for _, key := range keys {
			g.columns = append(g.columns, p.column(key))
		}
		for i, function := range functions {
			g.reducers = append(g.reducers, p.reducer(function, &arguments[i]))
			arguments[i].end()
		}
		p.add(g.run)
		p.countRows()
		p.columns, p.grouped, p.normalized = names, true, nil
	}
}

type grouping struct {
	*call
	columns  []int
	reducers []reducer
	byKey    map[string]*group
	groups   []*group
	identity []byte
	longest  int // bytes of the longest text in the row that is being added
}

type group struct {
	key   []value
	state []accumulator
	held  int // bytes
}

func (g *grouping) run(in rows, yield func(*row) bool) {
	key := make([]value, 0, len(g.columns))
	for r := range in {
		g.longest = 0
		for _, v := range r.values {
			s, _ := firstMatch(v).(string)
			g.longest = max(g.longest, len(s))
		}
		g.add(r, key)
	}
	g.byKey = nil
	for i, group := range g.groups {
		r := &row{values: group.key}
		for i, reducer := range g.reducers {
			r.values = append(r.values, reducer.result(&group.state[i]))
		}
		g.groups[i] = nil
		g.release(group.held) // a later stage counts the row again if it keeps it
		if !yield(r) {
			return
		}
	}
}

// add adds a row to the groups whose key begins with key. A list puts the row into one group for each element.
func (g *grouping) add(r *row, key []value) {
	if len(key) < len(g.columns) {
		v := r.values[g.columns[len(key)]]
		list, ok := v.([]value)
		if !ok {
			g.add(r, append(key, v))
		} else if len(list) == 0 {
			g.add(r, append(key, nil))
		}
		for _, element := range list {
			g.add(r, append(key, element))
		}
		return
	}
	g.identity = appendIdentity(g.identity[:0], key)
	found, before := g.byKey[string(g.identity)], g.budget.Held()
	if found == nil {
		g.hold(2*sizeOfAll(key) + accumulatorSize*len(g.reducers))
		found = &group{key: slices.Clone(key), state: make([]accumulator, len(g.reducers))}
		g.byKey[string(g.identity)], g.groups = found, append(g.groups, found)
	}
	g.tick(len(g.identity))
	for i, reducer := range g.reducers {
		reducer.add(&found.state[i], r)
		g.tick(g.longest)
	}
	found.held += g.budget.Held() - before
}

func (p *pipeline) reducer(name string, a *args) reducer {
	switch name {
	case "COUNT":
		return reducer{func(s *accumulator, _ *row) { s.n++ }, func(s *accumulator) value { return s.n }}
	case "SUM", "AVG", "MIN", "MAX", "STDDEV":
		return statistic(name, p.column(a.next(name)))
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH":
		return reducer{p.distinct(p.column(a.next(name))), func(s *accumulator) value { return float64(len(s.values)) }}
	case "TOLIST":
		return reducer{p.distinct(p.column(a.next(name))), func(s *accumulator) value { return s.values }}
	case "QUANTILE":
		return p.quantile(p.column(a.next(name)), a.float(name, 1))
	case "RANDOM_SAMPLE":
		return p.sample(p.column(a.next(name)), a.count(name))
	case "FIRST_VALUE":
		return p.firstValue(p.column(a.next(name)), a)
	}
	unsupported("reducer", name)
	return reducer{}
}

// statistic skips values that are not numbers.
func statistic(name string, column int) reducer {
	add := func(s *accumulator, r *row) {
		x, ok := toNumber(r.values[column])
		if !ok {
			return
		}
		s.n++
		switch {
		case s.n == 1:
			s.x = x
		case name == "MIN":
			s.x = min(s.x, x)
		case name == "MAX":
			s.x = max(s.x, x)
		case name == "STDDEV": // Welford's method
			delta := x - s.x
			s.x += delta / s.n
			s.squares += delta * (x - s.x)
		default:
			s.x += x
		}
	}
	return reducer{add, func(s *accumulator) value {
		switch {
		case name == "STDDEV":
			return math.Sqrt(s.squares / max(1, s.n-1))
		case s.n == 0 && name != "SUM":
			return math.NaN()
		case name == "AVG":
			return s.x / s.n
		}
		return s.x
	}}
}

func (p *pipeline) distinct(column int) func(*accumulator, *row) {
	return func(s *accumulator, r *row) {
		list, ok := r.values[column].([]value)
		if !ok {
			list = r.values[column : column+1]
		}
		if s.seen == nil {
			s.seen = map[string]bool{}
		}
		for _, v := range list {
			p.identity = appendIdentity(p.identity[:0], v)
			p.tick(len(p.identity))
			if v != nil && !s.seen[string(p.identity)] {
				p.hold(2 * sizeOf(v))
				s.seen[string(p.identity)], s.values = true, append(s.values, v)
			}
		}
	}
}

// quantile uses the nearest rank.
func (p *pipeline) quantile(column int, fraction float64) reducer {
	add := func(s *accumulator, r *row) {
		if x, ok := toNumber(r.values[column]); ok {
			p.hold(valueSize)
			s.values = append(s.values, x)
		}
	}
	return reducer{add, func(s *accumulator) value {
		if len(s.values) == 0 {
			return math.NaN()
		}
		all := best[value]{call: p.call, k: len(s.values), items: s.values, compare: compareValues}
		return all.sorted()[max(0, int(math.Ceil(fraction*float64(all.k)))-1)]
	}}
}

// sample is reservoir sampling.
func (p *pipeline) sample(column, size int) reducer {
	add := func(s *accumulator, r *row) {
		v := r.values[column]
		if v == nil {
			return
		}
		s.n++
		if len(s.values) < size {
			p.hold(sizeOf(v))
			s.values = append(s.values, v)
		} else if i := p.x.KS.Random() % uint64(s.n); i < uint64(size) {
			p.replace(s.values[i], v)
			s.values[i] = v
		}
	}
	return reducer{add, func(s *accumulator) value { return s.values }}
}

// firstValue keeps only the result and the sort keys of the first row.
func (p *pipeline) firstValue(column int, a *args) reducer {
	if !a.accept("BY") {
		return reducer{func(s *accumulator, r *row) {
			if s.values == nil {
				p.keep(r.values[column])
				s.values = []value{r.values[column]}
			}
		}, func(s *accumulator) value { return s.values[0] }}
	}
	order, columns := p.order(*a)
	*a, columns = nil, append(columns, column)
	width := slices.Max(columns) + 1
	add := func(s *accumulator, r *row) {
		if s.first == nil {
			p.hold(width * valueSize / 2)
			s.first = &row{values: make([]value, width)}
		} else if order(r, s.first) >= 0 {
			return
		}
		for _, i := range columns {
			p.replace(s.first.values[i], r.values[i])
			s.first.values[i] = r.values[i]
		}
	}
	return reducer{add, func(s *accumulator) value { return s.first.values[column] }}
}
