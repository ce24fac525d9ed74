// Package info formats the text of INFO. Names and values may come from users, so it also keeps them from forging a line or a part of one.
package info

import (
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"

	"github.com/evald/evald/internal/printable"
)

// Parts is a value of the form keys=5,expires=1. Its names and values alternate.
type Parts []any

// Fields writes lines from names and values, which alternate. Fractions get two decimals, and what is not printable is escaped.
// Clients split a value at its commas if it has an equals sign. So unless such a value is Parts, its commas become semicolons.
func Fields(b *strings.Builder, namesAndValues ...any) {
	for i := 0; i < len(namesAndValues); i += 2 {
		b.WriteString(Name(namesAndValues[i].(string)))
		b.WriteByte(':')
		if parts, ok := namesAndValues[i+1].(Parts); ok {
			parts.write(b)
		} else if value := format(namesAndValues[i+1]); strings.Contains(value, "=") {
			b.WriteString(strings.ReplaceAll(value, ",", ";"))
		} else {
			b.WriteString(value)
		}
		b.WriteString("\r\n")
	}
}

func (p Parts) write(b *strings.Builder) {
	for i := 0; i < len(p); i += 2 {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(p[i].(string))
		b.WriteByte('=')
		b.WriteString(strings.ReplaceAll(format(p[i+1]), ",", ";"))
	}
}

func format(value any) string {
	if f, ok := value.(float64); ok {
		return fmt.Sprintf("%.2f", f)
	}
	return printable.Escape(fmt.Sprint(value))
}

// Name returns a field's name as Fields writes it. As in Redis, '_' replaces '#', ':' and line breaks. It also replaces all else that is
// not printable.
func Name(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '#' || r == ':' || r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, name)
}

// User returns a user's name as a value of Parts. A name that Fields would change, or a client split, becomes "hex" and its bytes, so that it can be
// decoded and two users never look alike.
func User(name string) string {
	if printable.Is(name) && !strings.ContainsAny(name, ", =") {
		return name
	}
	return "hex " + hex.EncodeToString([]byte(name))
}

// Flag returns a boolean as INFO shows it.
func Flag(on bool) int {
	if on {
		return 1
	}
	return 0
}
