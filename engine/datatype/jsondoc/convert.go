package jsondoc

// What another package needs to convert values to and from its own: a cursor, a builder, and parsing and printing on a budget.

// A Cursor iterates over the entries of a container.
type Cursor struct{ at cursor }

// Start puts a zero Cursor before the first entry of v. A scalar has no entries.
func (c *Cursor) Start(v Value) { c.at.start(v, 0) }

// Next moves to the next entry, and reports whether there is one.
func (c *Cursor) Next() bool { return c.at.next() }

// Pos returns the position of the entry, from 0.
func (c *Cursor) Pos() int { return c.at.pos }

// Name returns the name of a member, which is Missing in an array.
func (c *Cursor) Name() Value { return c.at.name }

// NameBytes returns the text of Name.
func (c *Cursor) NameBytes() []byte { return c.at.name.b }

// Value returns the element, or the value of the member.
func (c *Cursor) Value() Value { return c.at.value }

// A Builder encodes one value. The entries of a container stand between Begin and End, a member as a String and its value.
// The caller keeps names unique, and the nesting within MaxDepth.
type Builder struct{ out []byte }

// Size returns the number of bytes so far.
func (b *Builder) Size() int { return len(b.out) }

// Null adds null.
func (b *Builder) Null() { b.out = appendItem(b.out, tagLiteral, []byte("null")) }

// Bool adds true or false.
func (b *Builder) Bool(v bool) {
	if v {
		b.out = appendItem(b.out, tagLiteral, []byte("true"))
	} else {
		b.out = appendItem(b.out, tagLiteral, []byte("false"))
	}
}

// Int adds an integer.
func (b *Builder) Int(n int64) { b.out = appendInt(b.out, n) }

// Float adds a finite number.
func (b *Builder) Float(f float64) { b.out = appendFloat(b.out, f) }

// Number adds an Integer or a Float exactly.
func (b *Builder) Number(v Value) { b.out = appendItem(b.out, v.tag, v.b) }

// String adds valid UTF-8.
func (b *Builder) String(s []byte) { b.out = appendItem(b.out, stringTag(s), s) }

// Begin opens a container, and returns what End needs to close it.
func (b *Builder) Begin() (start int) {
	start = len(b.out)
	b.out = beginContainer(b.out)
	return start
}

// End closes an Array or an Object.
func (b *Builder) End(start int, kind Kind) {
	b.out = endContainer(b.out, start, container(kind, nil).tag)
}

// Value returns the complete value, which shares the builder's memory.
func (b *Builder) Value() Value {
	v, _ := cutItem(nil, b.out)
	return v
}

// A Script limits the work that is done for it. Its methods panic to stop the script.
type Script interface {
	Steps(n int)
	Charge(bytes int)
}

// ParseInScript is Parse on a script's budget.
func ParseInScript(s Script, text []byte) (Value, error) {
	s.Charge(2 * len(text))
	return parseValue(pacer{script: s}, text)
}

// TextInScript returns the JSON text, on a script's budget.
func (v Value) TextInScript(s Script) []byte {
	for limit := 2*len(v.b) + 16; ; limit *= 3 { // escapes make a text up to six times as long
		s.Charge(limit)
		p := printer{pacer: pacer{script: s}, limit: limit}
		p.value(v)
		if !p.full() {
			return p.out
		}
	}
}
