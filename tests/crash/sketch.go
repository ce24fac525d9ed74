package crash

import (
	"strconv"
	"strings"
)

// sketchScript adds the item ARGV[1] to a sketch of each type. They grow, and pass from inline values to pages.
// It also changes a value with maps, terms, vectors and a deadline, and a hash that is stored in chunks.
const sketchScript = `local call, n = redis.call, ARGV[1]
if n == '1' then
  call('DEL', 'bf', 'cf', 'cms', 'topk', 'tdigest', 'shelf', 'chunked')
  for i = 1, 150 do call('HSET', 'chunked', i, ('c'):rep(70)) end
  call('BF.RESERVE', 'bf', 1e-30, 2, 'EXPANSION', 8)
  call('CF.RESERVE', 'cf', 8, 'EXPANSION', 16)
  call('CMS.INITBYDIM', 'cms', 2000, 4)
  call('TOPK.RESERVE', 'topk', 100, 2000, 4, 1)
  call('TDIGEST.CREATE', 'tdigest', 'COMPRESSION', 2)
end
call('BF.ADD', 'bf', n) call('CF.ADD', 'cf', n) call('CMS.INCRBY', 'cms', n, 1)
call('TOPK.ADD', 'topk', n) call('TDIGEST.ADD', 'tdigest', n) call('SHELF.ADD', 'shelf')
call('HDEL', 'chunked', n) call('HSET', 'chunked', 50 + n, n)
return 1`

// countScript returns how many of the items from 1 on a sketch holds.
const countScript = `local key, n = KEYS[1], 0
if key == 'tdigest' then return redis.call('TDIGEST.RANK', key, 'inf')[1] end
if key == 'shelf' then return redis.call('SHELF.COUNT', key) end
local query = key .. ((key == 'bf' or key == 'cf') and '.MEXISTS' or '.QUERY')
local most = key == 'cf' and redis.call('CF.INFO', key)[8] or 100 -- its false positives are frequent
while n < most and redis.call(query, key, n + 1)[1] > 0 do n = n + 1 end
return n`

// sketches makes an op on all sketches. The model holds the number of items in each.
func (c *client) sketches() *op {
	n, _ := strconv.Atoi(c.model.strings["bf"])
	next := strconv.Itoa(n%50 + 1)
	return &op{[][]string{{"EVAL", sketchScript, "0", next}}, func(m *model) {
		for _, key := range []string{"bf", "cf", "cms", "topk", "tdigest", "shelf"} {
			m.strings[key] = next
		}
		for i := 1; next == "1" && i <= 150; i++ {
			m.hset("chunked", strconv.Itoa(i), strings.Repeat("c", 70))
		}
		delete(m.hashes["chunked"], next)
		m.hset("chunked", strconv.Itoa(51+n%50), next)
	}}
}
