package crash

import "strconv"

// sketchScript adds the item ARGV[1] to a sketch of each type. They grow, and pass from inline values to pages.
const sketchScript = `local call, n = redis.call, ARGV[1]
if n == '1' then
  call('DEL', 'bf', 'cf', 'cms', 'topk', 'tdigest')
  call('BF.RESERVE', 'bf', 1e-30, 2, 'EXPANSION', 8)
  call('CF.RESERVE', 'cf', 8, 'EXPANSION', 16)
  call('CMS.INITBYDIM', 'cms', 2000, 4)
  call('TOPK.RESERVE', 'topk', 100, 2000, 4, 1)
  call('TDIGEST.CREATE', 'tdigest', 'COMPRESSION', 2)
end
call('BF.ADD', 'bf', n) call('CF.ADD', 'cf', n) call('CMS.INCRBY', 'cms', n, 1)
call('TOPK.ADD', 'topk', n) call('TDIGEST.ADD', 'tdigest', n)
return 1`

// countScript returns how many of the items from 1 on a sketch holds.
const countScript = `local key, n = KEYS[1], 0
if key == 'tdigest' then return redis.call('TDIGEST.RANK', key, 'inf')[1] end
local query = key .. ((key == 'bf' or key == 'cf') and '.MEXISTS' or '.QUERY')
local most = key == 'cf' and redis.call('CF.INFO', key)[8] or 100 -- its false positives are frequent
while n < most and redis.call(query, key, n + 1)[1] > 0 do n = n + 1 end
return n`

// sketches makes an op on all sketches. The model holds the number of items in each.
func (c *client) sketches() *op {
	n, _ := strconv.Atoi(c.model.strings["bf"])
	next := strconv.Itoa(n%50 + 1)
	return &op{[][]string{{"EVAL", sketchScript, "0", next}}, func(m *model) {
		for _, key := range []string{"bf", "cf", "cms", "topk", "tdigest"} {
			m.strings[key] = next
		}
	}}
}
