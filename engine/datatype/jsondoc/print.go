package jsondoc

// From a value to JSON text.

import (
	"math"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/bigcopy"
)

// printer writes JSON text. It stops early, with incomplete text, once it is full.
type printer struct {
	pacer
	out                    []byte
	limit                  int
	indent, newline, space []byte
	level                  int
}

// AppendJSON appends the compact text of a value. It never yields.
func (v Value) AppendJSON(dst []byte) []byte { return v.appendJSON(pacer{}, dst) }

func (v Value) appendJSON(pace pacer, dst []byte) []byte {
	p := printer{pacer: pace, out: dst, limit: math.MaxInt}
	p.value(v)
	return p.out
}

// Excerpt returns the text of a value, or its first n bytes and "...".
func (v Value) Excerpt(n int) []byte {
	p := printer{limit: n}
	p.value(v)
	if p.full() {
		return append(p.out[:n], "..."...)
	}
	return p.out
}

func (p *printer) full() bool { return len(p.out) > p.limit }

// Text beyond longText bytes grows by makeRoom, which copies copyStep bytes between two yield points.
const (
	longText = 1 << 20
	copyStep = 64 << 10
)

// makeRoom precedes an append of about n bytes. append would copy a long text in one step, and leave four times as much garbage.
func (p *printer) makeRoom(n int) {
	if len(p.out) > longText && cap(p.out)-len(p.out) < n+copyStep && !p.full() {
		p.grow(n + copyStep)
	}
}

func (p *printer) grow(n int) {
	size := min(len(p.out)+max(min(len(p.out), 64<<20), len(p.out)/4), p.limit)
	grown := bigcopy.Uncleared(size + 2*n)[:0]
	for part := range slices.Chunk(p.out, copyStep) {
		grown = append(grown, part...)
		p.yield(len(part))
	}
	p.out = grown
}

func (p *printer) value(v Value) {
	p.makeRoom(len(v.b))
	switch {
	case p.full():
	case v.tag <= tagFloat:
		p.out = append(p.out, v.b...)
	case v.tag == tagPlain:
		p.out = append(append(append(p.out, '"'), v.b...), '"')
	case v.isContainer():
		p.container(v)
	default:
		p.string(v.Bytes())
	}
}

func (p *printer) container(v Value) {
	c, brackets := v.entries(0), "[]"
	if c.object {
		brackets = "{}"
	}
	if v.tag != tagRef && len(v.b) <= maxRoot && len(p.indent)+len(p.newline)+len(p.space) == 0 {
		p.compact(v.m, v.tag, v.b)
		return
	}
	p.open(brackets[0])
	for !p.full() && c.next() {
		p.separate(c.pos)
		if c.object {
			p.name(c.name)
		}
		p.value(c.value)
		p.yield(len(c.value.b))
	}
	p.close(brackets[1], c.pos)
}

// compact prints a small container without white space, faster than with a cursor (BenchmarkCommands/get).
func (p *printer) compact(m *engine.ModuleValue, t tag, b []byte) {
	brackets, separator, other := "[]", byte(','), byte(',')
	if t == tagObject {
		brackets, separator = "{}", ':'
	}
	out := append(p.out, brackets[0])
	for at := 0; at < len(b); separator, other = other, separator {
		from, to := header(b, at)
		switch t := tag(b[at] & 7); t {
		case tagPlain:
			out = append(append(append(out, '"'), b[from:to]...), '"', separator)
		case tagLiteral, tagInteger, tagFloat:
			out = append(append(out, b[from:to]...), separator)
		case tagArray, tagObject:
			p.out = out
			p.compact(m, t, b[from:to])
			out = append(p.out, separator)
		default:
			p.out = out
			p.value(Value{m, b[from:to], t})
			out = append(p.out, separator)
		}
		at = to
	}
	if len(b) > 0 {
		out = out[:len(out)-1]
	}
	p.out = append(out, brackets[1])
}

func (p *printer) open(bracket byte) {
	p.out = append(p.out, bracket)
	p.level++
}

// separate begins the entry at a position.
func (p *printer) separate(pos int) {
	if pos > 0 {
		p.out = append(p.out, ',')
	}
	if len(p.newline)+len(p.indent) > 0 {
		p.breakLine()
	}
}

func (p *printer) name(name Value) {
	p.value(name)
	p.out = append(p.out, ':')
	if len(p.space) > 0 {
		p.makeRoom(len(p.space))
		p.out = append(p.out, p.space...)
		p.yield(len(p.space))
	}
}

func (p *printer) close(bracket byte, entries int) {
	p.level--
	if entries > 0 {
		p.separate(0)
	}
	p.out = append(p.out, bracket)
}

func (p *printer) breakLine() {
	for i, text := 0, p.newline; i <= p.level && !p.full(); i, text = i+1, p.indent {
		p.makeRoom(len(text))
		p.out = append(p.out, text...)
		p.yield(len(text))
	}
}

func needsEscape(c byte) bool { return c < ' ' || c == '"' || c == '\\' }

// stringTag returns the tag that prints s fastest.
func stringTag(s []byte) tag {
	if len(s) > maxRoot || slices.ContainsFunc(s, needsEscape) {
		return tagString
	}
	return tagPlain
}

func (p *printer) string(s []byte) {
	p.out = append(p.out, '"')
	for len(s) > 0 && !p.full() {
		n := min(len(s), 4096)
		p.makeRoom(n)
		p.out, s = appendEscaped(p.out, s[:n]), s[n:]
		p.yield(n)
	}
	p.out = append(p.out, '"')
}

func appendEscaped(dst, s []byte) []byte {
	const hex = "0123456789abcdef"
	done := 0
	for i, c := range s {
		if !needsEscape(c) {
			continue
		}
		dst, done = append(dst, s[done:i]...), i+1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\b', '\t', '\n', '\f', '\r':
			dst = append(dst, '\\', "btn fr"[c-'\b'])
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(dst, s[done:]...)
}
