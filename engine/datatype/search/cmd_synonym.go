package search

// Synonyms. A query expands its words, so the content of an index does not depend on them.

import (
	"slices"
	"strconv"
	"strings"
)

// counted encodes a part of a row's name that more parts follow.
func counted(s string) string { return strconv.Itoa(len(s)) + ":" + s }

func (ix *index) groupRows() string  { return groupRow + counted(ix.name) }
func (ix *index) memberRows() string { return memberRow + counted(ix.name) }

func (c *call) synonymUpdate() {
	c.open()
	c.authorize(c.ix, redefine)
	group := c.next("the group")
	limitName(group)
	c.refuseSkipping()
	var added []string
	for more := true; more; more = c.more() {
		word := fold(c.next("the synonyms"))
		limitName(word)
		if c.cat.row(c.ix.memberRows()+counted(group)+word) == nil {
			added = append(added, word)
		}
	}
	c.reserve(2 * len(added))
	for _, word := range added {
		c.store(c.ix.memberRows()+counted(group), word, "")
		c.store(c.ix.groupRows()+counted(word), group, word)
	}
}

func (c *call) synonymDump() {
	c.open()
	var dump pairs
	prefix := c.ix.groupRows()
	for _, name := range c.cat.names(prefix) {
		if word := c.cat.row(prefix + name).value; dump == nil || dump[len(dump)-2] != word {
			dump = append(dump, word, listOf(c.cat.names(prefix+counted(word))))
		}
	}
	c.reply(dump)
}

func (c *call) dropSynonyms() {
	for _, prefix := range []string{c.ix.groupRows(), c.ix.memberRows()} {
		for _, name := range c.cat.names(prefix) {
			c.cat.change(prefix+name, nil)
		}
	}
}

// hasSynonyms reports whether any index has some. It does not allocate.
func (cat *Catalog) hasSynonyms() (found bool) {
	cat.rows.Ascend(groupRow, func(name string, _ *catalogRow) bool {
		found = strings.HasPrefix(name, groupRow)
		return false
	})
	return found
}

// synonymsOf returns the words of all groups that have a word.
func (c *call) synonymsOf(word string) (words []string) {
	if c.cat == nil || !c.cat.hasSynonyms() {
		return nil
	}
	for _, group := range c.cat.names(c.ix.groupRows() + counted(word)) {
		words = append(words, c.cat.names(c.ix.memberRows()+counted(group))...)
	}
	c.hold(valueSize * len(words))
	slices.Sort(words)
	return slices.Compact(words)
}
