package server

// To a proxied client, the cluster is one server. So its CLIENT LIST also has the clients that reach the leader through other nodes, and
// its CLIENT KILL finds each of them by ID or address. Other filters kill only on the dialled node. The loop runs this file.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/resp"
)

// includeOthers runs the leader's part of a proxied client's command. It returns a function, for any goroutine, that adds this part to the
// answer of the client's follower.
func (cc *connectionCommands) includeOthers(me *conn, x *command.Ctx) func(answer []byte) []byte {
	var add func(follower reply.Value, out *resp.Writer)
	switch x.Spec {
	case me.s.specs.clientList:
		if f, err := cc.parseClientFilter(x, false); err == nil { // else the follower replies the error
			lines := describeAll(f.apply(cc.notFrom(me.peer.origin.node)))
			add = func(follower reply.Value, out *resp.Writer) { out.Verbatim("txt", verbatimText(follower)+lines) }
		}
	case me.s.specs.clientKill:
		add = cc.killOthers(me, x)
	}
	resp3 := me.out.Writer().RESP3
	return func(answer []byte) []byte {
		if add == nil {
			return answer
		}
		values, _ := reply.Parse(answer)
		if len(values) != 1 || values[0].Kind == '-' && values[0].Text != string(errNoSuchClient) {
			return answer
		}
		out := resp.Writer{RESP3: resp3}
		add(values[0], &out)
		return out.Buf
	}
}

// killOthers kills the clients of other nodes that a CLIENT KILL names. It returns nil if there are none.
func (cc *connectionCommands) killOthers(me *conn, x *command.Ctx) func(follower reply.Value, out *resp.Writer) {
	list, onlyAddress := cc.notFrom(me.peer.origin.node), len(x.Args) == 3
	if onlyAddress {
		list = slices.DeleteFunc(list, func(c *conn) bool { return !me.sees(c) || c.Addr != string(x.Args[2]) })
	} else if f, err := cc.parseClientFilter(x, true); err == nil && (f.conditions["id"] != nil || f.conditions["addr"] != nil) {
		list = f.apply(list)
	} else {
		return nil
	}
	if len(list) == 0 {
		return nil
	}
	for _, c := range list {
		cc.clients.kill(c, me)
	}
	return func(follower reply.Value, out *resp.Writer) {
		if n, _ := command.ParseInt([]byte(follower.Text)); !onlyAddress {
			out.Int(n + int64(len(list)))
		} else {
			out.Status("OK")
		}
	}
}

// notFrom returns, in a new slice, the clients of this leader that another node than the given one has accepted.
func (cc *connectionCommands) notFrom(node uint64) []*conn {
	return slices.DeleteFunc(cc.listed(), func(c *conn) bool { return c.peer.origin.node == node || c.kind.isPeer() })
}

// verbatimText returns a string reply without the format that RESP3 puts before it.
func verbatimText(v reply.Value) string {
	if v.Kind == '=' {
		return v.Text[min(len(v.Text), len("txt:")):]
	}
	return v.Text
}
