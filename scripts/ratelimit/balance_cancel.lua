#!lua flags=allow-oom
-- @name balance_cancel
-- @purpose Cancel a hold on a prepaid balance, and charge nothing.
-- @key account (hash) the balance, the amount on hold and the top-ups; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id, which may then be reserved again
-- @reply cancelled (bool) false: it was already settled, cancelled or expired
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @since 0.8.0
-- @example FCALL balance_cancel 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-1
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id = ARGV[1]
local bad = needs_hold_id(id)
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
if b.state == 'held' or b.state == 'expired' then
  sweep_holds(b)
  b.held = b.held - end_hold(b)
  store_balance(b)
end
return b.state == 'held' and 1 or 0
