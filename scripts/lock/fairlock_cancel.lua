#!lua flags=allow-oom
-- @name fairlock_cancel
-- @purpose Leave the wait queue of a fair lock.
-- @key lock (string) fence and id of the holder
-- @key queue (zset) waiter to ticket
-- @key alive (zset) waiter to the end of its heartbeat
-- @arg id (string) names the waiter
-- @reply left (bool) false: was not in the queue
-- @complexity O(log N) with N waiters
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL fairlock_cancel 3 fair:{gpu} fair:{gpu}:queue fair:{gpu}:alive w1
-- include: shared/args.lua shared/clock.lua lock/shared/waiters.lua

local queue, alive, id = KEYS[2], KEYS[3], ARGV[1]
local bad = needs_text(id, 'id')
if bad then return bad end

local waiting = is_waiting(queue, alive, id, now_ms())
stop_waiting(queue, alive, id)
return waiting and 1 or 0
