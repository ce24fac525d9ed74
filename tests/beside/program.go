// Package beside holds the promise that commands which run beside a long script keep their order: whatever clients see
// is explained by some order in which each script and command ran alone.
package beside

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
)

// keys are few, so that clients meet.
const keys = 5

// documentKey is the key that holds a JSON document. Its member v is the value. A set makes it large, and a merge, which
// stands in for append, changes it in place.
const documentKey = keys - 1

// cell is the key that holds a value of the module below, in pages. Its commands take long enough to be preempted
// while they hold a handle. A map has the text too, and a read finds the key by a term. Each text is also the id of a vector,
// and each write sets a deadline, which must fire exactly once.
const cell = keys - 2

// bulk is the key that holds a list or a sorted set with many elements, the last of which is the text. A write replaces them all, with one
// trim. So it is preempted while it changes elements, and while it encodes their rows.
const bulk = keys - 3

const bulkLibrary = `#!lua name=bulk
local size = 60
local function filling()
  local json = ''
  for i = 1, size / 2 do json = json .. '"0", "' .. ('x'):rep(300) .. i .. '",' end
  return json
end
local filler = filling()
local function get(keys)
  local list = redis.call('TYPE', keys[1]).ok == 'list'
  local n, text = redis.call(list and 'LLEN' or 'ZCARD', keys[1]), redis.call(list and 'LRANGE' or 'ZRANGE', keys[1], -1, -1)[1]
  return text and (n == (list and size or size / 2) + 1 and text or 'torn')
end
local function append(keys, args)
  local text, kind = (get(keys) or '') .. args[1], redis.call('TYPE', keys[1]).ok
  local elements = cjson.decode('[' .. filler .. '"1"]')
  if kind == 'list' or kind == 'none' and #text % 2 == 0 then
    elements[size + 1] = text
    redis.call('RPUSH', keys[1], unpack(elements))
    redis.call('LTRIM', keys[1], -size - 1, -1)
  else
    elements[size + 2] = text
    redis.call('ZREMRANGEBYRANK', keys[1], 1, -1)
    redis.call('ZADD', keys[1], unpack(elements))
  end
  return #text
end
local function set(keys, args)
  redis.call('DEL', keys[1])
  append(keys, args)
  return redis.status_reply('OK')
end
local function register(name, callback)
  redis.register_command{name = 'bulk.' .. name, arity = -2, keys = {first = 1, last = 1, step = 1}, callback = callback, flags = {'rollback'}}
end
register('get', get)
register('set', set)
register('append', append)`

const cellModule = `#!lua name=cell
local module = redis.register_module{}
local Cell = module.type{name = 'cell', fields = {'pending'}, wake = function(cell)
  cell.pending = cell.pending - (cell:buffer(1):read() == 'torn' and 100 or 1)
end}
local function append(cell, text)
  local b = cell:buffer(1)
  local old = b:read()
  b:set('torn')
  cell:set_terms{}
  cell:map(1):set(old .. text, '')
  local vectors = cell:vectors(2, {dimensions = 1, metric = 'l2'})
  vectors:remove(old)
  if not cell:deadline() then cell.pending = cell.pending + 1 end
  cell:wake_at(module.now() + #old % 3)
  for _ = 1, 300 do end
  vectors:put(old .. text, struct.pack('<f', #old))
  cell:buffer(2):resize(600 * #old)
  b:set(old .. text)
  cell:set_terms{'cell'}
  return b:size()
end
module.command{syntax = 'CELL.SET key text', callback = function(key, text) append(Cell.create(key), text) return module.OK end}
module.command{syntax = 'CELL.APPEND key text', callback = function(key, text) return append(Cell.open(key) or Cell.create(key), text) end}
module.command{syntax = 'CELL.GET key', flags = {'no-writes'}, callback = function(key)
  if #Cell.search{all = {'cell'}} == 0 then return nil end
  local cell = Cell.open(key)
  local text = cell:buffer(1):read()
  local nearest = table.concat((cell:vectors(2):nearest(struct.pack('<f', 0), 2)), ' ')
  return cell:map(1):at(-1) == text and nearest == text and cell.pending == (cell:deadline() and 1 or 0) and text or 'torn'
end}
module.command{syntax = 'CELL.DEADLINE key', flags = {'no-writes'}, callback = function(key)
  local cell = Cell.open(key)
  return cell and cell:deadline()
end}`

// A step is one thing that a program does.
type step struct {
	op    string // get, set, append, merge, del, count (all keys), spin (take long), fail, or kill a running script
	key   int
	value string
}

// A program is what a client sends: one command, a transaction, or a script.
type program struct {
	name  string // differs from all others of a history
	how   string // command, multi, script, function
	steps []step
	kills bool // afterwards, the client kills a script that is running
}

// source is the script that carries out the steps. What it has done is undone if it fails.
const source = `local out = {}
for i = 1, #ARGV, 3 do
  local op, key, value = ARGV[i], ARGV[i + 1], ARGV[i + 2]
  local family = key == 'm' and 'CELL.' or key == 'l' and 'BULK.' or ''
  if op == 'spin' then
    local n = tonumber(value)
    if n % 2 == 0 then while n > 0 do n = n - 1 end
    else ('a'):rep(n ^ 0.5):find('.-.-b') end -- as many steps in one library call
  elseif op == 'get' and key == 'n' then out[#out + 1] = redis.json.get(key, '$.v') or '-'
  elseif op == 'set' and key == 'n' then out[#out + 1] = redis.json.set(key, '$', {v = value, pad = ('x'):rep(5000)}) and 'OK'
  elseif op == 'merge' then out[#out + 1] = redis.json.merge(key, '$', {v = value}) and 'OK'
  elseif op == 'get' then out[#out + 1] = redis.call(family .. 'GET', key) or '-'
  elseif op == 'set' then out[#out + 1] = redis.call(family .. 'SET', key, value).ok
  elseif op == 'append' then out[#out + 1] = redis.call(family .. 'APPEND', key, value)
  elseif op == 'del' then out[#out + 1] = redis.call('DEL', key)
  elseif op == 'count' then out[#out + 1] = redis.call('DBSIZE')
  else error('told to') end
end
return table.concat(out, ' ')`

const (
	script   = "#!lua flags=rollback\n" + source
	library  = "#!lua name=serial\nredis.register_function{function_name='serial', flags={'rollback'}, callback=function(KEYS, ARGV)\n" + source + "\nend}"
	failed   = "failed"
	unknown  = "?"  // the reply never came: the program may have run, even later
	longSpin = 1000 // some 10 us: the server sets scripts aside as often as it can
)

// randomProgram makes a program. Its name makes the values that it writes differ from all others.
func randomProgram(r *rand.Rand, name string) program {
	p := program{name: name, how: []string{"command", "command", "multi", "script", "script", "function"}[r.IntN(6)]}
	p.kills = r.IntN(32) == 0
	n := 1
	if p.how != "command" {
		n += r.IntN(4)
	}
	for i := range n {
		op := []string{"get", "get", "set", "set", "append", "del", "count"}[r.IntN(7)]
		key := r.IntN(keys)
		if key == documentKey && op == "append" {
			op = "merge"
		}
		p.steps = append(p.steps, step{op, key, name + string(rune('a'+i))})
		if (p.how == "script" || p.how == "function") && r.IntN(3) == 0 {
			p.steps = append(p.steps, step{op: "spin", value: strconv.Itoa(r.IntN(longSpin))})
		}
	}
	if (p.how == "script" || p.how == "function") && r.IntN(8) == 0 {
		p.steps = append(p.steps, step{op: "fail"})
	}
	return p
}

func (p program) String() string {
	var b strings.Builder
	b.WriteString(p.how)
	for _, s := range p.steps {
		fmt.Fprintf(&b, " %s:%d:%s", s.op, s.key, s.value)
	}
	return b.String()
}

// state is the value of each key, "" if there is none. Values are never empty.
type state [keys]string

// explains carries out the steps on s, and reports whether the replies are those of out. It stops at the first that is not.
func (p program) explains(out string, s state) (bool, state) {
	before, lost := s, out == unknown
	for i, st := range p.steps {
		if st.op == "spin" {
			continue
		}
		if i > 0 && len(out) > 0 && out[0] == ' ' {
			out = out[1:]
		}
		v, reply := &s[st.key], ""
		switch st.op {
		case "get":
			if reply = *v; *v == "" {
				reply = "-"
			}
		case "set", "merge":
			*v, reply = st.value, "OK"
		case "append":
			*v += st.value
			reply = strconv.Itoa(len(*v))
		case "del":
			reply = strconv.Itoa(min(1, len(*v)))
			*v = ""
		case "count":
			n := 0
			for _, v := range s {
				n += min(1, len(v))
			}
			reply = strconv.Itoa(n)
		case "fail":
			return lost, before // what it has done was undone
		}
		if lost {
			continue
		}
		if !strings.HasPrefix(out, reply) || len(out) > len(reply) && out[len(reply)] != ' ' {
			return false, s
		}
		out = out[len(reply):]
	}
	return lost || out == "", s
}

// model says what the programs do if each runs alone.
func model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return state{} },
		Step: func(s, input, output any) (bool, any) {
			ok, next := input.(program).explains(output.(string), s.(state))
			if !ok {
				return false, nil
			}
			return true, next
		},
		Equal:             func(a, b any) bool { return a == b },
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%s -> %s", input, output) },
		DescribeState:     func(s any) string { return fmt.Sprintf("%q", s) },
	}
}
