// Package printable makes arbitrary text safe for one line of output. CR and LF are not the only danger: terminals obey other control
// characters, and Python's splitlines, with which redis-py reads INFO and CLIENT LIST, also ends a line at VT, FS, NEL, U+2028 and more.
package printable

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Is reports whether s is valid UTF-8 and has only printable characters. The only such white space is the ASCII space.
func Is(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

// Escape returns s with Go's escapes, such as \n, \x1b and \u2028, for all that is not printable. Backslashes stay as they are, so the
// result is for reading and cannot be decoded. Printable text takes no allocation.
func Escape(s string) string {
	if Is(s) {
		return s
	}
	b := make([]byte, 0, len(s)+8)
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		if Is(s[:size]) {
			b = append(b, s[:size]...)
		} else {
			var buf [len(`"\U0010ffff"`)]byte
			quoted := strconv.AppendQuote(buf[:0], s[:size])
			b = append(b, quoted[1:len(quoted)-1]...)
		}
		s = s[size:]
	}
	return string(b)
}
