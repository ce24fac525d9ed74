package replica

import (
	"cmp"
	"slices"
)

// A leader needs the answers of a majority. The other followers are spare: under load they get entries a little later and many at
// once (outbox.go), which saves all nodes a part of their work.
//
// The quickest followers must not be spare. So for a moment in each second nobody is, and whoever has more of the log then is
// needed from then on.

// raceEvery is the time, in ticks, from one such moment to the next. It lasts a tick.
const raceEvery = 20

// chooseSpares is called at each tick of a leader.
func (c *core) chooseSpares() {
	list := slices.DeleteFunc(c.progress(), func(p progress) bool { return p.id == c.id || !p.votes })
	slices.SortFunc(list, func(a, b progress) int {
		return cmp.Or(cmp.Compare(b.match, a.match), slices.Index(c.spares, a.id)-slices.Index(c.spares, b.id))
	})
	c.spares = c.spares[:0]
	for _, p := range list[(len(list)+1)/2:] {
		c.spares = append(c.spares, p.id)
	}
}

// isSpare reports whether the others are a majority without a follower.
func (c *core) isSpare(id uint64) bool {
	return c.ticks%raceEvery != 0 && c.transferring.to == 0 && slices.Contains(c.spares, id)
}
