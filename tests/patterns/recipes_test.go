package patterns

// People copy the recipes, so no argument may leave half a write, leave a key without a TTL, or switch a limit off.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// A recipeCall is a valid call of a recipe, and the command that makes the state which it needs.
type recipeCall struct{ keys, args, prepare string }

func recipeCalls() map[string]recipeCall {
	const hold = "SET k token PX 600000"
	return map[string]recipeCall{
		"lock_acquire":     {"k", "token 600000", hold},
		"lock_extend":      {"k", "token 600000", hold},
		"lock_release":     {"k", "token", hold},
		"cache_fill":       {"entry k", "token value 600000", hold},
		"leaderboard_page": {"k", "0 2", "ZADD k 1 a 2 b 3 c 4 d"},
		"session_touch":    {"k", "600000", "HSET k user ann"},
		"sliding_window":   {"k", "2 600000 same-id", "ZADD k 1 old"},
		"token_bucket":     {"k", "2 0.001", "HSET k tokens 1 at 1"},
	}
}

// badArguments returns args with one or two of them replaced, and with the last ones missing.
func badArguments(args []string) (all [][]string) {
	values := []string{"", "x", "0", "-0", "-1", "0.5", "2.5", "8571.43", "1e-300", "1e14", "1e15", "1e18", "9223372036854775807", "1e300",
		"-1e300", "1e999", "nan", "-nan", "inf", "-inf", "0x10", " 3"}
	with := func(args []string, i int, value string) []string {
		return slices.Replace(slices.Clone(args), i, i+1, value)
	}
	all = append(all, args)
	for i := range args {
		all = append(all, args[:i])
		for _, value := range values {
			all = append(all, with(args, i, value))
			if i > 0 {
				all = append(all, with(with(args, i, value), i-1, value))
			}
		}
	}
	return all
}

func (c *caller) send(words ...string) (any, error) {
	args := make([]any, len(words))
	for i, word := range words {
		args[i] = word
	}
	return c.rdb.Do(ctx, args...).Result()
}

func TestRecipesWithBadArguments(t *testing.T) {
	for _, recipe := range scripts.Recipes() {
		call, ok := recipeCalls()[recipe.Name]
		if !ok {
			t.Fatalf("recipeCalls lacks %s", recipe.Name)
		}
		t.Run(recipe.Name, func(t *testing.T) {
			eachServer(t, func(t *testing.T, c *caller) {
				c.rdb.ScriptLoad(ctx, recipe.Script)
				for i, args := range badArguments(strings.Fields(call.args)) {
					for _, prepared := range []bool{false, true} {
						c.rdb.FlushDB(ctx)
						if prepared {
							c.send(strings.Fields(call.prepare)...)
							c.send("PEXPIRE", "k", "600000")
						}
						if err := c.checkRecipe(recipe, strings.Fields(call.keys), args, i == 0); err != nil {
							t.Errorf("arguments %q, prepared %v: %v", args, prepared, err)
						}
					}
				}
			})
		})
	}
}

// checkRecipe calls a recipe, and a rate limiter several times.
func (c *caller) checkRecipe(recipe scripts.Function, keys, args []string, valid bool) error {
	command := slices.Concat([]string{"EVALSHA", recipe.SHA1, strconv.Itoa(len(keys))}, keys, args)
	before := c.snapshot()
	reply, err := c.send(command...)
	switch {
	case err != nil && valid:
		return err
	case err != nil:
		if d := c.difference(before); d != "" {
			return fmt.Errorf("it fails with %q, but %s", err, d)
		}
		return nil
	}
	for _, key := range keys {
		if ttl, _ := c.send("PTTL", key); ttl == int64(-1) {
			return fmt.Errorf("%s has no TTL", key)
		}
	}
	number := func(i int) float64 {
		f, err := strconv.ParseFloat(strings.TrimSpace(strings.Replace(args[i], "0x10", "16", 1)), 64)
		if err != nil || math.IsInf(f, 0) {
			return math.NaN() // no result is within such a limit
		}
		return f
	}
	switch recipe.Name {
	case "leaderboard_page":
		if rows := len(reply.([]any)) / 2; !(float64(rows) <= number(1)) {
			return fmt.Errorf("the page has %d rows", rows)
		}
	case "session_touch":
		if len(before) > 0 && reply == int64(0) {
			return fmt.Errorf("the session has ended")
		}
	case "sliding_window", "token_bucket":
		if c.server.clock == 0 {
			return nil // with a running clock, a short window or a high rate admits more
		}
		admitted := reply.(int64)
		for range 5 {
			if reply, err = c.send(command...); err != nil {
				return err
			}
			admitted += reply.(int64)
		}
		if !(float64(admitted) <= number(0)) || valid && admitted != 2 {
			return fmt.Errorf("%d of 6 calls at one instant are admitted", admitted)
		}
	}
	return nil
}
