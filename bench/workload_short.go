package bench

// This file declares scripts of a few lines, as applications write them. The bundled scripts run more Lua for each command.

import "strconv"

const (
	// shortLock takes a lock that is free, and releases one that it holds.
	shortLock = `if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 30000) then return 1 end
if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return 0`

	shortWindow = `local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[2])
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
redis.call('ZADD', KEYS[1], now, ARGV[3])
return redis.call('PEXPIRE', KEYS[1], ARGV[2])`

	shortPage = `local first = tonumber(ARGV[1])
return redis.call('ZREVRANGE', KEYS[1], first, first + 9, 'WITHSCORES')`

	// shortLimit is also the mean number of calls for each window in a round, so most calls are admitted.
	shortLimit = 60
)

func shortWorkloads() []workload {
	const windows = "bench:short:"
	windowCount := func(o Options) int { return max(1, o.Requests/shortLimit) }
	return []workload{
		{name: "short_lock", script: shortLock, command: func(o Options) []arg {
			return []arg{text("1"), {"bench:mutex:", random, o.Keyspace, ""}, text("0123456789abcdef0123456789abcdef")}
		}},
		{name: "short_window", script: shortWindow, everyRound: true,
			command: func(o Options) []arg {
				return []arg{text("1"), {windows, random, windowCount(o), ""}, text(strconv.Itoa(shortLimit)), text("600000"),
					{"request:", inOrder, 0, ""}}
			},
			fill: func(s setup) error {
				return s.each(windowCount(s.o), func(i int) []string { return []string{"UNLINK", windows + number(i)} })
			}},
		{name: "short_page", script: shortPage, fill: board, command: func(o Options) []arg {
			return []arg{text("1"), text("bench:board"), {"", random, o.Keyspace, ""}}
		}},
	}
}
