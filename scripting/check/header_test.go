package check_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

func TestHeaders(t *testing.T) {
	const register = "redis.register_function('getUser', function() end)\n"
	checker := check.New(commands())
	for source, want := range map[string]string{
		register:                               "bare getUser",
		"-- @arg a (int)\n\n" + register:       "bare getUser",
		"--[[\n-- @arg a (int)\n]]" + register: "bare getUser",

		"-- One\n-- two.\n---@param keys table\n  --@reply ok\t(boolean)\r\n-- @see x\n-- @arg [userId=-1] (int)\n" + register: "getUser(One two.) [userId] bool",
		"local m = {}\n-- @arg a (A|B)\nfunction m.f() end\nredis.register_function{function_name='f', callback=m.f}":          "f() a",
		"-- @name f1\n-- @arg a (s)\n\nredis.register_function('f' .. 1, function() end)":                                      "f1() a",
		"-- @library x\n-- @purpose All.\n-- @arg a (s)\n" + register:                                                          "getUser() a",

		"-- @arg a (strnig)\n" + register:            "2: @arg a (strnig): unknown unit",
		"-- @arg a (s)\n-- @args b (s)\n" + register: "3: unknown field @args",
		"-- @name other\n" + register:                "2: @name other: the library registers no such function",
	} {
		source = "#!lua name=x\n" + source
		headers, bare, err := check.Headers(source)
		if err != nil {
			t.Fatal(err)
		}
		got := "bare " + strings.Join(bare, " ")
		var problems, linted []string
		for _, h := range headers {
			got = fmt.Sprintf("%s(%s) %s", h.Name, h.Purpose, scripts.Usage(h.Args))
			for _, v := range h.Reply.Values {
				got += " " + v.Unit
			}
			for _, p := range h.Problems {
				got, problems = p.Error(), append(problems, p.Error())
			}
		}
		for _, f := range checker.Source(check.Library, source) {
			linted = append(linted, fmt.Sprintf("%d: %s", f.Line, f.Text))
		}
		if !strings.HasPrefix(got, want) || !slices.Equal(problems, linted) {
			t.Errorf("%s\ngot %q, want %q; the linter reports %q", source, got, want, linted)
		}
	}
}

func TestHeaderAgreesWithTheWire(t *testing.T) {
	for flags, want := range map[string]int{"{}": 1, "{'no-writes'}": 0, "(function() end)()": 0} {
		source := "#!lua name=x\n-- @arg [on=true] (boolean)\n-- @flags no-writes\n" +
			"redis.register_function{function_name = 'f', callback = function() end, flags = " + flags + "}"
		if found := check.New(commands()).Source(check.Library, source); len(found) != want {
			t.Errorf("flags = %s: %v", flags, found)
		}
		if headers, _, _ := check.Headers(source); headers[0].Args[0].Default != "1" {
			t.Errorf("%+v", headers[0].Args)
		}
	}
}
