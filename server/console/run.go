package console

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A page is a client of the server. It posts commands, and gets their replies. A string is sent as JSON text whose characters
// are its bytes (U+0000 to U+00FF), so that any value comes through unchanged.

const (
	maxCommands = 1000    // of a request
	maxReply    = 8 << 20 // bytes of the answer to a request
	runTime     = 30 * time.Second
	endGrace    = time.Second // for the replies of a session that has ended, perhaps by its own command
)

var (
	errNoServer   = errors.New("the server is starting")
	errNoSession  = errors.New("log in first")
	errClosed     = errors.New("the server closed the connection")
	errTooLong    = errors.New("the replies are too large to display")
	errNoDatabase = errors.New("there is no such database, or you may not use it")
)

// conn is a connection of a session's user.
type conn struct {
	net.Conn
	in    *bufio.Reader
	db    int
	chars []byte // appendText's buffer
}

// connect opens a connection and logs in.
func (c *Console) connect(r *http.Request, user, password string) (*conn, error) {
	nc := c.dial(r, user, password)
	if nc == nil {
		return nil, errNoServer
	}
	x := &conn{Conn: nc, in: bufio.NewReaderSize(nc, 16<<10)}
	x.SetDeadline(time.Now().Add(runTime))
	first := []string{"PING"}
	if user != "" {
		first = []string{"AUTH", user, password}
	}
	answer, err := x.exchange(first)
	var refused []struct{ Error string }
	if err == nil && json.Unmarshal(answer, &refused) == nil && !passedLogin(refused[0].Error) {
		err = respclient.Error(refused[0].Error)
	}
	if err != nil {
		x.Close()
		return nil, err
	}
	hints := [][]string{{"CLIENT", "SETINFO", "LIB-NAME", "evald-console"}} // CLIENT LIST shows it. Not every user may do this
	if s := c.server.Load(); s != nil && s.InCluster() {
		hints = append(hints, []string{"READONLY"}) // a follower's console shows what the follower has
	}
	x.exchange(hints...) // if it fails, the next exchange does
	return x, nil
}

// passedLogin reports whether the server gives an error only to clients that are logged in.
func passedLogin(refusal string) bool {
	code, _, _ := strings.Cut(refusal, " ")
	return code == "NOPERM" || code == "MISCONF" || code == "BUSY"
}

// status returns the HTTP status for an error of the server or of the connection.
func status(err error) int {
	var reply respclient.Error
	switch {
	case errors.As(err, &reply), err == errNoSession:
		return http.StatusUnauthorized
	case errors.Is(err, errTooLong):
		return http.StatusRequestEntityTooLarge
	case err == errNoDatabase:
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable
}

// run runs commands for a page. The answer has a reply for each, in order.
func (c *Console) run(w http.ResponseWriter, r *http.Request, s *session) {
	var ask struct {
		DB       int
		Commands [][]string
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	if len(ask.Commands) > maxCommands {
		fail(w, http.StatusBadRequest, errors.New("too many commands"))
		return
	}
	for _, args := range ask.Commands {
		for i := range args {
			if !toBytes(&args[i]) {
				fail(w, http.StatusBadRequest, errors.New("an argument is not a byte string"))
				return
			}
		}
		if err := c.allowed.check(args, c.o.ReadOnly); err != nil {
			fail(w, http.StatusForbidden, err)
			return
		}
	}
	answer, err := c.do(r, s, ask.DB, ask.Commands)
	if err != nil {
		fail(w, status(err), err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(answer)
}

// do sends the commands together, and returns their replies as a JSON array.
func (c *Console) do(r *http.Request, s *session, db int, commands [][]string) ([]byte, error) {
	x, err := s.take(c, r)
	if err != nil {
		return nil, err
	}
	// The server knows nothing of a logout, and a leader nothing of the password of a connection that a follower proxies.
	stop := context.AfterFunc(s.life, func() { x.SetDeadline(time.Now().Add(endGrace)) })
	defer stop()
	if db != x.db {
		answer, err := x.exchange([]string{"SELECT", strconv.Itoa(db)})
		if err == nil && isError(answer) {
			s.give(x)
			return nil, errNoDatabase
		}
		x.db = db // if it has failed, the next exchange does
	}
	answer, err := x.exchange(commands...)
	if err != nil {
		x.Close()
		return nil, err
	}
	s.give(x)
	return answer, nil
}

// isError reports whether the first reply of an answer is an error.
func isError(answer []byte) bool { return len(answer) > 1 && answer[1] == '{' }

// exchange sends commands, and returns their replies as a JSON array.
func (x *conn) exchange(commands ...[]string) ([]byte, error) {
	var request []byte
	for _, args := range commands {
		request = respclient.AppendCommand(request, args...)
	}
	sent := make(chan error, 1) // the server may want its replies taken before it takes more
	go func() {
		_, err := x.Write(request)
		sent <- err
	}()
	answer, err := x.appendReplies(nil, len(commands), 0)
	if err != nil {
		x.Close()
		<-sent
		return nil, err
	}
	return answer, <-sent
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
		var err error
		if out, err = x.appendReply(out, depth); err != nil {
			return nil, err
		}
	}
	return append(out, ']'), nil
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
	text := func(b []byte) error {
		for chunk := range slices.Chunk(b, 16<<10) {
			out = x.appendText(out, chunk)
			if len(out) > maxReply {
				return errTooLong
			}
		}
		return nil
	}
	switch h.Kind {
	case '+':
		out = append(out, '"')
		err = text(h.Text)
		return append(out, '"'), err
	case '-':
		out = append(out, `{"error":"`...)
		err = text(h.Text)
		return append(out, `"}`...), err
	case '$':
		out = append(out, '"')
		err = reply.StreamBody(x.in, h.Len, text)
		return append(out, '"'), err
	case ':':
		n, err := strconv.ParseInt(string(h.Text), 10, 64)
		if n > exact || n < -exact {
			return strconv.AppendQuote(out, string(h.Text)), err
		}
		return strconv.AppendInt(out, n, 10), err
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

// toBytes turns characters into the bytes that they stand for. It reports whether all of them stand for one.
func toBytes(s *string) bool {
	ascii := true
	for _, r := range *s {
		if r > 0xff {
			return false
		}
		ascii = ascii && r < utf8.RuneSelf
	}
	if !ascii {
		b := make([]byte, 0, len(*s))
		for _, r := range *s {
			b = append(b, byte(r))
		}
		*s = string(b)
	}
	return true
}
