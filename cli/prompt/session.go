package prompt

// This file has the connection with a server, and what the client knows of its state: the login, the database, and
// whether a transaction is open.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Server says where a server is, and how to get in.
type Server struct {
	Addr string
	// Dial connects to the server at addr, which is Addr or another node of its cluster. Several goroutines call it.
	Dial           func(ctx context.Context, addr string) (net.Conn, error)
	User, Password string
	DB             int
	RESP3          bool
}

// session is a connection that is logged in. One goroutine uses it; others may call close.
type session struct {
	Server // as its commands have changed it

	mu      sync.Mutex // held to change conn, and by close
	conn    net.Conn   // nil without a connection
	in      *bufio.Reader
	inMulti bool
	watches bool
	pushed  func(reply.Value) // gets messages that come between replies
	warn    func(string)      // gets a problem that does not keep the session from being used
}

// serverError is an error reply.
type serverError string

func (e serverError) Error() string { return string(e) }

// connect opens the connection, logs in and chooses the protocol and the database.
func (s *session) connect(ctx context.Context) error {
	s.drop()
	conn, err := s.Dial(ctx, s.Addr)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.conn, s.in, s.inMulti, s.watches = conn, bufio.NewReaderSize(conn, 64<<10), false, false
	s.mu.Unlock()
	if err = ctx.Err(); err == nil { // otherwise close may have come too early
		err = s.begin()
	}
	if err != nil {
		s.drop()
	}
	return err
}

func (s *session) begin() error {
	if s.Password != "" || s.User != "" {
		err := s.must(respclient.Login(s.User, s.Password)...)
		if err != nil && s.User == "" && strings.Contains(err.Error(), "without any password configured") {
			s.warn("the server needs no password") // redis-cli goes on, too
		} else if err != nil {
			return fmt.Errorf("log in to %s: %w", s.Addr, err)
		}
	}
	if s.RESP3 {
		if err := s.must("HELLO", "3"); err != nil {
			return fmt.Errorf("HELLO 3: %w", err)
		}
	}
	if s.DB != 0 {
		if err := s.must("SELECT", strconv.Itoa(s.DB)); err != nil {
			return fmt.Errorf("SELECT %d: %w", s.DB, err)
		}
	}
	return nil
}

// must sends a command and returns an error reply as an error.
func (s *session) must(args ...string) error {
	_, err := s.ask(args...)
	return err
}

// ask is do for commands of the client's own: an error reply is an error.
func (s *session) ask(args ...string) (reply.Value, error) {
	v, err := s.do(args...)
	if err == nil && isError(v) {
		err = serverError(v.Text)
	}
	return v, err
}

// close closes the connection, so that whoever waits for a reply gets an error.
func (s *session) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		s.conn.Close()
	}
}

// closeWhenDone closes the connection when ctx ends. stop waits for a pending close, which could otherwise hit the next connection.
func (s *session) closeWhenDone(ctx context.Context) (stop func()) {
	closed := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() { s.close(); close(closed) })
	return func() {
		if !cancel() {
			<-closed
		}
	}
}

// drop closes the connection and forgets it.
func (s *session) drop() {
	s.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = nil
}

// do sends a command and returns its reply. An error says that the connection is broken.
func (s *session) do(args ...string) (reply.Value, error) {
	if err := s.send(args); err != nil {
		return reply.Value{}, err
	}
	for {
		v, err := s.receive()
		if err != nil || v.Kind != '>' || subscribes(args[0]) {
			return v, err
		}
		s.pushed(v)
	}
}

// send sends commands at once.
func (s *session) send(commands ...[]string) error {
	var out []byte
	for _, args := range commands {
		out = respclient.AppendCommand(out, args...)
	}
	if _, err := s.conn.Write(out); err != nil {
		return fmt.Errorf("write to %s: %w", s.Addr, respclient.RootCause(err))
	}
	return nil
}

// pipeline sends commands at once, and returns their replies.
func (s *session) pipeline(commands [][]string) ([]reply.Value, error) {
	if err := s.send(commands...); err != nil {
		return nil, err
	}
	var replies []reply.Value
	for len(replies) < len(commands) {
		v, err := s.receive()
		if err != nil {
			return replies, err
		}
		if v.Kind != '>' {
			replies = append(replies, v)
		}
	}
	return replies, nil
}

// errClosed says that the server has closed the connection.
var errClosed = errors.New("the server closed the connection")

func (s *session) receive() (reply.Value, error) {
	v, err := reply.Read(s.in)
	switch {
	case errors.Is(err, io.EOF):
		return v, errClosed
	case err != nil:
		return v, fmt.Errorf("read from %s: %w", s.Addr, respclient.RootCause(err))
	}
	return v, nil
}

// alive reports whether the server still holds the connection, and takes the messages that have come meanwhile.
func (s *session) alive() bool {
	if s.conn == nil {
		return false
	}
	for {
		s.conn.SetReadDeadline(time.Now().Add(time.Millisecond))
		_, err := s.in.Peek(1)
		s.conn.SetReadDeadline(time.Time{})
		if errors.Is(err, os.ErrDeadlineExceeded) && tcpconn.Readable(s.conn) {
			continue // on a busy machine the deadline can pass before the read is even tried
		}
		if err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
		v, err := s.receive()
		if err != nil {
			return false
		}
		s.pushed(v)
	}
}

// note follows a command that the server has taken, so that the prompt is right, and a new connection is as the old one.
func (s *session) note(args []string, v reply.Value) {
	ok := !isError(v)
	switch name := strings.ToLower(args[0]); {
	case name == "exec" || name == "discard":
		s.inMulti, s.watches = false, false
	case name == "reset" && ok:
		s.inMulti, s.DB, s.RESP3, s.User, s.Password = false, 0, false, "", ""
	case !ok || s.inMulti:
	case name == "watch" || name == "unwatch":
		s.watches = name == "watch"
	case name == "multi":
		s.inMulti = true
	case name == "select" && len(args) == 2:
		s.DB, _ = strconv.Atoi(args[1])
	case name == "auth" && len(args) == 2:
		s.User, s.Password = "", args[1]
	case name == "auth" && len(args) == 3:
		s.User, s.Password = args[1], args[2]
	case name == "hello" && len(args) > 1:
		s.RESP3 = args[1] == "3"
		for i := 2; i+2 < len(args); i++ {
			if strings.EqualFold(args[i], "auth") {
				s.User, s.Password = args[i+1], args[i+2]
			}
		}
	}
}

// redirect follows a reply that names the node of a cluster that has the key. again says that the command is to be sent
// once more, to that node. If the node cannot be reached, the session stays where it was.
func (s *session) redirect(ctx context.Context, v reply.Value) (told string, again bool, err error) {
	here := s.Addr
	to, ok := remote.ParseRedirect(here, v.Text)
	if !isError(v) || !ok {
		return "", false, nil
	}
	s.Addr = to.Addr
	if err := s.connect(ctx); err != nil {
		s.warn("cannot follow the redirect: " + err.Error())
		s.Addr = here
		return "", false, s.connect(ctx)
	}
	if to.Ask {
		if err := s.must("ASKING"); err != nil {
			return "", false, err
		}
	}
	return fmt.Sprintf("-> Redirected to slot [%d] located at %s", to.Slot, to.Addr), true, nil
}

func isError(v reply.Value) bool { return v.Kind == '-' || v.Kind == '!' }

// subscribes reports whether messages follow the replies of a command.
func subscribes(command string) bool {
	switch strings.ToLower(command) {
	case "subscribe", "psubscribe", "ssubscribe", "monitor":
		return true
	}
	return false
}
