package modules

import (
	"strconv"
	"strings"
	"testing"
)

// TestCuckooShrinksInSteps: no CF.DEL compacts a whole large layer, together they do, and no item is lost on the way.
func TestCuckooShrinksInSteps(t *testing.T) {
	const n, kept = 24_000, 2000
	c := serve(t)
	c.Want("OK", "CF.RESERVE cf 16384 EXPANSION 16")
	c.Try("CF.INSERT cf ITEMS", items(0, n)...)
	c.Want("...filters:2...", "CF.DEBUG cf")
	large, most := number(t, c.Try("MEMORY USAGE cf")), 0.0
	for i := kept; i < n; i += 500 {
		steps := c.Try("EVAL", `local most = 0
			for i = ARGV[1], ARGV[1] + 499 do
				local before = redis.call('MEMORY', 'USAGE', KEYS[1])
				redis.call('CF.DEL', KEYS[1], i)
				most = math.max(most, before - redis.call('MEMORY', 'USAGE', KEYS[1]))
			end
			return most`, "1", "cf", strconv.Itoa(i))
		most = max(most, number(t, steps))
	}
	c.Want("...filters:1...", "CF.DEBUG cf")
	if small := number(t, c.Try("MEMORY USAGE cf")); small > large/10 || most > large*0.6 {
		t.Errorf("from %v to %v bytes, at most %v in one call", large, small, most)
	}
	if strings.Contains(c.Try("CF.MEXISTS cf", items(0, kept)...), "0") {
		t.Error("an item is lost")
	}
}

func TestMemo(t *testing.T) {
	c := serve(t)
	c.Want("memo", "FUNCTION LOAD", `#!lua name=memo
		local module = redis.register_module{}
		local T = module.type{name = 'memo', fields = {'n'}}
		local function describe(v)
			redis.call('INCR', 'calls')
			return v.n .. v:buffer(1):read() .. (v:map(1):get('k') or '')
		end
		local function other() return 'other' end
		module.command{syntax = 'PUT key n:number buffer entry', callback = function(key, n, buffer, entry)
			local v = T.create(key)
			v.n = n
			v:buffer(1):set(buffer)
			v:map(1):set('k', entry)
		end}
		module.command{syntax = 'ASK key', callback = function(key) return T.open(key):memo(describe) end}
		module.command{syntax = 'OTHER key', callback = function(key) return T.open(key):memo(other) end}
		module.command{syntax = 'BAD key', callback = function(key) return T.open(key):memo(function() end) end}`)
	c.play(`PUT a 1 x y => nil
		ASK a => 1xy
		ASK a => 1xy
		GET calls => 1
		OTHER a => other
		PUT a 2 x y => nil
		ASK a => 2xy
		PUT a 2 z y => nil
		ASK a => 2zy
		PUT a 2 z w => nil
		ASK a => 2zw
		BAD a => ERR ...must return a string...`)

	// A key that changes replaces its own result, and leaves room for those of others.
	const changes = 60
	large := strings.Repeat("x", 1<<20)
	for i := range changes {
		c.Do("PUT b", strconv.Itoa(i), large, "")
		c.Do("ASK b")
	}
	c.play(`DEL calls => 1
		ASK a => 2zw
		GET calls => nil
		PUT c 3 x y => nil
		RENAME c a => OK
		ASK a => 3xy`)
}
