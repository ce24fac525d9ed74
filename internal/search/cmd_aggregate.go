package search

// FT.AGGREGATE. Rows stream through the stages; only GROUPBY, SORTBY and the reply hold them.

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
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
}

func (c *call) aggregate() {
	q, text := c.newQuery()
	p := &pipeline{query: q}
	var steps []func() // they need the parsed query and PARAMS, which come last
	for c.more() {
		if c.accept("ADDSCORES") {
			steps = slices.Insert(steps, 0, func() { p.assign("__score", func(r *row) value { return q.score(r.doc) }) })
		} else if step := p.parseStep(c.keyword("")); step != nil {
			steps = append(steps, step)
		}
		limitStages(len(steps))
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
	matches, total := q.run()
	stream := func(yield func(*row) bool) { matches(func(d *document) bool { return yield(&row{doc: d}) }) }
	for _, stage := range p.stages {
		stream = stage(stream)
	}
	var results []*row
	for r := range stream {
		q.hold(valueSize + sizeOfAll(r.values))
		results = append(results, r)
	}
	q.replyResults(*cmp.Or(p.total, &total), len(results), []string{"extra_attributes"}, func(i int, _ string) {
		p.replyRow(results[i])
	})
}

func (p *pipeline) replyRow(r *row) {
	var fields pairs
	for i, v := range r.values {
		if v != nil || p.grouped {
			fields = append(fields, p.columns[i], v)
		}
	}
	if !p.loadAll {
		r.doc = nil
	}
	p.replyFields(fields, r.doc)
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
			for _, s := range selected {
				p.load(s)
			}
		}
	case "APPLY":
		text := p.next(option)
		name := p.alias(text)
		return func() { p.assign(name, p.compile(text)) }
	case "FILTER":
		text := p.next(option)
		return func() {
			condition := p.compile(text)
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
		return func() { p.sort(keys, cmp.Or(most, math.MaxInt/4)) }
	case "LIMIT":
		offset, n := p.count(option), p.count(option)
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
	load := p.loader(s.name, p.dialect < 3 || !strings.HasPrefix(s.name, "$"))
	p.assign(s.as, func(r *row) value { return load(r.doc) })
}

// column returns the position of a property. It loads a field of the schema on first use.
func (p *pipeline) column(name string) int {
	name = strings.TrimPrefix(name, "@")
	if !slices.Contains(p.columns, name) {
		if p.grouped || p.ix.field(name) == nil && name != "__key" && !p.loadAll {
			unknownProperty(name)
		}
		p.load(selection{name, name})
	}
	return slices.Index(p.columns, name)
}

// order reads properties, each with an optional direction.
func (p *pipeline) order(keys args) func(a, b *row) int {
	var columns []int
	var descending []bool
	for len(columns) == 0 || keys.more() {
		columns, descending = append(columns, p.column(keys.next("SORTBY"))), append(descending, keys.descending())
		limitStages(len(columns))
	}
	return func(a, b *row) int {
		for i, column := range columns {
			x, y := a.values[column], b.values[column]
			if order := directed(compareValues(x, y), x == nil, y == nil, descending[i]); order != 0 {
				return order
			}
		}
		return 0
	}
}

func (p *pipeline) sort(keys args, most int) {
	order := p.order(keys)
	p.add(func(in rows, yield func(*row) bool) {
		top := best[*row]{call: p.call, k: most, size: func(r *row) int { return sizeOfAll(r.values) },
			compare: func(a, b *row) int { return cmp.Or(order(a, b), a.serial-b.serial) }}
		serial := 0
		for r := range in {
			r.serial, serial = serial, serial+1
			top.add(r)
		}
		slices.Values(top.sorted())(yield)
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
