package reply

// This file splits lines into words by redis-cli's quoting rules, and quotes.

import (
	"errors"
	"strings"

	"github.com/evald/evald/internal/wire/quote"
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
	words, ok := quote.Words(line)
	if !ok {
		return nil, errQuotes
	}
	return words, nil
}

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
