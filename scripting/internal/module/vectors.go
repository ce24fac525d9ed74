package module

// The methods of a value's vectors. value.go has the rule that they follow.

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/vectors"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

type vectorsHandle struct {
	value   *valueHandle
	number  byte
	options reserved.VectorOptions // for the first vector; zero if none were given
}

const (
	maxVectorID  = engine.MaxShortMapKey - reserved.VectorPrefix
	searchEffort = 100
	resultBytes  = 64 // what a search holds for each result
)

func (hs *API) vectorMethods() []lua.Function {
	return []lua.Function{
		{Name: "put", Fn: hs.putVector}, {Name: "get", Fn: hs.getVector}, {Name: "remove", Fn: hs.removeVector},
		{Name: "count", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.liveSet(c, checkVectors(c)).Len())) }},
		{Name: "nearest", Fn: hs.nearest}, {Name: "links", Fn: hs.links}, {Name: "mutual_links", Fn: hs.mutualLinks},
	}
}

// valueVectors is value:vectors(n[, options]).
func (hs *API) valueVectors(c *lua.Call) int {
	h, n := checkValue(c), checkInteger(c, 2, 1, math.MaxUint8)
	var options reserved.VectorOptions
	create := func() lua.Value {
		return hs.state.NewHandle(&vectorsHandle{h, byte(n), options}, hs.vectors.meta, hs.vectors.methods)
	}
	if !c.Has(3) {
		return c.Return1(keptHandle(&h.vectors, n, create))
	}
	d := luaarg.Declare(c, true, "vectors", c.Arg(3), "dimensions", "metric", "type", "m", "effort")
	d.Require(d.Has("dimensions"), "dimensions is required")
	options.Dimensions = int(d.Integer("dimensions", 0, 1, reserved.MaxDimensions))
	options.Metric, options.Type = choice(d, "metric", "cosine", "l2", "ip"), choice(d, "type", "f32", "i8", "bit")
	options.M, options.Effort = int(d.Integer("m", 16, 2, reserved.MaxM)), int(d.Integer("effort", 200, 1, reserved.MaxEffort))
	return c.Return1(create())
}

// choice returns the index of an argument among words. The first is the default.
func choice(d luaarg.Declaration, name string, words ...string) byte {
	i := slices.Index(words, cmp.Or(d.Text(name), words[0]))
	if i < 0 {
		d.Require(false, name+" must be one of "+strings.Join(words, ", "))
	}
	return byte(i)
}

func checkVectors(c *lua.Call) *vectorsHandle {
	v, ok := c.Arg(1).Host().(*vectorsHandle)
	if !ok {
		c.TypeError(1, "vectors")
	}
	return v
}

func checkVectorID(c *lua.Call) []byte { return c.CheckKind(2, lua.KindString).Bytes() }

func checkVector(c *lua.Call, i int, s reserved.Space) []byte {
	b := c.CheckKind(i, lua.KindString).Bytes()
	if len(b) != s.Bytes() {
		c.ArgError(i, fmt.Sprintf("a vector of %d dimensions has %d bytes, not %d", s.Dimensions, s.Bytes(), len(b)))
	}
	if !vectors.Finite(s, b) {
		c.ArgError(i, "a vector must not contain NaN or an infinity")
	}
	return b
}

func (hs *API) liveSet(c *lua.Call, v *vectorsHandle) vectors.Set {
	return vectors.Set{Entries: hs.live(c, v.value).Map(reserved.Map), Number: v.number}
}

// vectorOptions returns the options that apply, and whether they are the stored ones. Those of the handle apply to an empty set.
func (hs *API) vectorOptions(c *lua.Call, v *vectorsHandle) (o reserved.VectorOptions, stored bool) {
	set := hs.liveSet(c, v)
	switch o = set.Options(); {
	case v.options.Dimensions == 0 || v.options == o:
	case set.Len() == 0:
		return v.options, false
	case v.options.Space != o.Space:
		c.Errorf("the stored vectors have other dimensions, or another metric or type")
	}
	return o, o.Dimensions != 0
}

// vectorIndex returns the index of a set with stored options, or nil. A recorded run uses none, because its replay has another graph.
func (hs *API) vectorIndex(c *lua.Call, v *vectorsHandle) *vectors.Index {
	if v.value.key == nil || hs.host.Taping() {
		return nil
	}
	return hs.Indexes.Use(hs.live(c, v.value), v.number)
}

// putVector is vectors:put(id, vector).
func (hs *API) putVector(c *lua.Call) int {
	v, id := checkVectors(c), checkVectorID(c)
	if len(id) > maxVectorID {
		c.ArgError(2, fmt.Sprintf("an id has at most %d bytes", maxVectorID))
	}
	o, stored := hs.vectorOptions(c, v)
	if o.Dimensions == 0 {
		c.Errorf("the first vector needs options: use value:vectors(n, {dimensions = ...})")
	}
	var buffer [96]byte
	key, vector := reserved.AppendVectorKey(buffer[:0], v.number, id), checkVector(c, 3, o.Space)
	x, size := hs.mutable(c, v.value).Map(reserved.Map), len(key)+len(vector)+entryOverhead
	old, found := x.Get(key)
	if !found {
		hs.grow(c, size)
	} else if bytes.Equal(old, vector) {
		return c.Return1(lua.Bool(false))
	}
	x.Set(key, vector)
	if !stored {
		x.Set(reserved.AppendOptionsKey(nil, v.number), o.Encode())
	}
	hs.vectorIndex(c, v)
	hs.wrote(c, size)
	c.Steps(o.Dimensions / 8)
	return c.Return1(lua.Bool(!found))
}

// getVector is vectors:get(id).
func (hs *API) getVector(c *lua.Call) int {
	var buffer [96]byte
	v := checkVectors(c)
	return c.Return1(hs.entry(c, &mapHandle{v.value, reserved.Map}, reserved.AppendVectorKey(buffer[:0], v.number, checkVectorID(c))))
}

// removeVector is vectors:remove(id).
func (hs *API) removeVector(c *lua.Call) int {
	var buffer [96]byte
	v := checkVectors(c)
	key := reserved.AppendVectorKey(buffer[:0], v.number, checkVectorID(c))
	return c.Return1(lua.Bool(hs.deleteEntry(c, &mapHandle{v.value, reserved.Map}, key)))
}

// nearest is vectors:nearest(vector, k[, options]).
func (hs *API) nearest(c *lua.Call) int {
	v, q, exact := checkVectors(c), vectors.Query{K: checkOffset(c, 3), Effort: searchEffort}, false
	accept := lua.Nil
	if c.Has(4) {
		d := luaarg.Declare(c, true, "nearest", c.Arg(4), "effort", "exact", "accept")
		q.Effort, exact = int(d.Integer("effort", searchEffort, 1, reserved.MaxEffort)), d.Table.GetStr("exact").Truthy()
		accept = d.Get("accept", lua.KindFunction)
	}
	if !accept.IsNil() {
		q.Accept = func(id string) bool { return c.Call1(accept, c.NewText(id)).Truthy() }
	}
	o, stored := hs.vectorOptions(c, v)
	if o.Dimensions != 0 {
		q.Space, q.Vector = o.Space, checkVector(c, 2, o.Space)
	}
	var results []vectors.Result
	if stored {
		c.Push(accept) // it stays alive even if it removes itself from the options
		results = hs.runQuery(c, v, &q, exact)
		c.Pop(1)
	}
	ids := hs.list(c, len(results), func(i int) lua.Value { return c.NewText(results[i].ID) })
	c.Push(ids)
	distances := hs.list(c, len(results), func(i int) lua.Value { return lua.Number(results[i].Distance) })
	c.Pop(1)
	return c.Return2(ids, distances)
}

func (hs *API) runQuery(c *lua.Call, v *vectorsHandle, q *vectors.Query, exact bool) []vectors.Result {
	q.Open = func() vectors.Set { return hs.liveSet(c, v) }
	q.Yield = func(bytes int) { c.Steps(bytes / bytesPerStep) }
	q.K = min(q.K, q.Open().Len())
	c.Charge(q.K * resultBytes)
	if exact {
		return q.Run(nil)
	}
	return q.Run(hs.vectorIndex(c, v))
}

// list returns a table of n elements.
func (hs *API) list(c *lua.Call, n int, element func(i int) lua.Value) lua.Value {
	t := c.NewTable(n, 0)
	c.Push(lua.TableValue(t)) // it counts as live memory
	for i := range n {
		t.SetInt(hs.state, i+1, element(i))
		c.Steps(1)
	}
	c.Pop(1)
	return lua.TableValue(t)
}

// links is vectors:links(id).
func (hs *API) links(c *lua.Call) int {
	v, id := checkVectors(c), checkVectorID(c)
	o, stored := hs.vectorOptions(c, v)
	vector, _ := hs.liveSet(c, v).Get(id)
	if !stored || len(vector) != o.Bytes() {
		return c.Return1(lua.Nil)
	}
	var levels [][]string
	if h := v.value; h.beingSaved() {
		if levels = hs.completeIndex(h, v.number).Links(id); levels == nil {
			levels = [][]string{nil}
		}
	} else if x := hs.vectorIndex(c, v); x != nil {
		levels = x.Links(id)
	}
	if levels == nil { // no graph has the vector, so its nearest neighbours stand in
		q := vectors.Query{Space: o.Space, Vector: bytes.Clone(vector), K: o.Edges(), Effort: searchEffort,
			Accept: func(other string) bool { return other != string(id) }}
		levels = [][]string{nil}
		for _, r := range hs.runQuery(c, v, &q, false) {
			levels[0] = append(levels[0], r.ID)
		}
	}
	return c.Return1(hs.list(c, len(levels), func(level int) lua.Value {
		return hs.list(c, len(levels[level]), func(i int) lua.Value { return c.NewText(levels[level][i]) })
	}))
}

// beingSaved reports whether h is the argument of rdb.save.
func (h *valueHandle) beingSaved() bool {
	return h.frame.Cmd.Signature == nil && !h.frame.inScript && !h.writable
}

func (hs *API) completeIndex(h *valueHandle, set byte) *vectors.Index {
	if h.complete == nil {
		h.complete = map[byte]*vectors.Index{}
	}
	if h.complete[set] == nil {
		h.complete[set] = vectors.Complete(&h.m, set, hs.yield)
	}
	return h.complete[set]
}

// mutualLinks is vectors:mutual_links().
func (hs *API) mutualLinks(c *lua.Call) int {
	v := checkVectors(c)
	if !v.value.beingSaved() {
		c.Errorf("mutual_links is only available in rdb.save")
	}
	var graph vectors.Mutual
	if _, stored := hs.vectorOptions(c, v); stored {
		graph = hs.completeIndex(v.value, v.number).MutualLinks(hs.yield)
	}
	return c.Return1(c.NewFunction("links", func(c *lua.Call) int {
		levels := graph[checkInteger(c, 1, 1, len(graph))-1]
		return c.Return1(hs.list(c, len(levels), func(level int) lua.Value {
			return hs.list(c, len(levels[level]), func(i int) lua.Value { return lua.Int(int(levels[level][i]) + 1) })
		}))
	}))
}
