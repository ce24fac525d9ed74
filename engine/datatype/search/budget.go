package search

// What a query may hold in memory, and building long texts between yield points. docs/operate/memory.md describes the budget.

import (
	"strings"
	"unicode/utf8"
)

const (
	// rowAllowance is added to the budget for each document that enters a pipeline or a page. Rows, groups and accumulators
	// have a fixed cost, which is far above the size of a small document.
	rowAllowance = 512
	textChunk    = checkEffort // bytes of a long text that are processed between two yield points
)

// hold counts bytes that the command keeps. It is a yield point.
func (c *call) hold(n int) {
	if c.x != nil {
		check(c.budget.Hold(n))
		c.tick(n)
	}
}

func (c *call) release(n int) { c.budget.Release(n) }

// afford checks that n more bytes fit the budget. It is a yield point.
func (c *call) afford(n int) {
	c.hold(n)
	c.release(n)
}

// replace counts a value that takes the place of a held one.
func (c *call) replace(old, v value) {
	c.release(sizeOf(old))
	c.hold(sizeOf(v))
}

// countInput raises the budget for the open record, unless the command has read its document before.
func (c *call) countInput(d *document) {
	if c.counted.CheckedAdd(d.id) {
		c.budget.Read(c.record.Size())
	}
}

// A pacer is told of steps over so many bytes, and may yield.
type pacer interface{ pace(bytes int) }

func (c *call) pace(bytes int) { c.tick(bytes) }

// eachChunk passes a text to f in parts that split no character, with a yield point after each.
func eachChunk(p pacer, s string, f func(string)) {
	for len(s) > 0 {
		n := min(len(s), textChunk)
		for i := 1; i < utf8.UTFMax && n < len(s) && !utf8.RuneStart(s[n]); i++ {
			n++
		}
		f(s[:n])
		p.pace(n)
		s = s[n:]
	}
}

// write appends a text of any length.
func write(p pacer, b *strings.Builder, s string) {
	eachChunk(p, s, func(chunk string) { b.WriteString(chunk) })
}

// mapText is convert(s) for a function that converts each character by itself.
func mapText(p pacer, s string, convert func(string) string) string {
	if len(s) <= textChunk {
		return convert(s)
	}
	var b strings.Builder
	b.Grow(len(s))
	eachChunk(p, s, func(chunk string) { b.WriteString(convert(chunk)) })
	return b.String()
}
