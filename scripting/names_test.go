package scripting

import (
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/types"
	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/testtier"
)

// fields lists the tables that Lua 5.1 itself does not have, with their fields.
const fields = `
local out = {}
for _, name in ipairs{'redis', 'server', 'os', 'cjson', 'cmsgpack', 'struct', 'bit'} do
  local t = rawget(_G, name)
  if t then
    out[#out + 1] = name
    for k in pairs(t) do
      if not k:find('^_') and (name ~= 'server' or t ~= redis) then out[#out + 1] = name .. '.' .. k end
    end
  end
end
for name, t in pairs(redis) do
  for k in pairs(type(t) == 'table' and t or {}) do out[#out + 1] = 'redis.' .. name .. '.' .. k end
end
return table.concat(out, ' ')`

// TestNamesAreDescribed compares the descriptions for editors with the tables that scripts really find, here and on Redis.
func TestNamesAreDescribed(t *testing.T) {
	testtier.Slow(t)
	w := newWorld(t)
	loading := func(name string) bool {
		return !strings.Contains(w.do("FUNCTION", "LOAD", "#!lua name=a\nlocal _ = "+name), "nonexistent")
	}
	for name := range types.Names() {
		if strings.HasPrefix(name, "redis.") && strings.Count(name, ".") == 1 && types.Loading(name) != loading(name) {
			t.Errorf("while a library is loaded, is there %s? The description says %v", name, types.Loading(name))
		}
	}
	compareNames(t, "evald", strings.Fields(w.do("EVAL", fields, "0")), func(types.Name) bool { return true })
	text, _ := liveredis.Start(t).Do("EVAL", fields, "0").(string)
	text += " cjson.decode_array_with_array_mt" // since Redis 8
	compareNames(t, "redis-server", strings.Fields(text), func(n types.Name) bool { return n.Redis })
}

func compareNames(t *testing.T, server string, there []string, has func(types.Name) bool) {
	// KEYS and ARGV are no tables of functions. The others are there only while a library is loaded.
	elsewhere := []string{"KEYS", "ARGV", "redis.register_function", "redis.register_command", "redis.register_module", "redis.export",
		"redis.register_trigger", "redis.register_timer", "redis.register_cron", "redis.register_consumer"}
	for name, n := range types.Names() {
		if !slices.Contains(elsewhere, name) && has(n) != slices.Contains(there, name) {
			t.Errorf("%s has %s: %v, the description says %v", server, name, !has(n), has(n))
		}
	}
	for _, name := range there {
		if _, ok := types.Names()[name]; !ok && strings.Contains(name, ".") {
			t.Errorf("%s has %s, which is not described", server, name)
		}
	}
}
