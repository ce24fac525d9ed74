// Package textforms writes a text in the ways that editors and shells save it.
package textforms

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// All returns a text with LF line ends in every combination of an encoding and a line end, by name.
func All(text string) map[string]string {
	forms := map[string]string{}
	for name, end := range map[string]string{"LF": "\n", "CRLF": "\r\n", "CR": "\r"} {
		s := strings.ReplaceAll(text, "\n", end)
		forms["UTF-8 "+name], forms["BOM "+name] = s, "\ufeff"+s
		forms["UTF-16LE "+name], forms["UTF-16BE "+name] = UTF16("\ufeff"+s, binary.LittleEndian), UTF16("\ufeff"+s, binary.BigEndian)
	}
	return forms
}

// UTF16 encodes a text. It adds no byte order mark.
func UTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}
