package server

// A command that reads all shards runs three times: its client waits, each shard computes a part, and then the client's node
// merges the parts. sharding/scatter.go collects them.

import (
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/output"
)

// partProtocol precedes the caller's RESP version in the handshake of a connection that asks for parts. Those are in RESP3.
const partProtocol = "part"

// merging is a connection's state in such a command.
type merging struct {
	proto int           // of the original caller, if another shard has dialled to ask for parts; else 0
	parts []reply.Value // for the command that is about to run again
}

// Merging tells the handler which step to run.
func (c *conn) Merging() (proto int, parts []reply.Value) {
	return c.peer.merging.proto, c.peer.merging.parts
}

// scatter blocks the client until the parts have arrived, and then runs its command again.
func (s *Server) scatter(c *conn, x *command.Ctx) {
	if c.Replies.Silent() {
		return
	}
	words := c.Introduce()
	words[3] = []byte(partProtocol + strconv.Itoa(c.out.Writer().Proto()))
	handshake := string(respclient.AppendCommand(nil, words...))
	encoded, args := respclient.AppendCommand(nil, x.Args...), cloneArgs(x.Args)
	c.Block(x, command.Block{Timeout: command.Reply.Nil})
	w := c.wait.block
	c.wait.reason = forTask
	go func() {
		parts, err := s.shards.Gather(handshake, encoded)
		s.inbox.post(func() {
			switch {
			case c.wait.block != w: // gone
			case err != nil:
				s.waits.fail(w, errorText(err))
			default:
				s.waits.unblock(c)
				c.peer.merging.parts = parts
				c.postpone(forTurn, args)
			}
		})
	}()
}

// runPart computes this shard's part. No slot moves meanwhile.
func (s *Server) runPart(c *conn, x *command.Ctx, from output.Mark) {
	merged := x.Spec.Placement == command.OnAllShards
	s.runUnit(c, x, from)
	if merged && len(c.out.Reply(from)) > 0 {
		c.out.Prefix(from, s.shards.PartHeader())
	} else {
		s.clients.close(c) // the other shard asks again
	}
}
