package search

// FT.SPELLCHECK and its dictionaries.

import (
	"cmp"
	"maps"
	"slices"
)

// dictionaryRows reads a dictionary's name, and returns the prefix of its rows.
func (c *call) dictionaryRows() string {
	name := c.next("the dictionary")
	limitName(name)
	return wordRow + counted(name)
}

func (c *call) dictionaryAdd() {
	prefix, before := c.dictionaryRows(), c.cat.rows.Len()
	for _, word := range c.args {
		limitName(word)
	}
	c.reserve(len(c.args))
	for _, word := range c.args {
		c.store(prefix, word, "")
	}
	c.reply(c.cat.rows.Len() - before)
}

func (c *call) dictionaryDelete() {
	prefix, before := c.dictionaryRows(), c.cat.rows.Len()
	for _, word := range c.args {
		if c.cat.row(prefix+word) != nil {
			c.cat.change(prefix+word, nil)
		}
	}
	c.reply(before - c.cat.rows.Len())
}

func (c *call) dictionaryDump() { c.replySet(c.cat.names(c.dictionaryRows())) }

func (c *call) spellCheck() {
	q, text := c.newQuery()
	edits, listed := 1, map[string][]string{}
	for c.more() {
		switch option := c.keyword(""); option {
		case "DISTANCE":
			edits = c.integer(option, 1, 4)
		case "TERMS":
			mode, words := c.oneOf(option, "INCLUDE", "EXCLUDE"), c.cat.names(c.dictionaryRows())
			if words == nil {
				fail("Dict does not exist")
			}
			for _, word := range words {
				before := len(listed[mode])
				if listed[mode] = append(listed[mode], word); hasTypographic(word) {
					listed[mode] = slices.AppendSeq(listed[mode], wordsOf(word))
				}
				c.hold(valueSize * (len(listed[mode]) - before))
			}
		default:
			q.commonOption(option)
		}
	}
	q.parse(c.ix.schema, text)
	q.begin()
	var list []value
	var byWord pairs
	done := setOf(listed["EXCLUDE"], fold)
	for _, n := range q.root.appendWords(nil) {
		if word := n.words[0]; !done[word] && len(q.expand(n)) == 0 {
			done[word] = true
			found := q.suggest(n, edits, listed["INCLUDE"])
			list, byWord = append(list, []value{"TERM", word, found}), append(byWord, word, found)
		}
	}
	c.reply(c.byProtocol(list, pairs{"results", byWord}))
}

func (n *node) appendWords(dst []*node) []*node {
	if n.op == opText && len(n.words) == 1 && len(n.words[0]) <= maxWord {
		return append(dst, n)
	}
	for _, child := range n.children {
		dst = child.appendWords(dst)
	}
	return dst
}

// suggest returns similar words, by the share of documents that contain them.
func (q *query) suggest(n *node, edits int, included []string) (found []value) {
	similar := func(s string) bool {
		q.tick(lightStep * edits)
		return withinEdits(n.words[0], s, edits)
	}
	shares := map[string]double{}
	for _, word := range included {
		if similar(word) {
			shares[word] = 0
		}
	}
	for t := range q.matching(&node{fields: n.fields, ranges: []termRange{{accept: similar}}}) {
		exact := &node{fields: n.fields, words: []string{t.text}}
		if df := q.documentFrequency(exact); df > 0 {
			shares[t.text] = double(df) / double(q.state.count)
		}
	}
	byShare := func(a, b string) int {
		q.tick(0)
		return cmp.Or(cmp.Compare(shares[b], shares[a]), cmp.Compare(a, b))
	}
	for _, word := range slices.SortedFunc(maps.Keys(shares), byShare) {
		q.hold(4*valueSize + len(word))
		found = append(found, q.byProtocol([]value{shares[word], word}, pairs{word, shares[word]}))
	}
	return found
}
