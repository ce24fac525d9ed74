package console

// This file writes the server's replies as JSON for a page. It runs on HTTP goroutines.

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/internal/wire/reply"
)

// A reply that a person reads is cut to these limits, which keep it below maxReply. It also tells apart what JSON would merge: a status,
// a large integer and a part that is cut are {"kind", "text", "more"}, which web/api.js describes.
const (
	shownElements = 1000      // of an array
	shownValues   = 10_000    // of all nested arrays
	shownBytes    = 512 << 10 // of all strings
	shownStart    = 32        // bytes of a string after that, so that the names in a map remain
)

// excerpt is what remains of the limits while such a reply is read.
type excerpt struct {
	values, bytes int
	report        bool // its strings are lines of text, as INFO's are
}

// exact is the highest number that JavaScript has exactly.
const exact = 1<<53 - 1

// appendReplies reads n replies, and writes them as JSON at once: as values they would take twenty times their bytes.
func (x *conn) appendReplies(out []byte, n, depth int) ([]byte, error) {
	out = append(out, '[')
	for i := range n {
		if i > 0 {
			out = append(out, ',')
		}
		if e := x.excerpt; e != nil && depth > 0 {
			if e.values--; i == shownElements || e.values < 0 && depth > 1 {
				return fmt.Appendf(out, `{"kind":"elements","more":%d}]`, n-i), x.skip(n - i)
			}
		}
		var err error
		if out, err = x.appendReply(out, depth); err != nil {
			return nil, err
		}
	}
	return append(out, ']'), nil
}

// skip reads n replies and discards them.
func (x *conn) skip(n int) error {
	for ; n > 0; n-- {
		h, err := reply.ReadHeader(x.in, maxReply)
		switch {
		case err == nil && h.Kind == '*':
			n += max(h.Len, 0)
		case err == nil && h.Kind == '$' && h.Len >= 0:
			err = reply.StreamBody(x.in, h.Len, func([]byte) error { return nil })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendReply writes a reply. An error is {"error": text}. Integers too long for JavaScript are strings.
func (x *conn) appendReply(out []byte, depth int) ([]byte, error) {
	h, err := reply.ReadHeader(x.in, maxReply-len(out))
	switch {
	case err == io.EOF:
		return nil, errClosed
	case err == reply.ErrLongLine || depth > reply.MaxDepth:
		return nil, errTooLong
	case err != nil:
		return nil, err
	case h.Len < 0:
		return append(out, "null"...), nil
	}
	size, kind := h.Len, "string"
	if h.Kind != '$' {
		size = len(h.Text)
	}
	keep := size
	if e := x.excerpt; e != nil {
		keep = min(size, max(e.bytes, shownStart))
		e.bytes -= keep
		if h.Kind == '+' || e.report {
			kind = "text"
		}
	}
	more := size - keep
	text := func(b []byte) error {
		b = b[:min(len(b), keep)]
		keep -= len(b)
		for chunk := range slices.Chunk(b, 16<<10) {
			out = x.appendText(out, chunk)
			if len(out) > maxReply {
				return errTooLong
			}
		}
		return nil
	}
	switch h.Kind {
	case '-':
		out = append(out, `{"error":"`...)
		err = text(h.Text)
		return append(out, `"}`...), err
	case '+', '$':
		marked := kind == "text" || more > 0
		if marked {
			out = fmt.Appendf(out, `{"kind":%q,"more":%d,"text":`, kind, more)
		}
		out = append(out, '"')
		if h.Kind == '+' {
			err = text(h.Text)
		} else {
			err = reply.StreamBody(x.in, h.Len, text)
		}
		if marked {
			return append(out, `"}`...), err
		}
		return append(out, '"'), err
	case ':':
		n, err := strconv.ParseInt(string(h.Text), 10, 64)
		switch {
		case -exact <= n && n <= exact:
			return strconv.AppendInt(out, n, 10), err
		case x.excerpt != nil:
			return fmt.Appendf(out, `{"kind":"integer","text":"%d"}`, n), err
		}
		return strconv.AppendQuote(out, string(h.Text)), err
	case '*':
		return x.appendReplies(out, h.Len, depth+1)
	}
	return nil, errors.New("the server's reply is not RESP2")
}

// appendText writes bytes as as many characters of a JSON string, without its quotes.
func (x *conn) appendText(out, text []byte) []byte {
	x.chars = x.chars[:0]
	for _, b := range text {
		x.chars = utf8.AppendRune(x.chars, rune(b))
	}
	quoted, _ := jsontext.AppendQuote(out, x.chars) // fails only for invalid UTF-8
	return append(quoted[:len(out)], quoted[len(out)+1:len(quoted)-1]...)
}
