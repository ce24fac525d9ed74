package live

// The JSON of a message.

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// digest identifies a reply. Messages show it as "hash".
type digest [16]byte

func digestOf(reply []byte) digest {
	sum := sha256.Sum256(reply)
	return digest(sum[:len(digest{})])
}

// ErrorMessage returns the message that reports an error.
func ErrorMessage(text string) []byte {
	reply := errorReply(text)
	return message(reply, digestOf(reply))
}

func errorReply(text string) []byte {
	return []byte("-" + strings.NewReplacer("\r", " ", "\n", " ").Replace(text) + "\r\n")
}

// message converts a whole RESP2 reply, which the server has written.
func message(reply []byte, d digest) []byte {
	b := make([]byte, 0, len(reply)+64)
	if reply[0] == '-' {
		b, _ = appendValue(b, reply)
		b = b[:len(b)-1]
	} else {
		b, _ = appendValue(append(b, `{"value":`...), reply)
	}
	return append(hex.AppendEncode(append(b, `,"hash":"`...), d[:]), `"}`...)
}

func appendValue(b, reply []byte) (_, rest []byte) {
	line, rest, _ := bytes.Cut(reply[1:], []byte("\r\n"))
	switch reply[0] {
	case ':':
		return append(b, line...), rest
	case '+':
		return appendBytes(b, line), rest
	case '-':
		return append(appendText(append(b, `{"error":`...), bytes.ToValidUTF8(line, []byte("\uFFFD"))), '}'), rest
	}
	n, _ := strconv.Atoi(string(line))
	switch {
	case n < 0:
		return append(b, "null"...), rest
	case reply[0] == '$':
		return appendBytes(b, rest[:n]), rest[n+2:]
	}
	b = append(b, '[')
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		b, rest = appendValue(b, rest)
	}
	return append(b, ']'), rest
}

func appendBytes(b, s []byte) []byte {
	if utf8.Valid(s) {
		return appendText(b, s)
	}
	return append(base64.StdEncoding.AppendEncode(append(b, `{"base64":"`...), s), `"}`...)
}

func appendText(b, s []byte) []byte {
	b = append(b, '"')
	for _, c := range s {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c == '\n':
			b = append(b, `\n`...)
		case c < ' ':
			b = fmt.Appendf(b, `\u%04x`, c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}
