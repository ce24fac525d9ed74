package module

// The methods of a value's ordered maps. value.go has the rule that they follow.

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

type mapHandle struct {
	value *valueHandle
	id    engine.MapID
}

const (
	stringFields  = reserved.Map // the map that holds the fields of type string
	entryOverhead = 16           // bytes of an entry besides its key and value
	entryBatch    = 256          // entries that are read or removed without a break
	listRoom      = 4096         // elements that a new list has room for at most
)

func (hs *API) mapMethods() []lua.Function {
	return []lua.Function{
		{Name: "get", Fn: func(c *lua.Call) int { return c.Return1(hs.entry(c, checkMap(c), checkMapKey(c, 2))) }},
		{Name: "set", Fn: hs.mapSet}, {Name: "delete", Fn: hs.mapDelete}, {Name: "count", Fn: hs.mapCount},
		{Name: "rank", Fn: hs.mapRank}, {Name: "at", Fn: hs.mapAt}, {Name: "range", Fn: hs.mapRange},
		{Name: "slice", Fn: hs.mapSlice}, {Name: "delete_range", Fn: hs.mapDeleteRange}, {Name: "scan", Fn: hs.mapScan},
		{Name: "values", Fn: hs.mapValues}, {Name: "numbers", Fn: hs.mapNumbers},
	}
}

// valueMap is value:map(n).
func (hs *API) valueMap(c *lua.Call) int {
	h, id := checkValue(c), checkInteger(c, 2, 1, stringFields-1)
	return c.Return1(keptHandle(&h.parts.Maps, id, func() lua.Value {
		return hs.state.NewHandle(&mapHandle{h, engine.MapID(id)}, hs.entries.meta, hs.entries.methods)
	}))
}

func checkMap(c *lua.Call) *mapHandle {
	m, ok := c.Arg(1).Host().(*mapHandle)
	if !ok {
		c.TypeError(1, "map")
	}
	return m
}

// checkMapKey refuses a number: as text it would sort 10 before 9.
func checkMapKey(c *lua.Call, i int) []byte {
	v := c.Arg(i)
	if !v.IsString() {
		c.ArgError(i, "a key must be a string, not "+v.TypeName()+"; module.key encodes numbers")
	}
	if len(v.Bytes()) > engine.MaxMapKey {
		c.ArgError(i, "a key has at most 512 MB")
	}
	return v.Bytes()
}

func (hs *API) liveMap(c *lua.Call, m *mapHandle) engine.ModuleMap {
	return hs.live(c, m.value).Map(m.id)
}

// heldString copies b while the memory limit is held, so that b cannot move.
func (hs *API) heldString(c *lua.Call, b []byte) lua.Value {
	if !hs.state.Room(len(b)) {
		hs.state.Stop(lua.ErrMemory)
	}
	return c.NewString(b)
}

// entry returns the value of a key, or nil.
func (hs *API) entry(c *lua.Call, m *mapHandle, key []byte) lua.Value {
	b, found := hs.liveMap(c, m).Get(key)
	if !found {
		return lua.Nil
	}
	hs.state.Hold()
	v := hs.heldString(c, b)
	hs.state.Release()
	c.Steps(len(b) / bytesPerStep)
	return v
}

// mapSet is map:set(key, value).
func (hs *API) mapSet(c *lua.Call) int {
	m, key := checkMap(c), checkMapKey(c, 2)
	return c.Return1(lua.Bool(hs.setEntry(c, m, key, c.CheckKind(3, lua.KindString).Bytes())))
}

func (hs *API) setEntry(c *lua.Call, m *mapHandle, key, value []byte) bool {
	if len(value) > engine.MaxMapValue {
		hs.host.Throw(c, "ERR a value in a map has at most 512 MB")
	}
	x := hs.mutable(c, m.value).Map(m.id)
	size := entrySize(m.id, key, value)
	if old, found := x.Get(key); !found {
		if m.value.key != nil {
			hs.requireFormat(c, m.id.Format(key))
		}
		hs.grow(c, size)
	} else if bytes.Equal(old, value) {
		return false
	} else {
		hs.grow(c, len(value)-len(old))
	}
	added := x.Set(key, value)
	hs.wrote(c, size)
	return added
}

func (hs *API) requireFormat(c *lua.Call, format byte) {
	if err := hs.ks.RequireFormat(format); err != nil {
		hs.host.Throw(c, err.Error())
	}
}

// entrySize estimates the memory of an entry. A table's row is in an index too.
func entrySize(id engine.MapID, key, value []byte) int {
	if id.IsTable() {
		return 2*len(key) + len(value) + 4*entryOverhead
	}
	return len(key) + len(value) + entryOverhead
}

// mapDelete is map:delete(key).
func (hs *API) mapDelete(c *lua.Call) int {
	return c.Return1(lua.Bool(hs.deleteEntry(c, checkMap(c), checkMapKey(c, 2))))
}

func (hs *API) deleteEntry(c *lua.Call, m *mapHandle, key []byte) bool {
	x := hs.mutable(c, m.value).Map(m.id)
	old, found := x.Get(key)
	if found {
		size := entrySize(m.id, key, old)
		hs.grow(c, -size)
		x.Delete(key)
		hs.wrote(c, size)
	}
	return found
}

// bounds returns the ranks from <= i < to of the keys between arguments 2 and 3, both included. nil is an open end.
func (hs *API) bounds(c *lua.Call, m *mapHandle) (from, to int) {
	x := hs.liveMap(c, m)
	if to = x.Len(); c.Has(2) {
		from, _ = x.Rank(checkMapKey(c, 2))
	}
	if c.Has(3) {
		var found bool
		if to, found = x.Rank(checkMapKey(c, 3)); found {
			to++
		}
	}
	return from, max(from, to)
}

func optLimit(c *lua.Call, i int) int {
	if !c.Has(i) {
		return math.MaxInt
	}
	return checkOffset(c, i)
}

// mapCount is map:count([from, to]).
func (hs *API) mapCount(c *lua.Call) int {
	from, to := hs.bounds(c, checkMap(c))
	return c.Return1(lua.Int(to - from))
}

// mapRank is map:rank(key).
func (hs *API) mapRank(c *lua.Call) int {
	m, key := checkMap(c), checkMapKey(c, 2)
	rank, found := hs.liveMap(c, m).Rank(key)
	return c.Return2(lua.Int(rank+1), lua.Bool(found))
}

func checkRank(c *lua.Call, i int) int {
	return checkInteger(c, i, -signature.MaxInteger, signature.MaxInteger)
}

// fromStart converts a rank of Lua, which counts from 1 or back from -1, to one from 0.
func fromStart(rank, n int) int {
	if rank < 0 {
		return n + rank
	}
	return rank - 1
}

// mapAt is map:at(rank).
func (hs *API) mapAt(c *lua.Call) int {
	m, rank := checkMap(c), checkRank(c, 2)
	x, key, value := hs.liveMap(c, m), lua.Nil, lua.Nil
	size := 0
	hs.state.Hold()
	x.Walk(fromStart(rank, x.Len()), false, func(k, v []byte) bool {
		key, value, size = hs.heldString(c, k), hs.heldString(c, v), len(v)
		return false
	})
	hs.state.Release()
	c.Steps(size / bytesPerStep)
	return c.Return2(key, value)
}

// A span is n entries of an index, from a rank on.
type span struct {
	index            *table.Index // nil in a map, and for a table's rows in any order
	rank, n          int
	down, withValues bool // without withValues, a walk of a table may leave them out
}

// walk calls f for the entries of x from a rank on.
func (s span) walk(x engine.ModuleMap, rank int, f func(key, value []byte) bool) {
	if s.index == nil {
		x.Walk(rank, s.down, f)
	} else {
		x.WalkIndex(*s.index, rank, s.down, s.withValues, f)
	}
}

// rankSpan returns the entries between two ranks of Lua, of a map with n entries. With reverse, rank 1 is the last entry.
func rankSpan(first, last, n int, reverse bool) span {
	first, last = max(fromStart(first, n), 0), min(fromStart(last, n), n-1)
	s := span{rank: first, n: max(last-first+1, 0), down: reverse}
	if reverse {
		s.rank = n - 1 - first
	}
	return s
}

// at returns the rank of entry i.
func (s span) at(i int) int {
	if s.down {
		return s.rank - i
	}
	return s.rank + i
}

// keySpan returns the entries for the arguments [from, to, limit, reverse].
func (hs *API) keySpan(c *lua.Call) (*mapHandle, span) {
	m, limit := checkMap(c), optLimit(c, 4)
	from, to := hs.bounds(c, m)
	s := span{rank: from, n: min(to-from, limit), down: c.Arg(5).Truthy()}
	if s.down {
		s.rank = to - 1
	}
	return m, s
}

// mapRange is map:range([from, to, limit, reverse]).
func (hs *API) mapRange(c *lua.Call) int {
	m, s := hs.keySpan(c)
	return c.Return2(hs.collect(c, m, s))
}

// mapValues is map:values([from, to, limit, reverse]).
func (hs *API) mapValues(c *lua.Call) int {
	m, s := hs.keySpan(c)
	values := c.NewTable(min(s.n, listRoom), 0)
	c.Push(lua.TableValue(values)) // it counts as live memory
	hs.walkIndex(c, m, s, func(i int, _, v []byte) { values.SetInt(hs.state, i+1, hs.heldString(c, v)) })
	return 1
}

// mapNumbers is map:numbers([from, to, limit, reverse]).
func (hs *API) mapNumbers(c *lua.Call) int {
	const shortText = 64
	m, s := hs.keySpan(c)
	result, a := hs.scratchArray(c, array.F64, s.n)
	c.Push(result) // it counts as live memory
	var long []int
	put := func(i int, x lua.Value) {
		f := math.NaN()
		if x.IsNumber() {
			f = x.Number()
		}
		binary.LittleEndian.PutUint64(a.buffer.bytes[8*i:], math.Float64bits(f))
	}
	hs.walkIndex(c, m, s, func(i int, _, v []byte) {
		if len(v) > shortText {
			long = append(long, i)
			return
		}
		x, ok := lua.ParseNumber(v)
		put(i, strictNumber(v, x, ok))
	})
	for _, i := range long { // reading these draws steps, so each needs a copy
		text := lua.Nil
		hs.walkIndex(c, m, span{rank: s.at(i), n: 1}, func(_ int, _, v []byte) { text = hs.heldString(c, v) })
		x, ok := c.ToNumber(text)
		put(i, strictNumber(text.Bytes(), x, ok))
	}
	return 1
}

// mapSlice is map:slice(first, last[, reverse]).
func (hs *API) mapSlice(c *lua.Call) int {
	m, first, last := checkMap(c), checkRank(c, 2), checkRank(c, 3)
	return c.Return2(hs.collect(c, m, rankSpan(first, last, hs.liveMap(c, m).Len(), c.Arg(4).Truthy())))
}

// collect returns the keys and the values of a map's entries.
func (hs *API) collect(c *lua.Call, m *mapHandle, s span) (lua.Value, lua.Value) {
	keys, values := c.NewTable(min(s.n, listRoom), 0), c.NewTable(min(s.n, listRoom), 0)
	c.Push(lua.TableValue(keys)) // they count as live memory
	c.Push(lua.TableValue(values))
	hs.walkIndex(c, m, s, func(i int, k, v []byte) {
		keys.SetInt(hs.state, i+1, hs.heldString(c, k))
		values.SetInt(hs.state, i+1, hs.heldString(c, v))
	})
	c.Pop(2)
	return lua.TableValue(keys), lua.TableValue(values)
}

// walkIndex calls f for the entries, with their number from 0, while the memory limit is held. It draws steps between batches.
func (hs *API) walkIndex(c *lua.Call, m *mapHandle, s span, f func(i int, key, value []byte)) {
	// An index is shorter than its table if RESTORE has brought rows of another declaration.
	for done, size := 0, 1; done < s.n && size > 0; {
		x := hs.liveMap(c, m)
		size = 0
		hs.state.Hold()
		s.walk(x, s.at(done), func(k, v []byte) bool {
			f(done, k, v)
			done++
			size += len(k) + len(v) + 2*bytesPerStep
			return done < s.n && size < 2*bytesPerStep*entryBatch
		})
		hs.state.Release()
		c.Steps(size / bytesPerStep)
	}
}

// mapDeleteRange is map:delete_range([from, to, limit]).
func (hs *API) mapDeleteRange(c *lua.Call) int {
	m, limit := checkMap(c), optLimit(c, 4)
	hs.mutable(c, m.value)
	from, to := hs.bounds(c, m)
	return c.Return1(lua.Int(hs.deleteSpan(c, m, span{rank: from, n: min(to-from, limit)})))
}

// deleteSpan removes ascending entries, and returns how many.
func (hs *API) deleteSpan(c *lua.Call, m *mapHandle, s span) (n int) {
	for ; n < s.n; n++ {
		key, found := hs.scratch.row, false
		s.walk(hs.liveMap(c, m), s.rank, func(k, _ []byte) bool {
			key, found = append(key[:0], k...), true
			return false
		})
		if hs.scratch.row = keptScratch(key); !found {
			break
		}
		hs.deleteEntry(c, m, key)
		c.Steps(8)
	}
	return n
}
