package command

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

func streamReads() []Spec {
	return []Spec{
		{Name: "xread", Arity: -4, Since: "5.0.0", Do: func(c *Ctx) error { return xread(c, false) },
			Flags:  ReadOnly | Blocking,
			Keys:   []KeySpec{{Use: RO | Access, Keyword: "STREAMS", From: 1, Options: 1, Last: -1, Step: 1, Limit: 2}},
			Syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
			Summary: "Returns messages from multiple streams with IDs greater than the ones requested. " +
				"Blocks until a message is available otherwise.",
			Complexity: "For each stream mentioned: O(N) with N being the number of elements being returned, " +
				"it means that XREAD-ing with a fixed COUNT is O(1). Note that when the BLOCK option is " +
				"used, XADD will pay O(M) time in order to serve the M clients blocked on the stream getting " +
				"new data."},
		{Name: "xreadgroup", Arity: -7, Since: "5.0.0", Do: func(c *Ctx) error { return xread(c, true) },
			Flags: Write | Blocking,
			Keys:  []KeySpec{{Use: RO | Access, Keyword: "STREAMS", From: 4, Options: 1, Last: -1, Step: 1, Limit: 2}},
			Syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS key [key ...] " +
				"id [id ...]",
			Summary: "Returns new or historical messages from a stream for a consumer in a group. Blocks " +
				"until a message is available otherwise.",
			Complexity: "For each stream mentioned: O(M) with M being the number of elements returned. If M " +
				"is constant (e.g. always asking for the first 10 elements with COUNT), you can consider it " +
				"O(1). On the other side when XREADGROUP blocks, XADD will pay the O(N) time in order to " +
				"serve the N clients blocked on the stream getting new data."},
	}
}

// reading is one call of XREAD or XREADGROUP.
type reading struct {
	group, consumer []byte // nil for XREAD
	count           int64
	blocks          bool
	wait            int64 // as Block.Wait
	noAck           bool
	claims          bool
	minIdle         int64 // of CLAIM, ms
	retryAt         int64 // as Block.RetryAt; always set with CLAIM
	keys            [][]byte
	first           int         // argument index of the first ID
	after           []stream.ID // per key: the ID after which entries are wanted
	serve           []bool      // per key: there is something to reply
}

// isNew reports whether the group wants new entries of key i, with the ID ">". The largest ID stands for
// it, as in Redis.
func (r *reading) isNew(i int) bool { return r.after[i] == stream.MaxID }

func xread(c *Ctx, grouped bool) error {
	r, err := parseReading(c, grouped)
	if err != nil {
		return err
	}
	for i, key := range r.keys {
		if err := r.resolve(c, i, key); err != nil {
			return err
		}
	}
	n := 0
	for i, key := range r.keys {
		if r.ready(c, i, key) {
			r.serve[i] = true
			n++
		}
	}
	if n > 0 {
		r.reply(c, n)
		return nil
	}
	if !r.blocks {
		c.Reply.NilArray()
		return nil
	}
	// When the command runs again, "$" would mean another ID, so the present one takes its place. ">" and
	// "+" keep their meaning.
	for i := range r.keys {
		if string(c.Args[r.first+i]) == "$" {
			c.Args[r.first+i] = r.after[i].AppendText(nil)
		}
	}
	if !c.Block(Block{Keys: r.keys, Type: engine.TypeStream, Wait: r.wait, OnGone: grouped, RetryAt: r.retryAt, Timeout: Reply.NilArray}) {
		c.Reply.NilArray()
	}
	return nil
}

func parseReading(c *Ctx, grouped bool) (r reading, err error) {
	r.count = math.MaxInt64
	for i := 1; i < len(c.Args) && r.first == 0; i++ {
		more := len(c.Args) - 1 - i
		switch {
		case more > 0 && c.Is(i, "block"):
			i++
			if r.wait, err = blockForMillis(c, i); err != nil {
				return r, err
			}
			r.blocks = true
		case more > 0 && c.Is(i, "count"):
			i++
			if r.count, err = c.Int(i); err != nil {
				return r, err
			}
			if r.count <= 0 {
				r.count = math.MaxInt64
			}
		case more > 0 && c.Is(i, "streams"):
			if more%2 != 0 {
				if grouped {
					return r, Error("ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified.")
				}
				return r, Error("ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified.")
			}
			r.keys, r.first = c.Args[i+1:i+1+more/2], i+1+more/2
		case more > 1 && c.Is(i, "group"):
			if !grouped {
				return r, Error("ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
			}
			r.group, r.consumer = c.Args[i+1], c.Args[i+2]
			i += 2
		case more > 0 && c.Is(i, "claim"):
			i++
			r.minIdle, r.claims = ParseInt(c.Args[i])
			switch {
			case !grouped:
				return r, Error("ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
			case !r.claims:
				return r, Error("ERR min-idle-time is not an integer or out of range")
			case r.minIdle < 0:
				return r, Error("ERR min-idle-time must be a positive integer")
			}
			r.retryAt = c.KS.Now() + maxClaimWait
		case c.Is(i, "noack"):
			if !grouped {
				return r, Error("ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
			}
			r.noAck = true
		default:
			return r, ErrSyntax
		}
	}
	if r.first == 0 {
		return r, ErrSyntax
	}
	if grouped && r.group == nil {
		return r, Error("ERR Missing GROUP option for XREADGROUP")
	}
	r.after, r.serve = make([]stream.ID, len(r.keys)), make([]bool, len(r.keys))
	return r, nil
}

// blockForMillis reads the timeout in ms at argument i. 0 means no end.
func blockForMillis(c *Ctx, i int) (int64, error) {
	ms, ok := ParseInt(c.Args[i])
	switch {
	case !ok:
		return 0, Error("ERR timeout is not an integer or out of range")
	case ms < 0:
		return 0, errTimeoutNegative
	case ms > math.MaxInt64-c.KS.Now():
		return 0, errTimeoutRange
	}
	return ms, nil
}

// resolve finds out after which ID entries of key i are wanted. It fails if the key lacks the group.
func (r *reading) resolve(c *Ctx, i int, key []byte) error {
	s, err := c.DB.Stream(key)
	if err != nil {
		return err
	}
	if r.group != nil && (!s.Exists() || s.Data().Group(r.group) == nil) {
		return Error("NOGROUP No such key '" + text(key) + "' or consumer group '" + text(r.group) +
			"' in XREADGROUP with GROUP option")
	}
	switch arg := c.Args[r.first+i]; string(arg) {
	case "$":
		if r.group != nil {
			return Error("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
		}
		if s.Exists() {
			r.after[i] = s.Data().Meta().LastID
		}
	case "+":
		if r.group != nil {
			return Error("ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set.")
		}
		if s.Len() > 0 {
			last, _ := s.Data().LastEntryID()
			r.after[i], _ = last.Prev()
		}
	case ">":
		if r.group == nil {
			return Error("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		}
		r.after[i] = stream.MaxID
	default:
		var ok bool
		if r.after[i], ok = stream.ParseStrictID(arg, 0); !ok {
			return errStreamID
		}
	}
	return nil
}

// ready reports whether there is something to reply for key i. It makes the group's consumer if there is none.
func (r *reading) ready(c *Ctx, i int, key []byte) bool {
	if c.Mode&Rerun == 0 {
		c.DB.Touch(key) // the second lookup counts too, as in Redis
	}
	s := openStream(c, key)
	if s.Data() == nil {
		return false
	}
	if r.group == nil {
		last, any := s.Data().LastEntryID()
		return any && r.after[i].Less(last)
	}
	g := s.Data().Group(r.group)
	ok := !r.isNew(i) || r.deliverable(c, s.Data())
	if consumer := findConsumer(c, &s, g, key, r.consumer); ok || c.Mode&Rerun == 0 {
		s.See(g, consumer, false) // a re-run that finds nothing is not another attempt to read
	}
	return ok
}

// openStream opens a key that is known to be a stream or absent.
func openStream(c *Ctx, key []byte) engine.Stream {
	s, err := c.DB.StreamForUpdate(key)
	if err != nil {
		panic("command: a stream changed its type")
	}
	return s
}

// findConsumer returns a group's consumer. It makes the consumer if there is none.
func findConsumer(c *Ctx, s *engine.Stream, g *stream.Group, key, name []byte) *stream.Consumer {
	consumer, created := s.Consumer(g, name)
	if created {
		c.KS.Stats().Dirty++
		c.Notify(engine.EventStream, "xgroup-createconsumer", key)
	}
	return consumer
}

// reply replies the n keys that are ready. If a group reads a key twice, the first read may leave nothing
// for the second.
func (r *reading) reply(c *Ctx, n int) {
	resp3 := c.Reply.Proto() >= 3
	if r.group == nil || n == 1 {
		if resp3 {
			c.Reply.Map(n)
		} else {
			c.Reply.Array(n)
		}
		r.replyKeys(c, false)
		return
	}
	if resp3 {
		mark := c.Reply.DeferMap()
		c.Reply.EndMap(mark, r.replyKeys(c, true))
	} else {
		mark := c.Reply.DeferArray()
		c.Reply.EndArray(mark, r.replyKeys(c, true))
	}
}

// replyKeys replies the keys that are ready and returns how many. With again it leaves out keys that have
// no new entries any more.
func (r *reading) replyKeys(c *Ctx, again bool) (n int) {
	for i, key := range r.keys {
		if !r.serve[i] {
			continue
		}
		s := openStream(c, key)
		if again && r.isNew(i) && !r.deliverable(c, s.Data()) {
			continue
		}
		n++
		if c.Reply.Proto() < 3 {
			c.Reply.Array(2)
		}
		c.Reply.Bulk(key)
		switch {
		case r.group == nil:
			from, _ := r.after[i].Next()
			replyRange(c, s.Data(), from, stream.MaxID, false, r.count)
		case r.isNew(i):
			r.deliver(c, &s)
		default:
			r.history(c, &s, r.after[i])
		}
	}
	return n
}

// deliver replies the group's next entries and makes them pending.
func (r *reading) deliver(c *Ctx, s *engine.Stream) {
	data := s.Data()
	g := data.Group(r.group)
	consumer := g.Consumer(r.consumer)
	mark, n := c.Reply.DeferArray(), 0
	if r.claims {
		n = r.claim(c, s, g, consumer)
	}
	if from, ok := g.LastID.Next(); ok {
		for it := c.iterate(data, from, stream.MaxID, false); int64(n) < r.count && it.Next(); n++ {
			if r.claims {
				replyDelivery(c, it, 0, 0)
			} else {
				replyEntry(c, it)
			}
			s.Advance(g, it.ID())
			if !r.noAck {
				s.SetPending(g, stream.Pending{ID: it.ID(), Consumer: consumer, Time: c.KS.Now(), Count: 1})
			}
		}
	}
	c.Reply.EndArray(mark, n)
	if n > 0 {
		c.KS.Stats().Dirty++
		if !r.noAck {
			s.See(g, consumer, true)
		}
	}
}

// history replies the consumer's pending entries above an ID. Of deleted entries it replies only the ID.
func (r *reading) history(c *Ctx, s *engine.Stream, after stream.ID) {
	data := s.Data()
	g := data.Group(r.group)
	consumer := g.Consumer(r.consumer)
	mark, n := c.Reply.DeferArray(), 0
	for from, more := after.Next(); more && int64(n) < r.count; n++ {
		p, ok := g.NextPendingOf(consumer, from)
		if !ok {
			break
		}
		if it := c.iterate(data, p.ID, p.ID, false); it.Next() {
			replyEntry(c, it)
			p.Time, p.Count = c.KS.Now(), redelivered(p.Count)
			s.SetPending(g, p)
		} else {
			c.Reply.Array(2)
			replyID(c, p.ID)
			c.Reply.NilArray()
		}
		from, more = p.ID.Next()
	}
	c.Reply.EndArray(mark, n)
	c.KS.Stats().Dirty++
}

// maxClaimWait is the time in ms after which a blocked CLAIM runs again if no entry becomes idle earlier.
const maxClaimWait = 24 * 60 * 60 * 1000

// claimable appends up to count entries that CLAIM takes, the longest idle first. Deleted entries stay with their consumer.
// If it meets an entry that is not idle yet, it lowers retryAt to the time at which it will be.
func (r *reading) claimable(c *Ctx, dst []stream.Pending, s *stream.Stream, count int64) []stream.Pending {
	now := c.KS.Now()
	for p := range s.Group(r.group).ByIdleTime {
		c.KS.YieldPoint(0)
		if left := r.minIdle - idleTime(p, now); left > 0 {
			r.retryAt = min(r.retryAt, now+min(left, maxClaimWait))
			break
		}
		if s.Has(p.ID) {
			dst = append(dst, p)
		}
		if int64(len(dst)) == count {
			break
		}
	}
	return dst
}

func idleTime(p stream.Pending, now int64) int64 { return max(0, now-max(p.Time, 0)) }

// deliverable reports whether the ID ">" finds an entry.
func (r *reading) deliverable(c *Ctx, s *stream.Stream) bool {
	var one [1]stream.Pending
	last, any := s.LastEntryID()
	return any && (s.Group(r.group).LastID.Less(last) || r.claims && len(r.claimable(c, one[:0], s, 1)) > 0)
}

// claim gives idle entries to the consumer, replies them and returns how many. They stay pending even with NOACK.
func (r *reading) claim(c *Ctx, s *engine.Stream, g *stream.Group, consumer *stream.Consumer) int {
	var few [16]stream.Pending
	idle := r.claimable(c, few[:0], s.Data(), r.count)
	for _, p := range idle {
		it := c.iterate(s.Data(), p.ID, p.ID, false)
		it.Next()
		replyDelivery(c, it, idleTime(p, c.KS.Now()), p.Count)
		s.SetPending(g, stream.Pending{ID: p.ID, Consumer: consumer, Time: c.KS.Now(), Count: redelivered(p.Count)})
		s.See(g, consumer, true)
	}
	return len(idle)
}

// replyDelivery replies an entry as CLAIM does: with its idle time and its number of earlier deliveries.
func replyDelivery(c *Ctx, it *stream.Iterator, idle, deliveries int64) {
	c.Reply.Array(4)
	replyIDAndPairs(c, it)
	c.Reply.Int(idle)
	c.Reply.Int(deliveries)
}
