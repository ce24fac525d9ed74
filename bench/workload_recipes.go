package bench

// This file declares a workload for each recipe. Those are scripts of a few lines, as applications write them. The bundled scripts run
// more Lua for each command.

import (
	"strconv"

	"github.com/evald/evald/scripts"
)

const (
	recipeToken = "0123456789abcdef0123456789abcdef"
	recipeTTL   = "600000"
	// recipeLimit is also the mean number of calls for each limiter in a round, so most calls are admitted.
	recipeLimit = 60
)

func recipeWorkloads() (loads []workload) {
	requests := recipeRequests()
	for _, recipe := range scripts.Recipes() {
		load := requests[recipe.Name]
		load.name, load.script = "recipe_"+recipe.Name, recipe.Script
		loads = append(loads, load)
	}
	return loads
}

// recipeRequests returns the requests and data of each recipe, by its name.
func recipeRequests() map[string]workload {
	const locks, sessions, leases = "bench:mutex:", "bench:session:", "bench:entry:{"
	one, token, ttl, limit := text("1"), text(recipeToken), text(recipeTTL), text(strconv.Itoa(recipeLimit))
	limiterCount := func(o Options) int { return max(1, o.Requests/recipeLimit) }
	eachKey := func(n func(Options) int, command func(id string) []string) func(setup) error {
		return func(s setup) error { return s.each(n(s.o), func(i int) []string { return command(number(i)) }) }
	}
	perRequest, perKey := func(o Options) int { return o.Requests }, func(o Options) int { return o.Keyspace }
	hold := func(id string) []string { return []string{"SET", locks + id, recipeToken, "PX", recipeTTL} }
	unlink := func(prefix string) func(string) []string {
		return func(id string) []string { return []string{"UNLINK", prefix + id} }
	}
	return map[string]workload{
		"lock_acquire": {everyRound: true, fill: eachKey(perRequest, unlink(locks)),
			command: func(Options) []arg { return []arg{one, {locks, inOrder, 0, ""}, token, ttl} }},
		"lock_extend": {fill: eachKey(perKey, hold),
			command: func(o Options) []arg { return []arg{one, {locks, random, o.Keyspace, ""}, token, ttl} }},
		"lock_release": {everyRound: true, fill: eachKey(perRequest, hold),
			command: func(Options) []arg { return []arg{one, {locks, inOrder, 0, ""}, token} }},
		"sliding_window": {everyRound: true, fill: eachKey(limiterCount, unlink("bench:log:")),
			command: func(o Options) []arg {
				return []arg{one, {"bench:log:", random, limiterCount(o), ""}, limit, ttl}
			}},
		"token_bucket": {everyRound: true, fill: eachKey(limiterCount, unlink("bench:bucket:")),
			command: func(o Options) []arg { return []arg{one, {"bench:bucket:", random, limiterCount(o), ""}, limit, one} }},
		"leaderboard_page": {fill: board,
			command: func(o Options) []arg {
				return []arg{one, text("bench:board"), {"", random, o.Keyspace, ""}, text("10")}
			}},
		"session_touch": {
			fill: eachKey(perKey, func(id string) []string {
				return []string{"HSET", sessions + id, "user", id, "deadline", "9000000000000"}
			}),
			command: func(o Options) []arg { return []arg{one, {sessions, random, o.Keyspace, ""}, ttl} }},
		"cache_fill": {everyRound: true,
			fill: eachKey(perRequest, func(id string) []string {
				return []string{"SET", leases + id + "}:lease", recipeToken, "PX", recipeTTL}
			}),
			command: func(o Options) []arg {
				return []arg{text("2"), {leases, inOrder, 0, "}"}, {leases, same, 0, "}:lease"}, token, text(value(o)), ttl}
			}},
	}
}
