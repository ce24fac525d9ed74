package search

// HIGHLIGHT and SUMMARIZE of FT.SEARCH. The index has no byte offsets, so the returned values are tokenized again.

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/datatype/jsondoc"
)

const (
	fragmentGap = 8 // words; matches that are no further apart belong to one fragment
	wordSize    = 6 // bytes that LEN allows for a word
)

// markup has the options by field. The nil field stands for all that have none of their own.
type markup struct {
	highlights map[*field]*highlight
	summaries  map[*field]*summary
}

type highlight struct{ open, close string }

type summary struct {
	fragments, words int
	separator        string
}

func (m *markup) wanted() bool { return m.highlights != nil }

func (m *markup) parse(c *call, option string) {
	if c.ix.noHighlight {
		fail("ERR %s is not possible, because the index was created with NOHL", option)
	}
	if !m.wanted() {
		m.highlights, m.summaries = map[*field]*highlight{}, map[*field]*summary{}
	}
	var fields []*field
	if c.accept("FIELDS") {
		for _, name := range c.list("FIELDS") {
			f := c.ix.fieldOrSource(strings.TrimPrefix(name, "@"))
			if f == nil {
				unknownProperty(name)
			}
			fields = append(fields, f)
		}
	}
	if fields == nil {
		fields = []*field{nil}
	}
	h, s := &highlight{"<b>", "</b>"}, &summary{3, 20, "... "}
	for summarizes := option == "SUMMARIZE"; ; {
		switch {
		case !summarizes && c.accept("TAGS"):
			h.open, h.close = c.next("TAGS"), c.next("TAGS")
		case summarizes && c.accept("FRAGS"):
			s.fragments = c.integer("FRAGS", 1, math.MaxInt32/wordSize)
		case summarizes && c.accept("LEN"):
			s.words = c.integer("LEN", 0, math.MaxInt32)
		case summarizes && c.accept("SEPARATOR"):
			s.separator = c.next("SEPARATOR")
		default:
			for _, f := range fields {
				if summarizes {
					m.summaries[f] = s
				} else {
					m.highlights[f] = h
				}
			}
			return
		}
	}
}

// checkMarkup refuses to put tags into JSON text.
func (s *search) checkMarkup() {
	if s.markup.wanted() && s.ix.json && !s.noContent && (s.returned == nil || s.dialect >= 3) {
		fail("ERR on JSON documents, HIGHLIGHT and SUMMARIZE need RETURN and DIALECT 1 or 2")
	}
}

// marked returns all fields of a result, with those of type TEXT highlighted and summarized.
func (s *search) marked(loaded pairs, d *document) pairs {
	if s.returned == nil {
		loaded = s.withStored(loaded, d)
	}
	for i := 0; i < len(loaded); i += 2 {
		name := loaded[i].(string)
		if at := slices.IndexFunc(s.returned, func(r selection) bool { return r.as == name }); at >= 0 {
			name = s.returned[at].name
		}
		f := s.ix.fieldOrSource(name)
		text, isText := loaded[i+1].(string)
		h, summary := cmp.Or(s.markup.highlights[f], s.markup.highlights[nil]), cmp.Or(s.markup.summaries[f], s.markup.summaries[nil])
		if f == nil || f.kind != textField || !isText || h == nil && summary == nil {
			continue
		}
		if f.path != nil && s.read(d).find(f.path)[0].Kind() != jsondoc.String {
			fail("ERR HIGHLIGHT and SUMMARIZE need a single string, but %.64q of %.64q is an array", name, d.key)
		}
		before := s.budget.Held()
		marked := s.mark(text, s.occurrences(f, text), h, summary)
		s.release(s.budget.Held() - before)
		s.replace(text, marked)
		loaded[i+1] = marked
	}
	return loaded
}

// An occurrence is a word of a text that the query has searched for.
type occurrence struct {
	from, to int // bytes
	position int // among the words, without stop words
	term     uint32
}

func (s *search) occurrences(f *field, text string) (found []occurrence) {
	s.expandWords(s.root)
	position := 0
	for at, word := range tokens(text) {
		s.tick(len(word))
		if s.ix.stopwords[word] {
			continue
		}
		position++
		if t := s.ix.terms[f.number].get(word); t != nil && s.root.hasTerm(t.id) {
			s.hold(valueSize)
			found = append(found, occurrence{at, at + wordLength(text[at:]), position, t.id})
		}
	}
	return found
}

func (q *query) expandWords(n *node) {
	if n.op == opText {
		q.expand(n)
	}
	for _, child := range n.children {
		q.expandWords(child)
	}
}

// mark applies a highlight, a summary or both.
func (s *search) mark(text string, found []occurrence, h *highlight, summary *summary) string {
	switch {
	case summary == nil:
		return s.tagged(text, 0, len(text), found, h)
	case found == nil && h != nil: // as in RediSearch
		return text
	case found == nil:
		return s.beginning(text, (summary.fragments*summary.words+1)*wordSize)
	}
	var b strings.Builder
	var parts []string
	size, fragments := 0, s.bestFragments(found, summary.fragments)
	for i, fragment := range fragments {
		least, most := 0, len(text)
		if i > 0 {
			least = fragments[i-1][len(fragments[i-1])-1].to
		}
		if i+1 < len(fragments) {
			most = fragments[i+1][0].from + 1
		}
		from, to := surround(text, fragment, summary.words, least, most)
		s.hold(len(summary.separator))
		parts = append(parts, s.tagged(text, from, to, fragment, cmp.Or(h, &highlight{})))
		size += len(parts[i]) + len(summary.separator)
	}
	b.Grow(size)
	for _, part := range parts {
		s.squeeze(&b, part)
		write(s, &b, summary.separator)
	}
	return b.String()
}

// tagged returns text[from:to] with tags around the occurrences, which lie within it.
func (s *search) tagged(text string, from, to int, found []occurrence, h *highlight) string {
	size := to - from + len(found)*(len(h.open)+len(h.close))
	s.hold(size)
	var b strings.Builder
	b.Grow(size)
	for _, o := range found {
		for _, part := range [...]string{text[from:o.from], h.open, text[o.from:o.to], h.close} {
			write(s, &b, part)
		}
		from = o.to
	}
	write(s, &b, text[from:to])
	return b.String()
}

// bestFragments groups occurrences that are close, and returns the n groups with the most different words, in the text's order.
func (s *search) bestFragments(found []occurrence, n int) (fragments [][]occurrence) {
	variety := map[*occurrence]int{}
	for len(found) > 0 {
		end, terms := 0, map[uint32]bool{}
		for ; end < len(found) && (end == 0 || found[end].position-found[end-1].position <= fragmentGap); end++ {
			terms[found[end].term] = true
		}
		s.hold(2 * valueSize)
		fragments, variety[&found[0]], found = append(fragments, found[:end]), len(terms), found[end:]
	}
	slices.SortStableFunc(fragments, func(a, b []occurrence) int {
		s.tick(0)
		return variety[&b[0]] - variety[&a[0]]
	})
	fragments = fragments[:min(n, len(fragments))]
	slices.SortFunc(fragments, func(a, b []occurrence) int { return a[0].from - b[0].from })
	return fragments
}

// surround returns the bounds of a fragment with about that many other words, within text[least:most]. As in RediSearch,
// a word that touches the edge of the context is left out, even if it is complete.
func surround(text string, fragment []occurrence, words, least, most int) (from, to int) {
	first, last := fragment[0], fragment[len(fragment)-1]
	words -= last.position - first.position + 1 - len(fragment)
	if words <= 0 {
		return first.from, last.to
	}
	context := words / 2 * wordSize
	from, to = max(least, first.from-context), min(most, last.to+context+1)
	for _, skipsWord := range []bool{true, false} {
		for from < first.from && inWordAt(text, from) == skipsWord {
			from++
		}
		for to > last.to+1 && inWordAt(text, to-1) == skipsWord {
			to--
		}
	}
	_, end := typographicAround(text, to-1)
	return from, max(to, end)
}

// beginning returns at most n bytes of a text, and cuts no word.
func (s *search) beginning(text string, n int) string {
	if len(text) > n {
		n, _ = typographicAround(text, n)
		for n > 0 && inWordAt(text, n-1) {
			n--
		}
		text = text[:n]
	}
	var b strings.Builder
	s.squeeze(&b, text)
	return strings.TrimRight(b.String(), " ")
}

// squeeze appends a text with each run of white space replaced by one space.
func (s *search) squeeze(b *strings.Builder, text string) {
	inSpace := false
	eachChunk(s, text, func(chunk string) {
		for i := range len(chunk) {
			c := chunk[i]
			isSpace := c == ' ' || '\t' <= c && c <= '\r'
			if !isSpace {
				b.WriteByte(c)
			} else if !inSpace {
				b.WriteByte(' ')
			}
			inSpace = isSpace
		}
	})
}
