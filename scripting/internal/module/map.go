package module

// The methods of a value's ordered maps. value.go has the rule that they follow.

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

type mapHandle struct {
	value *valueHandle
	id    uint32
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
	return c.Return1(keptHandle(&h.maps, id, func() lua.Value {
		return hs.state.NewHandle(&mapHandle{h, uint32(id)}, hs.entries.meta, hs.entries.methods)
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
		c.ArgError(i, "a key has at most 64 KB")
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
	size := len(key) + len(value) + entryOverhead
	if old, found := x.Get(key); !found {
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

// mapDelete is map:delete(key).
func (hs *API) mapDelete(c *lua.Call) int {
	return c.Return1(lua.Bool(hs.deleteEntry(c, checkMap(c), checkMapKey(c, 2))))
}

func (hs *API) deleteEntry(c *lua.Call, m *mapHandle, key []byte) bool {
	x := hs.mutable(c, m.value).Map(m.id)
	old, found := x.Get(key)
	if found {
		size := len(key) + len(old) + entryOverhead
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

// span returns the first rank and the number of entries for the arguments [from, to, limit, reverse].
func (hs *API) span(c *lua.Call) (m *mapHandle, rank, n int, reverse bool) {
	m, limit, reverse := checkMap(c), optLimit(c, 4), c.Arg(5).Truthy()
	from, to := hs.bounds(c, m)
	if rank = from; reverse {
		rank = to - 1
	}
	return m, rank, min(to-from, limit), reverse
}

// mapRange is map:range([from, to, limit, reverse]).
func (hs *API) mapRange(c *lua.Call) int {
	m, rank, n, reverse := hs.span(c)
	return c.Return2(hs.collect(c, m, rank, n, reverse, true))
}

// mapValues is map:values([from, to, limit, reverse]).
func (hs *API) mapValues(c *lua.Call) int {
	m, rank, n, reverse := hs.span(c)
	values := c.NewTable(min(n, listRoom), 0)
	c.Push(lua.TableValue(values)) // it counts as live memory
	hs.walk(c, m, rank, n, reverse, func(i int, _, v []byte) { values.SetInt(hs.state, i+1, hs.heldString(c, v)) })
	return 1
}

// mapNumbers is map:numbers([from, to, limit, reverse]).
func (hs *API) mapNumbers(c *lua.Call) int {
	const shortText = 64
	m, rank, n, reverse := hs.span(c)
	result, a := hs.scratchArray(c, array.F64, n)
	c.Push(result) // it counts as live memory
	var long []int
	put := func(i int, x lua.Value) {
		f := math.NaN()
		if x.IsNumber() {
			f = x.Number()
		}
		binary.LittleEndian.PutUint64(a.buffer.bytes[8*i:], math.Float64bits(f))
	}
	hs.walk(c, m, rank, n, reverse, func(i int, _, v []byte) {
		if len(v) > shortText {
			long = append(long, i)
			return
		}
		x, ok := lua.ParseNumber(v)
		put(i, strictNumber(v, x, ok))
	})
	for _, i := range long { // reading these draws steps, so each needs a copy
		at, text := rank+i, lua.Nil
		if reverse {
			at = rank - i
		}
		hs.walk(c, m, at, 1, false, func(_ int, _, v []byte) { text = hs.heldString(c, v) })
		x, ok := c.ToNumber(text)
		put(i, strictNumber(text.Bytes(), x, ok))
	}
	return 1
}

// mapSlice is map:slice(first, last[, reverse]).
func (hs *API) mapSlice(c *lua.Call) int {
	m, first, last, reverse := checkMap(c), checkRank(c, 2), checkRank(c, 3), c.Arg(4).Truthy()
	n := hs.liveMap(c, m).Len()
	first, last = max(fromStart(first, n), 0), min(fromStart(last, n), n-1)
	if reverse {
		return c.Return2(hs.collect(c, m, n-1-first, last-first+1, true, true))
	}
	return c.Return2(hs.collect(c, m, first, last-first+1, false, true))
}

// collect returns the keys, and perhaps the values, of up to n entries from a rank on.
func (hs *API) collect(c *lua.Call, m *mapHandle, rank, n int, down, withValues bool) (lua.Value, lua.Value) {
	n = max(min(n, hs.liveMap(c, m).Len()), 0)
	keys, values := c.NewTable(min(n, listRoom), 0), c.NewTable(min(n, listRoom), 0)
	c.Push(lua.TableValue(keys)) // they count as live memory
	c.Push(lua.TableValue(values))
	hs.walk(c, m, rank, n, down, func(i int, k, v []byte) {
		keys.SetInt(hs.state, i+1, hs.heldString(c, k))
		if withValues {
			values.SetInt(hs.state, i+1, hs.heldString(c, v))
		}
	})
	c.Pop(2)
	return lua.TableValue(keys), lua.TableValue(values)
}

// walk calls f for n entries from a rank on, with their number from 0, while the memory limit is held. It draws steps between batches.
func (hs *API) walk(c *lua.Call, m *mapHandle, rank, n int, down bool, f func(i int, key, value []byte)) {
	for done := 0; done < n; {
		x, size, start := hs.liveMap(c, m), 0, rank+done
		if down {
			start = rank - done
		}
		hs.state.Hold()
		x.Walk(start, down, func(k, v []byte) bool {
			f(done, k, v)
			done++
			size += len(k) + len(v) + 2*bytesPerStep
			return done < n && size < 2*bytesPerStep*entryBatch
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
	n := min(to-from, limit)
	var key []byte
	for range n {
		x, size := hs.mutable(c, m.value).Map(m.id), 0
		x.Walk(from, false, func(k, v []byte) bool {
			key, size = append(key[:0], k...), len(k)+len(v)+entryOverhead
			return false
		})
		hs.grow(c, -size)
		x.Delete(key)
		hs.wrote(c, size)
		c.Steps(8)
	}
	return c.Return1(lua.Int(n))
}
