package module

// value:memo(f) lets a read-only command reuse what it has derived from a value. A key's result is valid while the engine knows the value
// to be unchanged, by any write, rollback or replicated change.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

const (
	memoBytes    = 8 << 20 // of all results
	memoOverhead = 160     // bytes of an entry besides its key, revision and result
)

// memos are the kept results.
type memos struct {
	results map[keyInDB]memo
	bytes   int
	last    lua.Identity // of the function of the newest result
}

type memo struct {
	function lua.Identity
	revision engine.Revision
	result   lua.Value // a string
}

func (e memo) size(k keyInDB) int {
	return len(k.name) + e.revision.Size() + len(e.result.Bytes()) + memoOverhead
}

// keep replaces a key's result, and drops arbitrary others to stay within memoBytes.
func (ms *memos) keep(k keyInDB, e memo) {
	if old, ok := ms.results[k]; ok {
		ms.bytes -= old.size(k)
	} else if ms.results == nil {
		ms.results = map[keyInDB]memo{}
	}
	ms.results[k] = e
	ms.bytes += e.size(k)
	if ms.bytes <= memoBytes {
		return
	}
	for other, old := range ms.results {
		ms.bytes -= old.size(other)
		delete(ms.results, other)
		if ms.bytes <= memoBytes {
			return
		}
	}
}

// memo is value:memo(f).
func (hs *API) memo(c *lua.Call) int {
	h, f, ms := checkValue(c), c.CheckKind(2, lua.KindFunction), &hs.memos
	keeps := !hs.host.Taping() && !hs.host.Debugging() && h.key != nil // a replay or debugger must see f run
	var revision engine.Revision
	if m := hs.live(c, h); keeps {
		if e, ok := ms.results[keyInDB{h.opened.db, string(h.key)}]; ok && m.Is(e.revision) && e.function.Is(f) {
			return c.Return1(e.result)
		}
		revision = m.Revision()
	}
	v := c.Call1(f, h.self)
	if !v.IsString() {
		c.ArgError(2, "the function must return a string")
	}
	if keeps && h.key != nil && len(v.Bytes()) <= memoBytes/4 {
		if !ms.last.Is(f) {
			ms.last = hs.state.Identify(f)
		}
		ms.keep(keyInDB{h.opened.db, string(h.key)}, memo{ms.last, revision, lua.Lasting(v.Bytes())})
	}
	return c.Return1(v)
}
