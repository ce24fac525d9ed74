package redisrepl

import "github.com/evald/evald/engine"

// Redis cannot insert or remove a list element by its index. So the encoder sets the element at that index to a marker,
// which LINSERT and LREM then find.

// listEdit is a changed position, with its index in the old and in the new list.
type listEdit struct {
	old, new int
	had, has bool
}

// maxInserts bounds the LINSERTs of one change, each of which searches the list.
const maxInserts = 256

func (e *Encoder) list(c *engine.Change) bool {
	e.edits = e.edits[:0]
	added, removed := 0, 0
	for _, el := range c.Elements {
		i, has := c.ListIndex(el.Name)
		e.edits = append(e.edits, listEdit{i - added + removed, i, el.Had, has})
		if has && !el.Had {
			added++
		} else if el.Had && !has {
			removed++
		}
	}
	kept := c.Len() - added
	if kept == 0 { // the key would vanish in between
		return false
	}
	e.listRemovals(c, kept)
	return e.listAdditions(c, kept)
}

// listRemovals leaves the kept elements.
func (e *Encoder) listRemovals(c *engine.Change, kept int) {
	head, middle, tail := 0, 0, 0
	for _, ed := range e.edits {
		switch keptBefore := ed.old - head - middle - tail; {
		case !ed.had || ed.has:
		case keptBefore == 0:
			head++
		case keptBefore == kept:
			tail++
		default:
			middle++
			e.begin("LSET", 3).bytes(c.Key).int(ed.old).word(e.marker)
		}
	}
	if head+tail > 0 {
		e.begin("LTRIM", 3).bytes(c.Key).int(head).int(-1 - tail)
	}
	if middle > 0 {
		e.begin("LREM", 3).bytes(c.Key).int(middle).word(e.marker)
	}
}

// listAdditions completes a list of the given length from left to right.
func (e *Encoder) listAdditions(c *engine.Change, length int) bool {
	head, inserts := 0, 0
	for _, ed := range e.edits {
		if ed.has && !ed.had && ed.new == head {
			head++
		}
	}
	if head > 0 {
		e.begin("LPUSH", 1+head).bytes(c.Key)
		for i := head - 1; i >= 0; i-- {
			e.bytes(c.ListAt(i))
		}
		length += head
	}
	for _, ed := range e.edits {
		switch i := ed.new; {
		case !ed.has || i < head || i >= length:
		case ed.had:
			e.begin("LSET", 3).bytes(c.Key).int(i).bytes(c.ListAt(i))
		case inserts == maxInserts:
			return false
		default:
			e.begin("LSET", 3).bytes(c.Key).int(i - 1).word(e.marker)
			e.begin("LINSERT", 4).bytes(c.Key).word("AFTER").word(e.marker).bytes(c.ListAt(i))
			e.begin("LSET", 3).bytes(c.Key).int(i - 1).bytes(c.ListAt(i - 1))
			length++
			inserts++
		}
	}
	if length < c.Len() {
		e.begin("RPUSH", 1+c.Len()-length).bytes(c.Key)
		for i := length; i < c.Len(); i++ {
			e.bytes(c.ListAt(i))
		}
	}
	return true
}
