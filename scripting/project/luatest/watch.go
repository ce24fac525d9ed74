package luatest

// This file has redis.watch, by which a test asserts on the updates of a live query.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/lua"
)

// watch is a subscription of a test. The server may skip values, so a test would depend on timing if it saw them all. Instead
// a watch asks FCALL_RO what the newest one must be, and waits until the subscription has delivered that.
type watch struct {
	caller, subscriber *session
	call               []string
	pushed             resp.Value // the last message
	seen               *resp.Value
}

// watch is redis.watch(name, keys, args).
func (r *runner) watch(c *lua.Call, caller *session) int {
	r.inTest(c, "redis.watch")
	w := &watch{caller: caller, call: r.withKeys(c, caller, "FCALL_RO", c.CheckString(1))}
	r.end(c, w.subscribe(r))
	t := c.NewTable(0, 2)
	t.SetStr(c.State(), "changed", c.NewFunction("changed", func(c *lua.Call) int {
		r.inTest(c, "a watch")
		changed, err := w.catchUp()
		r.end(c, err)
		return c.Return1(lua.Bool(changed))
	}))
	t.SetStr(c.State(), "next", c.NewFunction("next", func(c *lua.Call) int {
		r.inTest(c, "a watch")
		changed, err := w.catchUp()
		if r.end(c, err); !changed {
			r.end(c, fmt.Errorf("there is no update: the reply of %s has not changed", w.call[1]))
		}
		v := w.pushed
		if w.seen = &v; v.Type() == resp.Error {
			return r.pushError(c, &replyError{text: v.String()})
		}
		return c.Return1(r.value(c, w.call, v))
	}))
	t.SetMetatable(r.only("a watch has next and changed"))
	return c.Return1(lua.TableValue(t))
}

func (w *watch) subscribe(r *runner) (err error) {
	if _, refused, err := r.main.do([]string{"PUBSUB", "LIVE", "0"}); err != nil {
		return err
	} else if refused != nil {
		return skip("redis.watch needs a server with live queries")
	}
	if w.subscriber, err = r.dial(w.caller.user); err != nil {
		return err
	}
	r.run.sessions = append(r.run.sessions, w.subscriber)
	w.subscriber.conn.SetDeadline(r.run.deadline)
	n, _ := strconv.Atoi(w.call[2])
	if _, err := w.subscriber.client.Do("SUBSCRIBE", reply.LiveChannel(w.call[1], w.call[3:3+n], w.call[3+n:])); err != nil {
		return err
	}
	return w.receive()
}

func (w *watch) receive() error {
	m, err := w.subscriber.client.Receive()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the live query has not delivered the present reply of %s: does it depend on random numbers or on Lua state?",
			w.call[1])
	} else if err != nil {
		return err
	}
	list := m.Array()
	if len(list) != 3 {
		return fmt.Errorf("unexpected message %v", m)
	}
	v, err := reply.LiveMessage(list[2].String())
	w.pushed = respValue(v)
	return err
}

// catchUp waits for the present reply, and reports whether the test has yet to see it.
func (w *watch) catchUp() (changed bool, err error) {
	want, refused, err := w.caller.do(w.call)
	if refused != nil {
		want = resp.ErrorValue(*refused)
	}
	for err == nil && !sameReply(w.pushed, want) && !overLimit(w.pushed) {
		err = w.receive()
	}
	return w.seen == nil || !sameReply(*w.seen, w.pushed), err
}

// overLimit reports whether v is an error that only a live query gets.
func overLimit(v resp.Value) bool {
	return v.Type() == resp.Error && (strings.Contains(v.String(), "live quer") || strings.Contains(v.String(), "live-max-"))
}

func sameReply(a, b resp.Value) bool {
	kind := func(v resp.Value) resp.Type {
		if v.Type() == resp.SimpleString {
			return resp.BulkString
		}
		return v.Type()
	}
	switch {
	case a.IsNull() || b.IsNull():
		return a.IsNull() == b.IsNull()
	case kind(a) == resp.Array && kind(b) == resp.Array:
		return slices.EqualFunc(a.Array(), b.Array(), sameReply)
	}
	return kind(a) == kind(b) && a.String() == b.String()
}

func respValue(v reply.Value) resp.Value {
	switch {
	case v.Null:
		return resp.NullValue()
	case v.Kind == ':':
		n, _ := strconv.Atoi(v.Text)
		return resp.IntegerValue(n)
	case v.Kind == '-':
		return resp.ErrorValue(respclient.Error(v.Text))
	case v.Kind == '$':
		return resp.StringValue(v.Text)
	}
	list := make([]resp.Value, len(v.Elems))
	for i, e := range v.Elems {
		list[i] = respValue(e)
	}
	return resp.ArrayValue(list)
}
