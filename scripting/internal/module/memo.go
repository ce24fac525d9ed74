package module

// value:memo(f) lets a read-only command reuse what it has derived from a value. Results are found by a hash of the value's
// contents, so no write, rollback or replicated change has to invalidate them.

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

const (
	memoBytes    = 8 << 20 // of all results
	memoOverhead = 128     // bytes of an entry besides its result
)

// memos are the kept results. The seeds are random, so that no client can make two values collide.
type memos struct {
	results map[[2]uint64]memo
	bytes   int
	seeds   [2]maphash.Seed
}

type memo struct {
	function lua.Value
	result   string
}

// hash returns 128 bits for the contents of m, and how many bytes it has read.
func (ms *memos) hash(m *engine.ModuleValue) (sum [2]uint64, size int) {
	if ms.results == nil {
		ms.results, ms.seeds = map[[2]uint64]memo{}, [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	}
	mix := func(id uint64, b []byte) {
		for i, seed := range ms.seeds {
			var chain [24]byte
			binary.LittleEndian.PutUint64(chain[:], sum[i])
			binary.LittleEndian.PutUint64(chain[8:], id)
			binary.LittleEndian.PutUint64(chain[16:], maphash.Bytes(seed, b))
			sum[i] = maphash.Bytes(seed, chain[:])
		}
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

// keep stores a result, and drops arbitrary others to stay within memoBytes.
func (ms *memos) keep(sum [2]uint64, e memo) {
	if old, ok := ms.results[sum]; ok {
		ms.bytes -= len(old.result) + memoOverhead
	}
	ms.results[sum] = e
	ms.bytes += len(e.result) + memoOverhead
	for other, old := range ms.results {
		if ms.bytes <= memoBytes {
			break
		}
		ms.bytes -= len(old.result) + memoOverhead
		delete(ms.results, other)
	}
}

// memo is value:memo(f).
func (hs *API) memo(c *lua.Call) int {
	h, f := checkValue(c), c.CheckKind(2, lua.KindFunction)
	keeps := !hs.host.Taping() && !hs.host.Debugging() && valueBytes(hs.live(c, h)) <= memoBytes // a replay or debugger must see f run
	var sum [2]uint64
	if keeps {
		var size int
		sum, size = hs.memos.hash(hs.live(c, h))
		c.Steps(size / (4 * bytesPerStep))
		if e, ok := hs.memos.results[sum]; ok && lua.Same(e.function, f) {
			return c.Return1(c.NewText(e.result))
		}
	}
	v := c.Call1(f, h.self)
	if !v.IsString() {
		c.ArgError(2, "the function must return a string")
	}
	if keeps && len(v.Bytes()) <= memoBytes/4 {
		hs.state.KeepAlive() // otherwise a function of a later run could get the address of f
		hs.memos.keep(sum, memo{f, string(v.Bytes())})
	}
	return c.Return1(v)
}
