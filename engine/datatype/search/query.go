package search

// What FT.SEARCH and FT.AGGREGATE share: options, running the query, and loading fields.

import (
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine/datatype/jsondoc"
)

type query struct {
	*call
	dialect, slop, minPrefix       int
	verbatim, noStopwords, inOrder bool
	noStems                        bool
	parameters                     map[string]string
	inFields                       map[string]bool
	inKeys                         []string
	stem                           stemmer
	scorer                         string
	timeLimit                      time.Duration

	root   *node
	probes []*probe
	knn    *probe
	k      int
	scored bool

	results *roaring.Bitmap         // of run
	scores  func(*document) float64 // of the results

	buffer []byte
}

// newQuery reads "index query", and returns the query's text: parsing it needs the options.
func (c *call) newQuery() (*query, string) {
	c.open()
	q := &query{call: c, slop: -1, stem: c.ix.stem, scorer: "BM25STD", dialect: c.cat.setting("DEFAULT_DIALECT"),
		minPrefix: c.cat.setting("MINPREFIX"), timeLimit: time.Duration(c.cat.setting("TIMEOUT")) * time.Millisecond}
	return q, c.next("the query")
}

// subquery returns another query of the same command, with q's options and parameters.
func (q *query) subquery() *query {
	sub := &query{call: q.call, dialect: q.dialect, slop: q.slop, minPrefix: q.minPrefix, verbatim: q.verbatim,
		noStopwords: q.noStopwords, inOrder: q.inOrder, parameters: q.parameters, stem: q.stem, scorer: q.scorer, timeLimit: q.timeLimit}
	sub.record.finder.KS = q.x.KS
	return sub
}

func (q *query) searches(f *field) bool {
	return len(q.inFields) == 0 || q.inFields[f.name]
}

func (q *query) commonOption(option string) {
	switch option {
	case "DIALECT":
		q.dialect = q.integer(option, 1, 4)
	case "VERBATIM":
		q.verbatim = true
	case "EXPANDER":
		q.noStems = q.oneOf(option, "DEFAULT", "SYNONYM") == "SYNONYM"
	case "NOSTOPWORDS":
		q.noStopwords = true
	case "SLOP":
		q.slop = q.integer(option, -1, math.MaxInt32)
	case "INORDER":
		q.inOrder = true
	case "LANGUAGE":
		q.stem = stemmerOf(fold(q.next(option)))
	case "SCORER":
		q.scorer = q.oneOf(option, "BM25STD", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE")
	case "TIMEOUT":
		q.timeLimit = time.Duration(q.integer(option, 0, math.MaxInt32)) * time.Millisecond
	case "WITHCOUNT", "WITHOUTCOUNT": // the count is always exact
	case "PARAMS":
		if q.parameters == nil {
			q.parameters = map[string]string{}
		}
		for list := q.list(option); list.more(); {
			name := list.next(option)
			if _, ok := q.parameters[name]; ok {
				fail("ERR duplicate parameter %.64q", name)
			}
			q.parameters[name] = list.next(option)
		}
	default:
		unsupported("option", option)
	}
}

// begin acquires the index, unless another query of the command has. The timeout counts from then on.
func (q *query) begin() {
	if q.state.all == nil {
		q.buildLimit = q.timeLimit
		if q.profile != nil {
			q.profile.query, q.profile.parsed = q, q.clock()
		}
		q.acquireToRead()
		q.ix.uses[q.dialect]++
		q.began, q.timeout = q.clock(), q.timeLimit
	}
}

// matches returns the documents that match the query apart from its KNN clause.
func (q *query) matches() *roaring.Bitmap {
	q.begin()
	q.scored = q.scorer != "DOCSCORE" && q.root.hasText(true)
	set := q.state.all
	if q.inKeys != nil {
		set = roaring.New()
		for _, key := range q.inKeys {
			if d := q.ix.docs.find(key); d != nil && q.state.all.Contains(d.id) {
				set.Add(d.id)
			}
		}
	}
	return q.match(q.root, set)
}

// run sets q.results, and returns them and their number. Those of a KNN query come nearest first.
func (q *query) run() (iter.Seq[*document], int) {
	q.results = q.matches()
	if q.knn == nil {
		return q.documents(q.results), int(q.results.GetCardinality())
	}
	hits := q.nearest(q.results)
	docs := make([]*document, len(hits))
	q.results = roaring.New()
	for i, h := range hits {
		docs[i] = h.document
		q.results.Add(h.id)
	}
	return slices.Values(docs), len(docs)
}

func (q *query) probeNamed(name string) *probe {
	for _, p := range q.probes {
		if p.name == name && name != "" {
			return p
		}
	}
	return nil
}

func (q *query) read(d *document) *record {
	if q.record.document != d {
		if !q.record.open(q.ix, d.key) {
			panic("search: an indexed key does not exist")
		}
		q.record.document = d
		q.countInput(d)
	}
	return &q.record
}

// A loader returns one value of a document, or nil.
type loader func(*document) value

// loader resolves the name of a distance, a schema field, a hash field or a JSON path. With typed, it returns single
// values for computing with. Otherwise it returns stored text, which from dialect 3 on is an array of all JSON matches.
func (q *query) loader(name string, typed bool) loader {
	var from source
	f, p := q.ix.field(name), q.probeNamed(name)
	switch {
	case p != nil:
		return func(d *document) value {
			if distance, ok := q.distance(p, d); ok {
				return distance
			}
			return nil
		}
	case f != nil && typed && f.hasNumbers():
		return func(d *document) value {
			if cell := d.cell(f); len(cell) > 0 {
				return termNumber(q.ix.text(cell[0]))
			}
			return nil
		}
	case f != nil:
		from = f.source
	case name == "__key":
		return func(d *document) value { return d.key }
	case q.ix.json && !strings.HasPrefix(name, "$"):
		return func(*document) value { return nil }
	default:
		from = q.ix.newSource(name, jsondoc.Compile)
	}
	numeric := typed && f != nil && f.kind == numericField
	return func(d *document) (v value) {
		if r := q.read(d); from.path != nil {
			v = q.fromJSON(r.find(from.path), typed)
		} else if s, ok := r.hashField(from.identifier); ok {
			v = s
		}
		q.tick(4*lightStep + sizeOf(v))
		if numeric {
			if x, ok := toNumber(v); ok {
				return x
			}
		}
		return v
	}
}

// rowLoader is loader for a pipeline, which both computes with a value and returns it.
func (q *query) rowLoader(name string) loader {
	f := q.ix.field(name)
	if q.dialect < 3 && f != nil && f.hasNumbers() && !f.sortable && q.probeNamed(name) == nil {
		return q.numericLoader(f)
	}
	if !q.ix.json || q.dialect < 3 || q.probeNamed(name) != nil || f == nil && !strings.HasPrefix(name, "$") {
		return q.loader(name, true)
	}
	var path *jsondoc.Path
	if f != nil {
		path = f.path
	} else {
		path = q.ix.newSource(name, jsondoc.Compile).path
	}
	return func(d *document) value {
		found := q.read(d).find(path)
		if len(found) == 0 {
			return nil
		}
		m := allMatches{text: q.fromJSON(found, false).(string)}
		if found[0].Kind() != jsondoc.Array {
			m.first = jsonValue(found[0], true)
			return m
		}
		for _, element := range found[0].Children() {
			m.first = jsonValue(element, true)
			break
		}
		return m
	}
}

// numericLoader is rowLoader for a NUMERIC field before dialect 3. If the first match of its path is an array, replies have all of it.
func (q *query) numericLoader(f *field) loader {
	first := q.loader(f.name, true)
	return func(d *document) value {
		if !f.sawArray {
			return first(d)
		}
		found := q.read(d).find(f.path)
		if len(found) == 0 || found[0].Kind() != jsondoc.Array {
			return first(d)
		}
		text := string(found[0].AppendJSON(nil))
		q.tick(4*lightStep + len(text))
		return allMatches{first(d), text}
	}
}

// hasNumbers reports whether documents have the field's numbers in their cells.
func (f *field) hasNumbers() bool { return f.kind == numericField && (!f.noIndex || f.sortable) }

func (q *query) fromJSON(found []jsondoc.Value, typed bool) value {
	if len(found) == 0 {
		return nil
	}
	if q.dialect >= 3 && !typed {
		var b []byte
		for _, v := range found {
			before := len(b)
			b = v.AppendJSON(append(b, ','))
			q.hold(len(b) - before)
		}
		q.release(len(b))
		return "[" + string(b[1:]) + "]"
	}
	return jsonValue(found[0], typed)
}

func jsonValue(v jsondoc.Value, typed bool) value {
	switch {
	case v.Kind() == jsondoc.Null:
		return nil
	case v.Kind() == jsondoc.Bool:
		return truth(v.Bool())
	case v.Kind() == jsondoc.String:
		return string(v.Bytes())
	case typed && v.IsNumber() && math.Abs(v.Float()) < 1<<53:
		return v.Float()
	default:
		return string(v.AppendJSON(nil))
	}
}

// replyFields replies loaded fields. Unless whole is nil, its other hash fields or its JSON text follow.
func (q *query) replyFields(loaded pairs, whole *document) {
	if whole == nil {
		q.reply(loaded)
		return
	}
	out := q.x.Reply
	mark, n := out.DeferMap(), len(loaded)/2
	for _, v := range loaded {
		q.reply(v)
	}
	q.eachStored(whole, loaded, func(name, v []byte) bool {
		q.x.KS.YieldPoint(len(v))
		q.full = q.full || out.Full(len(v))
		if !q.full {
			out.Bulk(name)
			out.Bulk(v)
			n++
		}
		return !q.full
	})
	out.EndMap(mark, n)
}

// withStored returns the fields that replyFields would reply.
func (q *query) withStored(loaded pairs, whole *document) pairs {
	all := loaded
	q.eachStored(whole, loaded, func(name, v []byte) bool {
		q.hold(2*valueSize + len(name) + len(v))
		all = append(all, string(name), string(v))
		return true
	})
	return all
}

// eachStored visits a document's hash fields or its JSON text, except for the names that are loaded already.
func (q *query) eachStored(d *document, loaded pairs, visit func(name, v []byte) bool) {
	r := q.read(d)
	add := func(name, v []byte) bool { return r.expired(name) || loaded.has(string(name)) || visit(name, v) }
	if q.ix.json {
		q.buffer = append(jsondoc.Root(&r.Module).AppendJSON(append(q.buffer[:0], "$["...)), ']')
		if q.dialect >= 3 {
			add(q.buffer[:1], q.buffer[1:])
		} else {
			add(q.buffer[:1], q.buffer[2:len(q.buffer)-1])
		}
	}
	r.Hash.Each(add)
}

// A selection is an entry of RETURN or LOAD.
type selection struct{ name, as string }

func (a *args) selections(option string) (all []selection) {
	for list := a.list(option); list.more(); {
		name := strings.TrimPrefix(list.next(option), "@")
		all = append(all, selection{name, list.alias(name)})
	}
	if len(all) > maxFields {
		fail("ERR %s is limited to %d fields", option, maxFields)
	}
	return all
}

// replyResults replies n results, each with the named parts. part replies one, and must raise no error.
func (c *call) replyResults(total, n int, names []string, part func(i int, name string)) {
	if c.profile != nil {
		c.profile.beginReply(c, n)
	}
	out, resp3 := c.x.Reply, c.x.Reply.Proto() == 3
	if resp3 {
		out.Map(5)
		for _, v := range []value{"attributes", []value{}, "format", "STRING", "total_results", total, "warning", []value{}} {
			c.reply(v)
		}
		out.BulkString("results")
		out.Array(n)
	} else {
		out.Array(1 + n*len(names))
		out.Int(int64(total))
	}
	for i := 0; i < n && !c.full && !out.Full(0); i++ {
		c.x.KS.YieldPoint(0)
		if resp3 {
			out.Map(len(names) + 1)
		}
		for _, name := range names {
			if resp3 {
				out.BulkString(name)
			}
			part(i, name)
		}
		if resp3 {
			out.BulkString("values")
			out.Array(0)
		}
	}
}
