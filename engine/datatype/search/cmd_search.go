package search

// FT.SEARCH and FT.EXPLAIN.

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
)

type search struct {
	*query
	noContent, withScores, withSortKeys, reverse bool

	sortBy        string
	offset, limit int
	returned      []selection
	markup        markup
}

func (c *call) parseSearch() *search {
	q, text := c.newQuery()
	s := &search{query: q, limit: 10}
	var filters []*node
	for c.more() {
		switch option := c.keyword(""); option {
		case "NOCONTENT":
			s.noContent = true
		case "WITHSCORES":
			s.withScores = true
		case "WITHSORTKEYS":
			s.withSortKeys = true
		case "RETURN":
			s.returned = c.selections(option)
			s.noContent = s.noContent || s.returned == nil
		case "SORTBY":
			s.sortBy, s.reverse = strings.TrimPrefix(c.next(option), "@"), c.descending()
		case "LIMIT":
			s.offset, s.limit = c.page(maxSearchResults)
		case "HIGHLIGHT", "SUMMARIZE":
			s.markup.parse(c, option)
		case "INKEYS":
			q.inKeys = c.list(option)
		case "INFIELDS":
			q.inFields = setOf(c.list(option), func(name string) string { return c.fieldOfKind(name, textField).name })
		case "FILTER":
			filters = append(filters, numericLeaf(c.fieldOfKind(c.next(option), numericField), &c.args))
		case "GEOFILTER":
			filters = append(filters, geoLeaf(c.fieldOfKind(c.next(option), geoField), &c.args))
		default:
			q.commonOption(option)
		}
	}
	s.limit = min(s.limit, c.resultLimit(maxSearchResults)-s.offset)
	q.parse(c.ix.schema, text)
	if filters != nil {
		q.root = newNode(opAnd, append(filters, q.root)...)
	}
	if s.sortBy == "" && q.knn != nil {
		s.sortBy = q.knn.name
	}
	s.checkMarkup()
	return s
}

func (c *call) fieldOfKind(name, kind string) *field {
	f := c.ix.field(name)
	if f == nil || f.kind != kind {
		fail("ERR the index has no %s field %.64q", kind, name)
	}
	return f
}

func unknownProperty(name string) { fail("Property `%.64s` not loaded nor in schema", name) }

// ranker returns the function that gives a document its sort key, unless that is the score of a text query.
func (s *search) ranker() func(*document) hit {
	f, p := s.ix.field(s.sortBy), s.probeNamed(s.sortBy)
	switch {
	case s.sortBy == "":
		return func(d *document) hit { return hit{document: d, number: -s.ix.score} }
	case f == nil && p == nil:
		unknownProperty(s.sortBy)
	}
	load, order := s.loader(s.sortBy, true), s.ix.orders[f]
	return func(d *document) hit {
		if text, ok := s.ix.orderText(d, order); ok && p == nil {
			return hit{document: d, text: text}
		}
		v := load(d)
		h := hit{document: d, missing: v == nil}
		h.number, _ = v.(float64)
		h.text, _ = v.(string)
		if f != nil {
			h.text = f.sortText(h.text)
		}
		return h
	}
}

// content returns the function that loads the named fields of a result.
func (s *search) content() func(*document) pairs {
	selected := s.returned
	if selected == nil {
		for _, p := range s.probes {
			if p.name != "" {
				selected = append(selected, selection{p.name, p.name})
			}
		}
		if s.sortBy != "" {
			selected = append(selected, selection{s.sortBy, s.sortBy})
		}
	}
	loaders := make([]loader, len(selected))
	for i, field := range selected {
		loaders[i] = s.loader(field.name, false)
	}
	return func(d *document) (fields pairs) {
		for i, load := range loaders {
			if v := load(d); v != nil && !fields.has(selected[i].as) {
				s.hold(sizeOf(selected[i].as) + sizeOf(v))
				fields = append(fields, selected[i].as, v)
			}
		}
		return fields
	}
}

func (s *search) sortKey(h hit) value {
	switch f := s.ix.field(s.sortBy); {
	case s.sortBy == "" || h.missing:
		return nil
	case f == nil || f.kind == numericField:
		return "#" + strconv.FormatFloat(h.number, 'g', 17, 64)
	}
	return "$" + h.text
}

func (c *call) search() {
	s := c.parseSearch()
	rank, content := s.ranker(), s.content()
	_, total := s.run()
	top, set := s.bestHits(s.offset+s.limit, s.reverse), s.results
	switch {
	case s.limit == 0:
	case s.sortBy == "" && s.scored:
		s.newScorer(set).rank(set, top)
	default:
		if s.probeNamed(s.sortBy) == nil {
			set = s.firstBy(set, s.ix.field(s.sortBy), top.k, s.reverse)
		}
		for d := range s.documents(set) {
			top.add(rank(d))
		}
	}
	hits := top.sorted()
	s.replyHits(total, hits[min(s.offset, len(hits)):], content)
}

// replyHits first does what can fail.
func (s *search) replyHits(total int, hits []hit, content func(*document) pairs) {
	var scores []float64
	var loaded []pairs
	names := append(make([]string, 0, 4), "id")
	if s.withScores {
		names = append(names, "score")
		page := roaring.New()
		for _, h := range hits {
			page.Add(h.id)
		}
		score := s.scoresOf(page)
		for _, h := range hits {
			scores = append(scores, score(h.document))
		}
	}
	if s.withSortKeys {
		names = append(names, "sortkey")
	}
	if !s.noContent {
		names, loaded = append(names, "extra_attributes"), make([]pairs, len(hits))
		for i, h := range hits {
			s.budget.Allow(rowAllowance)
			loaded[i] = content(h.document)
			if s.markup.wanted() {
				loaded[i] = s.marked(loaded[i], h.document)
			}
		}
	}
	s.replyResults(total, len(hits), names, func(i int, name string) {
		switch {
		case name == "id":
			s.x.Reply.BulkString(hits[i].key)
		case name == "score":
			s.x.Reply.Double(scores[i])
		case name == "sortkey":
			s.reply(s.sortKey(hits[i]))
		case s.returned == nil && !s.markup.wanted():
			s.replyFields(loaded[i], hits[i].document)
		default:
			s.replyFields(loaded[i], nil)
		}
	})
}

func (c *call) explain() {
	s := c.parseSearch()
	var b strings.Builder
	c.explainNode(&b, s.root, "")
	if s.knn != nil {
		fmt.Fprintf(&b, "KNN %d @%s (%s)\n", s.k, s.knn.field.name,
			vectorSearch(c.cat.wantsGraphs(c.ix) && s.knn.field.declaresGraph() && s.knn.policy != "ADHOC_BF"))
	}
	c.reply(b.String())
}

func (c *call) explainNode(b *strings.Builder, n *node, indent string) {
	b.WriteString(indent + string(n.op))
	if n.children == nil {
		for _, f := range n.fields {
			c.hold(len(f.name))
			b.WriteString(" @" + f.name)
		}
		fmt.Fprintf(b, " {%s}\n", n.source)
		return
	}
	if n.op == opAnd && (n.slop >= 0 || n.inOrder) {
		fmt.Fprintf(b, " slop=%d inorder=%t", n.slop, n.inOrder)
	}
	b.WriteString(" {\n")
	for _, child := range n.children {
		c.explainNode(b, child, indent+"  ")
	}
	b.WriteString(indent + "}\n")
}
