package console

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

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
	errNoReply    = errors.New("the server did not reply")
	errNotBytes   = errors.New("an argument is not a byte string")
	errClosed     = errors.New("the server closed the connection")
	errTooLong    = errors.New("the commands have run, but their replies are too large to display")
	errNoDatabase = errors.New("there is no such database, or you may not use it")
)

// conn is a connection of a session's user.
type conn struct {
	net.Conn
	in      *bufio.Reader
	db      int
	chars   []byte   // appendText's buffer
	excerpt *excerpt // nil unless the reply that is being read is for a person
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
	case errors.Is(err, errNoReply):
		return http.StatusBadGateway // the page says that the commands may have run
	}
	return http.StatusServiceUnavailable
}

// batch is the body of a request with commands.
type batch struct {
	DB       int
	Commands [][]string
	Show     bool // the reply of the one command is for a person
}

// readBatch decodes a request. If that fails, it answers the request and returns false.
func readBatch(w http.ResponseWriter, r *http.Request) (ask batch, ok bool) {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask)
	if len(ask.Commands) > maxCommands || ask.Show && len(ask.Commands) != 1 {
		err = errors.New("too many commands")
	}
	for _, args := range ask.Commands {
		if !allToBytes(args) {
			err = errNotBytes
		}
	}
	if err != nil {
		fail(w, http.StatusBadRequest, err)
	}
	return ask, err == nil
}

// run runs commands for a page. The answer has a reply for each, in order.
func (c *Console) run(w http.ResponseWriter, r *http.Request, s *session) {
	ask, ok := readBatch(w, r)
	if !ok {
		return
	}
	for _, args := range ask.Commands {
		if err := c.allowed.check(args, c.o.ReadOnly); err != nil {
			fail(w, http.StatusForbidden, err)
			return
		}
	}
	answer, err := c.send(r, s, ask)
	if err != nil {
		fail(w, status(err), err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(answer)
}

// may answers, for each command, whether the console and the user's ACL rules would let it through. It runs none.
func (c *Console) may(w http.ResponseWriter, r *http.Request, s *session) {
	ask, ok := readBatch(w, r)
	if !ok {
		return
	}
	allowed := c.server.Load().Permits(userName(s.user), ask.Commands)
	for i, args := range ask.Commands {
		allowed[i] = allowed[i] && c.allowed.check(args, c.o.ReadOnly) == nil
	}
	answer(w, allowed)
}

// send sends the commands together, and returns their replies as a JSON array.
func (c *Console) send(r *http.Request, s *session, ask batch) (answer []byte, err error) {
	err = c.use(r, s, ask.DB, func(x *conn) (err error) {
		if ask.Show {
			x.excerpt = &excerpt{values: shownValues, bytes: shownBytes, report: reply.IsReport(ask.Commands[0])}
		}
		answer, err = x.exchange(ask.Commands...)
		x.excerpt = nil
		return err
	})
	return answer, err
}

// use calls f with a connection of the session that has selected db. If f fails, the connection is closed.
func (c *Console) use(r *http.Request, s *session, db int, f func(*conn) error) error {
	x, err := s.take(c, r)
	if err != nil {
		return err
	}
	// The server knows nothing of a logout, and a leader nothing of the password of a connection that a follower proxies.
	stop := context.AfterFunc(s.life, func() { x.SetDeadline(time.Now().Add(endGrace)) })
	defer stop()
	if db != x.db {
		answer, err := x.exchange([]string{"SELECT", strconv.Itoa(db)})
		if err == nil && isError(answer) {
			s.give(x)
			return errNoDatabase
		}
		x.db = db // if it has failed, the next exchange does
	}
	if err := f(x); err != nil {
		x.Close()
		if err != errTooLong {
			err = fmt.Errorf("%w: %v", errNoReply, err)
		}
		return err
	}
	s.give(x)
	return nil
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

// allToBytes is toBytes for each string of a list.
func allToBytes(list []string) bool {
	for i := range list {
		if !toBytes(&list[i]) {
			return false
		}
	}
	return true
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
