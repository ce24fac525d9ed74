package luatest

// This file has expect(...) and what follows it.

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/project"
)

// expectation is expect(got), until one of the words behind it compares the value.
type expectation struct {
	site
	got lua.Value
	err *replyError // got is this error reply
}

// expect is expect(got). What it returns has a function for each way to compare.
func (r *runner) expect(c *lua.Call) int {
	c.CheckAny(1)
	e := &expectation{got: c.Arg(1), site: r.site(c)}
	if f := r.run.failed; f != nil && lua.Same(f.value, e.got) {
		e.err, r.run.failed = f, nil
	}
	r.settle()
	r.run.open = append(r.run.open, e)
	t := c.NewTable(0, 4)
	word := func(name string, compare func(c *lua.Call, e *expectation, from int)) {
		t.SetStr(c.State(), name, c.NewFunction(name, func(c *lua.Call) int {
			r.run.open = slices.DeleteFunc(r.run.open, func(open *expectation) bool { return open == e })
			r.settle()
			from := 1
			if c.Arg(1).IsTable() && lua.Same(c.Arg(1), lua.TableValue(t)) {
				from = 2 // written with a colon
			}
			compare(c, e, from)
			return 0
		}))
	}
	word("equals", r.equals)
	word("matches", r.matches)
	word("between", r.between)
	word("fails", r.fails)
	t.SetMetatable(r.words)
	c.Push(lua.TableValue(t))
	return 1
}

func (r *runner) equals(c *lua.Call, e *expectation, from int) {
	if c.N() < from {
		c.Errorf("equals needs an expected value")
	}
	if want := c.Arg(from); !same(c, e.got, want, 0) {
		r.differ(c, e, "equals", show(want)+otherType(e.got, want))
	}
}

// matches compares a string with a pattern of Lua.
func (r *runner) matches(c *lua.Call, e *expectation, from int) {
	pattern := c.CheckStringValue(from)
	text, ok := c.ToBytes(e.got)
	if ok && c.Call1(c.State().Global("string").Table().GetStr("find"), c.NewString(text), pattern).Truthy() {
		return
	}
	r.differ(c, e, "matches", "a string that matches "+show(pattern))
}

// between compares a number, or a string that is one, with both ends of a range.
func (r *runner) between(c *lua.Call, e *expectation, from int) {
	bound := func(i int) *big.Float {
		n := exact(c, c.Arg(i))
		if n == nil {
			c.TypeError(i, "number")
		}
		return n
	}
	least, most := bound(from), bound(from+1)
	if n := exact(c, e.got); n == nil || n.Cmp(least) < 0 || n.Cmp(most) > 0 {
		r.differ(c, e, "between", fmt.Sprintf("%s to %s", show(c.Arg(from)), show(c.Arg(from+1))))
	}
}

// exact returns the number that v is or spells, without rounding a 64-bit integer; nil if there is none.
func exact(c *lua.Call, v lua.Value) *big.Float {
	if n, ok := v.ToInt64(); ok {
		return new(big.Float).SetInt64(n)
	}
	if n, ok := c.ToNumber(v); ok && !math.IsNaN(n) {
		return big.NewFloat(n)
	}
	return nil
}

// fails wants an error reply, with a text in it if there is one. If several callbacks have failed, each must have the text.
func (r *runner) fails(c *lua.Call, e *expectation, from int) {
	text := ""
	if c.Has(from) {
		text = c.CheckString(from)
	}
	if e.err != nil && strings.Contains(e.err.text, text) {
		i := slices.IndexFunc(e.err.others, func(other replyError) bool { return !strings.Contains(other.text, text) })
		if i < 0 {
			return
		}
		e.err = &e.err.others[i]
	}
	want := "an error"
	if text != "" {
		want += " with " + quote(text)
	}
	r.differ(c, e, "fails", want)
}

// differ ends the test: the value is not as the word wants it.
func (r *runner) differ(c *lua.Call, e *expectation, word, want string) {
	f := r.failure(r.site(c), "")
	f.Got, f.Wanted = show(e.got), want
	if e.err != nil {
		f.Got = "error " + quote(e.err.text)
		if f.Cause = project.Cause(r.code, e.err.text); f.Cause != nil {
			f.Got = "an error"
		}
	}
	f.Text = "got " + f.Got + ", wanted " + f.Wanted
	r.point(f, word)
	c.State().Stop(f)
}

// point moves the caret of a failure to a word in its line.
func (r *runner) point(f *Failure, word string) {
	source := r.run.original
	if f.File != r.run.file.Path {
		source = r.texts.Of(f.File)
	}
	line, _ := source.Line(f.Line)
	if at := regexp.MustCompile(`\b` + word + `\b`).FindStringIndex(line); at != nil {
		f.Column = at[0] + 1
	}
}

// otherType explains why a string and a number that look the same are not equal.
func otherType(got, want lua.Value) string {
	if got.IsString() && want.IsNumber() && got.Str() == show(want) {
		return ", a number: the reply is a string"
	}
	if got.IsInt64() && want.IsNumber() && float64(got.Int64()) == want.Number() {
		return ", which Lua has rounded: write redis.int64.new('" + show(got) + "')"
	}
	if (got.IsNumber() || got.IsInt64()) && want.IsString() && want.Str() == show(got) {
		return ", a string: the reply is a number"
	}
	return ""
}

// maxDepth bounds how deep tables are compared and shown: a table can be in itself.
const maxDepth = 20

// same compares two values, tables by what is in them. nil and false are the same: a client gets nil for both. But a list that ends
// with either differs from a shorter one.
func same(c *lua.Call, a, b lua.Value, depth int) bool {
	if !a.Truthy() || !b.Truthy() {
		return a.Truthy() == b.Truthy()
	}
	if !a.IsTable() || !b.IsTable() || lua.Same(a, b) {
		return lua.RawEqual(a, b)
	}
	if depth > maxDepth {
		c.Errorf("the tables are too deep")
	}
	x, y := a.Table(), b.Table()
	for _, pair := range [][2]*lua.Table{{x, y}, {y, x}} {
		lastNull := 0.0
		for k, v := range fields(pair[0]) {
			c.Steps(1)
			if !same(c, v, pair[1].Get(k), depth+1) {
				return false
			}
			if k.IsNumber() && !v.Truthy() {
				lastNull = max(lastNull, k.Number())
			}
		}
		if lastNull >= 1 && !reaches(pair[1], lastNull) {
			return false
		}
	}
	return true
}

// reaches reports whether a list has a position, even if it holds nil. {'a', nil} has a slot for its second element, which {'a'} lacks,
// and Next accepts only keys that have a slot. A table that has grown or has over 16 elements may have spare slots, which count too.
func reaches(t *lua.Table, position float64) bool {
	if _, _, _, hasSlot := t.Next(lua.Number(position)); hasSlot {
		return true
	}
	for k := range fields(t) {
		if k.IsNumber() && k.Number() > position {
			return true
		}
	}
	return false
}

// fields iterates over a table.
func fields(t *lua.Table) func(yield func(k, v lua.Value) bool) {
	return func(yield func(k, v lua.Value) bool) {
		for key := lua.Nil; ; {
			k, v, more, _ := t.Next(key)
			if !more || !yield(k, v) {
				return
			}
			key = k
		}
	}
}

// show returns a value as Lua would write it.
func show(v lua.Value) string {
	var b strings.Builder
	write(&b, v, 0)
	return b.String()
}

// maxShown is how many bytes of a value are shown.
const maxShown = 2000

func write(b *strings.Builder, v lua.Value, depth int) {
	switch {
	case b.Len() > maxShown:
	case !v.Truthy():
		b.WriteString("nil")
	case v.IsBool():
		b.WriteString("true")
	case v.IsNumber():
		if n := v.Number(); n == math.Trunc(n) && math.Abs(n) < 1<<53 {
			b.WriteString(strconv.FormatFloat(n, 'f', -1, 64)) // Lua would round it
		} else {
			b.WriteString(lua.FormatNumber(n))
		}
	case v.IsInt64():
		b.WriteString(strconv.FormatInt(v.Int64(), 10))
	case v.IsString():
		b.WriteString(quote(v.Str()))
	case !v.IsTable():
		b.WriteString("a " + v.TypeName())
	case depth > maxDepth:
		b.WriteString("{...}")
	default:
		writeTable(b, v.Table(), depth)
	}
}

func writeTable(b *strings.Builder, t *lua.Table, depth int) {
	separator := ""
	next := func() {
		b.WriteString(separator)
		separator = ", "
	}
	b.WriteByte('{')
	n := t.Len()
	for i := 1; i <= n && b.Len() <= maxShown; i++ {
		next()
		write(b, t.GetInt(i), depth+1)
	}
	var named []string
	for k, v := range fields(t) {
		if k.IsNumber() && k.Number() >= 1 && k.Number() <= float64(n) {
			continue
		}
		key := "[" + show(k) + "]"
		if k.IsString() && plainName.MatchString(k.Str()) {
			key = k.Str()
		}
		var field strings.Builder
		write(&field, v, depth+1)
		named = append(named, key+" = "+field.String())
		if len(named) > maxShown {
			break
		}
	}
	slices.Sort(named)
	for _, field := range named {
		if b.Len() > maxShown {
			break
		}
		next()
		b.WriteString(field)
	}
	if b.Len() > maxShown {
		b.WriteString("...")
	}
	b.WriteByte('}')
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// quote returns a string as Lua writes it, on one line.
func quote(s string) string {
	more := ""
	if len(s) > maxShown {
		s, more = s[:maxShown], "..."
	}
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c == '\n':
			b.WriteString(`\n`)
		case c < ' ' || c == 0x7f:
			fmt.Fprintf(&b, `\%03d`, c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String() + `"` + more
}
