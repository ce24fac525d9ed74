package jsondoc

// Commands that read. A JSONPath gives a result for each match, a legacy path that of the first.

import (
	"slices"

	"github.com/evald/evald/engine/command"
)

// formatOptions reads the options of JSON.GET, and appends the other arguments to paths.
func (c *call) formatOptions(paths [][]byte) ([][]byte, error) {
	for i := 2; i < len(c.Args); i++ {
		var option *[]byte
		switch {
		case c.Is(i, "indent"):
			option = &c.text.indent
		case c.Is(i, "newline"):
			option = &c.text.newline
		case c.Is(i, "space"):
			option = &c.text.space
		case c.Is(i, "noescape"): // text is never escaped beyond what JSON requires
			continue
		case c.Is(i, "format") && i+1 < len(c.Args):
			return nil, unsupported("FORMAT")
		default:
			paths = append(paths, c.Args[i])
			continue
		}
		i++
		if i == len(c.Args) {
			return nil, command.ErrSyntax
		}
		*option = c.Args[i]
	}
	return paths, nil
}

func unsupported(option string) error {
	return command.Error("ERR the option " + option + " is not supported")
}

func (c *call) get() error {
	if c.direct != nil {
		err := c.openUpTo(3)
		if err == nil && c.direct.All {
			err = c.afford(c.matches, (*call).holdValue)
		}
		if err == nil {
			c.direct.Receive(c.matches)
		}
		return err
	}
	paths, err := c.formatOptions(make([][]byte, 0, 8))
	if err == nil {
		err = c.openKey(1)
		c.countInput()
	}
	switch {
	case err != nil:
	case !c.doc.Exists():
		c.Reply.Nil()
		return nil
	case len(paths) == 0:
		c.text.value(Root(&c.doc))
	case len(paths) == 1:
		err = c.printPath(paths[0], isLegacy(paths[0]))
	default:
		err = c.printPaths(paths)
	}
	if err != nil {
		return err
	}
	if c.text.full() {
		return c.tooLong()
	}
	c.Reply.Bulk(c.text.out)
	return nil
}

// printPaths prints an object with a member for each distinct path.
func (c *call) printPaths(paths [][]byte) error {
	legacy := !slices.ContainsFunc(paths, func(path []byte) bool { return !isLegacy(path) })
	seen := map[string]bool{}
	c.text.open('{')
	for i, path := range paths {
		if seen[string(path)] || c.text.full() {
			continue
		}
		seen[string(path)] = true
		c.text.separate(i)
		c.text.name(Value{b: path, tag: tagString})
		if err := c.printPath(path, legacy); err != nil {
			return err
		}
	}
	c.text.close('}', len(seen))
	return nil
}

func (c *call) printPath(path []byte, legacy bool) error {
	if err := c.path.compile(path); err != nil {
		return err
	}
	if err := c.find(c.path.steps); err != nil {
		return err
	}
	if legacy && len(c.matches) == 0 {
		return c.noPath("")
	}
	c.printMatches(legacy)
	return nil
}

func (c *call) printMatches(legacy bool) {
	if legacy {
		c.text.value(c.matches[0])
		return
	}
	c.text.open('[')
	for i, v := range c.matches {
		c.text.separate(i)
		if v.Exists() {
			c.text.value(v)
		} else {
			c.text.out = append(c.text.out, "null"...)
		}
		c.KS.YieldPoint(len(v.b))
	}
	c.text.close(']', len(c.matches))
}

func (c *call) mget() error {
	last := len(c.Args) - 1
	if err := c.compile(last); err != nil {
		return err
	}
	ends := make([]int, 0, 32)
	var counted map[string]bool
	for i := 1; i < last; i++ {
		if c.openKey(i) == nil && c.doc.Exists() {
			counted = c.countOnce(counted)
			if err := c.find(c.path.steps); err != nil {
				return err
			}
			if !c.path.legacy || len(c.matches) > 0 {
				c.printMatches(c.path.legacy)
			}
		}
		if c.text.full() {
			return c.tooLong()
		}
		ends = append(ends, len(c.text.out))
		c.KS.YieldPoint(0)
	}
	c.Reply.Array(len(ends))
	c.replyTexts(ends)
	return nil
}

// replyEach replies for the matches. A missing key, or a legacy path without a match, gives a null.
func (c *call) replyEach(reply func(Value)) {
	switch {
	case !c.doc.Exists() || c.path.legacy && len(c.matches) == 0:
		c.Reply.Nil()
	case c.path.legacy:
		reply(c.matches[0])
	default:
		c.Reply.Array(len(c.matches))
		for _, v := range c.matches {
			reply(v)
			c.KS.YieldPoint(len(v.b))
		}
	}
}

// expect returns the error of a command that reads values of one kind, if any.
func (c *call) expect(kind Kind) error {
	switch exists := c.doc.Exists(); {
	case !exists && !c.path.legacy:
		return errNoKey
	case !exists || !c.path.legacy:
	case len(c.matches) == 0 && kind != Object:
		return c.noPath("")
	case len(c.matches) > 0 && c.matches[0].Kind() != kind:
		return wrongKind(kind, c.matches[0])
	}
	return nil
}

// inspect runs a command of the form "key [path]" that replies a null for matches of another kind. hold is for afford, and
// nil if the replies are numbers.
func (c *call) inspect(kind Kind, hold func(*call, Value) error, reply func(Value)) error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	if err := c.expect(kind); err != nil {
		return err
	}
	if hold != nil && !c.path.legacy {
		if err := c.afford(c.matches, hold); err != nil {
			return err
		}
	}
	c.replyEach(func(v Value) {
		if v.Kind() == kind {
			reply(v)
		} else {
			c.Reply.Nil()
		}
	})
	return nil
}

func length(kind Kind) func(*call) error {
	return func(c *call) error { return c.inspect(kind, nil, func(v Value) { c.Reply.Int(int64(v.Len())) }) }
}

func (c *call) objKeys() error {
	return c.inspect(Object, (*call).holdNames, func(v Value) {
		c.Reply.Array(v.Len())
		for name := range v.Children() {
			if c.Reply.Full(len(name)) {
				return
			}
			c.Reply.Bulk(name)
			c.KS.YieldPoint(len(name))
		}
	})
}

func (c *call) typeOf() error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	if c.Reply.Proto() == 3 {
		c.Reply.Array(1)
	}
	c.replyEach(func(v Value) { c.Reply.BulkString(v.Kind().String()) })
	return nil
}

func (c *call) resp() error {
	if err := c.openUpTo(3); err != nil {
		return err
	}
	if c.doc.Exists() && c.path.legacy && len(c.matches) == 0 {
		return c.noPath("")
	}
	if !c.path.legacy {
		if err := c.afford(c.matches, (*call).holdValue); err != nil {
			return err
		}
	}
	c.replyEach(c.replyValue)
	return nil
}

func (c *call) replyValue(v Value) {
	switch r, kind := c.Reply, v.Kind(); kind {
	case Missing, Null:
		r.Nil()
	case Bool:
		r.Status(string(v.b))
	case Integer, Float:
		if n, ok := v.Int(); ok {
			r.Int(n)
		} else {
			r.Double(v.Float())
		}
	case String:
		if !r.Full(v.Len()) {
			r.Bulk(v.Bytes())
		}
	default:
		r.Array(1 + v.Len()*kind.width())
		r.Status("[{"[kind-Array:][:1])
		e := v.entries(0)
		for e.next() && !r.Full(len(e.name.b)) {
			if e.object {
				r.Bulk(e.name.b)
			}
			c.replyValue(e.value)
			c.KS.YieldPoint(len(e.value.b))
		}
	}
}

func (c *call) arrIndex() error {
	wanted, err := c.value(3)
	if err != nil {
		return err
	}
	start, stop, err := c.bounds(4)
	if err == nil {
		err = c.openUpTo(6)
	}
	if err != nil {
		return err
	}
	if !c.doc.Exists() {
		return c.noPath("")
	}
	if err := c.expect(Array); err != nil {
		return err
	}
	return c.replyNumbers(func(v Value) int {
		if v.Kind() != Array {
			return noResult
		}
		n := v.Len()
		e := v.entries(clampIndex(start, n, 0, n-1))
		for e.next() && (stop == 0 || e.pos < clampIndex(stop, n, 0, n)) && c.finder.err == nil {
			if c.finder.equal(e.value, wanted, true) {
				return e.pos
			}
		}
		return -1
	})
}

// bounds reads a start and a stop from argument i on. Both default to 0.
func (c *call) bounds(i int) (start, stop int, err error) {
	if start, err = c.index(i, 0); err == nil {
		stop, err = c.index(i+1, 0)
	}
	return start, stop, err
}

// replyNumbers replies results whose calculation counts toward the path's step limit.
func (c *call) replyNumbers(result func(Value) int) error {
	if c.path.legacy {
		c.matches = c.matches[:1]
	}
	for _, v := range c.matches {
		c.results = append(c.results, result(v))
		if !c.finder.spend(1) {
			return c.finder.err
		}
	}
	c.replyResults()
	return nil
}

func (c *call) memory() error {
	if len(c.Args) > 4 {
		return command.WrongArity(c.Spec.FullName())
	}
	if err := c.open(2, 3); err != nil {
		return err
	}
	if c.path.legacy && len(c.matches) == 0 {
		if c.doc.Exists() {
			return c.noPath("")
		}
		c.Reply.Int(0)
		return nil
	}
	return c.replyNumbers(func(v Value) int {
		size := 1 + len(v.b)
		for _, id := range v.appendBuffers(c.editor.pacer, nil) {
			size += len(c.doc.Buffer(id))
		}
		c.finder.spend(size / 64)
		return size
	})
}

func (c *call) help() error {
	c.Reply.Array(2)
	c.Reply.BulkString("MEMORY <key> [path] - the encoded size of the values in bytes")
	c.Reply.BulkString("HELP - this list")
	return nil
}
