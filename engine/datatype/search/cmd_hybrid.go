package search

// FT.HYBRID: the best results of a text query and of a vector query are merged by rank or by score, and then pass through
// the steps of FT.AGGREGATE.

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

type hybrid struct {
	*pipeline
	text string

	field, vector, filter string
	neighbors             int
	radius                float64
	tuning                args // attributes of the vector query, as names and values

	linear   bool
	window   int // results of each query that are merged
	constant float64
	weights  [2]float64 // by side

	scoreNames [3]string // of the sides and of the combination
	scores     map[*document]*fused
}

// The positions in a fused and in scoreNames.
const (
	textSide = iota
	vectorSide
	combined
)

// fused has a document's scores. That of a side is nil if the side has not found the document.
type fused [3]value

func (c *call) hybrid() {
	q, keyword := c.newQuery()
	if !strings.EqualFold(keyword, "SEARCH") {
		fail("ERR SEARCH must follow the index")
	}
	q.dialect = 2
	h := &hybrid{pipeline: &pipeline{query: q}, text: c.next("SEARCH"), filter: "*", neighbors: 10, radius: math.Inf(1),
		window: 20, constant: 60, weights: [2]float64{0.3, 0.7}, scoreNames: [3]string{combined: "__score"}}
	h.parseSearch()
	h.parseVector()
	if c.accept("COMBINE") {
		h.parseCombine()
	}
	h.parseSteps()
	nearest := h.vectorQuery()
	h.parseSide(q, h.text)

	documents := h.fuse(nearest)
	results, total := h.execute(slices.Values(documents), len(documents))
	out := c.x.Reply
	out.Map(4)
	for _, v := range []value{"total_results", total, "results"} {
		c.reply(v)
	}
	out.Array(len(results))
	for i := 0; i < len(results) && !c.full; i++ {
		h.replyFields(h.fields(results[i]))
	}
	for _, v := range []value{"warnings", []value{}, "execution_time", double(max(1, c.clock()-c.began)) / 1e6} {
		c.reply(v)
	}
}

// scoreName reads an optional "YIELD_SCORE_AS name".
func (h *hybrid) scoreName(a *args, side int) bool {
	ok := a.accept("YIELD_SCORE_AS")
	if ok {
		h.scoreNames[side] = a.next("YIELD_SCORE_AS")
	}
	return ok
}

func (h *hybrid) parseSearch() {
	for !h.accept("VSIM") {
		if !h.scoreName(&h.args, textSide) {
			if option := h.keyword("VSIM"); option == "SCORER" {
				h.commonOption(option)
			} else {
				unsupported("option of SEARCH", option)
			}
		}
	}
}

func (h *hybrid) parseVector() {
	h.field, h.vector = strings.TrimPrefix(h.next("VSIM"), "@"), h.next("VSIM")
	switch {
	case h.accept("KNN"):
		h.parseMethod("KNN", "K", func(a *args) { h.neighbors = a.integer("K", 1, math.MaxInt) })
	case h.accept("RANGE"):
		h.neighbors = math.MaxInt
		h.parseMethod("RANGE", "RADIUS", func(a *args) { h.radius = a.float("RADIUS", math.Inf(1)) })
	}
	h.scoreName(&h.args, vectorSide)
	if h.accept("FILTER") {
		h.parseFilter()
		h.scoreName(&h.args, vectorSide)
	}
}

func (h *hybrid) parseMethod(method, required string, read func(*args)) {
	found := false
	for list := h.list(method); list.more(); {
		if list.accept(required) {
			found = true
			read(&list)
		} else if !h.scoreName(&list, vectorSide) {
			name := list.oneOf("option of "+method, "EF_RUNTIME", "EPSILON")
			h.tuning = append(h.tuning, name, list.next(name))
		}
	}
	if !found {
		fail("ERR %s needs %s", method, required)
	}
}

// parseFilter reads "query" or "count query [POLICY policy] [BATCH_SIZE size]".
func (h *hybrid) parseFilter() {
	if !h.more() || strings.Trim(h.args[0], "0123456789") != "" {
		h.filter = h.next("FILTER")
		return
	}
	list := h.list("FILTER")
	for h.filter = list.next("FILTER"); list.more(); {
		if name := list.oneOf("option of FILTER", "POLICY", "BATCH_SIZE"); name == "BATCH_SIZE" {
			h.tuning = append(h.tuning, name, list.next(name))
		} else {
			h.tuning = append(h.tuning, "HYBRID_POLICY", strings.Replace(list.oneOf(name, "ADHOC", "BATCHES"), "ADHOC", "ADHOC_BF", 1))
		}
	}
}

func (h *hybrid) parseCombine() {
	method := h.oneOf("COMBINE", "RRF", "LINEAR")
	h.linear = method == "LINEAR"
	weights := map[string]bool{}
	for list := h.list(method); list.more(); {
		if h.scoreName(&list, combined) {
			continue
		}
		switch option := list.keyword(method); {
		case option == "WINDOW":
			h.window = min(list.integer(option, 1, math.MaxInt), math.MaxInt/8)
		case option == "CONSTANT" && !h.linear:
			h.constant = list.float(option, math.MaxFloat32)
		case option == "ALPHA" && h.linear:
			h.weights[textSide], weights[option] = list.float(option, math.MaxFloat32), true
		case option == "BETA" && h.linear:
			h.weights[vectorSide], weights[option] = list.float(option, math.MaxFloat32), true
		default:
			unsupported("option of "+method, option)
		}
	}
	if len(weights) == 1 {
		fail("ERR LINEAR needs both ALPHA and BETA, or neither")
	}
	h.scoreName(&h.args, combined)
}

// parseSteps builds the pipeline. Wherever they stand, LOAD comes first and LIMIT last.
func (h *hybrid) parseSteps() {
	var loads, steps []func()
	offset, n := 0, 10
	for h.more() {
		switch option := h.keyword(""); option {
		case "NOSORT": // any order will do
		case "LIMIT":
			offset, n = h.count(option), h.count(option)
		case "LOAD":
			loads = append(loads, h.parseStep(option))
		case "APPLY", "FILTER", "GROUPBY", "SORTBY":
			steps = append(steps, h.parseStep(option))
		case "PARAMS", "TIMEOUT":
			h.commonOption(option)
		default:
			unsupported("option", option)
		}
		limitStages(len(loads) + len(steps))
	}
	h.computed = map[string]loader{"__score": func(d *document) value { return h.scores[d][combined] }}
	if loads == nil {
		h.column("__key")
	}
	for side, name := range h.scoreNames {
		if name == "" || name == "__score" && side == combined && loads != nil {
			continue
		}
		if slices.Contains(h.scoreNames[:side], name) || name == "__key" || h.ix.field(name) != nil {
			fail("Property `%.64s` specified more than once", name)
		}
		h.computed[name] = func(d *document) value { return h.scores[d][side] }
		h.column(name)
	}
	for _, step := range append(loads, steps...) {
		step()
	}
	h.limit(offset, offset+n)
}

func (h *hybrid) parseSide(q *query, text string) {
	if q.parse(h.ix.schema, text); len(q.probes) > 0 {
		fail("ERR the SEARCH and the FILTER of FT.HYBRID cannot contain vector queries")
	}
}

func (h *hybrid) vectorQuery() *query {
	f, blob := h.fieldOfKind(h.field, vectorField), h.vector
	if name, ok := strings.CutPrefix(blob, "$"); ok { // a vector itself may begin with that byte
		if blob, ok = h.parameters[name]; !ok && name != "" && span(name, inWord) == len(name) {
			fail("No such parameter `%.64s`", name)
		} else if !ok {
			blob = h.vector
		}
	}
	q := h.subquery()
	h.parseSide(q, h.filter)
	p := &parser{scanner: newScanner("$v", map[string]string{"v": blob}), query: q, schema: h.ix.schema}
	q.knn, q.k = p.vector(f), min(h.neighbors, h.window)
	for list := h.tuning; list.more(); {
		p.attribute(&node{probe: q.knn}, list.next(""), args{list.next("")})
	}
	return q
}

// fuse runs both queries, and returns their documents by combined score.
func (h *hybrid) fuse(nearest *query) (documents []*document) {
	h.scores = map[*document]*fused{}
	note := func(d *document, side, rank int, score float64) {
		f := h.scores[d]
		if f == nil {
			h.hold(4 * valueSize)
			f = &fused{combined: 0.0}
			h.scores[d], documents = f, append(documents, d)
		}
		share := 1 / (h.constant + float64(rank))
		if h.linear {
			share = h.weights[side] * score
		}
		f[side], f[combined] = score, f[combined].(float64)+share
	}
	for i, hit := range h.bestByText() {
		note(hit.document, textSide, i+1, -hit.number)
	}
	matches, _ := nearest.run()
	for i, d := range slices.Collect(matches) {
		if distance, _ := nearest.distance(nearest.knn, d); distance <= h.radius {
			note(d, vectorSide, i+1, similarity(nearest.knn.field.vector.metric, distance))
		}
	}
	slices.SortFunc(documents, func(a, b *document) int {
		h.tick(0)
		return cmp.Or(compareNumbers(-h.scores[a][combined].(float64), -h.scores[b][combined].(float64)), strings.Compare(a.key, b.key))
	})
	return documents
}

// bestByText returns the hits of SEARCH, with their negated scores. A query without words scores 0.
func (h *hybrid) bestByText() []hit {
	matches, _ := h.run()
	top := h.bestHits(h.window, false)
	if h.scored {
		h.newScorer(h.results).rank(h.results, top)
		return top.sorted()
	}
	for d := range matches {
		top.add(hit{document: d, number: -truth(h.scorer == "DOCSCORE") * h.ix.score})
	}
	return top.sorted()
}

// similarity maps a distance to a score that is 1 for equal unit vectors, and falls towards 0.
func similarity(metric string, distance float64) float64 {
	if metric == "L2" {
		return 1 / (1 + distance)
	}
	return 1 - distance/2
}
