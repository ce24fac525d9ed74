package command

// XDELEX, XACKDEL and XNACK: commands that decide what becomes of an entry and of the groups' references to it.

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

func streamRefs() []Spec {
	return []Spec{
		{Name: "xackdel", Arity: -6, Since: "8.2.0", Do: func(c *Ctx) error { return xdelex(c, true) },
			Flags: Write | Fast, Keys: FirstArg(RW | Update | Delete),
			Syntax:     "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
			Summary:    "Acknowledges pending entries of a group and deletes them from the stream.",
			Complexity: "O(G) per ID for G groups; O(1) with KEEPREF."},
		{Name: "xdelex", Arity: -5, Since: "8.2.0", Do: func(c *Ctx) error { return xdelex(c, false) },
			Flags: Write | Fast, Keys: FirstArg(RW | Delete),
			Syntax:     "key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
			Summary:    "Deletes entries, optionally with their pending entries or only if all groups are done with them.",
			Complexity: "O(G) per ID for G groups; O(1) with KEEPREF."},
		{Name: "xnack", Arity: -7, Since: "8.8.0", Do: xnack,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]",
			Summary:    "Takes pending entries from their consumer, so that any other can claim them at once.",
			Complexity: "O(1) per ID."},
	}
}

// refPolicy says how a deletion treats the consumer groups.
type refPolicy uint8

const (
	noPolicy  refPolicy = iota // the same as keepRefs
	keepRefs                   // pending entries stay
	dropRefs                   // they go too
	onlyAcked                  // an entry stays until every group has read and acknowledged it
)

// parse reports whether argument i is the first policy of the call, and takes it.
func (p *refPolicy) parse(c *Ctx, i int) bool {
	switch {
	case *p != noPolicy:
		return false
	case c.Is(i, "keepref"):
		*p = keepRefs
	case c.Is(i, "delref"):
		*p = dropRefs
	case c.Is(i, "acked"):
		*p = onlyAcked
	}
	return *p != noPolicy
}

// prepare applies the policy to an entry and reports whether it may be deleted.
func (p refPolicy) prepare(c *Ctx, s *engine.Stream, id stream.ID) bool {
	if p <= keepRefs {
		return true
	}
	for _, g := range s.Data().Groups() {
		c.KS.YieldPoint(0)
		if p == dropRefs {
			if s.Ack(g, id) {
				c.KS.Stats().Dirty++
			}
		} else if _, pending := g.Pending(id); pending || g.LastID.Less(id) {
			return false
		}
	}
	return true
}

// trim trims the stream and returns how many entries it has removed.
func (t *trimming) trim(c *Ctx, s *engine.Stream) int {
	if t.refs <= keepRefs {
		return s.Trim(t.spec)
	}
	return s.TrimFunc(t.spec, func(id stream.ID) bool { return t.refs.prepare(c, s, id) })
}

// countedIDs returns the arguments that argument i counts.
func countedIDs(c *Ctx, i int, notPositive, tooFew Error) ([][]byte, error) {
	n, ok := ParseInt(c.Args[i])
	switch {
	case !ok || n < 1:
		return nil, notPositive
	case n >= int64(len(c.Args)-i):
		return nil, tooFew
	}
	return c.Args[i+1:][:n], nil
}

func parseXdelex(c *Ctx, i int) (policy refPolicy, ids [][]byte, err error) {
	for ; i < len(c.Args) && err == nil; i++ {
		switch {
		case policy.parse(c, i):
		case c.Is(i, "ids") && i+1 < len(c.Args):
			ids, err = countedIDs(c, i+1, "ERR Number of IDs must be a positive integer",
				"ERR The `numids` parameter must match the number of arguments")
			i += 1 + len(ids)
		default:
			err = ErrSyntax
		}
	}
	return policy, ids, err
}

// xdelex is XDELEX, and with ack XACKDEL. It replies a code per ID.
func xdelex(c *Ctx, ack bool) error {
	const notFound, deleted, referenced = -1, 1, 2
	s, err := c.DB.StreamForUpdate(c.Args[1])
	if err != nil {
		return err
	}
	first := 2
	if ack {
		first++
	}
	policy, args, err := parseXdelex(c, first)
	if err != nil {
		return err
	}
	if !s.Exists() || ack && s.Data().Group(c.Args[2]) == nil {
		c.Reply.Array(len(args))
		for range args {
			c.Reply.Int(notFound)
		}
		return nil
	}
	ids, err := streamIDs(args)
	if err != nil {
		return err
	}
	c.Reply.Array(len(ids))
	n := 0
	for _, id := range ids {
		acked := ack && s.Ack(s.Data().Group(c.Args[2]), id)
		if acked {
			c.KS.Stats().Dirty++
		}
		code := int64(notFound)
		switch {
		case ack && !acked:
		case !policy.prepare(c, &s, id):
			code = referenced
		case s.Delete(id):
			code = deleted
			n++
		case acked:
			code = deleted
		}
		c.Reply.Int(code)
	}
	if n > 0 {
		s.Finish(engine.EventStream, "xdel", n)
	}
	return nil
}

func parseXnack(c *Ctx) (o claiming, err error) {
	if !c.Is(3, "silent") && !c.Is(3, "fail") && !c.Is(3, "fatal") {
		return o, Error("ERR mode must be SILENT, FAIL, or FATAL")
	}
	var ids [][]byte
	o.retries = -1
	for i := 4; i < len(c.Args); i++ {
		switch more := i+1 < len(c.Args); {
		case more && c.Is(i, "ids"):
			ids, err = countedIDs(c, i+1, "ERR numids must be a positive integer", "ERR number of IDs doesn't match numids")
			i += 1 + len(ids)
		case more && c.Is(i, "retrycount"):
			i++
			o.retries, err = c.Int(i)
			if o.retries < 0 {
				err = Error("ERR Invalid RETRYCOUNT value, must be >= 0")
			}
		case c.Is(i, "force"):
			o.force = true
		default:
			err = Error("ERR Unrecognized XNACK option '" + text(c.Args[i]) + "'")
		}
		if err != nil {
			return o, err
		}
	}
	if ids == nil {
		return o, Error("ERR syntax error, expected IDS keyword")
	}
	o.ids, err = streamIDs(ids)
	return o, err
}

// xnack releases pending entries. SILENT takes back the last delivery, and FATAL sets the count to its maximum.
func xnack(c *Ctx) error {
	s, g, err := groupOf(c)
	if err != nil {
		return err
	}
	o, err := parseXnack(c)
	if err != nil {
		return err
	}
	n := 0
	for _, id := range o.ids {
		p, pending := g.Pending(id)
		switch {
		case !pending && !(o.force && s.Data().Has(id)):
			continue
		case o.retries >= 0:
			p.Count = o.retries
		case c.Is(3, "silent"):
			p.Count = max(p.Count-1, 0)
		case c.Is(3, "fatal"):
			p.Count = math.MaxInt64
		}
		s.SetPending(g, stream.Pending{ID: id, Count: p.Count})
		n++
	}
	c.KS.Stats().Dirty += uint64(n)
	c.Reply.Int(int64(n))
	return nil
}

// redelivered returns a delivery count after one more delivery. It stays at the maximum, where XNACK FATAL puts it.
func redelivered(count int64) int64 { return min(count, math.MaxInt64-1) + 1 }
