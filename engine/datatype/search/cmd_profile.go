package search

// FT.PROFILE. The reply has the outline of Redis 8's, but describes this engine, which evaluates each clause as a set.

import "github.com/RoaringBitmap/roaring/v2"

type profile struct {
	limited bool
	query   *query
	clauses map[*node]clauseCost
	// The ends of the phases, by call.clock.
	parsed, processed int64
	results           int
}

type clauseCost struct {
	time               int64 // ns, with its children
	candidates, passed int
}

func milliseconds(ns int64) double { return double(ns) / 1e6 }

func (c *call) profileQuery() {
	index, kind, began := c.next("the index"), c.oneOf("query type", "SEARCH", "AGGREGATE"), c.began
	p := &profile{limited: c.accept("LIMITED"), clauses: map[*node]clauseCost{}}
	if !c.accept("QUERY") {
		fail("ERR QUERY must precede the query")
	}
	c.args, c.profile = append(args{index}, c.args...), p
	if kind == "SEARCH" {
		c.search()
	} else {
		c.aggregate()
	}
	if c.x.Reply.Proto() == 3 {
		c.reply("Profile")
	}
	phase := func(name string, ns int64, n int) value {
		return pairs{"Type", name, "Time", milliseconds(ns), "Results processed", n}
	}
	now, indexed, root := c.clock(), c.began, p.clauses[p.query.root] // query.begin has moved c.began
	shard := pairs{"Total profile time", milliseconds(now - began), "Parsing time", milliseconds(p.parsed - began),
		"Indexing time", milliseconds(indexed - p.parsed), "Iterators profile", p.describe(p.query.root),
		"Result processors profile", []value{phase("Index", root.time, root.passed),
			phase("Pipeline", p.processed-indexed-root.time, p.results), phase("Reply", now-p.processed, p.results)}}
	c.reply(pairs{"Shards", []value{shard}, "Coordinator", pairs{}})
}

// beginReply precedes the reply of the query, which can no longer fail.
func (p *profile) beginReply(c *call, results int) {
	p.processed, p.results = c.clock(), results
	if c.x.Reply.Proto() == 3 {
		c.x.Reply.Map(2)
		c.reply("Results")
	} else {
		c.x.Reply.Array(2)
	}
}

// match is query.matchClause with a measurement.
func (p *profile) match(q *query, n *node, within *roaring.Bitmap) *roaring.Bitmap {
	began := q.clock()
	set := q.matchClause(n, within)
	p.clauses[n] = clauseCost{q.clock() - began, int(within.GetCardinality()), int(set.GetCardinality())}
	return set
}

func (p *profile) describe(n *node) pairs {
	cost := p.clauses[n]
	fields := pairs{"Type", string(n.op), "Time", milliseconds(cost.time), "Candidates", cost.candidates, "Matches", cost.passed}
	switch {
	case n.children == nil:
		return append(fields, "Term", n.source)
	case p.limited && n.op == opOr:
		return fields
	}
	var children []value
	for _, child := range n.children {
		children = append(children, p.describe(child))
	}
	return append(fields, "Child iterators", children)
}
