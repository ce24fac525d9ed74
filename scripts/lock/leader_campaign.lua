#!lua
-- @name leader_campaign
-- @purpose Acquire or renew leadership. Each new term has a higher epoch, which serves as a fencing token.
-- @key leader (hash) id, epoch and metadata of the leader
-- @key epoch (string) the latest epoch, no TTL: it must never decrease
-- @arg id (string) names the candidate; the leader's own id renews, never shortens
-- @arg ttl (ms) TTL of the leadership
-- @arg [meta] (string) metadata of the leader, such as its address
-- @reply leads (bool) true: the caller is the leader
-- @reply epoch (integer) of the current leader; a fencing token
-- @reply leader (string) its id
-- @reply ttl (ms) until its leadership ends
-- @reply meta (string) the leader's metadata
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(1)
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL leader_campaign 2 leader:{cron} leader:{cron}:epoch node-1 10000 10.0.0.1:80
-- include: shared/args.lua lock/shared/mutex.lua lock/shared/next_fence.lua

local leader, epoch, id, ttl, meta = KEYS[1], KEYS[2], ARGV[1], whole(ARGV[2], 1, MAX_MS), ARGV[3]
local bad = needs_text(id, 'id') or needs_ms(ttl, 'ttl')
if bad then return bad end

local state = redis.call('HMGET', leader, 'id', 'epoch', 'meta')
if state[1] and state[1] ~= id then
  return {0, tonumber(state[2]), state[1], redis.call('PTTL', leader), state[3]}
end
if state[1] then
  redis.call('HSET', leader, 'meta', meta or state[3])
  return {1, tonumber(state[2]), id, lengthen(leader, ttl), meta or state[3]}
end
local term = next_fence(epoch, now_us())
redis.call('HSET', leader, 'id', id, 'epoch', int(term), 'meta', meta or '')
redis.call('PEXPIRE', leader, int(ttl))
protect(leader)
return {1, term, id, ttl, meta or ''}
