package lua

import "testing"

// The answers are those of Redis's Lua.
func TestWeakTablesOfARun(t *testing.T) {
	const count = "local function count(t) collectgarbage() local n = 0 for _ in pairs(t) do n = n + 1 end return n end " +
		"local function weak(mode) return setmetatable({}, {__mode = mode}) end "
	for _, c := range [][2]string{
		{"local t = weak('v') t[1], t.f, t.co = {}, function() end, coroutine.create(count) return (count(t))", "n:0"},
		{"local t = weak('v') t[1], t[2], t[3], t[4], t[5] = ('x'):rep(99), 1, true, string, type return (count(t))", "n:5"},
		{"local t, kept = weak('v'), {{}} t[1], t[2], t[3] = kept, kept[1], {} return (count(t))", "n:2"},
		{"local t = weak('v') t[{}] = 1 return (count(t))", "n:1"},
		{"local t, kept = weak('k'), {} t[{}], t[kept], t.name = 1, {}, {} return (count(t))", "n:2"},
		{"local t = weak('k') do local k = {} t[k] = {k} end return (count(t))", "n:1"},
		{"local t, kept = weak('kv'), {} t[{}], t[kept], t[1] = kept, {}, kept return (count(t))", "n:1"},
		{"local t = weak('x') t[{}] = {} return (count(t))", "n:1"},
		{"local t = weak(1) t[{}] = {} return (count(t))", "n:1"},
		{"local t = weak('v') local function fill() local a, b, c, d = {}, {}, {}, {} t[1] = d end fill() return (count(t))", "n:0"},
		{"local t = weak('v') local co = coroutine.wrap(function() local x = {} t[1] = x coroutine.yield() end) co() return (count(t))", "n:1"},
		{"local t = weak('v') t[1] = ('a b'):gmatch('%a') return (count(t))", "n:0"},
		{`local t, kept, n = weak('k'), {}, 0
			for i = 1, 200 do local k = {} t[k] = i if i % 2 == 0 then kept[i] = k end end
			for k, i in pairs(t) do if i % 2 == 0 then n = n + 1 end collectgarbage() end
			for i = 1, 200 do t['s' .. i] = i end
			for i, k in pairs(kept) do assert(t[k] == i) end
			return n + count(t)`, "n:400"},
	} {
		if got := answer(New(), count+c[0]); got != c[1] {
			t.Errorf("%s\n= %s, want %s", c[0], got, c[1])
		}
	}
}

func TestWeakEntriesDoNotCountForTheLimit(t *testing.T) {
	s := New()
	s.SetBudget(Budget{Memory: 8 << 20})
	const fill = "local t = setmetatable({}, {__mode = mode}) for i = 1, 500 do t[i] = {('x'):rep(1e5)} end return #t[500][1]"
	if got := answer(s, "local mode = 'v' "+fill); got != "n:100000" {
		t.Errorf("50 MB in a weak table = %s, want no error", got)
	}
	if got := answer(s, "local mode = 'k' "+fill); got != "RE nil" {
		t.Errorf("50 MB in the values of weak keys = %s, want the memory limit", got)
	}
}
