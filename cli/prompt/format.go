package prompt

// This file prints replies in the forms of redis-cli.

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
)

// Form is how replies are printed.
type Form int

const (
	FormAuto       Form = iota // FormPerson on a terminal, FormRaw elsewhere
	FormPerson                 // as FormTyped, but letters of all languages are readable, and functions' values have names
	FormTyped                  // with their types, for people
	FormRaw                    // their bytes
	FormCSV                    // one line with commas
	FormJSON                   // JSON, with the bytes of strings as they are
	FormQuotedJSON             // JSON in ASCII
)

// format returns a reply in a form. between stands between the elements of a raw one. Nothing ends it, except that a raw
// error has a line of its own.
func (f Form) format(v reply.Value, between string) string {
	var b strings.Builder
	switch f {
	case FormRaw:
		raw(&b, v, between)
	case FormCSV:
		csv(&b, v)
	case FormJSON, FormQuotedJSON:
		toJSON(&b, v, f == FormQuotedJSON)
	default:
		typed(&b, v, "", f.quote())
		return strings.TrimSuffix(b.String(), "\n")
	}
	return b.String()
}

// Typed returns a reply in FormTyped.
func Typed(v reply.Value) string { return FormTyped.format(v, "") }

func (f Form) quote() func(string) string {
	if f == FormPerson {
		return quoteReadable
	}
	return reply.Quote
}

// typed writes a reply with its types, and the end of the line.
func typed(b *strings.Builder, v reply.Value, indent string, quote func(string) string) {
	if !v.IsAggregate() {
		b.WriteString(scalar(v, quote))
		b.WriteByte('\n')
		return
	}
	name, mark, step := "array", ')', 1
	switch v.Kind {
	case '%':
		name, mark, step = "hash", '#', 2
	case '~':
		name, mark = "set", '~'
	case '>':
		name = "push"
	}
	if len(v.Elems) == 0 {
		fmt.Fprintf(b, "(empty %s)\n", name)
		return
	}
	// The first element is on the line of its parent's number. The others are indented below it.
	width := len(strconv.Itoa(len(v.Elems) / step))
	inner := indent + strings.Repeat(" ", width+2)
	for i := 0; i < len(v.Elems); i += step {
		if i > 0 {
			b.WriteString(indent)
		}
		fmt.Fprintf(b, "%*d%c ", width, i/step+1, mark)
		if step == 1 {
			typed(b, v.Elems[i], inner, quote)
			continue
		}
		var key, value strings.Builder
		typed(&key, v.Elems[i], inner, quote)
		typed(&value, v.Elems[i+1], inner, quote)
		b.WriteString(strings.TrimSuffix(key.String(), "\n") + " => ")
		if v.Elems[i+1].IsAggregate() && strings.Count(value.String(), "\n") > 1 {
			b.WriteString("\n" + inner)
		}
		b.WriteString(value.String())
	}
}

// scalar renders a reply without elements for people.
func scalar(v reply.Value, quote func(string) string) string {
	switch {
	case v.IsNull():
		return "(nil)"
	case isError(v):
		return "(error) " + v.Text
	case v.Kind == '$':
		return quote(v.Text)
	case v.Kind == ':':
		return "(integer) " + v.Text
	case v.Kind == ',':
		return "(double) " + v.Text
	case v.Kind == '#':
		return truth(v, "(true)", "(false)")
	}
	return plain(v)
}

func truth(v reply.Value, yes, no string) string {
	if v.Text == "t" {
		return yes
	}
	return no
}

// plain returns the text of a reply. That of a verbatim string begins behind its format, "txt:".
func plain(v reply.Value) string {
	if v.Kind == '=' && len(v.Text) >= 4 {
		return v.Text[4:]
	}
	return v.Text
}

func raw(b *strings.Builder, v reply.Value, between string) {
	switch {
	case v.IsNull():
	case isError(v):
		b.WriteString(v.Text + "\n")
	case v.Kind == '#':
		b.WriteString(truth(v, "(true)", "(false)"))
	case v.IsAggregate():
		for i, e := range v.Elems {
			if v.Kind == '%' && i%2 == 1 {
				b.WriteByte(' ')
			} else if i > 0 {
				b.WriteString(between)
			}
			raw(b, e, between)
		}
	default:
		b.WriteString(plain(v))
	}
}

func csv(b *strings.Builder, v reply.Value) {
	switch {
	case v.IsNull():
		b.WriteString("NULL")
	case isError(v):
		b.WriteString("ERROR," + reply.Quote(v.Text))
	case v.Kind == '#':
		b.WriteString(truth(v, "true", "false"))
	case v.IsAggregate():
		for i, e := range v.Elems {
			if i > 0 {
				b.WriteByte(',')
			}
			csv(b, e)
		}
	case v.Kind == ':' || v.Kind == ',' || v.Kind == '(':
		b.WriteString(v.Text)
	default:
		b.WriteString(reply.Quote(plain(v)))
	}
}

func toJSON(b *strings.Builder, v reply.Value, ascii bool) {
	switch {
	case v.IsNull():
		b.WriteString("null")
	case isError(v):
		b.WriteString("error:")
		jsonString(b, v.Text, ascii)
	case v.Kind == '#':
		b.WriteString(truth(v, "true", "false"))
	case v.Kind == '%':
		b.WriteByte('{')
		for i, e := range v.Elems {
			if i%2 == 1 {
				b.WriteByte(':')
				toJSON(b, e, ascii)
				continue
			}
			if i > 0 {
				b.WriteByte(',')
			}
			jsonKey(b, e, ascii)
		}
		b.WriteByte('}')
	case v.IsAggregate():
		b.WriteByte('[')
		for i, e := range v.Elems {
			if i > 0 {
				b.WriteByte(',')
			}
			toJSON(b, e, ascii)
		}
		b.WriteByte(']')
	case v.Kind == ':' || v.Kind == ',' || v.Kind == '(':
		b.WriteString(v.Text)
	default:
		jsonString(b, plain(v), ascii)
	}
}

// jsonKey writes the key of a map, which is a string in JSON whatever it was.
func jsonKey(b *strings.Builder, v reply.Value, ascii bool) {
	text := plain(v)
	if v.IsAggregate() || v.Kind == '#' || v.IsNull() {
		var inner strings.Builder
		toJSON(&inner, v, ascii)
		text = inner.String()
	}
	jsonString(b, text, ascii)
}

// jsonString writes a string. With ascii it has other bytes as \xHH in the string itself, as quoted arguments have them.
func jsonString(b *strings.Builder, s string, ascii bool) {
	if ascii {
		s = reply.Quote(s)
		s = s[1 : len(s)-1]
	}
	b.WriteByte('"')
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case strings.IndexByte("\n\r\t\b\f", c) >= 0:
			b.WriteByte('\\')
			b.WriteByte("nrtbf"[strings.IndexByte("\n\r\t\b\f", c)])
		case c < ' ':
			fmt.Fprintf(b, `\u%04x`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
}
