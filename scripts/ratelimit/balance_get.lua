#!lua flags=no-writes
-- @name balance_get
-- @purpose Read a prepaid balance.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @reply balance (integer) top-ups minus charges; negative: a debt
-- @reply held (count) the sum of its holds
-- @reply available (integer) balance minus held
-- @reply backlog (count) expired holds that still count as held. If it is not 0, balance_reap makes more available
-- @complexity O(log N) with N holds and records
-- @flags no-writes
-- @since 0.8.0
-- @example FCALL_RO balance_get 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs
-- include: shared/clock.lua ratelimit/shared/balance.lua

local b = open_balance(KEYS, nil, now_ms(), SWEEP)
return {b.balance, b.held, b.balance - b.held, balance_backlog(b)}
