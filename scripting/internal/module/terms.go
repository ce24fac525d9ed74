package module

// Index terms: value:set_terms, value:terms and Type.search.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

const (
	maxTerms     = 4096 // of a value, and of a query
	termOverhead = 64   // bytes of a term in the value and the index, besides twice its text
)

// setTerms is value:set_terms(list).
func (hs *API) setTerms(c *lua.Call) int {
	h, size := checkValue(c), 0
	var terms [][]byte
	eachInList(c, c.CheckTable(2), "the terms", func(v lua.Value) {
		if !v.IsString() || len(v.Bytes()) > engine.MaxShortMapKey {
			c.ArgError(2, "a term must be a string of at most 64 KB")
		}
		terms, size = append(terms, v.Bytes()), size+2*len(v.Bytes())+termOverhead
	})
	c.Steps(size / 16)
	m := hs.mutable(c, h)
	old := m.Map(0)
	hs.grow(c, size-2*old.Bytes()-termOverhead*old.Len())
	m.SetTerms(terms)
	hs.wrote(c, size)
	return 0
}

// eachInList calls f for the elements of t, which must have no other keys, and at most maxTerms.
func eachInList(c *lua.Call, t *lua.Table, what string, f func(v lua.Value)) {
	n := 0
	luaarg.Each(t, func(_, _ lua.Value) {
		if n++; n > maxTerms || t.GetInt(n).IsNil() {
			c.Errorf("%s must be a list of at most 4096 elements", what)
		}
		f(t.GetInt(n))
	})
}

// terms is value:terms().
func (hs *API) terms(c *lua.Call) int {
	m := &mapHandle{checkValue(c), 0}
	keys, _ := hs.collect(c, m, span{n: min(hs.liveMap(c, m).Len(), maxTerms)})
	return c.Return1(keys)
}

// termQuery reads the argument of Type.search.
func termQuery(c *lua.Call, t *Type) engine.TermQuery {
	q, n := engine.TermQuery{Type: t.Name}, 0
	term := func(v lua.Value) (term engine.Term) {
		if v.IsTable() {
			v, term.Prefix = v.Table().GetStr("prefix"), true
		}
		if n++; !v.IsString() || n > maxTerms {
			c.ArgError(1, "a query has at most 4096 terms, each a string or {prefix = string}")
		}
		term.Text = v.Bytes()
		return term
	}
	group := func(list *lua.Table, name string) (terms []engine.Term) {
		eachInList(c, list, name, func(v lua.Value) { terms = append(terms, term(v)) })
		return terms
	}
	luaarg.Each(c.CheckTable(1), func(k, list lua.Value) {
		name := luaarg.PlainText(k)
		if !list.IsTable() || !slices.Contains([]string{"all", "any", "none"}, name) {
			c.ArgError(1, "a query has the lists all, any and none")
		}
		switch name {
		case "any":
			q.All = append(q.All, group(list.Table(), name))
		case "none":
			q.None = group(list.Table(), name)
		default:
			eachInList(c, list.Table(), name, func(v lua.Value) {
				if v.IsTable() && v.Table().GetStr("prefix").IsNil() {
					q.All = append(q.All, group(v.Table(), "a group in all"))
				} else {
					q.All = append(q.All, []engine.Term{term(v)})
				}
			})
		}
	})
	c.Steps(4 * n)
	return q
}

// search is Type.search(query).
func (hs *API) search(c *lua.Call, t *Type) int {
	f, q := hs.keyFrame(c, "Type.search"), termQuery(c, t)
	return c.Return1(hs.host.Tape(c, t.Name+".search", func() lua.Value { return hs.find(c, f, q) }))
}

const errSearchOnShard = "ERR with several shards, only a command that merges the replies of all shards can search by terms"

func (hs *API) find(c *lua.Call, f *Frame, q engine.TermQuery) lua.Value {
	x := hs.run.Ctx
	if split := hs.env.Split; split != nil && split() && !f.Scattered {
		hs.host.Throw(c, errSearchOnShard)
	}
	hs.host.Explain(&command.Spec{Name: "search", Flags: command.ReadOnly}, [][]byte{[]byte(strings.ToLower(q.Type))})
	keys, visited := x.DB.FindByTerms(q)
	keys = slices.DeleteFunc(keys, func(key []byte) bool { return !hs.mayUse(f, key, command.RO|command.Access) })
	hs.state.Hold() // the names are valid only until the run is preempted
	list := c.NewTable(len(keys), 0)
	for i, key := range keys {
		if !hs.state.Room(len(key)) {
			hs.state.Stop(lua.ErrMemory)
		}
		list.SetInt(hs.state, i+1, c.NewString(key))
	}
	hs.state.Release()
	c.Steps(8 * visited)
	return lua.TableValue(list)
}
