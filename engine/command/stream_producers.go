package command

// Idempotent producers: the options IDMP and IDMPAUTO of XADD, XCFGSET and XIDMPRECORD.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

func streamProducers() []Spec {
	return []Spec{
		{Name: "xcfgset", Arity: -2, Since: "8.6.0", Do: xcfgset,
			Flags: Write | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]",
			Summary:    "Sets for how long and how many messages per producer XADD IDMP remembers. A change forgets all of them.",
			Complexity: "O(N) for N forgotten messages."},
		{Name: "xidmprecord", Arity: 5, Since: "8.6.2", Do: xidmprecord,
			Flags: Write | DenyOOM | Fast, Keys: FirstArg(RW | Update),
			Syntax:     "key producer message id",
			Summary:    "Records that an idempotent producer has added an entry. Replication and append-only files use it.",
			Complexity: "O(log N) for N remembered messages."},
	}
}

// producing holds the option IDMP or IDMPAUTO.
type producing struct {
	producer []byte // nil without the option
	message  []byte // nil for IDMPAUTO
}

// option is like trimParser.option.
func (p *producing) option(c *Ctx, i int) (next int, err error) {
	auto := c.Is(i, "idmpauto") && i+1 < len(c.Args)
	switch {
	case !auto && !(c.Is(i, "idmp") && i+2 < len(c.Args)):
		return i, nil
	case p.producer != nil:
		return i, Error("ERR syntax error, IDMP/IDMPAUTO specified multiple times")
	case len(c.Args[i+1]) == 0:
		return i, Error("ERR syntax error, " + upper(string(c.Args[i])) + " requires a non-empty producer ID")
	case auto:
		p.producer = c.Args[i+1]
		return i + 2, nil
	case len(c.Args[i+2]) == 0:
		return i, Error("ERR syntax error, IDMP requires a non-empty idempotent ID")
	}
	p.producer, p.message = c.Args[i+1], c.Args[i+2]
	return i + 3, nil
}

// appendContentID appends the idempotent ID of IDMPAUTO, which ignores the order of the pairs. RDB files hold it, so it must
// equal Redis's (TestProducersCrossTheLink).
func appendContentID(dst []byte, pairs [][]byte) []byte {
	var sum, parity [2]uint64
	text := make([]byte, 0, 512)
	for ; len(pairs) > 0; pairs = pairs[2:] {
		text = append(binary.LittleEndian.AppendUint64(append(text[:0], pairs[0]...), uint64(len(pairs[0]))), pairs[1]...)
		h := xxh3.Hash128(text)
		for i, half := range [2]uint64{h.Lo, h.Hi} {
			sum[i] += half
			parity[i] ^= half
		}
	}
	for i := range sum {
		dst = binary.LittleEndian.AppendUint64(dst, sum[i]^bits.RotateLeft64(parity[1-i], 1))
	}
	return dst
}

// remembered returns the entry of a message that has not expired.
func (p *producing) remembered(c *Ctx, s *engine.Stream) (stream.ID, bool) {
	if !s.Exists() {
		return stream.ID{}, false
	}
	at, id, ok := s.Data().FindMessage(p.producer, p.message)
	return id, ok && !s.Data().MessageExpired(at, c.KS.Now())
}

// replyDuplicate replies the original entry's ID if the message is a duplicate, and reports whether it is.
func (p *producing) replyDuplicate(c *Ctx, s *engine.Stream, autoID bool) bool {
	id, duplicate := p.remembered(c, s)
	if c.KS.Replaying { // the primary has decided, by its own clock: it sends "*" only for a duplicate
		duplicate = autoID
	}
	if !duplicate {
		return false
	}
	if s.Exists() {
		i := c.KS.Limits.Idempotence(s.Data())
		i.Duplicates++
		s.SetIdempotence(i)
		c.KS.Stats().Dirty++
	}
	replyID(c, id)
	return true
}

// existingStream opens the stream at argument 1 for a change.
func existingStream(c *Ctx) (engine.Stream, error) {
	s, err := c.DB.StreamForUpdate(c.Args[1])
	if err == nil && !s.Exists() {
		err = ErrNoSuchKey
	}
	return s, err
}

// idmpSetting reads the value of the option at argument i.
func idmpSetting(c *Ctx, i int, to *uint64, most int64, unit string) error {
	name := upper(string(c.Args[i]))
	n, err := c.Int(i + 1)
	switch {
	case *to != 0:
		return Error("ERR " + name + " specified multiple times")
	case err == nil && (n < 1 || n > most):
		return Error(fmt.Sprintf("ERR %s must be between 1 and %d %s", name, most, unit))
	}
	*to = uint64(n)
	return err
}

func xcfgset(c *Ctx) error {
	s, err := existingStream(c)
	var duration, size uint64
	for i := 2; i < len(c.Args) && err == nil; i += 2 {
		switch more := i+1 < len(c.Args); {
		case more && c.Is(i, "idmp-duration"):
			err = idmpSetting(c, i, &duration, stream.MaxIdmpDuration, "seconds")
		case more && c.Is(i, "idmp-maxsize"):
			err = idmpSetting(c, i, &size, stream.MaxIdmpSize, "entries")
		default:
			err = ErrSyntax
		}
	}
	if err != nil {
		return err
	}
	if len(c.Args) == 2 {
		return Error("ERR At least one parameter must be specified")
	}
	i := c.KS.Limits.Idempotence(s.Data())
	i.Duration, i.MaxSize = cmp.Or(duration, i.Duration), cmp.Or(size, i.MaxSize)
	if i != s.Data().Idempotence() {
		s.SetIdempotence(i)
		c.KS.Stats().Dirty++
	}
	c.Reply.Status("OK")
	return nil
}

func xidmprecord(c *Ctx) error {
	p := producing{c.Args[2], c.Args[3]}
	id, err := strictID(c, 4)
	switch {
	case err != nil:
		return err
	case len(p.producer) == 0:
		return Error("ERR producer ID must be non-empty")
	case len(p.message) == 0:
		return Error("ERR idempotent ID must be non-empty")
	}
	s, err := existingStream(c)
	if err != nil {
		return err
	}
	switch old, known := p.remembered(c, &s); {
	case !s.Data().Has(id) && !c.KS.Replaying:
		return Error("ERR No such message in stream")
	case known && old == id:
	case known && !c.KS.Replaying:
		return Error("ERR IID already exists for this producer with a different stream ID")
	default:
		s.Remember(p.producer, p.message, id)
		c.KS.Stats().Dirty++
	}
	c.Reply.Status("OK")
	return nil
}

// xinfoProducers replies six fields of XINFO STREAM.
func xinfoProducers(c *Ctx, s *stream.Stream) {
	i := c.KS.Limits.Idempotence(s)
	var producers, messages int
	if s.Idempotent() {
		producers, messages = s.Tracked(c.KS.ReadNow())
	}
	field(c, "idmp-duration").Int(int64(i.Duration))
	field(c, "idmp-maxsize").Int(int64(i.MaxSize))
	field(c, "pids-tracked").Int(int64(producers))
	field(c, "iids-tracked").Int(int64(messages))
	field(c, "iids-added").Int(int64(i.Added))
	field(c, "iids-duplicates").Int(int64(i.Duplicates))
}
