package reply

// This file splits lines into words by redis-cli's quoting rules, and quotes.

import (
	"errors"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/quote"
)

// Quote renders bytes between double quotes, with escapes for all but printable ASCII.
func Quote(b string) string { return string(quote.Append(nil, []byte(b))) }

// errQuotes is the text redis-cli prints.
//
//lint:ignore ST1005 redis-cli's words
var errQuotes = errors.New("Invalid argument(s)")

// Words cuts a line into arguments, which blanks separate. "..." takes the escapes \n \r \t \a \b \xHH \c,
// '...' takes only \'. A blank must follow a closing quote.
func Words(line string) ([]string, error) {
	var args []string
	for i := 0; ; {
		for i < len(line) && IsBlank(line[i]) {
			i++
		}
		if i == len(line) {
			return args, nil
		}
		var arg []byte
		for i < len(line) && !IsBlank(line[i]) {
			c := line[i]
			if c != '"' && c != '\'' {
				arg = append(arg, c)
				i++
				continue
			}
			text, next, ok := quoted(line, i)
			if !ok || next < len(line) && !IsBlank(line[next]) {
				return nil, errQuotes
			}
			arg = append(arg, text...)
			i = next
		}
		args = append(args, string(arg))
	}
}

// quoted reads the quoted text that opens at line[i] and returns where it ends.
func quoted(line string, i int) (text []byte, next int, ok bool) {
	q := line[i]
	for i++; i < len(line); i++ {
		c := line[i]
		switch {
		case c == q:
			return text, i + 1, true
		case c != '\\' || i+1 == len(line) || q == '\'' && line[i+1] != '\'':
			text = append(text, c)
		case q == '\'':
			i++
			text = append(text, '\'')
		default:
			if i+3 < len(line) && line[i+1] == 'x' {
				if n, err := strconv.ParseUint(line[i+2:i+4], 16, 8); err == nil {
					text = append(text, byte(n))
					i += 3
					continue
				}
			}
			i++
			text = append(text, unescape(line[i]))
		}
	}
	return nil, 0, false
}

func unescape(c byte) byte {
	if i := strings.IndexByte("nrtab", c); i >= 0 {
		return "\n\r\t\a\b"[i]
	}
	return c
}

// IsBlank reports whether c separates words.
func IsBlank(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// Line joins words so that Words splits them again.
func Line(words []string) string {
	var b strings.Builder
	for i, w := range words {
		if i > 0 {
			b.WriteByte(' ')
		}
		if plain(w) {
			b.WriteString(w)
		} else {
			b.WriteString(Quote(w))
		}
	}
	return b.String()
}

func plain(w string) bool {
	for i := range len(w) {
		if c := w[i]; c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' || c == '#' {
			return false
		}
	}
	return w != ""
}

// OneLine returns the text of an error as one line.
func OneLine(err error) string {
	return strings.Join(strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}
