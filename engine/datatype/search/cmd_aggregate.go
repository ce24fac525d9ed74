package search

// FT.AGGREGATE. Rows stream through the stages; only GROUPBY, SORTBY and the reply hold them.

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

type row struct {
	doc    *document // nil after GROUPBY
	values []value   // by column
	serial int       // makes sorting stable
}

type rows = iter.Seq[*row]

type pipeline struct {
	*query
	stages           []func(rows) rows
	columns          []string // after the stages so far
	loadAll, grouped bool
	sortLimit        *int // of the last stage, if that sorts
	total            *int // rows that leave the last FILTER or GROUPBY

	computed   map[string]loader // properties that are no fields: the scores of FT.HYBRID
	normalized []string          // columns with the lower-case values of SORTABLE fields
	identity   []byte            // the buffer of the reducers that compare values
	unverified []string          // properties outside the schema that were used after LOAD *
}

func (c *call) aggregate() {
	q, text := c.newQuery()
	p := &pipeline{query: q}
	var steps []func() // they need the parsed query and PARAMS, which come last
	var paged *cursor
	withScores := false
	for c.more() {
		if c.accept("WITHCURSOR") {
			paged = c.newCursor()
		} else if c.accept("WITHSCORES") {
			withScores = true
		} else if c.accept("ADDSCORES") {
			steps = slices.Insert(steps, 0, func() { p.assign("__score", func(r *row) value { return q.score(r.doc) }) })
		} else if step := p.parseStep(c.keyword("")); step != nil {
			steps = append(steps, step)
		}
		limitStages(len(steps))
	}
	if paged != nil && c.profile != nil {
		fail("ERR FT.PROFILE does not support cursors")
	}
	q.parse(c.ix.schema, text)
	for _, probe := range q.probes {
		if probe.name != "" {
			p.load(selection{probe.name, probe.name})
		}
	}
	for _, step := range steps {
		step()
	}
	if most := c.resultLimit(maxAggregateResults); most < math.MaxInt {
		p.limit(0, most)
	}
	results, total := p.execute(q.run())
	var scores []double
	if withScores {
		scores = p.rowScores(results)
	}
	if paged != nil {
		finished := p.finish(results)
		for i, score := range scores {
			finished[i] = append(finished[i], score)
		}
		paged.withScores = withScores
		c.openCursor(paged, finished, total)
		return
	}
	q.replyResults(total, len(results), rowParts(withScores), func(i int, part string) {
		if part == "score" {
			c.reply(scores[i])
		} else {
			p.replyFields(p.fields(results[i]))
		}
	})
}

func rowParts(withScores bool) []string {
	if withScores {
		return []string{"score", "extra_attributes"}
	}
	return []string{"extra_attributes"}
}

// rowScores returns the score of each result. That of a group is 0.
func (p *pipeline) rowScores(results []*row) []double {
	scores := make([]double, len(results))
	for i, r := range results {
		p.tick(0)
		if r.doc != nil {
			scores[i] = double(p.score(r.doc))
		}
	}
	return scores
}

// execute returns the rows that the stages make of the matches, and the total for the reply.
func (p *pipeline) execute(matches iter.Seq[*document], total int) ([]*row, int) {
	p.verifyProperties()
	stream := func(yield func(*row) bool) {
		matches(func(d *document) bool {
			p.budget.Allow(rowAllowance)
			return yield(&row{doc: d})
		})
	}
	for _, stage := range p.stages {
		stream = stage(stream)
	}
	var results []*row
	for r := range stream {
		size := valueSize + sizeOfAll(r.values)
		for i, v := range r.values {
			if v != nil || p.grouped {
				size += len(p.columns[i]) // the reply repeats the name
			}
		}
		p.hold(size)
		results = append(results, r)
	}
	return results, *cmp.Or(p.total, &total)
}

// verifyProperties refuses a misspelt property, which no document of the index has. RediSearch refuses all that are
// neither in the schema nor loaded by name.
func (p *pipeline) verifyProperties() {
	if p.unverified == nil {
		return
	}
	everything := p.subquery()
	everything.root = newNode(opAll)
	documents, total := everything.run()
	for _, name := range p.unverified {
		load, found := p.loader(name, true), total == 0
		for d := range documents {
			if found = load(d) != nil; found {
				break
			}
		}
		if !found {
			unknownProperty(name)
		}
	}
}

// fields returns the columns of a result, and the document if its other fields belong to the result too.
func (p *pipeline) fields(r *row) (fields pairs, whole *document) {
	for i, v := range r.values {
		if v != nil || p.grouped {
			fields = append(fields, p.columns[i], v)
		}
	}
	if p.loadAll {
		whole = r.doc
	}
	return fields, whole
}

// finish returns results that outlive the command.
func (p *pipeline) finish(results []*row) []pairs {
	finished := make([]pairs, len(results))
	for i, r := range results {
		fields, whole := p.fields(r)
		for j := 1; j < len(fields); j += 2 {
			fields[j] = detached(fields[j])
		}
		if whole != nil {
			fields = p.withStored(fields, whole)
		}
		p.tick(sizeOfAll(fields))
		finished[i], results[i] = fields, nil
	}
	return finished
}

// parseStep reads an option, and returns the function that adds its stages, if it has any.
func (p *pipeline) parseStep(option string) func() {
	switch option {
	case "LOAD":
		var selected []selection
		all := p.accept("*")
		if !all {
			selected = p.selections(option)
		}
		return func() {
			if p.grouped {
				fail("ERR LOAD cannot follow GROUPBY")
			}
			p.loadAll = p.loadAll || all
			if all {
				for _, name := range slices.Clone(p.normalized) {
					p.load(selection{name, name})
				}
			}
			for _, s := range selected {
				p.load(s)
			}
		}
	case "APPLY":
		text := p.next(option)
		name := p.alias(text)
		return func() { p.assign(name, compile(p, text, p.parameters)) }
	case "FILTER":
		text := p.next(option)
		return func() {
			condition := compile(p, text, p.parameters)
			p.each(func(r *row) bool { return isTrue(condition(r)) })
			p.countRows()
		}
	case "GROUPBY":
		return p.parseGroup()
	case "SORTBY":
		keys, most := p.list(option), 0
		if p.accept("MAX") {
			most = p.count("MAX")
		}
		if len(keys) == 0 { // Redisson sends it for no order
			return func() { p.limit(0, cmp.Or(most, math.MaxInt)) }
		}
		return func() { p.sort(keys, cmp.Or(most, math.MaxInt/4)) }
	case "LIMIT":
		offset, n := p.page(maxAggregateResults)
		return func() { p.limit(offset, offset+n) }
	}
	p.commonOption(option)
	return nil
}

func limitStages(n int) {
	if n > maxFields {
		fail("ERR a pipeline is limited to %d steps and fields", maxFields)
	}
}

func (p *pipeline) add(stage func(in rows, yield func(*row) bool)) {
	p.sortLimit = nil
	p.stages = append(p.stages, func(in rows) rows { return func(yield func(*row) bool) { stage(in, yield) } })
	limitStages(len(p.stages))
}

// each adds a stage that passes on the rows for which f returns true.
func (p *pipeline) each(f func(*row) bool) {
	p.add(func(in rows, yield func(*row) bool) {
		in(func(r *row) bool {
			p.tick(0)
			return !f(r) || yield(r)
		})
	})
}

func (p *pipeline) countRows() {
	n := new(int)
	p.total = n
	p.each(func(*row) bool {
		*n++
		return true
	})
}

// assign adds a stage that sets a new or an existing column.
func (p *pipeline) assign(name string, compute expression) {
	if !slices.Contains(p.columns, name) {
		p.columns = append(p.columns, name)
	}
	i := slices.Index(p.columns, name)
	p.normalized = slices.DeleteFunc(p.normalized, func(other string) bool { return other == name })
	p.each(func(r *row) bool {
		if v := compute(r); i == len(r.values) {
			r.values = append(r.values, v)
		} else {
			r.values[i] = v
		}
		p.afford(sizeOfAll(r.values))
		return true
	})
}

func (p *pipeline) load(s selection) {
	load := p.computed[s.name]
	if load == nil {
		load = p.rowLoader(s.name)
	}
	p.assign(s.as, func(r *row) value { return load(r.doc) })
}

func (p *pipeline) column(name string) int { return p.property(strings.TrimPrefix(name, "@"), false) }

// property implements host. It loads a field on first use.
func (p *pipeline) property(name string, optional bool) int {
	f := p.ix.field(name)
	known := f != nil || name == "__key" || p.computed[name] != nil
	switch {
	case slices.Contains(p.columns, name):
	case p.grouped || !known && !p.loadAll:
		unknownProperty(name)
	case f != nil && f.sortable && !f.unnormalized && (f.kind == textField || f.kind == tagField) && !p.loadAll:
		p.loadNormalized(name)
	default:
		if !known && !optional {
			p.unverified = append(p.unverified, name)
		}
		p.load(selection{name, name})
	}
	return slices.Index(p.columns, name)
}

// keep implements host.
func (p *pipeline) keep(v value) { p.hold(sizeOf(v)) }

// memory implements host.
func (p *pipeline) memory() *command.Budget { return &p.budget }

// loadNormalized loads a SORTABLE field as RediSearch keeps it. Only LOAD gives the stored value.
func (p *pipeline) loadNormalized(name string) {
	load := p.loader(name, true)
	p.assign(name, func(r *row) value {
		if s, ok := load(r.doc).(string); ok {
			return fold(s)
		}
		return nil
	})
	p.normalized = append(p.normalized, name)
}

// order reads properties, each with an optional direction. It also returns their columns.
func (p *pipeline) order(keys args) (compare func(a, b *row) int, columns []int) {
	var descending []bool
	for len(columns) == 0 || keys.more() {
		columns, descending = append(columns, p.column(keys.next("SORTBY"))), append(descending, keys.descending())
		limitStages(len(columns))
	}
	return func(a, b *row) int {
		for i, column := range columns {
			x, y := firstMatch(a.values[column]), firstMatch(b.values[column])
			if n := sizeOf(x) + sizeOf(y); n > heavyStep {
				p.tick(n)
			}
			if order := directed(compareValues(x, y), x == nil, y == nil, descending[i]); order != 0 {
				return order
			}
		}
		return 0
	}, columns
}

func (p *pipeline) sort(keys args, most int) {
	order, _ := p.order(keys)
	p.add(func(in rows, yield func(*row) bool) {
		top := best[*row]{call: p.call, k: most, size: func(r *row) int { return sizeOfAll(r.values) },
			compare: func(a, b *row) int { return cmp.Or(order(a, b), a.serial-b.serial) }}
		serial := 0
		for r := range in {
			r.serial, serial = serial, serial+1
			top.add(r)
		}
		for i, r := range top.sorted() {
			top.items[i] = nil
			p.release(top.size(r)) // a later stage counts the row again if it keeps it
			if !yield(r) {
				return
			}
		}
	})
	p.sortLimit = &most
}

func (p *pipeline) limit(from, to int) {
	if p.sortLimit != nil {
		*p.sortLimit = min(*p.sortLimit, to)
	}
	counting := p.total != nil // the total needs all rows
	p.add(func(in rows, yield func(*row) bool) {
		n := 0
		for r := range in {
			if n >= to && !counting || n >= from && n < to && !yield(r) {
				return
			}
			n++
		}
	})
}
