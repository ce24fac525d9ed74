package module

// map:scan. A rank would skip entries after a removal, and a key does not fit into an integer. So a cursor is a hash of the next key.
// The server remembers the keys of recent cursors. For any other cursor it looks for the key in the map, and starts over if that is gone
// too, which SCAN's guarantee allows.

import (
	"bytes"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

const (
	cursorBytes    = 1 << 20 // of one generation of cursors
	cursorOverhead = 64
	scanCount      = 10
)

// cursors are the keys of recent cursors, in two generations.
type cursors struct {
	young, old map[cursorID][]byte
	bytes      int // of young
}

// A cursorID includes a hash of the value's key, so that a cursor reveals nothing through another value.
type cursorID struct {
	value  uint64
	cursor int
}

// cursorOf is never 0, and has at most 14 digits, so that tostring keeps it exact.
func cursorOf(key []byte) int { return int(xxh3.Hash(key)%(1e14-1)) + 1 }

func (cs *cursors) remember(id cursorID, key []byte) {
	if cs.young == nil || cs.bytes > cursorBytes {
		*cs = cursors{young: map[cursorID][]byte{}, old: cs.young}
	}
	cs.young[id] = bytes.Clone(key)
	cs.bytes += len(key) + cursorOverhead
}

// mapScan is map:scan(cursor[, count]).
func (hs *API) mapScan(c *lua.Call) int {
	m, count, rank := checkMap(c), scanCount, 0
	id := cursorID{xxh3.Hash(m.value.key), checkInteger(c, 2, 0, signature.MaxInteger)}
	if c.Has(3) {
		count = checkInteger(c, 3, 1, signature.MaxInteger)
	}
	if id.cursor != 0 {
		rank = int(hs.host.Tape(c, "map:scan", func() lua.Value { return lua.Int(hs.cursorRank(c, m, id)) }).Number())
	}
	x, next := hs.liveMap(c, m), 0
	rank = min(max(rank, 0), x.Len()) // a recording may be corrupt
	x.Walk(rank+count, false, func(key, _ []byte) bool {
		next = cursorOf(key)
		hs.cursors.remember(cursorID{id.value, next}, key)
		return false
	})
	keys, values := hs.collect(c, m, span{rank: rank, n: min(count, x.Len()-rank)})
	return c.Return1(lua.Int(next)) + c.Return2(keys, values)
}

// cursorRank returns where a scan continues.
func (hs *API) cursorRank(c *lua.Call, m *mapHandle, id cursorID) (rank int) {
	key, found := hs.cursors.young[id]
	if !found {
		key, found = hs.cursors.old[id]
	}
	if found {
		rank, _ = hs.liveMap(c, m).Rank(key)
		return rank
	}
	for rank < hs.liveMap(c, m).Len() {
		steps := 0
		hs.liveMap(c, m).Walk(rank, false, func(key, _ []byte) bool {
			found = cursorOf(key) == id.cursor
			rank, steps = rank+1, steps+1+len(key)/bytesPerStep
			return !found && steps < entryBatch
		})
		if found {
			return rank - 1
		}
		c.Steps(steps)
	}
	return 0
}
