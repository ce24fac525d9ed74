package scripting

// Tests of redis.date, redis.crypto, redis.base64 and redis.lua.

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestExtras(t *testing.T) {
	w := newWorld(t) // at 2023-11-14 22:13:20 UTC
	for script, want := range map[string]string{
		"return D.now()":                                                           ":1700000000000\r",
		"return D.format(D.now())":                                                 "2023-11-14T22:13:20.000Z",
		"return D.format(D.now(), nil, 'Asia/Tokyo')":                              "2023-11-15T07:13:20.000+09:00",
		"return D.format(-0.5, '%F %T.%L')":                                        "1969-12-31 23:59:59.999",
		"return D.format(D.start_of(D.now(), 'quarter', 'Europe/Berlin', 1))":      "2023-12-31T23:00:00.000Z",
		"return D.format(D.start_of(D.now(), 'year', nil, -1))":                    "2022-01-01T00:00:00.000Z",
		"return D.parse('14.11.2023', '%d.%m.%Y', 'America/New_York') - 1699938e6": ":0\r",
		"return tostring(D.parse('yesterday'))":                                    "nil",
		"return D.format(0, '%Q')":                                                 "unsupported directive",
		"return D.format(0, ('%%'):rep(200))":                                      "longer than 256",
		"return D.format(0/0)":                                                     "not a time",
		"return D.format(0, nil, 'Local')":                                         "unknown time zone",
		"return D.start_of(0, 'hour')":                                             "expected one of day",
		"return D.start_of(0, 'year', nil, 1/0)":                                   "outside the years",
		"return D.start_of(0, 'day', nil, 0.5)":                                    "not an integer",

		// FIPS 180-4, RFC 4231 and RFC 2202.
		"return C.sha256('abc')":                                          "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
		"return C.sha256('', 'base64')":                                   "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
		"return C.sha256('', 'base64url')":                                "47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU\r",
		"return C.hmac('sha256', 'Jefe', 'what do ya want for nothing?')": "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
		"return C.hmac('sha512', 'Jefe', 'what do ya want for nothing?')": "164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea250554",
		"return C.hmac('sha1', 'Jefe', 'what do ya want for nothing?')":   "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79",
		"return C.hmac('md5', 'k', 'v')":                                  "expected 'sha1'",
		"return C.sha256(nil)":                                            "string expected",
		"local s = ('x'):rep(99999) return C.equal(s, s) and not (C.equal('a' .. s, 'b' .. s) or C.equal(s .. 'a', s .. 'b'))": ":1\r",
		"return C.equal('', '') and not C.equal('a', 'ab')":                                                                    ":1\r",
		"return C.equal(false, '')": "string expected",
		"math.randomseed(1) local a = C.random_bytes(16) math.randomseed(1) return a ~= C.random_bytes(16)": ":1\r",
		"return #C.random_bytes(5) .. #C.random_bytes(5, 'hex')":                                            "510",
		"return C.random_bytes(0)": "from 1 to 65536",
		"return B.decode('YQ==') .. B.decode('YQ') .. B.decode('') .. #B.decode('-_8=', 'url')":                                   "aa2",
		"for _, s in ipairs{'YQ=', 'Y', 'YR==', 'YWJj\\n', '====', '-_8', 'YQ==YQ=='} do assert(not B.decode(s), s) end return 1": ":1\r",
		"redis.lua.math.floor = nil": "readonly table",
		"return date":                "nonexistent global",
	} {
		if got := w.do("EVAL", "local D, C, B = redis.date, redis.crypto, redis.base64 "+script, "0"); !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", script, got, want)
		}
	}
}

func TestCryptoInPieces(t *testing.T) {
	w, random := newWorld(t), rand.NewChaCha8([32]byte{})
	for _, n := range []int{0, 1, 2, 3, 36<<10 - 1, 36 << 10, 48<<10 + 1, 64 << 10, 3*64<<10 + 2} {
		data := make([]byte, n)
		random.Read(data)
		mac := hmac.New(sha256.New, data)
		mac.Write(data)
		want := fmt.Sprintf("%x %x %s %s", sha256.Sum256(data), mac.Sum(nil), base64.StdEncoding.EncodeToString(data),
			base64.RawURLEncoding.EncodeToString(data))
		got := w.do("EVAL", `local C, B, s = redis.crypto, redis.base64, ARGV[1]
			assert(B.decode(B.encode(s)) == s and B.decode(B.encode(s, 'url'), 'url') == s)
			return table.concat({C.sha256(s), C.hmac('sha256', s, s), B.encode(s), B.encode(s, 'url')}, ' ')`, "0", string(data))
		if !strings.HasSuffix(got, "\n"+want+"\r\n") {
			t.Errorf("%d bytes: %.200q", n, got)
		}
	}
}

func TestExtrasAreCharged(t *testing.T) {
	w := newWorld(t)
	for _, call := range []string{"crypto.sha256(s)", "crypto.hmac('sha1', s, '')", "crypto.hmac('sha1', '', s)", "crypto.equal(s, s)",
		"base64.encode(s)", "base64.decode(s)"} {
		w.do("EVAL", "local s = ARGV[1] redis."+call, "0", strings.Repeat("A", 1<<20))
		if steps := w.r.state.Steps(); steps < 1<<20/8 {
			t.Errorf("%s took %d steps", call, steps)
		}
	}
	got := w.do("EVAL", "#!lua max-memory=3000000\nlocal s = 'x' for i = 1, 60 do s = redis.base64.encode(s) end", "0")
	if !strings.Contains(got, "script-max-memory") {
		t.Errorf("%.100s", got)
	}
}

func TestStandardLibraryAtTopLevel(t *testing.T) {
	w := newWorld(t)
	const register = " redis.register_function('f', function() return x end)"
	for code, want := range map[string]string{
		"local x = redis.lua.math.floor(2.5)":                                                                ":2\r",
		"local L, x = redis.lua, 0 for _, n in L.ipairs{1, 2} do x = x + n end":                              ":3\r",
		"local x = redis.lua.table.concat({redis.lua.string.format('%02d', 1), redis.lua.type(1)})":          "01number",
		"local x = redis.date.parse('1970-01-02') .. redis.base64.encode(redis.crypto.sha256(''):sub(1, 1))": "86400000ZQ==",
		"local x = math.floor(2.5)":               "nonexistent global variable 'math'",
		"local x = redis.nothing":                 "nonexistent global variable 'nothing'",
		"local x = redis.lua.math.random()":       "while a library is loading",
		"local x = redis.date.now()":              "inside a script invocation",
		"local x = redis.crypto.random_bytes(1)":  "inside a script invocation",
		"local x = redis.lua.rawset(redis, 1, 1)": "readonly table",
	} {
		got := w.do("FUNCTION", "LOAD", "REPLACE", "#!lua name=a\n"+code+register)
		if got[0] != '-' {
			got = w.do("FCALL", "f", "0")
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", code, got, want)
		}
	}

	// What a library keeps of these tables is no state, and methods behind a metatable see the globals.
	got := w.do("FUNCTION", "LOAD", "REPLACE", `#!lua name=a
		local L, date, crypto, base64 = redis.lua, redis.date, redis.crypto, redis.base64
		local object = L.setmetatable({}, {__index = {get = function() return redis.call('STRLEN', 'k') end}})
		redis.register_timer{name = 't', callback = function() return L, date, crypto, base64 end}
		redis.register_function('f', function() return object.get() + L.math.random(7, 7) end)`)
	if reply := w.do("FCALL", "f", "0"); reply != ":7\r\n" {
		t.Errorf("%q, %q", got, reply)
	}
}
