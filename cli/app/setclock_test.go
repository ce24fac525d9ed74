package app

import (
	"strings"
	"testing"
)

const datedLibrary = `#!lua name=a
redis.register_cron{name = 'nightly', schedule = '0 0 * * *', callback = function() redis.call('INCR', 'nights') end}
redis.register_function('today', function() return redis.date.format(redis.date.now(), '%F') end)
redis.register_function('count', function(keys) return redis.call('INCR', keys[1]) + redis.call('GET', keys[2]) end)
`

func TestClockSet(t *testing.T) {
	const tests = `
test('future', function() clock.set('2199-12-31') expect(redis.fcall('today')).equals('2199-12-31') end)
test('past', function()
  clock.set('2020-03-01T08:59:00+09:00')
  expect(redis.fcall('today')).equals('2020-02-29')
  redis.call('SET', 'k', 1, 'EX', 61)
  clock.advance(60000)
  expect(redis.call('MGET', 'k', 'nights')).equals({'1', '1'})
  clock.set('2020-03-03')
  expect(redis.call('MGET', 'k', 'nights')).equals({false, '3'})
end)
test('epoch', function()
  clock.set(0)
  expect(redis.call('BLPOP', 'l', 2)).equals(nil)
  expect(redis.date.now()).between(2000, 2001)
end)
test('default', function() expect(redis.date.now()).between(1.7e12, 7e12) end)`
	for _, args := range [][]string{nil, {"--run", "past"}, {"--probe", "--coverage"}} {
		if out := luaTest(t, datedLibrary, tests, args...); out != "" {
			t.Errorf("with %q: %s", args, out)
		}
	}
	for body, want := range map[string]string{
		"redis.call('SET', 'k', 1) clock.set('2100-01-01')": "must come before",
		"clock.set('2020-01-02') clock.set('2020-01-01')":   "cannot go back from 2020-01-02",
		"clock.set('2023-02-29')":                           "expected a time",
		"clock.set(1e300)":                                  "expected a time",
		// The probes run in the past too.
		"clock.set('2020-01-01') redis.call('SET', 'b', 1) redis.fcall('count', {'a', 'b'})": "1 call probed",
	} {
		if out := luaTest(t, datedLibrary, "test('a', function() "+body+" end)", "--probe"); !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", body, out, want)
		}
	}
}
