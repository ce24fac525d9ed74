package console

import (
	"context"
	"testing"
)

// testScripts has a board behind 210,000 other keys, 300 of which have the name of one.
func testScripts(t *testing.T, browser context.Context, s *site) {
	s.do(t, "DEBUG POPULATE 210000 user", "DEBUG POPULATE 300 leaderboard:cached",
		"FCALL lb_create 2 leaderboard:chess leaderboard:chess:info", "FCALL lb_submit 2 leaderboard:chess leaderboard:chess:info ann 7",
		"CONFIG SET slowlog-log-slower-than 0")
	const script = "--[[\n  Fails.\n]]\n--#line 4 includes/f.lua\nreturn redis.call('INCR', 'leaderboard:chess')\n"
	s.client.Do("SCRIPT DEPLOY moveJob", script)
	s.client.Try("EVAL", "return redis.call('INCR', 'leaderboard:chess')", "0")
	s.client.Do("EVAL", "--[[\n  Has no name.\n]] return 1", "0")
	s.do(t, "CONFIG SET slowlog-log-slower-than 10000000")
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("moveJob")
	p.press("gf")
	p.sees("moveJob", "Has no name.", "line 1 (includes/f.lua:4)")
	p.press("gs")
	p.sees("EVAL moveJob 0")
	p.press("gu")
	p.sees("All 210,302 keys were scanned", "leaderboard:chess\tann\t7")
	p.press("gk")
	p.sees("The first 100 k of 210 k keys")
}
