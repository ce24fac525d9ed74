#!lua
-- @name lb_rollover
-- @purpose End a season: move a leaderboard's members to an archive, and leave it empty with the same options.
-- @key boards... (any) the live board's keys, as in lb_submit, then as many for the archive, no TTL unless expire says so
-- @arg expire (ms) TTL of the archive; 0 = none
-- @arg [top=0] (count) rows the archive keeps, up to 1000; 0 = all
-- @reply archived (bool) false: the live board is empty
-- @reply members (count) of the archive
-- @error NOBOARD the board was not made by lb_create
-- @error EXISTS there are both a live board and an archive of that name
-- @change The archive gets the options that the board has at this call.
-- @complexity O(1), with top O(top log top)
-- @flags none
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info
-- @example FCALL lb_rollover 4 lb:{chess}:all lb:{chess}:all:info lb:{chess}:2026 lb:{chess}:2026:info 86400000
-- include: shared/clock.lua lock/shared/mutex.lua leaderboard/shared/write.lua

local expire, top = whole(ARGV[1], 0, MAX_MS), whole(ARGV[2] or 0, 0, MAX_BATCH)
local bad = needs(expire, 'expire must be a whole number of milliseconds from 0 to 315360000000')
  or needs(top, 'top must be a whole number from 0 to 1000') or needs(distinct(KEYS), 'a key is named twice')
if bad then return bad end
local live, size = open_board(KEYS, 1, true)
if not live then return size end
bad = needs(#KEYS == 2 * size, 'keys: those of the live board, and as many for the archive')
if bad then return bad end

local archive = {z = KEYS[size + 1], info = KEYS[size + 2], scores = live.scores and KEYS[6], high = live.high, first = live.first}
if live.parts then attach_parts(archive, live.parts) end
local total, archived = board_total(live), board_total(archive)
redis.call('HLEN', archive.info)
if total == 0 then
  return {0, archived}
end
if archived > 0 then
  return redis.error_reply('EXISTS the archive is there already')
end
local o = get_options(live)
if top > 0 and top < total then
  local rows = range(live, 0, top - 1)
  local meta = live.meta and metadata(live, rows)
  on_keys(archive, 'DEL')
  for i = 1, #rows, 2 do -- best first, so that ties keep their order
    local member, text = member_of(live, rows[i]), meta and meta[(i + 1) / 2]
    put(archive, member, score_of_text(rows[i + 1]))
    if text then put_meta(archive, member, text) end
  end
  on_keys(live, 'UNLINK')
  total = top
else
  for _, role in ipairs(ROLES) do
    if live[role] and redis.call('EXISTS', live[role]) == 1 then
      redis.call('RENAME', live[role], archive[role])
      protect(archive[role])
    end
  end
end
local ends = expire > 0 and now_ms() + expire or 0
put_options(live, unpack(o))
if o[5] ~= '0' then redis.call('PEXPIREAT', live.info, o[5]) end
put_options(archive, o[1], o[2], o[3], o[4], ends)
expire_board(archive, ends)
return {1, total}
