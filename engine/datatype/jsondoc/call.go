package jsondoc

// What the handlers share: opening a key, finding the matches of a path, changing them, and replying.

import (
	"cmp"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const (
	errNoKey     command.Error = "ERR could not perform this operation on a key that doesn't exist"
	errNotAtRoot command.Error = "ERR new objects must be created at the root"
	errNotStatic command.Error = "ERR wrong static path"
	errNoElement command.Error = "ERR array index out of range"
	errBounds    command.Error = "ERR index out of bounds"
	errTooDeep   command.Error = "ERR " + textTooDeep
	errTooLong   command.Error = "ERR the JSON text exceeds proto-max-bulk-len"
)

// Direct is the Reply of a caller that exchanges values instead of text.
type Direct struct {
	command.Reply
	// Args holds flat values that replace the arguments with the same index, unless they are Missing.
	Args []Value
	// Receive takes the results of JSON.GET, JSON.ARRPOP and JSON.NUMINCRBY, in place of a reply. They are valid during
	// the call. A match without a result is Missing.
	Receive func([]Value)
	// All says that Receive converts all results of JSON.GET, and not only the first. They must then fit the budget.
	All bool
}

// call is the state of one command. A preempted command keeps its own.
type call struct {
	*command.Ctx
	hasReplicas func() bool

	direct *Direct
	key    []byte
	doc    engine.ModuleValue
	path   Path
	finder Finder
	parser parser
	editor editor
	text   printer
	budget command.Budget

	matches []Value // invalid once the document changes
	items   []byte  // parsed arguments and calculated numbers
	targets []int   // the matches to change
	results []int   // for each match, or noResult
}

const noResult = -2

type callPool struct {
	idle        *call
	hasReplicas func() bool
}

// maxIdleBytes bounds the buffers that outlive a command.
const maxIdleBytes = 128 << 10

func (p *callPool) handler(do func(*call) error) command.Handler {
	return func(x *command.Ctx) error {
		c := p.idle
		if c == nil {
			c = &call{hasReplicas: p.hasReplicas}
		}
		p.idle = nil
		c.begin(x)
		err := do(c)
		if c.end() <= maxIdleBytes {
			p.idle = c
		}
		return err
	}
}

func (c *call) begin(x *command.Ctx) {
	c.Ctx, c.items, c.finder.work = x, c.items[:0], 0
	c.direct, _ = x.Reply.(*Direct)
	c.path.anyName = x.KS.Replaying // a primary has accepted the path
	c.finder.KS, c.parser.ks, c.editor.ks, c.editor.m = x.KS, x.KS, x.KS, &c.doc
	c.budget = x.Budget()
	c.text = printer{pacer: pacer{ks: x.KS}, out: c.text.out[:0], limit: min(c.budget.Left(), x.Env.MaxBulk)}
}

// end drops the references to the keyspace and the client, and returns the approximate size of the buffers.
func (c *call) end() int {
	clear(c.finder.matches)
	clear(c.path.steps)
	c.doc, c.finder.root, c.direct, c.key, c.path.text = engine.ModuleValue{}, Value{}, nil, nil, nil
	return max(cap(c.items), cap(c.parser.out)) + cap(c.text.out) + cap(c.editor.node) + 4*cap(c.editor.ids) +
		64*(cap(c.finder.matches)+cap(c.finder.operands)+cap(c.path.steps))
}

// compile parses the path in argument i, which defaults to the root.
func (c *call) compile(i int) error {
	if i < len(c.Args) {
		return c.path.compile(c.Args[i])
	}
	c.path = Path{steps: c.path.steps[:0], legacy: true}
	return nil
}

func (c *call) writes() bool { return c.Spec.Flags&command.Write != 0 }

func (c *call) openKey(i int) (err error) {
	c.key = c.Args[i]
	if c.writes() {
		c.doc, err = c.DB.ModuleForUpdate(c.key, TypeName)
	} else {
		c.doc, err = c.DB.Module(c.key, TypeName)
	}
	return err
}

func (c *call) find(steps []step) (err error) {
	c.targets, c.results = c.targets[:0], c.results[:0]
	c.matches, err = c.finder.find(Root(&c.doc), steps, c.writes())
	return err
}

// open finds the matches of the path in one argument in the key in another. A missing key has none.
func (c *call) open(key, path int) error {
	if err := c.compile(path); err != nil {
		return err
	}
	if err := c.openKey(key); err != nil {
		return err
	}
	return c.find(c.path.steps)
}

// openUpTo is open for a command of the form "key [path ...]" with at most so many arguments.
func (c *call) openUpTo(args int) error {
	if len(c.Args) > args {
		return command.WrongArity(c.Spec.FullName())
	}
	return c.open(1, 2)
}

// value appends the JSON value in argument i to c.items, and returns it.
func (c *call) value(i int) (v Value, err error) {
	start := len(c.items)
	if d := c.direct; d != nil && i < len(d.Args) && d.Args[i].Exists() {
		c.items = appendItem(c.items, d.Args[i].tag, d.Args[i].b)
	} else if c.items, err = c.parser.parse(c.items, c.Args[i]); err != nil {
		return v, err
	}
	v, _ = cutItem(nil, c.items[start:])
	return v, nil
}

func (c *call) index(i, otherwise int) (int, error) {
	if i >= len(c.Args) {
		return otherwise, nil
	}
	n, err := c.Int(i)
	return int(n), err
}

func (c *call) noPath(or string) error {
	return command.Error("ERR Path '" + c.path.String() + "' does not exist" + or)
}

func wrongKind(want Kind, found Value) error {
	return command.Error("WRONGTYPE wrong type of path value - expected " + want.String() + " but found " +
		found.Kind().String())
}

// choose makes targets of the matches that pass a test.
func (c *call) choose(test func(Value) bool) {
	for i, v := range c.matches {
		c.results = append(c.results, noResult)
		if test(v) {
			c.targets = append(c.targets, i)
		}
		c.KS.YieldPoint(0)
	}
}

// require makes targets of the matches of a kind. The key must exist, and a legacy path must have a target.
func (c *call) require(kind Kind, or string) error {
	if !c.doc.Exists() {
		return errNoKey
	}
	c.choose(func(v Value) bool { return v.Kind() == kind })
	if c.path.legacy && len(c.targets) == 0 {
		return c.noPath(or)
	}
	return nil
}

// admit checks that v may be stored so many levels below each target.
func (c *call) admit(v Value, below int) error {
	deepest := 0
	for _, i := range c.targets {
		deepest = max(deepest, len(c.finder.location(i)))
	}
	if deepest+below > 0 && deepest+below+v.depth(c.editor.pacer) > MaxDepth {
		return errTooDeep
	}
	size := len(v.b) * max(len(c.targets), 1)
	if size > min(cmp.Or(c.Env.MaxUnit, size), engine.MaxModuleBuffer) ||
		c.Mode&command.InScript != 0 && c.Reply.Full(size) {
		return command.ErrUnitTooLarge
	}
	if !c.fitsMemory(size) {
		return command.ErrOOM
	}
	return nil
}

// order sorts the targets by location and drops repeated ones. If outermost, it also drops those inside another.
func (c *call) order(outermost bool) {
	if len(c.targets) < 2 {
		return
	}
	at := c.finder.location
	slices.SortFunc(c.targets, func(a, b int) int {
		c.KS.YieldPoint(0)
		return slices.Compare(at(a), at(b))
	})
	kept := c.targets[:1]
	for _, i := range c.targets[1:] {
		last, next := at(kept[len(kept)-1]), at(i)
		if outermost {
			next = next[:min(len(next), len(last))]
		}
		if !slices.Equal(last, next) {
			kept = append(kept, i)
		}
	}
	c.targets = kept
}

// apply changes the targets, last and deepest first, so that the locations of the others stay valid.
func (c *call) apply(outermost bool, change func(match int, old Value) Value) {
	c.order(outermost)
	c.recordEffects(func() {
		for _, i := range slices.Backward(c.targets) {
			c.editor.update(c.finder.location(i), func(old Value) Value { return change(i, old) })
		}
	})
	c.notify(c.Spec.Name)
}

func (c *call) notify(event string) {
	if len(c.targets) > 0 {
		c.Notify(engine.EventModule, event, c.key)
	}
}

// lastResult is what a write replies for a legacy path.
func (c *call) lastResult() int {
	for _, n := range slices.Backward(c.results) {
		if n != noResult {
			return n
		}
	}
	return noResult
}

func (c *call) replyResults() {
	if c.path.legacy {
		c.Reply.Int(int64(c.lastResult()))
		return
	}
	c.Reply.Array(len(c.results))
	for _, n := range c.results {
		if n == noResult {
			c.Reply.Nil()
		} else {
			c.Reply.Int(int64(n))
		}
		c.KS.YieldPoint(0)
	}
}

// replyTexts replies the parts of c.text that end at these offsets. An empty part is a null.
func (c *call) replyTexts(ends []int) {
	from := 0
	for _, end := range ends {
		if end == from {
			c.Reply.Nil()
		} else {
			c.Reply.Bulk(c.text.out[from:end])
		}
		c.KS.YieldPoint(end - from)
		from = end
	}
}
