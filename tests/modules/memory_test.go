package modules

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

const hog = `#!lua name=hog
local module = redis.register_module{}
local function spread(value, buffers, size) for i = 1, buffers do value:buffer(i):resize(size) end end
local T = module.type{name = 'hog-value', rdb = {
  save = function(v, write) write('ii', 30000, v:buffer(1):size()) end,
  load = function(v, read) spread(v, read('ii')) error('the limit must have stopped this') end,
}}
module.command{syntax = 'HOG key buffers:integer size:integer', callback = function(key, ...) spread(T.create(key), ...) end}
module.command{syntax = 'HOG.EACH n:integer', callback = function(n) for i = 1, n do redis.call('HOG', i, 1, 8000) end end}`

func TestSumOfAllocationsFitsMaxMemory(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	cuckoo := func(layers string) string { // of 8,000 bytes each
		return c.Try(`EVAL "return struct.pack('<I8I8I8I8HHH', 1, 32, 0, ARGV[1] + 0, 250, 20, 1)" 0`, layers)
	}
	c.Want("hog", "FUNCTION LOAD", hog)
	c.play("HOG declared 1 8000 => nil\nBF.ADD bloom a => 1\nSETRANGE string 20000000 x => 20000001")
	c.Want("OK", "CF.LOADCHUNK layers 1", cuckoo("2500"))
	c.Send("BF.SCANDUMP bloom 0")
	bloom := c.Receive().Elems[1].Text // 20 bytes, then a layer that begins with its size
	bloom = bloom[:8] + "\x30\x75\x00\x00" + bloom[12:20] + strings.Repeat("\x40\x1f"+bloom[22:], 30000)
	payloads := []string{c.Try("DUMP declared"), c.Try("DUMP layers"), c.Try("DUMP string")}
	c.Try("FLUSHALL")
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		c.Want("OK", "CONFIG SET maxmemory 15mb maxmemory-policy", policy)
		c.Want("OOM...", "CF.LOADCHUNK k 1", cuckoo("30000"))
		c.Want("OOM...", "BF.LOADCHUNK k 1", bloom)
		for _, payload := range payloads {
			c.Want("OOM...", "RESTORE k 0", payload, "NOATTRIBUTES")
		}
		c.play(`HOG k 400000 1 => OOM...
			HOG.EACH 3000 => OOM...
			DBSIZE => 0`)
		c.Want("OK", "CF.LOADCHUNK k 1", cuckoo("300"))
		check(t, c.copyOf("k"))
		c.Try("FLUSHALL")
	}
}
