package command

import (
	"bytes"
	"slices"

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
			if o.noSort = bytes.IndexByte(o.by, '*') < 0; !o.noSort && !c.Client.ReadsAllKeys(c) {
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

// sortItemBytes is the size of a sortItem.
const sortItemBytes = 56

// sortItem is an element with the value by which it is compared.
type sortItem struct {
	elem   []byte
	weight []byte // alpha; nil: the key named by BY is missing
	score  float64
}

// sortCmd is SORT and SORT_RO.
func sortCmd(c *Ctx) error {
	o, err := parseSort(c)
	if err != nil {
		return err
	}
	if c.Mode == FromClient && (o.by != nil || o.get != nil) {
		c.KS.TrackReads() // the names of these keys come from the data
	}
	items, isSet, err := sortSource(c, &o)
	if err != nil {
		return err
	}
	// A set has no order. Stored unsorted it would differ from run to run, so Redis sorts it by bytes.
	if o.noSort && isSet && (o.store != nil || c.Mode&InScript != 0) {
		o.noSort, o.alpha, o.by = false, true, nil
	}
	if !o.noSort {
		if err := o.weigh(c, items); err != nil {
			return err
		}
		slices.SortStableFunc(items, func(a, b sortItem) int {
			c.KS.YieldPoint(0)
			return o.compare(a, b)
		})
	}
	if o.limited {
		from, to := o.window(len(items))
		items = items[from:to]
	}
	return o.reply(c, items)
}

// sortSource returns copies of the elements. Those of a sorted set come in its order, from the end under DESC.
func sortSource(c *Ctx, o *sortArgs) (items []sortItem, isSet bool, err error) {
	size := 0
	expect := func(n int) { // a list of very many items takes long to grow
		if c.Mode&InScript == 0 || !c.Reply.Full(n*sortItemBytes) {
			items = make([]sortItem, 0, n)
		}
	}
	keep := func(b []byte) bool {
		if size += len(b) + sortItemBytes; c.Mode&InScript != 0 && c.Reply.Full(size) {
			return false
		}
		items = append(items, sortItem{elem: append([]byte{}, b...)})
		return true
	}
	key := c.Args[1]
	switch c.DB.Type(key) {
	case engine.TypeNone:
		c.DB.Exists(key) // counts the miss
	case engine.TypeList:
		l, _ := c.DB.List(key)
		expect(l.Len())
		l.Walk(0, l.Len(), false, keep)
	case engine.TypeSet:
		s, _ := c.DB.Set(key)
		expect(s.Len())
		s.Each(keep)
		isSet = true
	case engine.TypeZSet:
		z, _ := c.DB.ZSet(key)
		expect(z.Len())
		from := 0
		if o.desc && o.noSort {
			from = z.Len() - 1
		}
		z.Walk(from, z.Len(), o.desc && o.noSort, func(m []byte, _ float64) bool { return keep(m) })
	default:
		return nil, false, ErrWrongType
	}
	return items, isSet, nil
}

// weigh looks up the value by which each element is compared.
func (o *sortArgs) weigh(c *Ctx, items []sortItem) error {
	for i := range items {
		c.KS.YieldPoint(0)
		it := &items[i]
		w, ok := it.elem, true
		if o.by != nil {
			w, ok = lookupPattern(c, o.by, it.elem)
		}
		switch {
		case !ok:
		case o.alpha:
			it.weight = w
			if w == nil {
				it.weight = []byte{}
			}
		default:
			w = cNumber(w)
			f, valid := ParseFloat(w)
			if !valid && len(w) > 0 {
				return Error("ERR One or more scores can't be converted into double")
			}
			it.score = f
		}
	}
	return nil
}

func (o *sortArgs) compare(a, b sortItem) int {
	d := 0
	switch {
	case !o.alpha && a.score != b.score:
		if d = 1; a.score < b.score {
			d = -1
		}
	case !o.alpha:
		d = bytes.Compare(a.elem, b.elem) // equal scores: by element, so that the order is unique
	case o.by != nil && (a.weight == nil || b.weight == nil):
		switch {
		case a.weight == nil && b.weight != nil:
			d = -1
		case a.weight != nil:
			d = 1
		}
	default:
		d = bytes.Compare(a.weight, b.weight)
	}
	if o.desc {
		return -d
	}
	return d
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
func (o *sortArgs) reply(c *Ctx, items []sortItem) error {
	if len(o.get) == 0 {
		o.get = [][]byte{[]byte("#")}
	}
	if o.store == nil {
		c.Reply.Array(len(items) * len(o.get))
		return o.each(c, items, func(v []byte) error {
			bulkOrNil(c, v, v != nil)
			return nil
		})
	}
	var out chunked.List[[]byte] // nil: null
	size := 0
	if err := o.each(c, items, func(v []byte) error {
		if size += len(v); c.Env.MaxUnit > 0 && size > c.Env.MaxUnit {
			return ErrUnitTooLarge
		}
		out.Append(v)
		return nil
	}); err != nil {
		return err
	}
	if out.Len() == 0 {
		deleteKey(c, o.store)
		c.Reply.Int(0)
		return nil
	}
	c.DB.Discard(o.store)
	l, err := c.DB.ListForUpdate(o.store)
	if err != nil {
		panic("command: a deleted key has a type")
	}
	for i := range out.Len() {
		l.PushTail(*out.At(i))
	}
	l.Finish(engine.EventList, "sortstore", out.Len())
	c.Reply.Int(int64(out.Len()))
	return nil
}

// each calls f for the value that every pattern names for every item, nil for null. It stops when the reply
// takes no more or f returns an error.
func (o *sortArgs) each(c *Ctx, items []sortItem, f func(v []byte) error) error {
	for _, it := range items {
		for _, pattern := range o.get {
			if c.Reply.Full(0) {
				return nil
			}
			c.KS.YieldPoint(0)
			v, ok := lookupPattern(c, pattern, it.elem)
			if ok && v == nil {
				v = []byte{}
			}
			if err := f(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// lookupPattern returns a copy of the value that a BY or GET pattern names for an element. "#" is the element
// itself, "key*" is a string, and "key*->field" is a field of a hash. ok is false if there is no such value.
func lookupPattern(c *Ctx, pattern, elem []byte) (v []byte, ok bool) {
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
	key := append(append(append([]byte(nil), pattern[:star]...), elem...), pattern[star+1:]...)
	var scratch [20]byte
	if field == nil {
		b, ok, err := c.DB.String(key, scratch[:])
		return append([]byte(nil), b...), ok && err == nil
	}
	h, err := c.DB.Hash(key)
	if err != nil {
		return nil, false
	}
	b, ok := h.Get(field, scratch[:])
	return append([]byte(nil), b...), ok
}
