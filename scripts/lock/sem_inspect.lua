#!lua flags=no-writes
-- @name sem_inspect
-- @purpose Count the permits in use and the holders of a semaphore.
-- @key holders (zset) holder to deadline
-- @key [weights] (hash) required if it was passed to sem_acquire
-- @reply in_use (count) permits
-- @reply holders (count) how many hold them
-- @reply next (ms) until the next permit expires, -1 = none is held
-- @complexity O(log N) with N holders
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO sem_inspect 2 sem:{db} sem:{db}:weights
-- include: shared/args.lua shared/clock.lua lock/shared/holders.lua

local holders, weights = KEYS[1], KEYS[2]

local now = now_ms()
local used = count_permits(holders, weights, now)
local first = redis.call('ZRANGEBYSCORE', holders, '(' .. int(now), '+inf', 'WITHSCORES', 'LIMIT', 0, 1)
return {used, redis.call('ZCOUNT', holders, '(' .. int(now), '+inf'), first[2] and first[2] - now or -1}
