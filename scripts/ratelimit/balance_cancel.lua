#!lua flags=allow-oom
-- @name balance_cancel
-- @purpose Cancel a hold on a prepaid balance, and charge nothing.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id, which may then be reserved again
-- @arg [token] (string) cancels only for this attempt: the hold stays while others share it
-- @reply cancelled (bool) false: it was already settled, cancelled or expired, or stays for other attempts
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @auxiliary
-- @since 0.8.0
-- @example FCALL balance_cancel 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-1
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, token = ARGV[1], ARGV[2]
local bad = needs_hold_id(id) or needs_token(token)
if bad then return bad end

local freed = cancel_balance(open_balance(KEYS, id, now_ms(), SWEEP), token)
return (freed or 0) > 0 and 1 or 0
