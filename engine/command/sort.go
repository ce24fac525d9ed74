package command

import (
	"bytes"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/chunked"
)

const (
	sortByNotes = "For the optional BY/GET keyword. It is marked 'unknown' because the key names derive " +
		"from the content of the key we sort"
	sortStoreNotes = "For the optional STORE keyword. It is marked 'unknown' because the keyword can " +
		"appear anywhere in the argument array"
)

// unknownKeys declares keys that the arguments alone do not name.
func unknownKeys(use KeyUse, notes string) KeySpec {
	return KeySpec{Use: use | NotKey | Incomplete, Notes: notes}
}

func sortSpecs() []Spec {
	return []Spec{
		{Name: "sort", Arity: -2, Since: "1.0.0", Do: sortCmd,
			Flags: Write | DenyOOM,
			Keys: []KeySpec{At(1, RO|Access), unknownKeys(RO|Access, sortByNotes),
				unknownKeys(OW|Update, sortStoreNotes)},
			Categories: "-group set sortedset list dangerous",
			Syntax: "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] " +
				"[ALPHA] [STORE destination]",
			Summary: "Sorts the elements in a list, a set, or a sorted set, optionally storing the result.",
			Complexity: "O(N+M*log(M)) where N is the number of elements in the list or set to sort, and M " +
				"the number of returned elements. When the elements are not sorted, complexity is O(N)."},
		{Name: "sort_ro", Arity: -2, Since: "7.0.0", Do: sortCmd,
			Flags:      ReadOnly,
			Keys:       []KeySpec{At(1, RO|Access), unknownKeys(RO|Access, sortByNotes)},
			Categories: "-group set sortedset list dangerous",
			Syntax: "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] " +
				"[ALPHA]",
			Summary: "Returns the sorted elements of a list, a set, or a sorted set.",
			Complexity: "O(N+M*log(M)) where N is the number of elements in the list or set to sort, and M " +
				"the number of returned elements. When the elements are not sorted, complexity is O(N)."},
	}
}

// sortArgs are the options of SORT.
type sortArgs struct {
	desc, alpha, noSort bool
	limited             bool
	offset, count       int64
	by                  []byte
	get                 [][]byte
	store               []byte
	key                 []byte // lookup's buffer
}

// The keys that BY and GET name depend on the elements. So a user's key patterns cannot tell whether they
// are allowed.
const (
	errSortBy  Error = "ERR BY option of SORT denied due to insufficient ACL permissions."
	errSortGet Error = "ERR GET option of SORT denied due to insufficient ACL permissions."
)

func parseSort(c *Ctx) (o sortArgs, err error) {
	for i := 2; i < len(c.Args); i++ {
		left := len(c.Args) - i - 1
		switch {
		case c.Is(i, "asc"):
			o.desc = false
		case c.Is(i, "desc"):
			o.desc = true
		case c.Is(i, "alpha"):
			o.alpha = true
		case c.Is(i, "limit") && left >= 2:
			if o.offset, err = c.Int(i + 1); err != nil {
				return o, err
			}
			if o.count, err = c.Int(i + 2); err != nil {
				return o, err
			}
			o.limited = true
			i += 2
		case c.Is(i, "store") && left >= 1 && c.Spec.Name == "sort":
			i++
			o.store = c.Args[i]
		case c.Is(i, "by") && left >= 1:
			i++
			o.by = c.Args[i]
			if bytes.IndexByte(o.by, '*') < 0 {
				o.noSort = true // whatever BY follows, as in Redis
			} else if !c.Client.ReadsAllKeys(c) {
				return o, errSortBy
			}
		case c.Is(i, "get") && left >= 1:
			if i++; !c.Client.ReadsAllKeys(c) {
				return o, errSortGet
			}
			o.get = append(o.get, c.Args[i])
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

// sortItemBytes is the memory that an element takes beyond its bytes.
const sortItemBytes = 56

// sortCmd is SORT and SORT_RO.
func sortCmd(c *Ctx) error {
	o, err := parseSort(c)
	if err != nil {
		return err
	}
	if c.Mode == FromClient && (o.by != nil || o.get != nil) {
		c.KS.TrackReads() // the names of these keys come from the data
	}
	s := c.items()
	defer c.release(s)
	isSet, err := sortSource(c, &o, s)
	if err != nil {
		return err
	}
	// A set has no order. Stored unsorted it would differ from run to run, so Redis sorts it by bytes.
	if o.noSort && isSet && (o.store != nil || c.Mode&InScript != 0) {
		o.noSort, o.alpha, o.by = false, true, nil
	}
	from, to := 0, s.len()
	if o.limited {
		from, to = o.window(s.len())
	}
	switch {
	case o.noSort:
	case o.alpha:
		o.sortText(c, s, from, to)
	default:
		if err := o.sortNumbers(c, s, from, to); err != nil {
			return err
		}
	}
	return o.reply(c, s, from, to)
}

// sortSource adds the elements to out. Those of a list or sorted set come in its order, from the end under DESC.
func sortSource(c *Ctx, o *sortArgs, out *items) (isSet bool, err error) {
	size := 0
	keep := func(b []byte) bool {
		if size += len(b) + sortItemBytes; c.Mode&InScript != 0 && c.Reply.Full(size) {
			return false
		}
		return out.add(b, 0)
	}
	key := c.Args[1]
	switch c.DB.Type(key) {
	case engine.TypeNone:
		c.DB.Exists(key) // counts the miss
	case engine.TypeList:
		l, _ := c.DB.List(key)
		if from, n, reverse := o.span(l.Len()); n > 0 {
			l.Walk(from, n, reverse, keep)
		}
	case engine.TypeSet:
		s, _ := c.DB.Set(key)
		s.Each(keep)
		isSet = true
	case engine.TypeZSet:
		z, _ := c.DB.ZSet(key)
		if from, n, reverse := o.span(z.Len()); n > 0 {
			z.Walk(from, n, reverse, func(m []byte, _ float64) bool { return keep(m) })
		}
	default:
		return false, ErrWrongType
	}
	return isSet, nil
}

// span returns the part of a list or sorted set to read. Without sorting that is the result, so it also consumes LIMIT.
func (o *sortArgs) span(length int) (first, n int, reverse bool) {
	if !o.noSort {
		return 0, length, false
	}
	from, to := 0, length
	if o.limited {
		from, to = o.window(length)
		o.limited = false
	}
	if o.desc {
		return length - 1 - from, to - from, true
	}
	return from, to - from, false
}

// sortNumbers sorts equal numbers by element, so that the order is unique.
func (o *sortArgs) sortNumbers(c *Ctx, s *items, from, to int) error {
	for i := range s.len() {
		c.KS.YieldPoint(0)
		it := s.list.At(i)
		w := it.member
		if o.by != nil {
			w, _ = o.lookup(c, o.by, w)
		}
		var valid bool
		if it.score, valid = ParseFloat(w); !valid {
			w = cNumber(w)
			if it.score, valid = ParseFloat(w); !valid && len(w) > 0 {
				return Error("ERR One or more scores can't be converted into double")
			}
		}
	}
	s.sort(from, to, o.desc, s.scoreOrder, s.text)
	return nil
}

// sortText sorts by bytes. Elements for which BY names no value come first.
func (o *sortArgs) sortText(c *Ctx, s *items, from, to int) {
	if o.by == nil {
		s.sort(from, to, o.desc, func(int) uint64 { return 0 }, s.text)
		return
	}
	var weights chunked.List[[]byte]
	for i := range s.len() {
		c.KS.YieldPoint(0)
		it := s.list.At(i)
		w, ok := o.lookup(c, o.by, it.member)
		if ok {
			it.score = 1
		}
		weights.Append(s.keep(w))
	}
	s.sort(from, to, o.desc, s.scoreOrder, func(i int) []byte { return *weights.At(i) })
}

func (o *sortArgs) window(n int) (from, to int) {
	l := int64(n)
	start := max(o.offset, 0)
	end := l
	if o.count >= 0 && o.count < l-start {
		end = start + o.count
	}
	if start >= l {
		return n, n
	}
	return int(start), int(max(end, start))
}

// reply replies or stores the elements, or the values that the GET patterns name for them.
func (o *sortArgs) reply(c *Ctx, s *items, from, to int) error {
	if o.store == nil {
		c.Reply.Array((to - from) * max(len(o.get), 1))
		return o.each(c, s, from, to, func(v []byte, ok bool) error {
			bulkOrNil(c, v, ok)
			return nil
		})
	}
	var values chunked.List[[]byte] // of GET
	size := 0
	if err := o.each(c, s, from, to, func(v []byte, _ bool) error {
		if size += len(v); c.Env.MaxUnit > 0 && size > c.Env.MaxUnit {
			return ErrUnitTooLarge
		}
		if o.get != nil {
			values.Append(s.keep(v))
		}
		return nil
	}); err != nil {
		return err
	}
	n, value := to-from, func(i int) []byte { return s.member(from + i) }
	if o.get != nil {
		n, value = values.Len(), func(i int) []byte { return *values.At(i) }
	}
	if n == 0 {
		deleteKey(c, o.store)
		c.Reply.Int(0)
		return nil
	}
	old := c.DB.Replaced(o.store)
	c.DB.Discard(o.store)
	l := c.DB.StoreList(o.store, func(add func([]byte)) {
		for i := range n {
			add(value(i))
		}
	})
	c.DB.NotifyReplaced(o.store, old)
	l.Finish(engine.EventList, "sortstore", n)
	c.Reply.Int(int64(n))
	return nil
}

// each calls f for every element, or for the value that every GET pattern names for it; ok is false for null. It stops
// when the reply takes no more or f returns an error.
func (o *sortArgs) each(c *Ctx, s *items, from, to int, f func(v []byte, ok bool) error) error {
	for i := from; i < to; i++ {
		for j := range max(len(o.get), 1) {
			if c.Reply.Full(0) {
				return nil
			}
			c.KS.YieldPoint(0)
			v, ok := s.member(i), true
			if o.get != nil {
				v, ok = o.lookup(c, o.get[j], v)
			}
			if err := f(v, ok); err != nil {
				return err
			}
		}
	}
	return nil
}

// lookup returns the value that a BY or GET pattern names for an element. "#" is the element itself, "key*" is a string,
// and "key*->field" is a field of a hash. ok is false if there is no such value. v is valid until the next yield point.
func (o *sortArgs) lookup(c *Ctx, pattern, elem []byte) (v []byte, ok bool) {
	if string(pattern) == "#" {
		return elem, true
	}
	star := bytes.IndexByte(pattern, '*')
	if star < 0 {
		return nil, false
	}
	var field []byte
	if arrow := bytes.Index(pattern[star+1:], []byte("->")); arrow >= 0 && star+1+arrow+2 < len(pattern) {
		field = pattern[star+1+arrow+2:]
		pattern = pattern[:star+1+arrow]
	}
	o.key = append(append(append(o.key[:0], pattern[:star]...), elem...), pattern[star+1:]...)
	if field == nil {
		v, ok, _ = c.DB.String(o.key, c.scratch[:])
		return v, ok
	}
	h, err := c.DB.Hash(o.key)
	if err != nil {
		return nil, false
	}
	return h.Get(field, c.scratch[:])
}
