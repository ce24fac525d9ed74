package luatest

// This file has blocking commands in tests. The server's clock is frozen, so a test that waits for such a command moves the
// clock from event to event until the command replies.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/lua"
)

// pollInterval is how long a reply may take before the runner asks the server whether the command is blocked.
const pollInterval = 2 * time.Millisecond

// A request is a command in flight. Its own goroutine uses the session until done is closed.
type request struct {
	*session
	args  []string
	done  chan struct{}
	value resp.Value
	err   error
}

func (s *session) send(args []string) *request {
	s.conn.SetDeadline(s.r.run.deadline)
	s.r.note(args[0])
	s.r.remember(args)
	q := &request{session: s, args: args, done: make(chan struct{})}
	go func() {
		q.value, q.err = s.client.Do(args...)
		close(q.done)
	}()
	return q
}

// ask sends a command on the observer, a connection that no test can block or change.
func (r *runner) ask(args ...string) (v resp.Value, err error) {
	if r.observer == nil {
		if r.observer, err = r.dial(""); err != nil {
			return v, err
		}
	}
	r.observer.conn.SetDeadline(r.run.deadline)
	v, err = r.observer.client.Do(args...)
	if err != nil && !errors.As(err, new(respclient.Error)) {
		r.run.spoiled = true
	}
	return v, err
}

var blockedClient = regexp.MustCompile(` flags=\w*b.* cmd=(\S+)`)

// blocked reports whether the command waits for keys. Others, such as SAVE, also block their client, but end by themselves.
// If the server does not say, the request ends at the test's deadline.
func (q *request) blocked() bool {
	v, _ := q.r.ask("CLIENT", "LIST", "ID", q.id)
	m := blockedClient.FindStringSubmatch(v.String())
	if m == nil {
		return false
	}
	v, _ = q.r.ask("COMMAND", "INFO", m[1])
	if len(v.Array()) != 1 || len(v.Array()[0].Array()) < 3 {
		return false
	}
	return slices.ContainsFunc(v.Array()[0].Array()[2].Array(), func(flag resp.Value) bool { return flag.String() == "blocking" })
}

// waits returns true once the command is blocked, or false once it has ended.
func (q *request) waits() bool {
	for {
		select {
		case <-q.done:
			return false
		case <-time.After(pollInterval):
		}
		if q.blocked() {
			return true
		}
	}
}

// await returns the reply, and lets time pass on the test clock while the command is blocked.
func (q *request) await() (resp.Value, error) {
	for q.r.server.Own() && q.waits() {
		if err := q.passTime(); err != nil {
			return resp.Value{}, err
		}
	}
	<-q.done
	return q.value, q.err
}

// passTime moves the clock until a blocked command ends.
func (q *request) passTime() error {
	for r := q.r; ; {
		next, err := r.ask("DEBUG", "CLOCK", "NEXT")
		if err != nil || !q.blocked() {
			return nil // await tries again until the deadline
		}
		if next.Integer() == 0 {
			return fmt.Errorf("%s would block forever: give it a timeout, or send it with redis.start and serve it first", q.args[0])
		}
		r.time = max(r.time, int64(next.Integer()))
		if _, err := r.ask("DEBUG", "CLOCK", strconv.FormatInt(r.time, 10)); err != nil {
			return nil
		}
	}
}

// start is redis.start(command, ...). It sends the command as a new client of the caller's user, and returns when the command
// has blocked or ended.
func (r *runner) start(c *lua.Call, caller *session) int {
	r.inTest(c, "redis.start")
	args := words(c, 1)
	s, err := r.dial(caller.user)
	r.end(c, err)
	r.run.sessions = append(r.run.sessions, s)
	q := s.send(args)
	if q.waits() {
		r.run.blocked = append(r.run.blocked, s.id)
	}
	t := c.NewTable(0, 2)
	t.SetStr(c.State(), "blocked", c.NewFunction("blocked", func(c *lua.Call) int {
		r.inTest(c, "a started command")
		return c.Return1(lua.Bool(q.waits()))
	}))
	t.SetStr(c.State(), "reply", c.NewFunction("reply", func(c *lua.Call) int {
		r.inTest(c, "a started command")
		return r.pushReply(c, q)
	}))
	t.SetMetatable(r.only("a started command has reply and blocked"))
	return c.Return1(lua.TableValue(t))
}

// unblock ends the commands that a test has left blocked. The server might notice their closed connections only after they have
// taken the next test's data.
func (r *runner) unblock() {
	for _, id := range r.run.blocked {
		_, _ = r.ask("CLIENT", "UNBLOCK", id)
	}
	r.run.blocked = nil
}
