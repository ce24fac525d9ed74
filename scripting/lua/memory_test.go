// The byte budget against the heap of the process.
package lua

import (
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
)

// TestMemoryTruth compares the bytes counted with what the Go heap has grown by.
func TestMemoryTruth(t *testing.T) {
	for _, source := range []string{
		"local t = {} for i = 1, 200000 do t[i] = i end return t",
		"local t = {} for i = 1, 50000 do t[i] = {} end return t",
		"local t = {} for i = 1, 50000 do t[i] = {i, i, i, i} end return t",
		"local t = {} for i = 1, 50000 do t[i] = {a = i, b = i} end return t",
		"local t = {} for i = 1, 100000 do t[i] = 'string number ' .. i end return t",
		"local t = {} for i = 1, 100000 do t['key' .. i] = i end return t",
		"local t = {} for i = 1, 200 do t[i] = string.rep('x', 20000 + i) end return t",
		"local t = {} for i = 1, 50000 do t[i] = function() return i end end return t",
		"local t = {} for i = 1, 2000 do t[i] = coroutine.create(function() end) end return t",
	} {
		s := New()
		p := mustLoad(t, s, source)
		before := testheap.Live()
		var counted, live, after int64
		e := s.Run(p, func(c *Call) {
			counted = s.Memory()
			s.recount(0)
			live = s.Memory()
			after = testheap.Live()
		})
		if e != nil {
			t.Fatal(e)
		}
		truth := float64(after - before)
		t.Logf("counted %d, live %d, heap %.0f: %.2f of the truth: %s", counted, live, truth, float64(live)/truth, source)
		if ratio := float64(live) / truth; ratio < 0.9 || ratio > 1.1 {
			t.Errorf("%.2f of the truth: %s", ratio, source)
		}
	}
}

// The host hears of the whole new block, although the budget is charged only its growth.
func TestAffordCoversABlockThatGrows(t *testing.T) {
	for _, code := range []string{
		"local t = {} for i = 1, 2 ^ 19 + 1 do t[i] = i end",
		"local s = ('x'):rep(2 ^ 20); local n = 0; ('y'):rep(99):gsub('y', function() n = n + 1 return n < 16 and s or error('stop') end)",
	} {
		s := New()
		s.SetBudget(Budget{Afford: func(bytes int64, _ bool) (bool, func()) { return bytes < 14<<20+MinLap, nil }})
		if e := s.Run(mustLoad(t, s, code), nil); e == nil || e.Stop != ErrMemory {
			t.Errorf("%s: %v", code, e)
		}
	}
}
