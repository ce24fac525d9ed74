package command

import (
	"math"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

func streamGroups() []Spec {
	return []Spec{
		{Name: "xack", Arity: -4, Since: "5.0.0", Do: xack,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax: "key group id [id ...]",
			Summary: "Returns the number of messages that were successfully acknowledged by the consumer " +
				"group member of a stream.",
			Complexity: "O(1) for each message ID processed."},
		{Name: "xautoclaim", Arity: -6, Since: "6.2.0", Do: xautoclaim,
			Flags: Write | Fast, Keys: FirstArg(RW | Delete),
			Syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]",
			Summary: "Changes, or acquires, ownership of messages in a consumer group, as if the messages " +
				"were delivered to as consumer group member.",
			Complexity: "O(1) if COUNT is small.",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "xclaim", Arity: -6, Since: "5.0.0", Do: xclaim,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax: "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] " +
				"[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
			Summary: "Changes, or acquires, ownership of a message in a consumer group, as if the message " +
				"was delivered a consumer group member.",
			Complexity: "O(log N) with N being the number of messages in the PEL of the consumer group.",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "xgroup", Arity: -2, Since: "5.0.0",
			Summary:    "A container for consumer groups commands.",
			Complexity: "Depends on subcommand.",
			Sub:        xgroupSubcommands()},
		{Name: "xpending", Arity: -3, Since: "5.0.0", Do: xpending,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax: "key group [[IDLE min-idle-time] start end count [consumer]]",
			Summary: "Returns the information and entries from a stream consumer group's pending entries " +
				"list.",
			Complexity: "O(N) with N being the number of elements returned, so asking for a small fixed " +
				"number of entries per call is O(1). O(M), where M is the total number of entries scanned " +
				"when used with the IDLE filter. When the command returns just the summary and the list of " +
				"consumers is small, it runs in O(1) time; otherwise, an additional O(N) time for iterating " +
				"every consumer.",
			Tips: []string{"nondeterministic_output"}},
	}
}

func xgroupSubcommands() []Spec {
	return []Spec{
		{Name: "create", Arity: -5, Since: "5.0.0", Do: xgroupCreate,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(2, RW|Insert)},
			Syntax:     "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
			Summary:    "Creates a consumer group.",
			Complexity: "O(1)"},
		{Name: "createconsumer", Arity: 5, Since: "6.2.0", Do: xgroupCreateConsumer,
			Flags: Write | DenyOOM, Keys: []KeySpec{At(2, RW|Insert)},
			Syntax:     "key group consumer",
			Summary:    "Creates a consumer in a consumer group.",
			Complexity: "O(1)"},
		{Name: "delconsumer", Arity: 5, Since: "5.0.0", Do: xgroupDelConsumer,
			Flags: Write, Keys: []KeySpec{At(2, RW|Delete)},
			Syntax:     "key group consumer",
			Summary:    "Deletes a consumer from a consumer group.",
			Complexity: "O(1)"},
		{Name: "destroy", Arity: 4, Since: "5.0.0", Do: xgroupDestroy,
			Flags: Write, Keys: []KeySpec{At(2, RW|Delete)},
			Syntax:     "key group",
			Summary:    "Destroys a consumer group.",
			Complexity: "O(N) where N is the number of entries in the group's pending entries list (PEL)."},
		{Name: "help", Arity: 2, Since: "5.0.0", Do: xgroupHelp,
			Flags:      Loading | Stale,
			Summary:    "Returns helpful text about the different subcommands.",
			Complexity: "O(1)"},
		{Name: "setid", Arity: -5, Since: "5.0.0", Do: xgroupSetID,
			Flags: Write, Keys: []KeySpec{At(2, RW|Update)},
			Syntax:     "key group <id | $> [ENTRIESREAD entries-read]",
			Summary:    "Sets the last-delivered ID of a consumer group.",
			Complexity: "O(1)"},
	}
}

func xgroupHelp(c *Ctx) error {
	Help(c, "XGROUP",
		"CREATE <key> <groupname> <id|$> [option]", "    Create a new consumer group. Options are:", "    * MKSTREAM",
		"      Create the empty stream if it does not exist.",
		"    * ENTRIESREAD entries_read", "      Set the group's entries_read counter (internal use).",
		"CREATECONSUMER <key> <groupname> <consumer>", "    Create a new consumer in the specified group.",
		"DELCONSUMER <key> <groupname> <consumer>", "    Remove the specified consumer.",
		"DESTROY <key> <groupname>", "    Remove the specified group.",
		"SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
		"    Set the current group ID and entries_read counter.")
	return nil
}

const errXgroupKey Error = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."

func noGroup(name, key []byte) Error {
	return Error("NOGROUP No such consumer group '" + text(name) + "' for key name '" + text(key) + "'")
}

// xgroupOptions reads MKSTREAM, for CREATE, and ENTRIESREAD.
func xgroupOptions(c *Ctx, create bool) (mkStream bool, read int64, err error) {
	read = stream.UnknownRead
	for i := 5; i < len(c.Args); i++ {
		switch {
		case create && c.Is(i, "mkstream"):
			mkStream = true
		case c.Is(i, "entriesread") && i+1 < len(c.Args):
			i++
			if read, err = c.Int(i); err != nil {
				return false, 0, err
			}
			if read < stream.UnknownRead {
				return false, 0, Error("ERR value for ENTRIESREAD must be positive or -1")
			}
		default:
			return false, 0, SubcommandSyntax(c)
		}
	}
	return mkStream, read, nil
}

func xgroupCreate(c *Ctx) error {
	mkStream, read, err := xgroupOptions(c, true)
	if err != nil {
		return err
	}
	s, err := c.DB.StreamForUpdate(c.Args[2])
	if err != nil {
		return err
	}
	if !s.Exists() && !mkStream {
		return errXgroupKey
	}
	if len(c.Args) > 8 {
		return SubcommandSyntax(c)
	}
	var id stream.ID
	if string(c.Args[4]) == "$" {
		if s.Exists() {
			id = s.Data().Meta().LastID
		}
	} else if id, err = strictID(c, 4); err != nil {
		return err
	}
	if !s.Exists() {
		s.Create()
	}
	if !s.CreateGroup(c.Args[3], id, s.Data().LimitRead(read)) {
		return Error("BUSYGROUP Consumer Group name already exists")
	}
	s.Finish(engine.EventStream, "xgroup-create", 1)
	c.Reply.Status("OK")
	return nil
}

// strictID reads argument i as an ID that is neither "-" nor "+".
func strictID(c *Ctx, i int) (stream.ID, error) {
	id, ok := stream.ParseStrictID(c.Args[i], 0)
	if !ok {
		return id, errStreamID
	}
	return id, nil
}

// openGroup opens the stream and group of XGROUP's arguments 2 and 3.
func openGroup(c *Ctx) (s engine.Stream, g *stream.Group, err error) {
	if s, err = c.DB.StreamForUpdate(c.Args[2]); err != nil {
		return s, nil, err
	}
	if !s.Exists() {
		return s, nil, errXgroupKey
	}
	if g = s.Data().Group(c.Args[3]); g == nil {
		return s, nil, noGroup(c.Args[3], c.Args[2])
	}
	return s, g, nil
}

func xgroupSetID(c *Ctx) error {
	_, read, err := xgroupOptions(c, false)
	if err != nil {
		return err
	}
	s, g, err := openGroup(c)
	if err != nil {
		return err
	}
	if len(c.Args) > 7 {
		return SubcommandSyntax(c)
	}
	id := s.Data().Meta().LastID
	if string(c.Args[4]) != "$" {
		var ok bool
		if id, ok = stream.ParseID(c.Args[4], 0); !ok {
			return errStreamID
		}
	}
	s.SetGroup(g, id, s.Data().LimitRead(read))
	s.Finish(engine.EventStream, "xgroup-setid", 1)
	c.Reply.Status("OK")
	return nil
}

func xgroupDestroy(c *Ctx) error {
	s, err := c.DB.StreamForUpdate(c.Args[2])
	if err != nil {
		return err
	}
	if !s.Exists() {
		return errXgroupKey
	}
	g := s.Data().Group(c.Args[3])
	if g != nil {
		s.DestroyGroup(g)
		s.Finish(engine.EventStream, "xgroup-destroy", 1)
	}
	replyFlag(c, g != nil)
	return nil
}

func xgroupCreateConsumer(c *Ctx) error {
	s, g, err := openGroup(c)
	if err != nil {
		return err
	}
	_, created := s.Consumer(g, c.Args[4])
	if created {
		s.Finish(engine.EventStream, "xgroup-createconsumer", 1)
	}
	replyFlag(c, created)
	return nil
}

func xgroupDelConsumer(c *Ctx) error {
	s, g, err := openGroup(c)
	if err != nil {
		return err
	}
	n := 0
	if consumer := g.Consumer(c.Args[4]); consumer != nil {
		n = s.DeleteConsumer(g, consumer)
		s.Finish(engine.EventStream, "xgroup-delconsumer", 1)
	}
	c.Reply.Int(int64(n))
	return nil
}

func xack(c *Ctx) error {
	c.DB.Touch(c.Args[1]) // Redis looks the key up as readers do
	s, err := c.DB.StreamForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	var g *stream.Group
	if s.Exists() {
		g = s.Data().Group(c.Args[2])
	}
	if g == nil {
		c.Reply.Int(0)
		return nil
	}
	ids, err := streamIDs(c.Args[3:])
	if err != nil {
		return err
	}
	n := 0
	for _, id := range ids {
		if s.Ack(g, id) {
			n++
		}
	}
	c.KS.Stats().Dirty += uint64(n)
	c.Reply.Int(int64(n))
	return nil
}

// groupOf opens the stream at argument 1 and its group, argument 2.
func groupOf(c *Ctx) (s engine.Stream, g *stream.Group, err error) {
	if s, err = c.DB.Stream(c.Args[1]); err != nil {
		return s, nil, err
	}
	if s.Exists() {
		g = s.Data().Group(c.Args[2])
	}
	if g == nil {
		return s, nil, Error("NOGROUP No such key '" + text(c.Args[1]) + "' or consumer group '" + text(c.Args[2]) + "'")
	}
	return s, g, nil
}

// xpending replies a summary of a group's pending entries, or these entries in a range.
// XPENDING key group [[IDLE min-idle-time] start end count [consumer]]
func xpending(c *Ctx) error {
	if len(c.Args) == 3 {
		_, g, err := groupOf(c)
		if err == nil {
			pendingSummary(c, g)
		}
		return err
	}
	if len(c.Args) < 6 || len(c.Args) > 9 {
		return ErrSyntax
	}
	i, minIdle := 3, int64(0)
	var err error
	if c.Is(3, "idle") {
		if minIdle, err = c.Int(4); err != nil {
			return err
		}
		if len(c.Args) < 8 {
			return ErrSyntax
		}
		i = 5
	}
	count, err := c.Int(i + 2)
	if err != nil {
		return err
	}
	start, end, err := interval(c.Args[i], c.Args[i+1])
	if err != nil {
		return err
	}
	_, g, err := groupOf(c)
	if err != nil {
		return err
	}
	next := g.NextPending
	if i+3 < len(c.Args) {
		consumer := g.Consumer(c.Args[i+3])
		if consumer == nil {
			c.Reply.Array(0)
			return nil
		}
		next = func(from stream.ID) (stream.Pending, bool) { return g.NextPendingOf(consumer, from) }
	}
	pendingRange(c, next, start, end, count, minIdle)
	return nil
}

func pendingSummary(c *Ctx, g *stream.Group) {
	c.Reply.Array(4)
	c.Reply.Int(int64(g.PendingCount()))
	first, ok := g.NextPending(stream.ID{})
	if !ok {
		c.Reply.Nil()
		c.Reply.Nil()
		c.Reply.NilArray()
		return
	}
	last, _ := g.LastPending()
	replyID(c, first.ID)
	replyID(c, last.ID)
	mark, n := c.Reply.DeferArray(), 0
	for _, consumer := range g.Consumers() {
		if consumer.PendingCount() > 0 {
			c.Reply.Array(2)
			c.Reply.BulkString(consumer.Name)
			c.Reply.Bulk(strconv.AppendInt(c.scratch[:0], int64(consumer.PendingCount()), 10))
			n++
		}
	}
	c.Reply.EndArray(mark, n)
}

func pendingRange(c *Ctx, next func(stream.ID) (stream.Pending, bool), start, end stream.ID, count, minIdle int64) {
	mark, n := c.Reply.DeferArray(), 0
	for more := true; more && int64(n) < count; {
		p, ok := next(start)
		if !ok || end.Less(p.ID) {
			break
		}
		start, more = p.ID.Next()
		idle := c.KS.ReadNow() - p.Time
		if minIdle != 0 && idle < minIdle && p.Consumer != nil {
			continue
		}
		c.Reply.Array(4)
		replyID(c, p.ID)
		c.Reply.BulkString(p.Owner())
		if p.Consumer == nil {
			c.Reply.Int(-1)
		} else {
			c.Reply.Int(max(idle, 0))
		}
		c.Reply.Int(p.Count)
		n++
	}
	c.Reply.EndArray(mark, n)
}

// maxAutoclaim is the largest COUNT of XAUTOCLAIM.
const maxAutoclaim = math.MaxInt64 / 16
