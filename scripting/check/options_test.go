package check_test

import (
	"strings"
	"testing"

	"github.com/evald/evald/scripting/check"
)

func TestNamedOptions(t *testing.T) {
	const head = `#!lua name=m
local module = redis.register_module{}
local TIME = '[EX seconds:integer | KEEPTTL]'
local function shared(o) return o.seconds or o.nx end
module.command{syntax = 'M.A', options = {TIME, '[NX]'}, callback = function(o) return shared(o) end}
module.command{syntax = 'M.B n:count item...', flags = {'no-writes', 'no-repeats'}, `
	c := check.New(commands())
	for rest, want := range map[string]string{
		"options = {TIME}, callback = function(items, o) return {items.n, o.keepttl, shared(o)} end}":   "",
		"options = {TIME}, callback = function(items, o) return items, o.second end}":                   "no option 'second': did you mean",
		"options = {TIME}, callback = function(items, o) return items, o.nx end}":                       "no option 'nx'",
		"options = {TIME}, callback = function() end, merge = function(p, i, o) return p, i, o.x end}":  "no option 'x'",
		"options = {TIME}, callback = function(i, o) local function f(p) return p.x end f(o, i) end}":   "no option 'x'",
		"options = {TIME}, callback = function(i, o) local function f(p) return p.x end f(o) f(i) end}": "",
		"options = {TIME}, callback = function(items, o, more) return items, o, more end}":              "parameter 'more'",
		"options = {TIME, TIME}, callback = function() end}":                                            "used twice",
		"options = {TIME:lower()}, callback = function(items, o) return items, o.x end}":                "",
	} {
		got := ""
		for _, f := range c.Source(check.Library, head+rest) {
			if !f.Extension {
				got += f.Text
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", rest, got, want)
		}
	}
}
