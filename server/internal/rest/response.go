package rest

// From RESP2 replies to a response in JSON. A long response is written in chunks, so it takes no second copy of the replies.

import (
	"encoding/base64"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// chunkSize is a multiple of 3, so that chunks of base64 need no padding.
const chunkSize = 48 << 10

// TextMaxClients is Redis's error for a connection beyond maxclients.
const TextMaxClients = "ERR max number of clients reached"

// Unavailable reports whether an error has the status 503, provided that it is the server's own.
func Unavailable(text string) bool {
	switch code, _, _ := strings.Cut(text, " "); code {
	case "LOADING", "CLUSTERDOWN", "TRYAGAIN", "MASTERDOWN", "UNCONFIRMED":
		return true
	}
	return false
}

// replyFailure returns an error with its status. The error must be the server's own, not one that a script may have worded.
func replyFailure(text string) *failure {
	switch {
	case strings.HasPrefix(text, "WRONGPASS "):
		return &failure{http.StatusUnauthorized, text}
	case Unavailable(text), text == TextMaxClients:
		return &failure{http.StatusServiceUnavailable, text}
	}
	return &failure{http.StatusBadRequest, text}
}

func (x *exchange) begin(status int, contentType string) {
	h := x.w.Header()
	h["Content-Type"], h["Cache-Control"] = []string{contentType}, []string{"no-store"}
	x.w.WriteHeader(status)
}

// flush writes x.out. If the client has gone, the rest of the response fails quickly too.
func (x *exchange) flush() {
	_ = x.unlessGaveWay(func() { _ = x.control.SetWriteDeadline(time.Now().Add(stallTimeout)) })
	_, _ = x.w.Write(x.out)
	x.out = x.out[:0]
}

func (x *exchange) put(s string) { x.out = append(x.out, s...) }

func (x *exchange) fail(err error) {
	f := &failure{http.StatusInternalServerError, "ERR " + err.Error()}
	errors.As(err, &f)
	switch f.status {
	case http.StatusUnauthorized:
		x.w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusTooManyRequests:
		x.w.Header().Set("Retry-After", "1")
	}
	if x.uploading() { // the response must be complete before discardBody. Its text is short
		_ = x.control.EnableFullDuplex()
		x.putError([]byte(f.text))
		x.w.Header().Set("Connection", "close")
		x.w.Header().Set("Content-Length", strconv.Itoa(len(x.out)))
		x.begin(f.status, "application/json")
	} else {
		x.begin(f.status, "application/json")
		x.putError([]byte(f.text))
	}
	x.flush()
}

// respond writes x.replies, which are complete.
func (x *exchange) respond() error {
	b := x.replies.Bytes
	if x.endpoint == transaction {
		_, b = countReplies(b, 1+x.client.Queued)
	}
	status, first := http.StatusOK, byte(0)
	if x.endpoint != pipeline {
		first = b[0]
	}
	if first == '-' {
		status = http.StatusBadRequest
		if x.unavailable {
			status = http.StatusServiceUnavailable
		}
		if !x.resp2 {
			return &failure{status, firstLine(b)}
		}
	}
	switch {
	case x.resp2:
		x.begin(status, "application/octet-stream")
		for ; len(b) > 0; b = b[min(len(b), chunkSize):] {
			x.out = b[:min(len(b), chunkSize)]
			x.flush()
		}
		return nil
	case x.endpoint == single:
		x.begin(status, "application/json")
		x.putReply(b)
	default:
		if x.endpoint == transaction {
			_, b, _ = next(b) // the array of EXEC
		}
		x.begin(status, "application/json")
		x.put("[")
		for len(b) > 0 {
			if b = x.putReply(b); len(b) > 0 {
				x.put(",")
			}
		}
		x.put("]")
	}
	x.flush()
	return nil
}

// putReply adds the object for the first reply of b, and returns the rest.
func (x *exchange) putReply(b []byte) []byte {
	t, rest, _ := next(b)
	switch {
	case t.kind == '-':
		x.putError(t.text)
	case t.kind == '+' && string(t.text) == "OK": // clients expect it without base64, but only here
		x.put(`{"result":"OK"}`)
	default:
		x.put(`{"result":`)
		rest = x.putValue(b)
		x.put("}")
	}
	return rest
}

func (x *exchange) putError(text []byte) {
	x.put(`{"error":`)
	x.putString(text)
	x.put("}")
}

func (x *exchange) putValue(b []byte) []byte {
	t, b, _ := next(b)
	x.flushIfLong()
	switch {
	case t.length < 0:
		x.put("null")
	case t.kind == ':':
		x.out = append(x.out, t.text...)
	case t.kind == '-':
		x.putError(t.text)
	case t.kind == '*':
		x.put("[")
		for i := range t.length {
			if i > 0 {
				x.put(",")
			}
			b = x.putValue(b)
		}
		x.put("]")
	case x.base64:
		x.put(`"`)
		for s := t.text; len(s) > 0; s = s[min(len(s), chunkSize):] {
			x.out = base64.StdEncoding.AppendEncode(x.out, s[:min(len(s), chunkSize)])
			x.flushIfLong()
		}
		x.put(`"`)
	default:
		x.putString(t.text)
	}
	return b
}

func (x *exchange) flushIfLong() {
	if len(x.out) >= chunkSize {
		x.flush()
	}
}

// putString adds a JSON string. A byte that is not UTF-8 becomes U+FFFD.
func (x *exchange) putString(s []byte) {
	const step = chunkSize / len(`\u0000`) // at most a chunk once it is escaped
	x.put(`"`)
	for len(s) > 0 {
		n := min(len(s), step)
		for n < min(len(s), step+utf8.UTFMax) && !utf8.RuneStart(s[n]) { // splits no character
			n++
		}
		quoted, _ := jsontext.AppendQuote(x.out, s[:n]) // the error reports the replaced bytes
		x.out = append(quoted[:len(x.out)], quoted[len(x.out)+1:len(quoted)-1]...)
		s = s[n:]
		x.flushIfLong()
	}
	x.put(`"`)
}
