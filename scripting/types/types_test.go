package types_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
	"github.com/evald/evald/tests/testutil/testseed"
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

// Any word can name a library or an export, and there can be more libraries than a Lua function has variables.
func TestFilesWithAnyName(t *testing.T) {
	words := strings.Fields(`and break do else elseif end false for function goto if in local nil not or repeat return then true until while
		library redis string self _ _G 2fa 7`)
	comments := []string{"", "-- ]] '\" \\\n", "--[[ caf\xe9 ]]\n", "--[==[\n-- end\n--]==]\n"}
	random := rand.New(rand.NewPCG(testseed.First(), 0))
	var libraries []types.Library
	for i := range 250 {
		name, source := fmt.Sprint("lib", i), "local m = {}\n"
		if i < len(words) {
			name = words[i]
		}
		for _, export := range []string{words[i%len(words)], words[random.IntN(len(words))]} {
			value := []string{"function(a, ...) end", "1", "{}", "true"}[random.IntN(4)]
			source += fmt.Sprintf("%sm['%s'] = %s\n", comments[random.IntN(len(comments))], export, value)
		}
		libraries = append(libraries, types.Library{name, source + "redis.export(m)"})
	}
	libraries = append(libraries, types.Library{"until", "redis.export{['end'] = function(at) end, next = function() end}"})
	files := types.Files(command.NewTable(), libraries)
	for name, text := range files {
		if _, err := syntax.Parse(text, "@"+name); err != nil {
			t.Error(err)
		}
	}
	const want = "---@class library.until\nlocal library = {}\n\nlibrary['end'] = function(at) end\n\nfunction library.next() end\n"
	if got := files["exports.lua"]; !strings.Contains(got, want) || strings.Count(got, "---@class ") != len(libraries) {
		t.Errorf("exports.lua lacks a library, or\n%s", want)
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
