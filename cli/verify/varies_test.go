package verify

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench/monitorlog"
)

// fieldsModule has hashes whose fields expire. It lists them in the order of REVERSE.
const fieldsModule = `#!lua name=fields
local module = redis.register_module{name = 'fields'}
local Hash = module.type{name = 'fields-ab', fields = {'written'},
  tables = {rows = {columns = {'field:string', 'value:string', 'at:integer'}, key = 'field', indexes = {sorted = {'field'}}}},
  wake = function(h, now)
    for _, field in ipairs(h.rows:keys()) do
      local _, at = h.rows:get(field)
      if at <= now then h.rows:delete(field) end
    end
    if h.rows:count() == 0 then h:delete() end
  end,
  rdb = {
    save = function(h, write)
      write('Tn', h.written, h.rows:count())
      for i = 1, h.rows:count() do write('sse', h.rows.sorted:at(REVERSE and -i or i)) end
    end,
    load = function(h, read)
      h.written = read('T')
      for _ = 1, read('n') do h.rows:set(read('sse')) end
    end,
  }}
module.command{syntax = 'F.SET key field value ttl:integer', callback = function(key, field, value, ttl)
  local h = Hash.open(key) or Hash.create(key)
  h.written = math.floor(module.now() / 1000)
  h.rows:set(field, value, module.now() + ttl)
  h:wake_at(math.min(h:deadline() or math.huge, module.now() + ttl))
  return module.OK
end}
local function lister(syntax, varies, list)
  module.command{syntax = syntax, varies = varies, flags = {'no-writes'}, callback = function(key, arg)
    local h = Hash.open(key)
    return list(h and h.rows.sorted:slice(1, -1, REVERSE):list() or {}, arg)
  end}
end
local function flat(rows, cells)
  local all = {}
  for i, row in ipairs(rows) do
    for _, cell in ipairs(cells(row[1], row[2], row[3], rows[#rows + 1 - i])) do all[#all + 1] = cell end
  end
  return all
end
lister('F.PAIRS key', '{field value}', function(rows) return flat(rows, function(f, v, at, other) return {f, v} end) end)
lister('F.TTLS key', '{field value ttl:ms}', function(rows)
  return flat(rows, function(f, v, at) return {f, v, at - module.now()} end)
end)
lister('F|NESTED key', '[count {[field {letter} at:seconds]}]', function(rows)
  return {#rows, flat(rows, function(f, v, at) return {{f, REVERSE and {v, 'x'} or {'x', v}, math.floor(at / 1000)}} end)}
end)
lister('F.TTL key rank:integer', 'ttl:ms', function(rows, n) return rows[n] and rows[REVERSE and 4 - n or n][3] - module.now() or -1 end)
lister('F.SCAN key from:integer', '[from:cursor {field}]', function(rows, from)
  return {from + 1 < #rows and from + 1 or 0, {rows[from + 1][1]}}
end)
lister('F.STATS key', '[count text:any]', function(rows) return {#rows, tostring(REVERSE)} end)
`

// newFieldsPair returns servers with fieldsModule. The second has the other order, a clock that is 1.5 s ahead, and a text replaced.
func newFieldsPair(t *testing.T, from, to string) *pair {
	if !strings.Contains(fieldsModule, from) {
		t.Fatalf("the module lacks %q", from)
	}
	edited := strings.Replace(fieldsModule, from, to, 1)
	p := newPair(t, strings.ReplaceAll(fieldsModule, "REVERSE", "false"), strings.ReplaceAll(edited, "REVERSE", "true"))
	p.servers[1].Advance(1500 * time.Millisecond)
	return p
}

func (p *pair) play(calls string) {
	for line, call := range strings.Split(calls, "|") {
		p.check(p.Add(Call{Request: &monitorlog.Request{Line: line + 1, Args: strings.Fields(call)}}))
		p.check(p.flush())
	}
}

func TestDeclaredRepliesHideNoBug(t *testing.T) {
	for _, bug := range []struct{ name, from, to, want string }{
		{"none", "", "", "0 of 12 calls and 0 of 1 keys differ"},
		{"swapped values", "return {f, v} end", "return {f, other[2]} end", `F.PAIRS: the reply differs`},
		{"in a script", "return {f, v} end", "return {f, other[2]} end", `s: the reply to its F.PAIRS differs`},
		{"missing member", "return {f, v} end", "return f == 'b' and {} or {f, v} end", `F.PAIRS: the reply differs`},
		{"repeated member", "return {f, v} end", "return {f, v, f, v} end", `F.PAIRS: the reply differs`},
		{"late TTL", "v, at - module.now()}", "v, at - module.now() + 5000}", `F.TTLS: the reply differs`},
		{"seconds for ms", "v, at - module.now()}", "v, (at - module.now()) / 1000}", `F.TTLS: the reply differs`},
		{"text for a number", "v, at - module.now()}", "v, tostring(at - module.now())}", `F.TTLS: the reply differs`},
		{"ms for seconds", "math.floor(at / 1000)", "at", `F: the reply differs`},
		{"late in seconds", "math.floor(at / 1000)", "math.floor(at / 1000) + 5", `F: the reply differs`},
		{"nested member", "{v, 'x'}", "{v, 'y'}", `F: the reply differs`},
		{"other code for no TTL", "or -1 end", "or -2 end", `F.TTL: the reply differs`},
		{"scan ends early", "from + 1 < #rows", "from + 2 < #rows", `F.SCAN: the reply differs`},
		{"beside what is free", "{#rows, tostring", "{0, tostring", `F.STATS: the reply differs`},
		{"stored TTL", "value, module.now() + ttl)", "value, module.now() + ttl + 5000)", `F.SET: the value of "k"`},
		{"stored seconds", "value, module.now() + ttl)", "value, module.now() + ttl * 1000)", `F.SET: the value of "k"`},
		{"stored time", "math.floor(module.now() / 1000)", "math.floor(module.now() / 1000) + 5", `F.SET: the value of "k"`},
		{"stored value", "set(field, value,", "set(field, field,", `F.SET: the value of "k"`},
		{"unstored field", "h.rows:set(field, value,", "h.rows:set('a', value,", `F.SET: the value of "k"`},
	} {
		t.Run(bug.name, func(t *testing.T) {
			p := newFieldsPair(t, bug.from, bug.to)
			p.play("F.SET k a 1 60000|F.SET k b 2 70000|F.SET k c 3 80000")
			p.servers[0].Advance(300 * time.Millisecond)
			p.play("F.PAIRS k|F.TTLS k|F NESTED k|F.TTL k 1|F.TTL k 9|F.SCAN k 0|F.SCAN k 2|F.STATS k")
			p.eval("return table.concat(redis.call('F.PAIRS', KEYS[1]))", "", "")
			if r, text := p.finish(); r.Differs() != (bug.from != "") || !strings.Contains(text, bug.want) {
				t.Errorf("the report lacks %q:\n%s", bug.want, text)
			}
		})
	}
}

func TestFieldExpiresOnOneSide(t *testing.T) {
	for _, tt := range []struct {
		name, from, to string
		advance        [2]time.Duration
		raced          int
	}{
		{"within the lag", "", "", [2]time.Duration{9900 * time.Millisecond, 10100 * time.Millisecond}, 2},
		{"too early", "if at <= now", "if at <= now + 90000", [2]time.Duration{20 * time.Second, 20 * time.Second}, 0},
		{"never", "if at <= now", "if false", [2]time.Duration{20 * time.Second, 20 * time.Second}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newFieldsPair(t, tt.from, tt.to)
			p.play("F.SET k a 1 10000|F.SET k b 2 70000|F.SET only a 1 10000")
			for side, server := range p.servers {
				server.Advance(tt.advance[side])
			}
			p.play("F.PAIRS k|F.PAIRS only")
			if r, text := p.finish(); r.Differs() != (tt.from != "") || p.rows["F.PAIRS"].Raced != tt.raced {
				t.Errorf("want %d calls under expiry, and a difference only for a bug:\n%s", tt.raced, text)
			}
		})
	}
}

func TestReportShowsKindsOfDifferences(t *testing.T) {
	p := newFieldsPair(t, "return rows[n] and", "return n < 3 and n or n < 10 and {err = 'E' .. ('X'):rep(n)} or rows[n] and")
	p.play("F.TTL k 1|F.TTL k 3|F.TTL k 2|F.TTL k 4|F.TTL k 5|F.TTL k 6|F.TTL k 7|F.TTL k 8|F.TTL k 10")
	_, text := p.finish()
	for _, want := range []string{"#1: F.TTL k 1\n  server  -1\n  server  1\n  2 calls differ in this way\n", "#6: F.TTL k 6\n",
		"F.TTL: 2 more calls differ in other ways\n", "8 of 9 calls"} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
}
