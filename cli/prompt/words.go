package prompt

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/internal/wire/reply"
)

// quoteReadable is reply.Quote, but leaves what people can read as it is, in any language. reply.Words reads both.
func quoteReadable(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r >= utf8.RuneSelf && (r != utf8.RuneError || n > 1) && unicode.IsPrint(r) {
			b.WriteString(s[:n])
		} else {
			inner := reply.Quote(s[:n])
			b.WriteString(inner[1 : len(inner)-1])
		}
		s = s[n:]
	}
	b.WriteByte('"')
	return b.String()
}
