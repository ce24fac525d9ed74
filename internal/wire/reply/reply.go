// Package reply is the one reader of RESP2 and RESP3 replies. Read builds a Value, which prints with its types;
// ReadHeader serves callers that build their own representation; Counter only counts.
package reply

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Value is one reply.
type Value struct {
	// Kind is the first byte of the reply on the wire: + - : $ * _ , # ( = % ~ >
	Kind byte
	// Null is set for $-1 and *-1; _ is always null.
	Null bool
	// Text is the text of everything that is no aggregate: numbers as they came, errors with their code.
	Text string
	// Elems are the elements of an aggregate; those of a map stand key, value, key, value.
	Elems []Value
}

// Read reads one reply.
func Read(r *bufio.Reader) (Value, error) { return read(r, 0) }

func read(r *bufio.Reader, depth int) (Value, error) {
	if depth > MaxDepth {
		return Value{}, ErrDepth
	}
	h, err := ReadHeader(r, MaxLength)
	if depth > 0 {
		err = Truncated(err)
	}
	v := Value{Kind: h.Kind, Null: h.Len < 0}
	switch {
	case err != nil || v.Null:
		return v, err
	case isBulk(v.Kind):
		body, err := ReadBody(r, h.Len)
		v.Text = string(body)
		return v, err
	case !v.IsAggregate() && v.Kind != '|':
		v.Text = string(h.Text)
	}
	for range h.Len {
		e, err := read(r, depth+1)
		if err != nil {
			return v, err
		}
		v.Elems = append(v.Elems, e)
	}
	if v.Kind == '|' { // attributes precede their value
		return read(r, depth+1)
	}
	return v, nil
}

// Parse reads all replies of b.
func Parse(b []byte) (list []Value, err error) {
	r := bufio.NewReader(strings.NewReader(string(b)))
	for {
		if _, err := r.Peek(1); err == io.EOF {
			return list, nil
		}
		v, err := Read(r)
		if err != nil {
			return list, err
		}
		list = append(list, v)
	}
}

// IsNull reports whether the reply is a null of any kind.
func (v Value) IsNull() bool { return v.Null || v.Kind == '_' }

// IsAggregate reports whether the reply has elements.
func (v Value) IsAggregate() bool {
	return !v.Null && (v.Kind == '*' || v.Kind == '%' || v.Kind == '~' || v.Kind == '>')
}

// String prints the reply as redis-cli does, but shows every type.
func (v Value) String() string {
	var b strings.Builder
	v.print(&b, "")
	return strings.TrimSuffix(b.String(), "\n")
}

func (v Value) print(b *strings.Builder, indent string) {
	if !v.IsAggregate() {
		b.WriteString(v.scalar())
		b.WriteByte('\n')
		return
	}
	name, mark := map[byte]string{'*': "array", '%': "map", '~': "set", '>': "push"}[v.Kind], map[byte]string{'*': ")", '%': "#", '~': "~", '>': ">"}[v.Kind]
	if len(v.Elems) == 0 {
		fmt.Fprintf(b, "(empty %s)\n", name)
		return
	}
	step := 1
	if v.Kind == '%' {
		step = 2
	}
	for i := 0; i < len(v.Elems); i += step {
		label := strconv.Itoa(i/step+1) + mark + " "
		if i > 0 {
			b.WriteString(indent)
		}
		b.WriteString(label)
		inner := indent + strings.Repeat(" ", len(label))
		v.Elems[i].print(b, inner)
		if step == 2 {
			b.WriteString(inner + "=> ")
			v.Elems[i+1].print(b, inner+"   ")
		}
	}
}

func (v Value) scalar() string {
	switch v.Kind {
	case '+':
		return v.Text
	case '-', '!':
		return "(error) " + v.Text
	case ':':
		return "(integer) " + v.Text
	case '_':
		return "(nil)"
	case '*':
		return "(nil array)"
	case ',':
		return "(double) " + v.Text
	case '#':
		return map[string]string{"t": "(true)", "f": "(false)"}[v.Text]
	case '(':
		return "(big number) " + v.Text
	case '=':
		return "(verbatim) " + Quote(v.Text)
	}
	if v.Null {
		return "(nil)"
	}
	return Quote(v.Text)
}
