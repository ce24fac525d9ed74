package types_test

import (
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

const money = `#!lua name=money
local money = {rate = 1.1, name = 'euro', ['two words'] = 1}
-- Whole cents of an amount.
--- It rounds.
function money.cents(euros, ...) return math.floor(euros * 100 + 0.5), ... end
local function back(cents) return cents / 100 end
money.back = back
redis.export(money)`

func TestFiles(t *testing.T) {
	files := types.Files(command.NewTable(command.Families()...), []types.Library{{"money", money}, {"none", "#!lua name=none\nlocal x"},
		{"broken", "#!lua name=broken\nlocal = "}, {"inline", "redis.export{one = function() end}"}})
	for name, text := range files {
		if _, err := syntax.Parse(text, "@"+name); err != nil || !strings.HasPrefix(text, "---@meta\n") {
			t.Errorf("%s: %v\n%.100s", name, err, text)
		}
	}
	for file, parts := range map[string][]string{
		"commands.lua": {"\n---| 'GET' # `GET key` Returns", "\n---| 'XADD' # `XADD key "},
		"evald.lua": {"---@overload fun(library: 'money'): library.money\n---@overload fun(library: 'inline'): library.inline\n" +
			"function redis.require(library) end"},
		"exports.lua": {`
---@class library.money
local money = {}

money.rate = 0

money.name = ''

---Whole cents of an amount.
---It rounds.
function money.cents(euros, ...) end

function money.back(cents) end
`, "\nfunction inline.one() end\n"},
	} {
		for _, part := range parts {
			if !strings.Contains(files[file], part) {
				t.Errorf("%s lacks\n%s\nit is\n%.2000s", file, part, files[file])
			}
		}
	}
	if strings.Contains(files["exports.lua"], "none") || strings.Contains(files["exports.lua"], "broken") {
		t.Errorf("libraries that export nothing are described: %s", files["exports.lua"])
	}
}

func TestExports(t *testing.T) {
	for source, want := range map[string]string{
		money:                        "", // one name is computed
		"redis.export{a = 1, b = 2}": "a b",
		"local m = {a = 1} function m.f() return m.a end redis.export(m)":     "a f",
		"local m = {} for i = 1, 3 do m['f' .. i] = i end redis.export(m)":    "",
		"local m = {} if redis then m.a = 1 end redis.export(m)":              "",
		"local m = {a = 1} fill(m) redis.export(m)":                           "",
		"redis.export(setmetatable({}, {__index = function() return 1 end}))": "",
		"redis.register_function('f', f)":                                     "",
	} {
		if got := strings.Join(types.Exports([]types.Library{{"l", source}})["l"], " "); got != want {
			t.Errorf("%s\nexports %q, want %q", source, got, want)
		}
	}
}
