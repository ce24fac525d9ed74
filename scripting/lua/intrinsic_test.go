package lua

import "testing"

// TestIntrinsicsAgree compares direct calls with calls through pcall, which take the ordinary path.
func TestIntrinsicsAgree(t *testing.T) {
	const source = `
local zero = 0
local values = {0, -zero, 1, 1.5, 2, 3, 3.5, -1, -2.5, 31, 33, 2^31, 2^32 - 1, 2^32 + 1, 2^53, 1/0, -1/0, 0/0, '', 'abc', '2', true, {}, type}
local function same(what, f, g, ...)
  local ok, want = pcall(f, ...)
  local also, got = pcall(g, ...)
  if ok ~= also or ok and tostring(want) ~= tostring(got) then error(what .. ': ' .. tostring(got) .. ', want ' .. tostring(want)) end
end
for _, a in pairs(values) do for _, b in pairs(values) do
  local args = ' of ' .. tostring(a) .. ', ' .. tostring(b)
  for i, f in pairs{bit.band, bit.bor, bit.bxor, bit.lshift, bit.rshift, bit.tobit, math.min, math.max, math.floor, math.ceil,
      math.abs, string.byte, tonumber, type} do
    local function direct(...) return (f(...)) end
    same(i .. args, f, direct, a)
    same(i .. args, f, direct, a, b)
  end
  if a == a and b == b then same('%' .. args, function() return a - math.floor(a / b) * b end, function() return a % b end) end
  local step, list = ipairs{10, 20, nil, 40}
  same('ipairs' .. args, function() return select(2, step(list, a)) end, function() for _, v in step, list, a do return v end end)
end end
return 'agree'`
	if got, want := evalText(New(), source), evalText(New(), "return 'agree'"); got != want {
		t.Error(got)
	}
}

func TestIntrinsicsOverflowTheStackToo(t *testing.T) {
	const recursion = "\nlocal function r() local k = f(1)\nreturn 1 + r() end return select(2, pcall(r))"
	if got, want := evalText(New(), "local f = type"+recursion), evalText(New(), "local f = assert"+recursion); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
