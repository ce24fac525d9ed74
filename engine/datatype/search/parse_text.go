package search

// The query parser: terms, patterns and phrases. A term ends at ASCII punctuation or a space. Typographic punctuation splits it into
// words, as in a document, but these remain one operand.

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/engine/glob"
)

// A pattern is a word, prefix*, *suffix, *infix*, w'wildcard' or %fuzzy%.
type pattern struct {
	text                     string // normalized; only a wildcard has escapes
	prefix, suffix, wildcard bool
	edits                    int
}

// termLength returns the length of the term with which s begins.
func termLength(s string) int {
	i := 0
	for i < len(s) && inWord(s[i]) {
		if s[i] == '\\' {
			i++
		} else if r, _ := utf8.DecodeRuneInString(s[i:]); unicode.IsSpace(r) {
			break
		}
		i++
	}
	return min(i, len(s))
}

func (p *parser) termOrParam() string {
	if p.peek() == '$' {
		return p.param()
	}
	text := p.rest()[:termLength(p.rest())]
	if text == "" {
		p.syntaxError()
	}
	p.at += len(text)
	return unescape(text)
}

func (p *parser) wordOrParam() string {
	if p.peek() == '$' {
		return p.param()
	}
	return p.word()
}

// plainWordFollows reports whether a term or a parameter without an asterisk follows.
func (p *parser) plainWordFollows() bool {
	p.next()
	rest := strings.TrimPrefix(p.rest(), "$")
	n := termLength(rest)
	return n > 0 && !strings.HasPrefix(rest[n:], "*")
}

// quotedAffix reports whether "prefix"*, *"suffix" or *"infix"* follows.
func (p *parser) quotedAffix() bool {
	s := p.scanner
	suffix := s.adjacent("*")
	end := s.afterQuoted()
	return p.dialect > 1 && end >= 0 && (suffix || strings.HasPrefix(s.text[end:], "*"))
}

// pattern reads any pattern but a fuzzy one.
func (p *parser) pattern(normalize func(string) string, read func() string) pattern {
	if p.dialect > 1 && p.accept("w'") {
		p.at--
		at, text := p.at, p.quoted()
		if value, ok := p.params[strings.TrimPrefix(text, "$")]; ok && strings.HasPrefix(text, "$") {
			text = value
		}
		p.limitPattern(at, text)
		return pattern{text: normalize(text), wildcard: true}
	}
	at, suffix := p.mark(), p.accept("*")
	word := normalize(read())
	p.call.hold(len(word))
	prefix := p.adjacent("*")
	if (prefix || suffix) && len(word) < p.minPrefix {
		p.failAt(at, "ERR the pattern is shorter than MINPREFIX")
	}
	return pattern{text: word, prefix: prefix, suffix: suffix}
}

func (p *parser) limitPattern(at int, text string) {
	if len(text) > maxWord {
		fail("ERR the pattern at offset %d exceeds %d bytes", at, maxWord)
	}
}

// add makes a leaf match a pattern too.
func (n *node) add(t pattern) {
	var r termRange
	switch word, edits := t.text, t.edits; {
	case t.wildcard:
		escaped := []byte(strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, `[`, `\[`).Replace(word))
		r.accept = func(s string) bool { return glob.Match(escaped, []byte(s)) }
	case edits > 0:
		r.accept = func(s string) bool { return withinEdits(word, s, edits) }
	case t.prefix && t.suffix:
		r.accept = func(s string) bool { return strings.Contains(s, word) }
	case t.suffix:
		r.accept = func(s string) bool { return strings.HasSuffix(s, word) }
	case t.prefix:
		r.from, r.to = word, afterPrefix(word)
	default:
		n.words = append(n.words, word)
		return
	}
	n.ranges = append(n.ranges, r)
}

// afterPrefix returns the first string after all that begin with s, or "" if there is none.
func afterPrefix(s string) string {
	for i := len(s) - 1; i >= 0; i-- {
		if s[i] < 0xff {
			return s[:i] + string([]byte{s[i] + 1})
		}
	}
	return ""
}

func (p *parser) term(read func() string) *node {
	from := p.mark()
	t := p.pattern(fold, read)
	return p.textClause(p.text[from:p.at], t)
}

func (p *parser) fuzzy() *node {
	from, edits := p.at, 0
	for edits < 3 && p.adjacent("%") {
		edits++
	}
	word := fold(p.wordOrParam())
	p.limitPattern(from, word)
	p.expect(strings.Repeat("%", edits))
	return p.textClause(p.text[from:p.at], pattern{text: word, edits: edits})
}

func (p *parser) textNode(source string, words ...string) *node {
	p.enter()
	p.leave()
	n := newNode(opText)
	n.fields, n.source, n.words = p.scope, source, words
	return n
}

func (p *parser) isStopword(word string) bool { return !p.noStopwords && p.schema.stopwords[word] }

// textClause returns the node that searches the current fields for a pattern and its synonyms.
func (p *parser) textClause(source string, t pattern) *node {
	n := p.textNode(source)
	n.add(t)
	n.stemmed = !p.verbatim && !p.noStems
	if n.words != nil && p.isStopword(t.text) {
		return nil
	}
	if n.words != nil && !p.verbatim {
		n.synonyms = p.synonymsOf(t.text)
	}
	alternatives := []*node{n}
	if hasTypographic(t.text) {
		n.words = n.words[:0]
		if n.synonyms == nil && t.edits == 0 { // no word of a document can match the whole
			alternatives = nil
		}
		alternatives = append(alternatives, p.splitClause(t))
	}
	for _, synonym := range n.synonyms {
		if synonym != t.text && hasTypographic(synonym) {
			alternatives = append(alternatives, p.splitSynonym(synonym))
		}
	}
	return p.combine(opOr, alternatives)
}

// splitClause returns the intersection of a pattern's words. An asterisk applies to the word that it touches.
func (p *parser) splitClause(t pattern) *node {
	var list []*node
	for rest, first := t.text, true; rest != ""; first = false {
		end, part := strings.IndexFunc(rest, isTypographic), t
		part.prefix, part.suffix = t.prefix && end < 0, t.suffix && first
		if end < 0 {
			end = len(rest)
		}
		part.text, rest = fold(rest[:end]), rest[end+typographicLength(rest[end:]):]
		if backslashes := len(part.text) - len(strings.TrimRight(part.text, `\`)); t.wildcard && backslashes%2 == 1 {
			part.text = part.text[:len(part.text)-1] // it escaped the separator
		}
		p.tick(end)
		if part.text != "" && (part.prefix || part.suffix || !p.isStopword(part.text)) {
			list = append(list, p.textClause(part.source(), part))
		}
	}
	n := p.combine(opAnd, list)
	if n != nil && n.op == opAnd {
		n.split = true
	}
	return n
}

// source returns the pattern in query syntax, for FT.EXPLAIN.
func (t pattern) source() string {
	if t.wildcard {
		return "w'" + t.text + "'"
	}
	before := strings.Repeat("%", t.edits)
	after := before
	if t.suffix {
		before = "*"
	}
	if t.prefix {
		after = "*"
	}
	return before + t.text + after
}

// splitSynonym returns the phrase of a synonym's words.
func (p *parser) splitSynonym(synonym string) *node {
	var list []*node
	for word := range wordsOf(synonym) {
		if !p.isStopword(word) {
			n := p.textNode(word)
			n.words, n.synonyms = []string{}, []string{word} // without words, it would score like a pattern
			list = append(list, n)
		}
	}
	return p.sequence(list)
}

func (p *parser) phrase() *node {
	from := p.at + 1
	text := p.quoted()
	if text == "" {
		p.requireEmpty(from-1, p.scope)
		return p.textNode(`""`, "")
	}
	var list []*node
	for at, word := range tokens(text) {
		if !p.isStopword(word) {
			list = append(list, p.textNode(word, word))
			continue
		}
		// In dialect 1 RediSearch refuses a stop word here, but it does not see the one in it’s.
		end := at + wordLength(text[at:])
		if p.dialect == 1 && (at == 0 || !inWord(text[at-1])) && (end == len(text) || !inWord(text[end])) {
			p.failAt(from+at, "Syntax error")
		}
	}
	return p.sequence(list)
}

// sequence returns a node that matches if the words follow each other.
func (p *parser) sequence(words []*node) *node {
	n := cmp.Or(p.combine(opAnd, words), newNode(opOr))
	n.slop, n.inOrder = 0, true
	return n
}
