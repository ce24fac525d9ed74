package engine

import (
	"encoding/binary"
	"slices"
	"testing"
)

// Only at its ends does a list change in constant time.
func TestRepairChangesListAtItsEnds(t *testing.T) {
	subs := func(from, to int64) (list []string) {
		for pos := from; pos < to; pos++ {
			list = append(list, string(binary.BigEndian.AppendUint64(nil, posBits(pos))))
		}
		return list
	}
	for name, c := range map[string]struct{ drops, puts []string }{ // the list has the positions 0 to 99
		"RPUSH and LPOP":        {subs(10, 100), subs(-50, 0)},
		"LPUSH and RPOP":        {subs(0, 90), subs(100, 150)},
		"pushes at both ends":   {slices.Concat(subs(-5, 30), subs(60, 105)), nil},
		"pops at both ends":     {nil, slices.Concat(subs(-50, 0), subs(100, 150))},
		"every element is new":  {subs(0, 100), subs(-50, 0)},
		"pops, and then pushes": {subs(0, 10), subs(-50, -20)},
	} {
		l := newBigList()
		for _, sub := range subs(0, 100) {
			_ = l.putElement([]byte(sub), nil)
		}
		l.orderFromEnds(c.drops, c.puts)
		inner := 0
		count := func(sub string) {
			if i, found := l.l.IndexOfPos(subPos([]byte(sub))); found && i > 0 && i < l.length()-1 {
				inner++
			}
		}
		for _, sub := range c.drops {
			count(sub)
			l.dropElement([]byte(sub))
		}
		for _, sub := range c.puts {
			_ = l.putElement([]byte(sub), nil)
			count(sub)
		}
		if inner > 0 {
			t.Errorf("%s: %d changes were not at an end of the list, want none", name, inner)
		}
	}
}
