package inprocess

// This file has the commands of connections and configuration that tests of data commands use.

import (
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/server/config"
)

func (s *Server) connection() []command.Spec {
	spec := func(name string, arity int, do command.Handler) command.Spec {
		return command.Spec{Name: name, Arity: arity, Flags: command.NoScript, Group: command.GroupConnection,
			Since: "1.0.0", Summary: name, Do: do}
	}
	configCommand := spec("config", -2, nil)
	configCommand.Sub = []command.Spec{spec("set", -4, s.configSet), spec("get", -3, s.configGet),
		spec("resetstat", 2, ok)}
	return []command.Spec{spec("select", 2, selectDB), spec("hello", -1, hello), spec("ping", -1, ping),
		spec("psubscribe", -2, psubscribe), spec("debug", -2, command.Debug), configCommand}
}

func ok(c *command.Ctx) error {
	c.Reply.Status("OK")
	return nil
}

func ping(c *command.Ctx) error {
	c.Reply.Status("PONG")
	return nil
}

func selectDB(c *command.Ctx) error {
	n, isInt := command.ParseInt(c.Args[1])
	if !isInt {
		return command.ErrNotInt
	}
	if n < 0 || n >= int64(c.KS.Databases()) {
		return command.ErrDBIndex
	}
	c.Client.Select(c, int(n))
	return ok(c)
}

func hello(c *command.Ctx) error {
	c.Client.(*Client).Out.RESP3 = c.Is(1, "3")
	c.Reply.Map(0)
	return nil
}

func psubscribe(c *command.Ctx) error {
	cl := c.Client.(*Client)
	for _, p := range c.Args[1:] {
		cl.patterns = append(cl.patterns, string(p))
		c.Reply.Push(3)
		c.Reply.BulkString("psubscribe")
		c.Reply.Bulk(p)
		c.Reply.Int(int64(len(cl.patterns)))
	}
	return nil
}

// publish sends a keyspace event to the clients that have a matching pattern.
func (s *Server) publish(e engine.Event, key []byte) {
	selected, db := s.KS.Events().Selected, strconv.Itoa(e.DB)
	if selected&engine.EventKeyspace != 0 {
		s.message("__keyspace@"+db+"__:"+string(key), e.Name)
	}
	if selected&engine.EventKeyevent != 0 {
		s.message("__keyevent@"+db+"__:"+e.Name, string(key))
	}
}

func (s *Server) message(channel, text string) {
	for _, c := range s.clients {
		for _, p := range c.patterns {
			if glob.Match([]byte(p), []byte(channel)) {
				c.Out.Push(4)
				for _, part := range []string{"pmessage", p, channel, text} {
					c.Out.BulkString(part)
				}
			}
		}
	}
}

// parameters returns the server's parameters over the present keyspace. Only those that data commands read
// have an effect.
func (s *Server) parameters() *config.Table {
	limits, events, access := s.KS.Limits, *s.KS.Events(), *s.KS.Access()
	t := config.New(s.KS) // sets the defaults
	s.KS.Limits, *s.KS.Events(), *s.KS.Access() = limits, events, access
	t.ProtoMaxBulkLen = s.env.MaxBulk
	return t
}

func (s *Server) configSet(c *command.Ctx) error {
	t := s.parameters()
	for i := 2; i+1 < len(c.Args); i += 2 {
		name := string(c.Args[i])
		p := t.Find(name)
		if p == nil {
			return command.Error("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
		}
		if err := p.Value.Set(string(c.Args[i+1])); err != nil {
			return command.Error("ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + err.Error())
		}
		if p.Name == "maxmemory-policy" {
			s.KS.Access().LFU = strings.HasSuffix(t.MaxMemoryPolicy, "-lfu")
		}
	}
	s.env.MaxBulk = t.ProtoMaxBulkLen
	return ok(c)
}

func (s *Server) configGet(c *command.Ctx) error {
	found := s.parameters().Match(string(c.Args[2]))
	c.Reply.Map(len(found))
	for name, p := range found {
		c.Reply.BulkString(name)
		c.Reply.BulkString(p.Value.String())
	}
	return nil
}
