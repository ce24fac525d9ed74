package scripting

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestInt64(t *testing.T) {
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", `#!lua name=m
		local big = redis.int64.new('9007199254740993')
		redis.register_module{}.command{syntax = 'M.BIG', callback = function() return {redis.call('STRLEN', 'no'), big} end}`)
	if w.r.libs.byName["m"].keeps {
		t.Error("a constant counts as state")
	}
	for script, want := range map[string]string{
		"return big": ":9007199254740993\r",
		"redis.call('SET', 'k', big) return I.call('INCRBY', 'k', I.new(2))":                    ":9007199254740995\r",
		"I.call('DEL', 'k') return type(redis.call('INCR', 'k')) .. type(I.pcall('INCR', 'k'))": "numberint64",
		"return I.call('M.BIG')[2]":                                                                             ":9007199254740993\r",
		"return I.pcall('NOPE').err":                                                                            "Unknown Redis command",
		"return 'a' .. big .. 1 .. big .. big":                                                                  "a9007199254740993190071992547409939007199254740993",
		"return string.format('%d %x %s', big, I.new(-1), big)":                                                 "9007199254740993 ffffffffffffffff 9007199254740993",
		"return cjson.encode{big} .. table.concat({big}) .. redis.json.encode(big)":                             "[9007199254740993]90071992547409939007199254740993",
		"return cmsgpack.pack(big)":                                                                             "\xcf\x00\x20\x00\x00\x00\x00\x00\x01",
		"return I.new('0xffffffffffffffff'):unsigned()":                                                         "18446744073709551615",
		"return I.from_halves(I.min:bor(5):halves()):arshift(62)":                                               ":-2\r",
		"return I.max:wrapping_add(1) == I.min and I.min:rshift(63) == 1 and I.ult(1, -1)":                      ":1\r",
		"return I.parse('1.5') == nil and I.parse(2^60) == nil and tonumber(big) == 2^53":                       ":1\r",
		"local n = 5 return I.new(5) == 5 and n == I.new(5) and I.new(5) ~= '5' and big ~= 2^53":                ":1\r",
		"local n = 0/0 return not (big < n or n < big or big <= n or n <= big or n == big)":                     ":1\r",
		"local t = {big, 3, I.new(-1)} table.sort(t) return table.concat(t, ' ')":                               "-1 3 9007199254740993",
		"local t = {} for i = 1, 99 do t[big + i], t[I.new(i)] = i, i end return #t + t[big + 7] + t[2^53 + 2]": ":107\r",
		"local t = {[2^60] = 1} t[I.lshift(1, 60)] = 2 return t[2^60] + (next(t, next(t)) and 9 or 0)":          ":2\r",
		"return big + 0.5":                    "the number 0.5 is not an exact integer",
		"return big + {}":                     "int64 expected, got table",
		"return -I.min":                       "int64 overflow",
		"return big .. {}":                    "attempt to concatenate a table value",
		"return big < '1'":                    "attempt to compare int64 with string",
		"return math.floor(big)":              "number expected, got int64",
		"return big:lshift(65)":               "not an integer from 0 to 64",
		"return I.new('9223372036854775808')": "the string is not a 64-bit integer",
		"I.new = nil":                         "readonly table",
	} {
		got := w.do("EVAL", "local I = redis.int64 local big = I.new('9007199254740993') "+script, "0")
		if !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", script, got, want)
		}
	}
}

func TestExactDecoders(t *testing.T) {
	w := newWorld(t)
	const list = "[7,1.5,1e+20,99999999999999,100000000000001,9007199254740993,-9223372036854775808,{\"id\":9223372036854775807}]"
	for _, c := range []struct{ script, arg, want string }{
		{"cjson.encode(I.decode_json(ARGV[1]))", list, list},
		{"cjson.encode(I.unpack_msgpack(cmsgpack.pack(I.decode_json(ARGV[1]))))", list, list},
		{"type(I.decode_json(ARGV[1]))", "99999999999999", "number"},
		{"I.decode_json(ARGV[1])", " 9007199254740993 ", ":9007199254740993\r"},
		{"cjson.decode(ARGV[1])", "9007199254740993", ":9007199254740992\r"},
		{"I.unpack_msgpack(cmsgpack.pack{[I.new(ARGV[1])] = 5})[I.new(ARGV[1])]", "9007199254740993", ":5\r"},
		{"I.decode_json(ARGV[1])", "[9223372036854775808]", "at character 2 does not fit an int64"},
		{"I.unpack_msgpack(ARGV[1])", "\xcf\xff\xff\xff\xff\xff\xff\xff\xff", "18446744073709551615 does not fit an int64"},
	} {
		if got := w.do("EVAL", "local I = redis.int64 return "+c.script, "0", c.arg); !strings.Contains(got, c.want) {
			t.Errorf("%s of %q = %q, want %q", c.script, c.arg, got, c.want)
		}
	}
}

func TestInt64AgainstBigIntegers(t *testing.T) {
	w, random := newWorld(t), rand.New(rand.NewPCG(5, 2))
	pick := func() *big.Int {
		edges := []int64{0, 1, 2, math.MinInt64, math.MaxInt64, 1 << 53, 1 << 32, 3037000500, 62, int64(random.Uint64()) >> random.IntN(64)}
		return big.NewInt((edges[min(random.IntN(14), 9)] + random.Int64N(3) - 1) * (1 - 2*random.Int64N(2)))
	}
	for range 20000 {
		x, y, op := pick(), pick(), string("+-*/%^<="[random.IntN(8)])
		n, want, script := new(big.Int), "", "return x "+op+" y"
		switch op {
		case "+":
			n.Add(x, y)
		case "-":
			n.Sub(x, y)
		case "*":
			n.Mul(x, y)
		case "^":
			n.Exp(x, y.SetInt64(random.Int64N(66)), nil)
		case "/", "%":
			if y.Sign() == 0 {
				want = "division by zero"
				break
			}
			exact := new(big.Rat).SetFrac(x, y)
			if n.Div(exact.Num(), exact.Denom()); op == "%" {
				n.Sub(x, n.Mul(n, y))
			}
		default: // against the nearest number
			script = "y = tonumber(y) return (x < y and y > x and x ~= y) and -1 or (x == y and y == x and x <= y and y <= x) and 0 or 1"
			n.SetInt64(int64(new(big.Float).SetInt(x).Cmp(big.NewFloat(float64(y.Int64())))))
		}
		if want == "" && n.IsInt64() {
			want = fmt.Sprint(":", n, "\r")
		} else if want == "" {
			want = "int64 overflow"
		}
		got := w.do("EVAL", "local x, y = redis.int64.new(ARGV[1]), redis.int64.new(ARGV[2]) "+script, "0", x.String(), y.String())
		if !strings.Contains(got, want) {
			t.Fatalf("%v %s %v: got %q, want %q", x, op, y, got, want)
		}
	}
}
