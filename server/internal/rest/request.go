package rest

// From an HTTP request to commands in RESP. A request is parsed completely before any of it runs.

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"
)

// An endpoint is what the path asks for.
type endpoint uint8

const (
	single endpoint = iota
	pipeline
	transaction
	subscription
)

// maxToken bounds the work of finding a token's user.
const maxToken = 1024

// readHeader reads all but the body. It returns the segments of the path, and the names and values of the query in their order.
func (x *exchange) readHeader() (path, query []string, err error) {
	r := x.r
	if !slices.Contains([]string{http.MethodPost, http.MethodGet, http.MethodPut, http.MethodHead}, r.Method) {
		x.w.Header().Set("Allow", "GET, HEAD, POST, PUT")
		return nil, nil, &failure{http.StatusMethodNotAllowed, "ERR use GET, HEAD, POST or PUT"}
	}
	x.client.Addr = r.RemoteAddr
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		x.client.LocalAddr = local.String()
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		x.client.Token = token
	}
	if query, err = x.readQuery(); err != nil {
		return nil, nil, err
	}
	if x.client.Token == "" || len(x.client.Token) > maxToken {
		return nil, nil, &failure{http.StatusUnauthorized, "NOAUTH send the header Authorization: Bearer <user>:<password>"}
	}
	// RawPath is the path as it was sent, unless that equals EscapedPath. EscapedPath alone would turn %2F into a separator if the path
	// also has a byte that clients may leave unescaped, such as { or UTF-8.
	// A base URL that ends in a slash doubles the first one.
	if escaped := strings.TrimLeft(cmp.Or(r.URL.RawPath, r.URL.EscapedPath()), "/"); escaped != "" {
		for segment := range strings.SplitSeq(escaped, "/") {
			segment, _ = url.PathUnescape(segment) // net/http has refused invalid escapes
			path = append(path, segment)
		}
	}
	switch {
	case len(path) == 0:
	case path[0] == "pipeline" && len(path) == 1:
		x.endpoint, path = pipeline, nil
	case path[0] == "multi-exec" && len(path) == 1:
		x.endpoint, path = transaction, nil
	case strings.EqualFold(path[0], "subscribe"), strings.EqualFold(path[0], "psubscribe"):
		x.endpoint = subscription
	}
	if r.ContentLength > int64(x.g.MaxBody) {
		return nil, nil, x.tooLarge()
	}
	return path, query, x.readFormat()
}

// readQuery takes the token out of the query. Its error does not quote the query, which may contain one.
func (x *exchange) readQuery() (words []string, err error) {
	for pair := range strings.SplitSeq(x.r.URL.RawQuery, "&") {
		if pair == "" {
			continue
		}
		parts := strings.SplitN(pair, "=", 2)
		for i := range parts {
			if parts[i], err = url.QueryUnescape(parts[i]); err != nil {
				return nil, badRequest("the query has an invalid escape")
			}
		}
		if parts[0] != "_token" {
			words = append(words, parts...)
		} else if x.client.Token == "" && len(parts) == 2 {
			x.client.Token = parts[1]
		}
	}
	return words, nil
}

func (x *exchange) readFormat() error {
	encoding, format := x.r.Header.Get("Upstash-Encoding"), x.r.Header.Get("Upstash-Response-Format")
	x.base64, x.resp2 = strings.EqualFold(encoding, "base64"), strings.EqualFold(format, "resp2")
	switch {
	case encoding != "" && !x.base64:
		return badRequest("Upstash-Encoding must be base64")
	case format != "" && !x.resp2 && !strings.EqualFold(format, "json"):
		return badRequest("Upstash-Response-Format must be json or resp2")
	case x.resp2 && (x.base64 || x.endpoint == transaction || x.endpoint == subscription):
		return badRequest("resp2 is not available with base64, transactions or subscriptions")
	}
	return nil
}

func (x *exchange) tooLarge() error {
	return x.g.overLimit(http.StatusRequestEntityTooLarge, "rest-max-body", x.g.MaxBody)
}

func (x *exchange) outOfMemory() error {
	return x.g.overLimit(http.StatusTooManyRequests, "rest-max-memory", x.g.Memory.Max)
}

func (x *exchange) readBody() (err error) {
	if x.r.ContentLength == 0 {
		return nil
	}
	chunk := x.g.chunks.Get().(*[smallBuffer / 2]byte)
	defer x.g.chunks.Put(chunk)
	for err == nil {
		if err := x.unlessGaveWay(func() { _ = x.control.SetReadDeadline(time.Now().Add(stallTimeout)) }); err != nil {
			return err
		}
		var n int
		n, err = x.r.Body.Read(chunk[:])
		if len(x.body.Bytes)+n > x.g.MaxBody {
			return x.tooLarge()
		}
		if _, err := x.body.Write(chunk[:n]); err != nil {
			return x.outOfMemory()
		}
	}
	if !errors.Is(err, io.EOF) && !x.gaveWay() {
		return badRequest("the request was not run: its body is incomplete")
	}
	return x.unlessGaveWay(func() {
		x.bodyRead = true
		_ = x.control.SetReadDeadline(time.Time{}) // or net/http would cancel a request that takes longer
	})
}

// discardBody sends a refusal, and reads the rest of the body. Many clients read only after their upload, and would otherwise get a reset.
// The connection counts as idle meanwhile.
func (x *exchange) discardBody() {
	chunk := make([]byte, 4<<10)
	for err := x.control.Flush(); err == nil; _, err = x.r.Body.Read(chunk) {
		_ = x.control.SetReadDeadline(time.Now().Add(headerTimeout))
	}
}

// commands is a list of commands in RESP.
type commands struct {
	resp []byte
	ends []int // of each in resp

	measures   bool // arguments are only counted, and not added to resp
	args, size int  // of those arguments; size in RESP
}

func appendHeader(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), '\r', '\n')
}

func appendArg[T string | []byte](l *commands, arg T) {
	if l.measures {
		var header [24]byte
		l.args, l.size = l.args+1, l.size+len(appendHeader(header[:0], '$', len(arg)))+len(arg)+2
		return
	}
	l.resp = append(append(appendHeader(l.resp, '$', len(arg)), arg...), '\r', '\n')
}

func (l *commands) add(args ...string) {
	l.resp = appendHeader(l.resp, '*', len(args))
	for _, arg := range args {
		appendArg(l, arg)
	}
	l.ends = append(l.ends, len(l.resp))
}

// batch returns the commands from index i up to j, and End. Only a batch that is followed by others is a copy.
func (l *commands) batch(i, j int) []byte {
	b := l.resp
	if j < len(l.ends) {
		b = slices.Clip(b[:l.ends[j-1]])
	}
	if i > 0 {
		b = b[l.ends[i-1]:]
	}
	return append(b, End...)
}

// argCost is what the server needs for each argument of a command, besides its bytes.
const argCost = int(unsafe.Sizeof([]byte{}))

// prepare returns the commands of the request, which replace its body. Those of a large body are measured first, because short arguments
// take over 15 times the size of their JSON.
func (x *exchange) prepare(path, query []string) (*commands, error) {
	size := len(x.body.Bytes) + 128
	if len(x.body.Bytes) > smallBuffer {
		measured := &commands{measures: true}
		if err := x.parse(measured, path, query); err != nil {
			return nil, err
		}
		size = len(measured.resp) + measured.size + len(End)
		if !x.body.cover(size + measured.args*argCost) {
			return nil, x.outOfMemory()
		}
	}
	list := &commands{resp: make([]byte, 0, size)}
	err := x.parse(list, path, query)
	x.body.Bytes = nil
	return list, err
}

// parse adds the commands of the request to list. Those of a transaction are between MULTI and EXEC.
func (x *exchange) parse(list *commands, path, query []string) error {
	body := x.body.Bytes
	if path != nil {
		if len(body) > 0 {
			path = append(path, unsafe.String(&body[0], len(body)))
		}
		list.add(append(path, query...)...)
		return nil
	}
	if query != nil {
		return badRequest("a query adds arguments only to a command in the path")
	}
	if !utf8.Valid(body) {
		return errJSON
	}
	p := parser{rest: bytes.TrimPrefix(body, []byte("\ufeff"))}
	if x.endpoint == single {
		return cmp.Or(p.command(list), p.end())
	}
	if x.endpoint == transaction {
		list.add("MULTI")
	}
	_, err := p.array(func(i int) error {
		if i == x.g.MaxCommands {
			return x.g.overLimit(http.StatusRequestEntityTooLarge, "rest-max-commands", x.g.MaxCommands)
		}
		return p.command(list)
	})
	if x.endpoint == transaction {
		list.add("EXEC")
	}
	return cmp.Or(err, p.end())
}
