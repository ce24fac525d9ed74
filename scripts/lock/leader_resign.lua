#!lua flags=allow-oom
-- @name leader_resign
-- @purpose Give up leadership if the caller is the leader.
-- @key leader (hash) id, epoch and metadata of the leader
-- @key epoch (string) the latest epoch
-- @arg id (string) names the leader
-- @reply outcome (1=resigned|0=taken|-1=absent) taken: another candidate is the leader; absent: there is no leader
-- @complexity O(1)
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL leader_resign 2 leader:{cron} leader:{cron}:epoch node-1
-- include: shared/args.lua

local leader, id = KEYS[1], ARGV[1]
local bad = needs_text(id, 'id')
if bad then return bad end

local current = redis.call('HGET', leader, 'id')
if current ~= id then
  return current and 0 or -1
end
redis.call('DEL', leader)
return 1
