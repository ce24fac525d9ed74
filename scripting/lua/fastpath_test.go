package lua

import "testing"

// TestFastPaths covers the conditions under which the interpreter takes a short cut.
func TestFastPaths(t *testing.T) {
	for name, tt := range map[string]struct{ source, want string }{
		"a removed metamethod set again": {`local m = {__index = 1} m.__index = nil
			local o = setmetatable({}, m) local before = o.x m.__index = function() return 7 end return o.x`, "7"},
		"__newindex with free nodes and a removed field": {`local n = 0
			local o = setmetatable({a = nil, b = 1, c = 1, d = 1, e = 1}, {__newindex = function() n = n + 1 end})
			o.a, o.s, o.t, o.u, o.v, o.w, o.x, o.y, o.z = 1, 1, 1, 1, 1, 1, 1, 1, 1 return n`, "9"},
		"a new field of an empty table": {`local a, b = {}, {} a.x = 1 return tostring(b.x)`, "'nil'"},
		"pcall in a comparator": {`local t = {2, 3, 1}
			table.sort(t, function(a, b) pcall(error) return a < b end) return table.concat(t)`, "'123'"},
		"pcall as a comparator's tail call": {`local t = {1, 2}
			table.sort(t, function() return pcall(error) end) return table.concat(t)`, "'12'"},
		"an error in a comparator without calls": {`return (pcall(table.sort, {1, 2}, function(a) return a.x end))`, "false"},
	} {
		got, want := evalText(New(), "return tostring((function() "+tt.source+" end)())"), evalText(New(), "return tostring("+tt.want+")")
		if got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}
