// A second generator. It compiles single operations for some operands, and then runs them on others at the edges of their guards.
package lua

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// operandPools has the values of each parameter that operations may use.
const operandPools = `local function nan(high) return (struct.unpack('<d', struct.pack('<I4I4', 5, high))) end
local function same() return true end
local function copy(s) return (s .. '.'):sub(1, -2) end
local function ones(x) for i = 0, 23 do x:set_u8(i, i % 8 == 0 and 253 or 255) end return x end
local function global(x) return math.floor(x) end
local function shadowed() return function(x) return math.floor(x) end end
local function wide(x) local MANY = x, x for i = 1, 2 do x = x + 1 end return x end
local long, edge = ('k'):rep(300), 2^52
local pools = {
  n = {0, odd[2], 1, -1, 3, -7, 0.5, 255, 256, 70000, 2^31, 2^32, edge - 1, -edge, edge / 2 + 3, 2^53 - 1, 2^62, 1 / 0,
    nan(0x7ff00001), nan(0xfff80000), nan(0x7ff80000), '3', true, int64.new(3)},
  i = {1, 1, 2, 3, 8, 9, 12, 13, 0, -1, 1.5, 17, 21, 23, 24, 51, 63, 64, 2^32 + 1, 2^48},
  k = {'x', 'z', 'a', 'bb', copy('bb'), copy('get'), 'bc', '', long, copy(long), S, 2, 100, 2^48},
  t = {T, U, H, O, P, M, class, {x = 5}, {1, nil, 3}, {z = 1, 1, 2}, math, setmetatable({1, 2, 3}, {}), setmetatable({}, {__eq = same}),
    setmetatable({}, {__eq = same}), setmetatable({}, {__index = O}), S, A},
  a = {A, B, F, array(0, 8), array(3, 12), array(5, 2), buf, T},
  b = {buf, ones(buffer(24)), buffer(8), A, newproxy(), S},
  f = {floor, math.abs, bit.bnot, math.sqrt, type, global, shadowed(), setfenv(shadowed(), {math = {floor = math.ceil}}), wide, tostring,
    function() end, function(...) return ... end, function(x) return x, 2 end},
  g = {ipairs(T), next, rawget, band},
}
pools.m, pools.l, pools.u, pools.h = pools.n, pools.k, pools.t, pools.f
local function try(operation, names, ...)
  local choices = {...}
  for round = 0, 11 do
    local args = {}
    for j, name in ipairs(names) do
      local pool = pools[name]
      args[j] = pool[choices[j * 3 - (round + floor(round / 3) * (j - 1)) % 3] % #pool + 1]
    end
    emit(coroutine.resume(coroutine.create(operation), unpack(args)))
  end
end
`

// operations have parameters before the colon, and assign r.
const operations = `n m: r = n + m + m + m - n|n m: r = n - m|n m: r = n * m|n m: r = n * m + 1 - m|n m: r = n / m
n m: r = n % m|n: r = n % 8
n: r = -n|n i: r = n * i|n m: r = n + m|i: r = 2^i|n: r = n^2|n m: r = n < m|n m: r = n <= m|n m: r = n == m|n: r = math.sqrt(n)
n: r = floor(n)|n: r = math.abs(n)|n m: r = min(n, m)|n m: r = math.max(n, m)|n m: r = bxor(n, m)|n i: r = bit.rol(n, i)
n m i: r = 0 local c = 0 for j = n, m, i do r, c = j, c + 1 if c > 3 then break end end|k l: r = k == l|t u: r = t == u|k: r = #k
k i: r = byte(k, i)|i: r = S:byte(i)|t: r = #t|t i: r = t[i]|i: r = H[i]|t k: r = t[k]|k: r = H[k]|k: r = H[copy(k)]|t: r = t.x|t: r = t.z
t: r = t:get(1)|t i n: t[i] = n r = U.last|t n: t[2] = n r = U.last|t k: t[k] = nil r = t.x|t n: t.pi = n|t: t.x = 3 r = rawget(t, 'x')
n: M[3] = nil M[3] = n r = U.last rawset(M, 3, 1)|i n: M[i] = n r = U.last|t: class.__index = nil r = O.z class.__index = t r = O.z
a: r = #a|a i: r = a[i]|a i n: a[i] = n r = a[1]|a n: a[2] = n r = a[2]|b i: r = b:u32(i)|b: r = b:f64(0)|b i: r = b:f32(i)
b i: b:set_u32(i, 7)|b n: b:set_u16(2, n) r = b:u16(2)|b: r = b:u8(1)|f n: r = f(n)|f h: r = f(-2.5) f, h = h, f|f: r = min(f(4))
g t i: local c = 0 for j, v in g, t, i do r, c = j, c + 1 if c > 3 then break end end|i: for j, v in ipairs(T), T, i do r = v end`

func randomOperations(r *rand.Rand) string {
	var b strings.Builder
	fmt.Fprintf(&b, loopPrelude, r.IntN(4), r.IntN(4), 4+r.IntN(2))
	b.WriteString(strings.Replace(operandPools, "MANY", strings.Repeat("_, ", 120)+"_", 1))
	list := strings.Split(strings.ReplaceAll(operations, "\n", "|"), "|")
	for range 12 {
		head, body, _ := strings.Cut(list[r.IntN(len(list))], ":")
		names := strings.Fields(head)
		fmt.Fprintf(&b, "try(function(%s) local r for _ = 1, 3 do %s end return r end, {'%s'}",
			strings.Join(names, ", "), body, strings.Join(names, "', '"))
		for range 3 * len(names) {
			fmt.Fprint(&b, ", ", r.IntN(10000))
		}
		b.WriteString(")\n")
	}
	return b.String()
}
