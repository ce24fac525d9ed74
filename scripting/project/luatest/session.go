package luatest

// This file has what happens on the server: calls, its clock, and bringing it back to nothing between two tests.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// session is a connection of a test.
type session struct {
	r      *runner
	conn   net.Conn
	client *respclient.Client
	id     string // CLIENT ID
	user   string // "": the runner's own

	subscribed bool
}

// day is what the server's clock goes ahead between two tests, so that each begins at midnight (UTC) with no time limit of the
// one before still running.
const day = int64(24 * time.Hour / time.Microsecond)

// A clearingServer is a Server that deletes the data of a test itself, because it may also have that of other clients.
type clearingServer interface {
	Clear(context.Context) error
}

// fresh gives the test that comes next an empty server.
func (r *runner) fresh() error {
	if err := r.connect(); err != nil {
		return err
	}
	c := r.main.client
	if s, ok := r.server.(clearingServer); ok {
		return errors.Join(s.Clear(r.ctx), r.forgetCallbackFailures())
	}
	if !r.server.Own() {
		_, err := c.Do("FLUSHDB")
		return errors.Join(err, r.forgetCallbackFailures())
	}
	if r.time == 0 {
		now, err := c.Do("DEBUG", "CLOCK")
		if err != nil {
			return err
		}
		r.time = int64(now.Integer())
	}
	r.time = (r.time/day + 1) * day
	c.Send("FLUSHALL")
	c.Send("DEBUG", "CLOCK", strconv.FormatInt(r.time, 10))
	if err := c.Flush(); err != nil {
		return err
	}
	_, err := c.Receive()
	_, err2 := c.Receive()
	if err := errors.Join(err, err2, r.runJobs(r.time)); err != nil {
		return err
	}
	_, err = c.Do("FLUSHALL") // what cron jobs have written
	return errors.Join(err, r.forgetCallbackFailures())
}

// connect makes sure that there is a connection, with time for a few commands.
func (r *runner) connect() (err error) {
	if r.main == nil {
		if r.main, err = r.dial(""); err != nil {
			return err
		}
	}
	return r.main.conn.SetDeadline(time.Now().Add(r.options.Timeout))
}

// tidy removes what a test has left behind besides data.
func (r *runner) tidy() error {
	for _, s := range r.run.sessions {
		if s.subscribed { // the server might notice the closed connection only after the next test's PUBLISH
			_, _ = s.messagesBefore("RESET")
		}
		s.conn.Close()
	}
	r.run.sessions = nil
	if r.run.spoiled {
		r.hangUp()
	}
	if r.run.changed && r.server.Own() {
		r.hangUp()
		r.run.users, r.time = nil, 0
		return r.server.Renew(r.ctx)
	}
	if !r.run.changed && len(r.run.users) == 0 {
		return nil
	}
	return r.restore()
}

// restore brings back what is no data on a server that others use.
func (r *runner) restore() error {
	if err := r.connect(); err != nil {
		return err
	}
	var commands [][]string
	if len(r.run.users) > 0 {
		commands = append(commands, append([]string{"ACL", "DELUSER"}, r.run.users...))
	}
	for _, s := range slices.Backward(r.run.settings) {
		commands = append(commands, []string{"CONFIG", "SET", s[0], s[1]})
	}
	r.run.users, r.run.settings = nil, nil
	for _, command := range commands {
		if _, err := r.main.client.Do(command...); err != nil {
			return err
		}
	}
	if r.run.changed {
		return r.server.Renew(r.ctx)
	}
	return nil
}

// remember keeps the values of parameters that a test is about to set on a server that others use.
func (r *runner) remember(command []string) {
	if r.server.Own() || len(command) < 4 || !strings.EqualFold(command[0], "config") || !strings.EqualFold(command[1], "set") {
		return
	}
	for i := 2; i+1 < len(command); i += 2 {
		if v, err := r.main.client.Do("CONFIG", "GET", command[i]); err == nil && len(v.Array()) == 2 {
			r.run.settings = append(r.run.settings, [2]string{command[i], v.Array()[1].String()})
		}
	}
}

// note remembers that a command changes more than data: the server itself, or the connection.
func (r *runner) note(name string) {
	switch strings.ToUpper(name) {
	case "ACL", "CONFIG", "DEBUG", "FUNCTION", "SCRIPT", "SHUTDOWN", "TRIGGER":
		r.run.changed = true
	case "AUTH", "CLIENT", "DISCARD", "EXEC", "HELLO", "MONITOR", "MULTI", "PSUBSCRIBE", "QUIT", "RESET", "SELECT", "SSUBSCRIBE",
		"SUBSCRIBE", "WATCH":
		r.run.spoiled = true
	}
}

// do sends a command. An error reply is a value, any other error ends the test.
func (s *session) do(args []string) (resp.Value, *respclient.Error, error) {
	return s.send(args).result()
}

func (q *request) result() (resp.Value, *respclient.Error, error) {
	s, args := q.session, q.args
	v, err := q.await()
	var reply respclient.Error
	switch {
	case err == nil:
		return v, nil, nil
	case errors.As(err, &reply):
		return v, &reply, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.r.run.spoiled = true
		s.r.stopScripts()
		return v, nil, fmt.Errorf("%s has not answered after %v", args[0], s.r.options.Timeout)
	}
	s.r.run.spoiled = true
	return v, nil, err
}

// stopScripts ends the function that has kept a test waiting. If it has written, evald undoes it; Redis cannot.
func (r *runner) stopScripts() {
	s, err := r.dial("")
	if err != nil {
		return
	}
	defer s.conn.Close()
	s.conn.SetDeadline(time.Now().Add(time.Second))
	for _, kind := range []string{"FUNCTION", "SCRIPT"} {
		kill := []string{kind, "KILL"}
		if r.server.Own() {
			kill = append(kill, "FORCE")
		}
		s.client.Do(kill...) // NOTBUSY is as good
	}
}

// advance moves the server's clock.
func (r *runner) advance(ms int64) error {
	if !r.server.Own() {
		return skip("clock.advance cannot move the clock of this server")
	}
	c := r.main.client
	r.main.conn.SetDeadline(r.run.deadline)
	end := r.time + ms*1000
	if err := r.runJobs(end); err != nil {
		return err
	}
	// The turn after a command reads the clock, and removes what has expired. As in Redis a key lives on in the millisecond in
	// which its time to live is over: the clock goes a millisecond further if there is one, because who waits for as long as a
	// key lives expects it to be gone.
	for _, command := range [][]string{{"DEBUG", "CLOCK", strconv.FormatInt(end, 10)}, {"PING"}, {"DEBUG", "CLOCK", "EXPIRE"}, {"PING"}} {
		if _, err := c.Do(command...); err != nil {
			return err
		}
	}
	now, err := c.Do("DEBUG", "CLOCK")
	if err != nil {
		return err
	}
	r.time = int64(now.Integer())
	return r.runJobs(r.time)
}

// runJobs moves the clock to each job and watched expiry up to end, and waits for their callbacks.
func (r *runner) runJobs(end int64) error {
	for c := r.main.client; ; {
		v, err := c.Do("DEBUG", "CLOCK", "NEXT")
		if errors.As(err, new(respclient.Error)) { // an older server
			return nil
		}
		next := int64(v.Integer())
		if err != nil || next == 0 || next > end {
			return err
		}
		r.time = max(r.time, next)
		if _, err := c.Do("DEBUG", "CLOCK", strconv.FormatInt(r.time, 10)); err != nil {
			return err
		}
	}
}

// newUser makes a user with these rules, and returns a session of it.
func (r *runner) newUser(name string, rules []string) (*session, error) {
	r.main.conn.SetDeadline(r.run.deadline)
	if _, err := r.main.client.Do(append([]string{"ACL", "SETUSER", name, "reset", "on", "nopass"}, rules...)...); err != nil {
		return nil, err
	}
	r.run.users = append(r.run.users, name)
	s, err := r.dial(name)
	if err != nil {
		return nil, err
	}
	r.run.sessions = append(r.run.sessions, s)
	return s, nil
}
