// Package quote splits lines into words by redis-cli's quoting rules, and writes text as redis-cli shows it: in double quotes, with
// escapes for all but printable ASCII.
package quote

import "strings"

// Append appends b in quotes.
func Append(dst, b []byte) []byte {
	dst = append(dst, '"')
	for _, c := range b {
		dst = AppendByte(dst, c)
	}
	return append(dst, '"')
}

// AppendByte appends one byte as it stands between the quotes.
func AppendByte(dst []byte, c byte) []byte {
	if c >= ' ' && c <= '~' && c != '"' && c != '\\' {
		return append(dst, c)
	}
	if i := strings.IndexByte("\"\\\n\r\t\a\b", c); i >= 0 {
		return append(dst, '\\', `"\nrtab`[i])
	}
	const digits = "0123456789abcdef"
	return append(dst, '\\', 'x', digits[c>>4], digits[c&15])
}
