package scripting

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// bulkWorld has the commands B.RUN key [n], whose callback is body, and B.READ, the same without writes. v is the value.
func bulkWorld(t testing.TB, body string) *world {
	w := newWorld(t)
	got := w.do("FUNCTION", "LOAD", `#!lua name=b
		local module = redis.register_module{}
		local T = module.type{name = 'bulk', fields = {'x', 'y'}}
		local function run(key, n) local v = T.open(key) or T.create(key) local b = v:buffer(1) `+body+`
		end
		module.command{syntax = 'B.RUN key [n:integer]', callback = run}
		module.command{syntax = 'B.READ key [n:integer]', flags = {'no-writes'}, callback = run}`)
	if got != "$1\r\nb\r\n" {
		t.Fatal(got)
	}
	return w
}

// TestBulkAgainstLoops runs random operations, of which some are rolled back. While they run, the value is moved and the workspace
// overwritten, as other clients may do during a preemption.
func TestBulkAgainstLoops(t *testing.T) {
	testtier.Slow(t)
	model, err := os.ReadFile("testdata/bulk_model.lua")
	if err != nil {
		t.Fatal(err)
	}
	w := bulkWorld(t, string(model))
	random := rand.New(rand.NewPCG(1, 2))
	w.r.Limits.AsideAfter = 0        // short slices
	w.r.budget.terms = budgetTerms{} // the next run prepares it again
	w.r.budget.hooks.OnSlice = func() error {
		w.r.resumptions++
		if m := w.r.modules.api.Disturb(); m != nil && random.IntN(10) == 0 {
			id := 1 + random.Uint32N(2)
			if old := m.Buffer(id); len(old) > 1024 { // not inline
				kept := bytes.Clone(old)
				m.Resize(id, 0)
				clear(old)
				m.Set(id, kept)
			}
		}
		return nil
	}
	for seed := range testseed.RangeFrom(1, 900) {
		before := w.ks.Digest()
		got := w.do("B.RUN", "k", fmt.Sprint(seed))
		if seed%4 == 0 && strings.HasPrefix(got, "-UNDO") && w.ks.Digest() == before {
			continue
		}
		if got != ":1\r\n" {
			t.Fatalf("seed %d: %s", seed, got)
		}
	}
}

func TestMergeOfStringsIsThatOfArrays(t *testing.T) {
	w := bulkWorld(t, `local function set(kind, size)
			local list = {}
			for x = 0, size do list[#list + 1] = math.random(3) == 1 and x or nil end
			return module.array(kind, list)
		end
		for kind, most in pairs{u8 = 255, u16 = 65535, i64 = 3000} do
			for _, operation in ipairs{'band', 'bor', 'bxor', 'bandnot'} do
				for _, size in ipairs{-1, 9, 200, most} do
					local x, y = set(kind, size), set(kind, size == 200 and math.min(most, 5000) or most)
					assert(module.merge(kind, x:bytes(), y:bytes(), operation) == x:merge(y, operation):bytes(), kind .. operation .. size)
					assert(module.merge(kind, y:bytes(), x:bytes(), operation) == y:merge(x, operation):bytes(), kind .. operation .. size)
				end
			end
		end
		return 1`)
	w.expectReplies("B.RUN k", ":1 ")
}

func TestRows(t *testing.T) {
	for code, want := range map[string]string{
		"return module.rows(module.array('i32', {-1, 2}))":                                             "*2 :-1 :2 ",
		"return {module.rows(module.array('u8', 0), module.array('f64', 0)), 5}":                       "*2 *0 :5 ",
		"return module.rows(module.array('i64', {2^40, 0}), module.array('f32', {0.5, 2}))":            "*2 *2 :1099511627776 $3 0.5 *2 :0 $1 2 ",
		"b:resize(8) local rows = module.rows(b:array('u16', 0, 2, 4):fill(7)) v:delete() return rows": "*2 :7 :7 ",
		"local a = module.array('u32', 3000):fill(1):accumulate() return module.rows(a, a)":            "*2 :2999 :2999 *2 :3000 :3000 ",
		"return module.rows(module.array('u8', 1), module.array('u8', 2))":                             "the same length",
		"return module.rows({1})": "array expected",
	} {
		bulkWorld(t, code).expectReplies("B.RUN k", want, "EVAL return(redis.call('B.RUN','k')) 0", want)
	}
}

func TestBulkBadInput(t *testing.T) {
	for code, want := range map[string]string{
		"b:array('u24')":                  "the type must be",
		"b:array('u32', 4, 5000)":         "20000 bytes at offset 4 are out of range: buffer 1 has 20000",
		"b:array('u32', 30000)":           "out of range",
		"b:array('u32', 0, 2, 3)":         "3 is not an integer from 4",
		"return a[0]":                     "index 0 is out of range: the array has 5000 elements",
		"local i = 5001 a[i] = 1":         "index 5001 is out of range",
		"local i = 1 a[i] = -1":           "cannot hold the number -1",
		"b:set_u8(0, 256)":                "256 is not an integer from 0 to 255",
		"b:set_i32(0, 2^31)":              "is not an integer from",
		"b:set_u16(0, 0.5)":               "is not an integer from",
		"b:set_f64(19993, 1)":             "out of range",
		"b:f64(19993)":                    "out of range",
		"v:buffer(1.5)":                   "1.5 is not an integer",
		"module.murmur2('a', 2^32)":       "is not an integer",
		"module.check(false, 'MY error')": "MY error",
		"b:u8(-1)":                        "is not an integer from",
		"return a.summ":                   "an array has no 'summ'",
		"a:sum(3, 1)":                     "1 is not an integer from 2 to 5000",
		"a:fill(0.5)":                     "0.5 does not fit the type u32",
		"a:add(1)":                        "overflow: element 5000 does not fit the type u32",
		"a:add(2^40, 2^24)":               "overflow: element 1 ",
		"module.array('i64', {-1}):add(redis.int64.min)":              "overflow: element 1 ",
		"a:add(a, 1, 'wrap')":                                         "overflow must be",
		"a:accumulate()":                                              "overflow: element 5000",
		"a:slice(2):add(a:slice(1, 4999))":                            "the arrays overlap",
		"a:sort(a)":                                                   "the arrays overlap",
		"a:sort(module.array('u8', ('x'):rep(5000)))":                 "read-only",
		"a:copy(module.array('u32', 1))":                              "it has 1 elements instead of 5000",
		"a:bor(module.array('i32', 5000))":                            "the same integer type",
		"module.merge('u16', 'ab', 'abc', 'bor')":                     "3 bytes are not a whole number of u16",
		"module.merge('f32', '', '', 'bor')":                          "an integer type",
		"module.merge('u8', '', '', 'or')":                            "the operation must be",
		"a:search(0/0)":                                               "NaN",
		"a:pack('zip')":                                               "the codec must be",
		"b:move(1, 0, 20000)":                                         "out of range",
		"b:set_bits(0, 3, 8)":                                         "8 does not fit 3 unsigned bits",
		"b:bits(159999, 2)":                                           "out of range",
		"b:count_bits(1, 160000)":                                     "is not an integer from 0 to 159999",
		"module.buffer('abc'):set_u8(0, 1)":                           "read-only",
		"module.array('u16', 'abc')":                                  "3 bytes are not a whole number of u16",
		"module.array('u8', {1, 'x'})":                                "element 2 does not fit",
		"module.array('f64', {0.5}):pack('delta')":                    "element 1 does not fit the type i64",
		"module.unpack('u8', a:pack('delta'))":                        "element 5000 does not fit the type u8",
		"module.unpack('u32', a:pack('xor'):sub(1, -2))":              "corrupt",
		"local f = module.array('f64', 5000) f[5000] = 0.5 a:copy(f)": "element 5000 does not fit",
		"module.array('i64', {redis.int64.max, 1}):sum()":             "overflow",
		"local c = v:buffer(2) c:resize(8) local x, i = c:array('u8'), 1 c:resize(7) return x[i]": "out of range",
	} {
		w := bulkWorld(t, `b:resize(20000) local a = b:array('u32'):fill(7) a[5000] = 2^32 - 1 local before = b:read()
			local ok, err = pcall(function() `+code+` end)
			return b:read() == before and not ok and err`)
		if got := w.do("B.RUN", "k"); !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", code, got, want)
		}
	}
}

func TestArraysFollowTheirHandle(t *testing.T) {
	w := bulkWorld(t, `if not n then return b:resize(8) elseif n == 1 then return module.buffer(8):array('u8'):fill(2):sum() end
		local a = b:array('u8')
		if n == 2 then a:fill(1) elseif n == 3 then a[n] = 1 elseif n == 4 then b:set_u8(0, 1) end
		redis.call('DEL', key)
		if n == 5 then return a:sum() elseif n == 6 then return a[n] end
		return (b:u8(0))`)
	w.do("B.RUN", "k")
	for i, want := range []string{":16", "read-only", "read-only", "read-only", "was deleted", "was deleted", "was deleted"} {
		if got := w.do([]string{"B.READ", "B.RUN"}[i/4], "k", fmt.Sprint(i+1)); !strings.Contains(got, want) {
			t.Errorf("%d: got %q, want %q", i+1, got, want)
		}
	}
}

// Neighbouring writes share one undo record, which must not outlive a savepoint.
func TestSmallWritesAreUndone(t *testing.T) {
	w := bulkWorld(t, `if not n then b:resize(4096) v.x = 0 return end
		if n == 3 then return {v.x, b:u8(1), b:u8(63), b:u8(64), b:u8(200), v:buffer(2):u8(200)} end
		v:buffer(2):resize(256)
		v.x = n b:set_u8(1, n) b:set_u16(63, n * 257) b:set_u8(200, n) v:buffer(2):set_u8(200, n)
		module.check(n ~= 2, 'ERR undo')
		redis.pcall('B.RUN', key, 2)`)
	w.do("B.RUN", "k")
	w.do("B.RUN", "k", "1")
	w.do("B.RUN", "k", "2")
	if got := w.do("B.RUN", "k", "3"); got != "*6\r\n"+strings.Repeat(":1\r\n", 6) {
		t.Errorf("%q", got)
	}
}

func TestBulkLimits(t *testing.T) {
	for code, want := range map[string]string{
		"for i = 1, 100 do module.buffer(1e6) end return 1":                             ":1",
		"local t = {} for i = 1, 100 do t[i] = module.array('u8', 1e6):slice(1, 1) end": "script-max-memory",
		"local t = {} for i = 1, 100 do t[i] = module.buffer(('x'):rep(1e6)) end":       "script-max-memory",
		"local t, a = {}, module.array('u8', 1) for i = 1, 2e5 do t[i] = a:slice() end": "script-max-memory",
		"module.array('u8', 1e6):sort()":                                                "script-max-memory",
	} {
		w := bulkWorld(t, code)
		w.r.Limits.MaxMemory = 16 << 20
		if got := w.do("B.RUN", "k"); !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", code, got, want)
		}
	}
	for _, code := range strings.Fields(`a:fill(1) a:add(1) a:sort() a:sum() a:max() a:dot(a) a:bxor(a) a:accumulate() a:bytes()
		a:pack('xor') b:move(1,0,2e6) b:count_bits() b:next_bit(0)`) {
		w := bulkWorld(t, "b:resize(2^21) if not n then return end local a = b:array('u16') "+code)
		w.do("B.RUN", "k")
		before := w.ks.Digest()
		w.r.budget.hooks.OnSlice, w.r.budget.terms = func() error { return errKilled }, budgetTerms{}
		if got := w.do("B.RUN", "k", "1"); !strings.Contains(got, errKilled.Error()) || w.ks.Digest() != before {
			t.Errorf("%s was not stopped and undone: %q", code, got)
		}
	}
}

type rowCount int

func (n *rowCount) Set(_, _ []byte)         { *n++ }
func (n *rowCount) Delete([]byte)           { *n++ }
func (n *rowCount) DeleteRange(_, _ []byte) { *n++ }

func TestBulkLogsOnlyChanges(t *testing.T) {
	w := bulkWorld(t, "b:resize(2^16) local s = module.array('u32', 2^14) s[n], s[n + 999] = 1, 1 "+
		"if n == 7000 then b:set_u8(4 * n, 1) b:set_u8(0, 9) else b:array('u32'):add(s) end")
	var rows rowCount
	w.keep = &rows
	w.do("B.RUN", "k", "1")
	rows = 0
	w.do("B.RUN", "k", "7000")
	want := rows
	if got := w.do("B.RUN", "k", "5000"); rows != 2*want || want > 3 {
		t.Errorf("%d rows, and %d for two single writes: %s", rows-want, want, got)
	}
}

func TestBulkGuide(t *testing.T) {
	page, err := os.ReadFile("../docs/build/module-buffers.md")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", strings.TrimPrefix(strings.Split(string(page), "```")[1], "lua\n"))
	for i := range 10 {
		w.do("SAMPLES.ADD", "k", fmt.Sprint(10*i), fmt.Sprint(i))
	}
	if got := w.do("SAMPLES.AVG", "k", "15", "50"); got != "$3\r\n3.5\r\n" {
		t.Error(got)
	}
}

// BenchmarkModule measures whole calls. Those that begin with 1000 repeat an access that often.
func BenchmarkModule(b *testing.B) {
	const loop = "local s = 0 for i = 1, 1000 do %s end"
	for _, c := range []struct{ name, setUp, code string }{
		{"open", "", "return 1"},
		{"field write", "", "v.x = v.x + 1 v.y = n"},
		{"1000 turns", "", fmt.Sprintf(loop, "s = i")},
		{"1000 field reads", "", fmt.Sprintf(loop, "s = v.y")},
		{"1000 field writes", "", fmt.Sprintf(loop, "v.y = i")},
		{"1000 buffer reads", "", fmt.Sprintf(loop, "s = b:u32(i * 4)")},
		{"1000 buffer writes", "", fmt.Sprintf(loop, "b:set_u32(i * 4, i)")},
		{"1000 scratch reads and writes", "", "local a = module.array('f64', 1000) " + fmt.Sprintf(loop, "a[i] = a[i] + i")},
		{"average 10000 packed samples in 100 buckets", `local t, x = module.array('f64', 250), module.array('f64', 250)
			for i = 1, 250 do t[i], x[i] = 1.7e12 + i * 1000, math.random(9999) / 100 end b:set(t:pack('delta') .. x:pack('xor'))`,
			`local out = {} for chunk = 1, 40 do
				local s = b:read() local t, at = module.unpack('f64', s) local x, i = module.unpack('f64', s, at), 1
				while i <= 250 do local j = t:search(t[i] + 1e5, i) out[#out + 1], i = x:sum(i, j - 1) / (j - i), j end
			end`},
		{"add a million counters", "b:resize(4e6) v:buffer(2):resize(4e6) v:buffer(2):array('u32'):fill(1)",
			"b:array('u32'):add(v:buffer(2):array('u32'), 3)"},
		{"and and count a million bits", "b:resize(125000)",
			"local s, a = module.buffer(125000), b:array('u8') s:array('u8'):copy(a):band(a) return s:count_bits()"},
		{"sort 600", "b:resize(4800) for i = 0, 599 do b:set_f64(i * 8, math.random()) end",
			"module.array('f64', 600):copy(b:array('f64')):sort()"},
		{"scan 1000 vectors of 128", "b:resize(512000)", "local all, q = b:array('f32'), module.array('f32', 128) " +
			fmt.Sprintf(loop, "s = all:dot(q, i * 128 - 127, i * 128)")},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := bulkWorld(b, "if not n then b:resize(8192) v.x = 1 "+c.setUp+" return end "+c.code)
			if got := w.do("B.RUN", "k") + w.do("B.RUN", "k", "1"); strings.Contains(got, "ERR") {
				b.Fatal(got)
			}
			for args := [][]byte{[]byte("B.RUN"), []byte("k"), []byte("1")}; b.Loop(); {
				w.out.Buf = w.out.Buf[:0]
				w.run(args)
			}
		})
	}
}
