package luatest

// This file has redis.subscribe and its variants, by which a test asserts on published messages.

import (
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/scripting/lua"
)

// subscribe is redis.subscribe(channel), or the same for another of the subscribing commands.
func (r *runner) subscribe(c *lua.Call, caller *session, command string) int {
	r.inTest(c, "redis."+command)
	channel := c.CheckString(1)
	if c.N() > 1 {
		c.Errorf("redis.%s takes one channel: call it once for each", command)
	}
	s, err := r.dial(caller.user)
	r.end(c, err)
	r.run.sessions = append(r.run.sessions, s)
	_, err = s.client.Do(command, channel)
	if text, refused := refusal(err); refused {
		return r.pushError(c, &replyError{text: text})
	}
	r.end(c, err)
	s.subscribed = true
	again := []string{command, strings.Clone(channel)}
	t := c.NewTable(0, 1)
	t.SetStr(c.State(), "messages", c.NewFunction("messages", func(c *lua.Call) int {
		r.inTest(c, "a subscription")
		list, err := s.messagesBefore(again...) // unlike PING, this needs no further permission
		r.end(c, err)
		return c.Return1(r.value(c, again, resp.ArrayValue(list)))
	}))
	t.SetMetatable(r.only("a subscription has messages"))
	return c.Return1(lua.TableValue(t))
}

// messagesBefore sends a command, and returns the messages that precede its reply. Those are all that have been published so far.
func (s *session) messagesBefore(command ...string) ([]resp.Value, error) {
	s.conn.SetDeadline(time.Now().Add(s.r.options.Timeout))
	list := []resp.Value{}
	for v, err := s.client.Do(command...); ; v, err = s.client.Receive() {
		switch m := v.Array(); {
		case err != nil || len(m) < 3 || !strings.HasSuffix(m[0].String(), "message"):
			return list, err
		case m[0].String() == "pmessage":
			list = append(list, resp.ArrayValue(m[2:]))
		default:
			list = append(list, m[2])
		}
	}
}
