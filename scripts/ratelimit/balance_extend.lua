#!lua flags=allow-oom
-- @name balance_extend
-- @purpose Extend a hold on a prepaid balance, unless it has ended.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id
-- @arg hold (ms) time from now until it expires
-- @reply held (bool) false: it was settled or cancelled, or has expired
-- @change As in balance_reserve.
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @idempotent
-- @since 0.8.0
-- @example FCALL balance_extend 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-1 60000
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, hold = ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_hold_id(id) or needs_ms(hold, 'hold')
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
if b.state ~= 'held' then
  return 0
end
hold_balance(b, b.amount, hold)
return 1
