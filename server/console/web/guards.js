// Changes of the bundled structures that depend on what the user saw. Each is one script, so no client writes between its two calls.

/** @typedef {(string|number)[]} Command */

// The scores are compared as numbers, since 0.1 has two spellings.
const scoreScript = `-- @name console_score
local board = redis.require('leaderboard')
local score = board.lb_rank(KEYS, {ARGV[1]})[2]
if tonumber(score or '') ~= tonumber(ARGV[2]) then return {0, score} end
return {1, board[ARGV[3]](KEYS, {ARGV[1], unpack(ARGV, 4)})}`;

/**
 * ifScore calls a function for a member that still has the score seen. It replies 1 and the function's reply, or 0 and the score.
 * @type {(keys: string[], member: string, seen: string|null, name: string, ...args: string[]) => Command}
 */
export const ifScore = (keys, member, seen, name, ...args) =>
  ['EVAL', scoreScript, keys.length, ...keys, member, seen ?? '', name, ...args];

const sizeScript = `-- @name console_delete
local size
if ARGV[1] == 'queue' then
  local jobs = redis.require('util').queue_inspect({unpack(KEYS, 1, 5)}, {})
  size = jobs[1] + jobs[2] + jobs[3] + jobs[4]
else
  size = redis.require('leaderboard').lb_page(KEYS, {0, 1})[1]
end
if size > tonumber(ARGV[2]) then return {size} end
return redis.call('UNLINK', unpack(KEYS))`;

/**
 * ifSize deletes a structure unless it has grown. It replies as UNLINK does, or an array with the present size.
 * @type {(kind: 'queue'|'board', keys: string[], seen: number) => Command}
 */
export const ifSize = (kind, keys, seen) => ['EVAL', sizeScript, keys.length, ...keys, kind, seen];
