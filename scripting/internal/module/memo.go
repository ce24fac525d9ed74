package module

// value:memo(f) lets a read-only command reuse what it has derived from a value. A key's result is valid while a hash of the value's
// contents is the same, so no write, rollback or replicated change has to invalidate it.

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

const (
	memoBytes    = 8 << 20 // of all results
	memoOverhead = 160     // bytes of an entry besides its key and result
)

// memos are the kept results. The seed is random, so that no client can make two contents of a key collide.
type memos struct {
	results map[memoKey]memo
	bytes   int
	seed    maphash.Seed
	last    lua.Identity // of the function of the newest result
}

// memoKey names a value. It is zero for one without a key.
type memoKey struct {
	db   *engine.DB
	name string
}

type memo struct {
	function lua.Identity
	sum      uint64
	result   string
}

func (e memo) size(k memoKey) int { return len(k.name) + len(e.result) + memoOverhead }

// hash returns the sum of the contents of m, and how many bytes it has read.
func (ms *memos) hash(m *engine.ModuleValue) (sum uint64, size int) {
	if ms.results == nil {
		ms.results, ms.seed = map[memoKey]memo{}, maphash.MakeSeed()
	}
	mix := func(id uint64, b []byte) {
		var chain [24]byte
		binary.LittleEndian.PutUint64(chain[:], sum)
		binary.LittleEndian.PutUint64(chain[8:], id)
		binary.LittleEndian.PutUint64(chain[16:], maphash.Bytes(ms.seed, b))
		sum = maphash.Bytes(ms.seed, chain[:])
		size += len(b)
	}
	for id, b := range m.Buffers() {
		mix(uint64(id), b)
	}
	for id, x := range m.Maps() {
		x.Walk(0, false, func(key, value []byte) bool {
			mix(1<<32|uint64(id), key)
			mix(2<<32, value)
			size += entryOverhead
			return true
		})
	}
	return sum, size
}

// keep replaces a key's result, and drops arbitrary others to stay within memoBytes.
func (ms *memos) keep(k memoKey, e memo) {
	if old, ok := ms.results[k]; ok {
		ms.bytes -= old.size(k)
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
	keeps := !hs.host.Taping() && !hs.host.Debugging() && fitsMemo(hs.live(c, h)) // a replay or debugger must see f run
	var sum uint64
	var db *engine.DB
	if keeps {
		var size int
		sum, size = ms.hash(hs.live(c, h))
		c.Steps(size / (4 * bytesPerStep))
		if h.key != nil {
			db = h.opened.db
		}
		if e, ok := ms.results[memoKey{db, string(h.key)}]; ok && e.sum == sum && e.function.Is(f) {
			return c.Return1(c.NewText(e.result))
		}
	}
	v := c.Call1(f, h.self)
	if !v.IsString() {
		c.ArgError(2, "the function must return a string")
	}
	if keeps && len(v.Bytes()) <= memoBytes/4 {
		if !ms.last.Is(f) {
			ms.last = hs.state.Identify(f)
		}
		ms.keep(memoKey{db, string(h.key)}, memo{ms.last, sum, string(v.Bytes())})
	}
	return c.Return1(v)
}

// fitsMemo reports whether a value is small enough to be hashed without a break. Size is the cheaper test, and counts overhead too.
func fitsMemo(m *engine.ModuleValue) bool {
	return m.Size() <= memoBytes/4 || valueBytes(m) <= memoBytes
}
