#!lua flags=allow-oom
-- @name balance_reap
-- @purpose Release up to 500 expired holds of a prepaid balance, and remove as many old records. Other writes do so for 100.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @reply left (count) expired holds and old records that remain
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @since 0.8.0
-- @example FCALL balance_reap 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs
-- include: shared/clock.lua ratelimit/shared/balance.lua

local b = open_balance(KEYS, nil, now_ms(), 500)
if reapable(b) == 0 then
  return 0
end
sweep_holds(b)
store_balance(b)
return reapable(b)
