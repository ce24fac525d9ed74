package scripting

// The generator of modules, functions and scripts for generated_test.go.

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Every generated entry point takes two keys and these arguments:
//
//	n    selects rare branches. Those from commonSelectors on are first taken when the code is hot
//	x    a number. If it is negative, the call fails after all its writes
//	s    a string
//	pad  steps to spend first, which moves the end of the slice
//
// It mixes all that it reads into h, which it returns. expect(...) reports a broken promise of the API through redis.log.
const (
	commonSelectors = 4
	allSelectors    = 12
)

// statementEnd follows each generated statement. See generatedProgram.library.
const statementEnd = "§"

const generatedPrelude = `#!lua name=generated
local module = redis.register_module{}
local T = module.type{name = 'first', fields = {'count', 'ratio', 'big:int64', 'label:string', 'last'}}
local U = module.type{name = 'second', fields = {'count'}}
local check, murmur2, murmur64a = module.check, module.murmur2, module.murmur64a
local SIZE, K, NAME = $size, $byte, 'name$digit'
local CONF, LIST = {step = $digit, inner = {shift = $byte}}, {$byte, $byte, $byte}
local variable, kept, keptBuffer, keptArray = $byte, nil, nil, nil
local function expect(ok, what) if not ok then redis.log(redis.LOG_WARNING, what) end end
local function burn(steps) for _ = 1, steps do end end
local function mix(h, y)
  local kind = type(y)
  if kind == 'number' then y = y > -1e12 and y < 1e12 and math.floor(y * 4) or 7
  elseif kind == 'string' then y = murmur2(y, 1)
  elseif kind == 'boolean' or kind == 'nil' then y = y and 1 or y == nil and 2 or 3
  else y = murmur2(tostring(y), 2) end
  return (h * 31 + y) % 1000003
end
local function mix2(h, y, z) return mix(mix(h, y), z) end
local function mixAll(h, ...)
  for i = 1, select('#', ...) do h = mix(h, (select(i, ...))) end
  return h
end
local function open(key)
  local v = T.open(key)
  if not v then v = T.create(key) end
  if v:buffer(1):size() < SIZE then v:buffer(1):resize(SIZE) end
  if v:buffer(2):size() < SIZE then v:buffer(2):resize(SIZE) end
  return v
end
local function summary(v)
  local _, values = v:map(1):range()
  return v.count .. v.label .. murmur2(v:buffer(1):read(), 0) .. ' ' .. murmur2(v:buffer(2):read() .. table.concat(values), 0)
end
local function crash(b) return b:u8(b:size()) + 1 end
local function crashLater(b) return crash(b) end
local function fail(x, b)
  check(x ~= -1, 'REFUSED as asked')
  if x == -2 then crashLater(b) elseif x == -3 then redis.rollback('UNDONE as asked') elseif x == -4 then return b.size.x end
  error('failed as asked')
end
local bump = function(h) return h + 1 end
module.command{syntax = 'G.POKE key at:integer y:integer size:integer', callback = function(key, at, y, size)
  local v = open(key)
  if size > 0 then v:buffer(1):resize(SIZE + size) end
  v:buffer(1):set_u8(at, y % 256)
  v.last = y
  return check(y < 256, 'REFUSED after the write')
end}
module.command{syntax = 'G.SHOW key', flags = {'no-writes'}, callback = function(key)
  local v = T.find(key)
  return v and {summary(v), v:memo(summary), v.last, v:buffer(1):u32(0)}
end}
module.command{syntax = 'G.OTHER key', callback = function(key) U.create(key).count = 1 end}
`

// In the templates, $name stands for a result of generator.expand. A statement leaves both values with buffers of at least SIZE bytes.
const (
	readingStatements = `h = mix(h, $buffer:$scalar($offset))
h = mix(h, $buffer:$scalar($offset))
h = (h + $buffer:u8($offset) * $buffer:u16($offset)) % 1000003
h = mix2(h, $buffer:u64($offset))
h = mix(h, $buffer:i64($offset))
h = mix(h, $value.$field)
h = mix2(h, $value.count, $value.ratio)
h = mix2(h, $buffer:size(), $value:buffer(3):size())
h = mix(h, $buffer:read($offset, $digit))
h = mix(h, $buffer:bit($int % (SIZE * 8)))
h = mix(h, $buffer:bits($int % (SIZE * 7), $digit + 1))
h = mix2(h, $buffer:count_bits(), $buffer:next_bit($offset))
h = mix(h, $buffer:find('\0', $offset))
h = mix(h, $buffer:probe($digit, $modulus, $int, $int, $int, $int))
do local high, low = murmur64a($text, 0, $int) h = mix(h, b:probe($digit, $modulus, high, low, murmur64a($text, high, low))) end
h = murmur2($text, $int) % 1000003
h = mix(h, $buffer:u32(murmur2($text, $digit) % (SIZE - 3)))
h = mix2(h, module.$hash($text, $int, $int))
h = mix2(h, module.$wide($int, $int, murmur64a($text, $int, 4294967295)))
h = mix(h, module.mod64($int, $int, $int + 1))
h = mix(h, array[$index])
h = mix2(h, #array, array:$reduce())
for i = 1, #array do h = mix(h, array[i]) end
do local a = $buffer:array($shape) h = mix2(h, a[$index], a:slice(2)[1]) end
do local a = module.array('u8', $text .. 'x') h = mix2(h, a[#a], a:sum()) end
h = mix(h, module.buffer($text .. 'four'):u32(0))
do local a = module.array('$element', 6) a[$index] = $int % 256 a:add(1) h = mix2(h, a[$index], a:sort():bytes()) end
do local t = module.buffer(8) t:set_u16(1, $int % 65536) t:resize($digit * 300 + 8) t:set_u8(2, 9) h = mix(h, t:u32(0)) end
do local t = module.buffer(8) h = mix2(h, t:probe(3, 64, 0, $int, 0, $int, true), t:u32(0)) end
h = mix(h, $map:get($entry))
h = mix2(h, $map:count(), $map:count($entry, nil))
h = mix2(h, $map:at(1))
h = mixAll(h, module.unkey(module.key($int, $text, x)))
expect($same:memo(summary) == summary($same), 'memo is stale')
do local at = $offset expect($same:buffer(1):u32(at) == struct.unpack('<I4', $same:buffer(1):read(at, 4)), 'u32 differs from read') end
h = mix(h, check($int, 'ERR never'))
h = mix2(h, any, type(any))
h = mix(h, x * $int + (tonumber(opt) or 0))
h = mix(h, $buffer:u8(opt or 0))
for _, item in ipairs(items or LIST) do h = mix(h, item) end
h = mixAll(h, $int, $text, nil, x)
h = mix2(h, pcall($buffer.$scalar, $buffer, $edge))
h = mix2(h, pcall(function() return array[$int % 9] end))
h = mix2(h, pcall(check, $condition, 'MAYBE so'))
h = mix2(h, select(2, T.find('text')), select(2, T.find('second')))
h = mix2(h, T.find(key) == v, T.open('absent'))
h = mix(h, redis.call('EXISTS', $key))
h = mix(h, redis.call('G.SHOW', $key)[1])
redis.log(redis.LOG_DEBUG, 'collect')
h = bump(h)`

	writingStatements = `$buffer:$store
$buffer:$store
$buffer:$store $buffer:$store
do local at = $offset b:set_u32(at, $int) b:set_u16(at + 1, $int % 65536) b:set_u8(at + 3, $byte) h = mix(h, b:u32(at)) end
do local at = $offset b:set_u32(at, b:u32(at) % 1000000 + 1) end
do local at, y = $offset, $int b:set_u32(at, y) expect(struct.unpack('<I4', b:read(at, 4)) == y, 'read misses set_u32') end
do local at = $offset h = mix(h, b:u8(at)) b:write(at, '\1\2') expect(b:u16(at) == 513, 'u16 misses write') end
do local at = $offset b:array('u8')[at + 1] = 77 expect(b:u8(at) == 77, 'u8 misses an element') end
for i = 0, $digit do $buffer:set_u32(murmur2(s, i) % (SIZE - 3), h) end
for i = 1, $burst do b:set_u8(i * $stride % SIZE, (h + i) % 256) end
for i = 1, $burst do v.last = i w:buffer(2):set_u16(i * $stride % (SIZE - 1), i) end
$value.count = $value.count % 1000 + 1
$value.count, $value.ratio = $int, x / 3
$value.last = $int h = mix(h, $value.last)
$value.big = $value.big % 1000 + $int
$value.big = id or $int
$value.label = $text
$buffer:write($offset, ($text):sub(1, 8))
$buffer:move($offset, $offset, $digit)
$buffer:set_bit($int % (SIZE * 8), $condition)
$buffer:set_bits($int % (SIZE * 7), 9, $int % 512)
h = mix(h, $buffer:probe($digit, $modulus, $int, $int, $int, $int, true))
h = mix(h, $buffer:probe($digit, $modulus, 0, murmur2($text, 0), 0, $int, $condition))
$buffer:resize(SIZE + $int % $growth)
do local y = b:u8(1) b:resize(SIZE + $growth) b:set_u8(1, 255 - y) expect(b:read(1, 1):byte() == 255 - y, 'lost after resize') end
b:set_u8(SIZE - 1, 5) b:resize(SIZE - 1) expect(not pcall(b.u8, b, SIZE - 1), 'beyond the end') b:resize(SIZE) h = mix(h, b:u8(SIZE - 1))
$buffer:set(string.rep(string.char($int % 256), SIZE + $digit))
$value:buffer(3):set($text)
array[$index] = $int % 256
for i = 1, #array do array[i] = (h + i) % 256 end
do local a = $buffer:array($shape) a[$index] = $int % 256 h = mix(h, a[$index]) end
array:fill($int % 100):add($digit)
$buffer:array('u8', $offset, 8):$bulk
$buffer:array('u16', 0, 6, 5):copy(module.array('u8', {$byte, 2, 3, n, 5, 6}))
h = mix(h, $map:set($entry, $text))
h = mix(h, $map:delete($entry))
module.notify('changed', $key)
h = mix2(h, pcall($buffer.set_$scalar, $buffer, $edge, $unfit))
h = mix2(h, pcall(function() $value.$field = any end)) v.count, w.count = 1, 2
h = mix(h, b:u8(3)) redis.call('G.POKE', key, 3, n, $int % 2 * $growth) expect(b:u8(3) == n and v.last == n, 'a nested write is missed')
b:set_u8(3, 8) v.last = 9 redis.pcall('G.POKE', key, 3, 300, $int % 2 * $growth) expect(b:u8(3) == 8 and v.last == 9, 'a failure wrote')
b:set_u32(0, h) expect(redis.call('G.SHOW', key)[4] == h, 'a nested command misses a write')
h = mix(h, redis.call('INCR', key .. ':n')) redis.call('DEL', key .. ':n')`

	// These end many calls or replace a value, so they stand in rare branches.
	rareReadingStatements = `h = mix(h, $buffer:$scalar($edge))
h = mix(h, array[$int % 9])
check($condition, 'RARE refusal')
h = h + any
h = mix(h, v.missing)
h = mix(h, T.open($condition and 'text' or 'second'))
h = mix(h, murmur2(any, $unfit))
h = mix(h, b:probe($digit, SIZE * 8 + $digit * 9, $unfit, 1, 2, 3))
h = mix(h, v:buffer($unfit):size())
h = mix(h, redis.call('DUMP', $key))
b:set_u8(0, 1)
v.count = 1
h = mix(h, b:probe(2, 64, 0, $int, 0, 1, true))
do return h end`

	rareWritingStatements = `$buffer:set_$scalar($edge, $unfit)
array[$int % 9] = $unfit
b:set_u8(0, 1) redis.call('DEL', key) expect(not pcall(b.u8, b, 0), 'a deleted value is read') open(key)
v.count = 3 v:delete() expect(not pcall(function() return v.count end), 'a deleted field is read') open(key)
$value:delete() $buffer:$store open(key) open(other)
b:set_u8(0, 1) v.count = 4 T.create(key) expect(b:size() == 0 and v.count == 0, 'create leaves data') open(key)
b:set_u8(2, 6) redis.call('COPY', key, key .. ':t') b:set_u8(2, 7) redis.call('RENAME', key .. ':t', key) expect(b:u8(2) == 6, 'COPY')
if key ~= other then redis.call('COPY', other, key, 'REPLACE') end
redis.call('RENAME', key, other) open(key)
do local d = redis.call('DUMP', key) b:set_u8(4, 255 - b:u8(4)) redis.call('RESTORE', key, 0, d, 'REPLACE') h = mix(h, b:u8(4)) end
redis.call('SET', key, 'text') h = mix2(h, pcall(b.u8, b, 0)) redis.call('DEL', key) open(key)
v:expire_at(module.now() + 1000 + $int)
$value.label = string.rep('long', 70 + $int % 300)
for i = 1, 40 do m:set(module.key(i), s .. string.rep('.', 30)) b:set_u8(i, i) end
do local y = redis.pcall('G.WRITE$command', $key, $key, $int % 4, x, s, 0) h = mix(h, type(y) == 'table' and y.err or type(y)) end
do local y = summary(v) redis.pcall('G.WRITE$command', key, other, n % 4, -1, s, 0) expect(v:memo(summary) == y, 'a failure wrote') end`

	// These give the library state.
	tableStatements = `CONF.step = $int % 10
CONF.inner = {shift = $int % 256}
LIST[n % 3 + 1] = $int % 256`

	variableStatements = `variable = $int
K = $int % 256
NAME = s
bump = function(y) return y + n end
kept, keptBuffer, keptArray = v, b, array
h = mix2(h, pcall(function() return kept.count end))
h = mix2(h, pcall(function() return keptBuffer:u8(0) end))
h = mix2(h, pcall(function() return keptArray[1] end))
if keptBuffer then keptBuffer:set_u8(0, 1) end`

	compoundStatements = `if $condition then $block else $block end
if $condition then $block end
for i = 1, $int % 4 do $block end
h = mix2(h, pcall(function() $block end))
h = mix2(h, pcall(function() $block error('caught') end))
do local function inner() $block end inner() inner() end
do local co = coroutine.wrap(function() $block coroutine.yield() $block end) co() $block pcall(co) end`
)

// generatedChoices has the alternatives of each $name, between bars.
const generatedChoices = `int h|h|n|#s|K|$byte|(h + n * 7)|CONF.step|CONF.inner.shift|LIST[n % 3 + 1]|variable|v.count|b:u8($digit)
digit 0|1|2|3|4|5|6|7|8
size 64|64|200|470|1500|6000
growth 9|700|5000
burst 5|20|20|70|300
stride 1|7|64|67
offset $digit|56|SIZE - 8|$int % (SIZE - 7)|$int % (SIZE - 7)|$int % 8 * 4|(60 + $int % 5) % (SIZE - 7)
edge b:size() - $digit|SIZE - $int % 9|-1|0.5|2^31|2^53|0/0|any|nil
unfit $int|$int % 256|256|-1|65536|2^31|2^32|0.5|x|0/0|1/0|'12'|any|nil
modulus SIZE * 8|61|$int % 500 + 1
index 1|6|$int % 6 + 1
value v|v|w
buffer b|b|b|v:buffer(1)|v:buffer(2)|w:buffer(1)|v:buffer(n % 2 + 1)
map m|m|v:map(1)|w:map(2)
key key|key|other
field count|ratio|big|label|last
scalar u8|u16|u32|i32|f32|f64
element u8|u16|u32|i32|f32|f64|i64
shape '$element', $digit, 6|'$element', $digit, 6, 9|'$element', 0, 6, 8|'$element', SIZE - 48, 6
store set_u8($offset, $int % 256)|set_u16($offset, $int % 65536)|set_u32($offset, $int)|set_i32($offset, -$int)|$widestore
widestore set_f32($offset, x)|set_f64($offset, $int / 7)|set_u64($offset, $int, $int)|set_i64($offset, id or $int)
reduce sum|min|max|bytes
bulk sort()|fill($byte)|bxor(module.array('u8', 'abcdefgh'))|add($byte, 1, 'saturate')
hash murmur64a|xxh3
wide add64|mul64|xor64
text s|s|NAME|key|''|'constant'|(s .. n)
entry s|NAME|module.key($int % 8)|module.key(n, 'x')
condition h % 2 == 0|h % 5 > 0|n == $digit % 4|x > 50|#s > 4|opt ~= nil
result h|h|{h, s, v.count}|{double = h / 8}|module.OK|tostring(h)|h % 2 == 0|{h, {b:u8(0), v.big}}|nil|module.rows(array)`

// libraryState says what a generated library changes in Lua.
type libraryState int

const (
	noState libraryState = iota
	tableState
	variableState
)

// generatedEntry is a command, function or script.
type generatedEntry struct {
	words    []string // that precede the keys
	name     string   // in SCRIPT STATS
	options  bool     // it takes the optional arguments of a command
	rollback bool     // every error undoes its writes
}

type generatedProgram struct {
	source, script string
	state          libraryState
	entries        []generatedEntry
}

// library returns the source with the given code after each statement. The lines stay the same.
func (p *generatedProgram) library(afterStatement string) string {
	return strings.ReplaceAll(p.source, statementEnd, afterStatement)
}

type sourceGenerator struct {
	*rand.Rand
	choices     map[string][]string
	state       libraryState
	writes      bool     // the current function may
	common      []string // the templates of the current function
	depth, rare int      // of blocks; how many rare branches the function has
	helpers     map[bool][]string
}

var placeholder = regexp.MustCompile(`\$[a-z]+`)

func (g *sourceGenerator) oneOf(list []string) string { return list[g.IntN(len(list))] }

func (g *sourceGenerator) expand(template string) string {
	same := g.oneOf(g.choices["value"])
	return placeholder.ReplaceAllStringFunc(template, func(name string) string {
		switch name {
		case "$byte":
			return strconv.Itoa(g.IntN(256))
		case "$same":
			return same
		case "$command":
			return strconv.Itoa(g.IntN(2))
		case "$block":
			return g.block(1 + g.IntN(2))
		}
		return g.expand(g.oneOf(g.choices[name[1:]]))
	})
}

func templates(text string) []string { return strings.Split(text, "\n") }

const helperParameters = "key, other, n, x, s, id, opt, items, any, v, w, b, m, array, h"

func (g *sourceGenerator) statement() string {
	switch choice, helpers := g.IntN(20), g.helpers[g.writes]; {
	case choice < 2 && g.depth < 3:
		return g.expand(g.oneOf(templates(compoundStatements)))
	case choice < 3 && len(helpers) > 0:
		return "h = " + g.oneOf(helpers) + "(" + helperParameters + ")"
	case choice < 7:
		rare := templates(rareReadingStatements)
		if g.writes {
			rare = slices.Concat(rare, templates(rareWritingStatements), templates(rareWritingStatements))
		}
		if g.state != noState && g.IntN(2) == 0 {
			rare = templates([]string{tableState: tableStatements, variableState: variableStatements}[g.state])
		} else if g.IntN(3) == 0 {
			rare = g.common
		}
		g.rare++
		return fmt.Sprintf("if n == %d then %s end", commonSelectors+g.rare%(allSelectors-commonSelectors), g.expand(g.oneOf(rare)))
	}
	return g.expand(g.oneOf(g.common))
}

func (g *sourceGenerator) block(statements int) string {
	g.depth++
	text := "\n"
	for range statements {
		text += strings.Repeat("  ", g.depth) + g.statement() + statementEnd + "\n"
	}
	g.depth--
	return text + strings.Repeat("  ", g.depth)
}

// begin chooses the templates of the next function. Some functions get only the short ones, which machine code runs without a break.
func (g *sourceGenerator) begin(writes bool) {
	g.writes, g.common = writes, templates(readingStatements)
	if writes {
		g.common = slices.Concat(g.common, templates(writingStatements), templates(writingStatements))
	}
	if g.IntN(3) == 0 {
		slow := regexp.MustCompile(`pcall|redis\.|expect|module\.(array|buffer)|:array|\$map|mixAll`)
		g.common = slices.DeleteFunc(g.common, slow.MatchString)
	}
}

// helper returns a function that later ones can call.
func (g *sourceGenerator) helper(name string, writes bool) string {
	g.begin(writes)
	text := "local function " + name + "(" + helperParameters + ")" + g.block(1+g.IntN(3)) + "  return " +
		g.expand(g.oneOf([]string{"h", "mix(h, $int)"})) + "\nend\n"
	g.helpers[true] = append(g.helpers[true], name)
	if !writes {
		g.helpers[false] = append(g.helpers[false], name)
	}
	return text
}

// body returns the statements of an entry point.
func (g *sourceGenerator) body(writes bool) string {
	g.begin(writes)
	text := "\n  if pad > 0 then burn(pad) end\n  local v, w = T.open(key), T.open(other)\n"
	if writes {
		text += "  v, w = v or open(key), w or open(other)\n"
	} else {
		text += "  if not v or not w then return 'absent' end\n"
	}
	text += g.expand("  local b, m, any, h = v:buffer(1), v:map(1), id or opt or x, n\n  local array = b:array($shape)")
	text += g.block(2+g.IntN(12)) + "  if x < 0 then fail(x, b) end\n  return "
	if helpers := g.helpers[writes]; g.IntN(4) == 0 && len(helpers) > 0 {
		return text + g.oneOf(helpers) + "(" + helperParameters + ")\n"
	}
	return text + g.expand("$result") + "\n"
}

// script returns a script that calls the commands.
func (g *sourceGenerator) script() string {
	text := "#!lua flags=rollback\nlocal key, other, n, x, s, h = KEYS[1], KEYS[2], tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[3], 0\n" +
		"for _ = 1, tonumber(ARGV[4]) do end\nlocal function add(y) h = (h * 31 + #cjson.encode(y) + (tonumber(y) or 0)) % 1000003 end\n"
	for range 2 + g.IntN(4) {
		text += g.expand(g.oneOf([]string{
			"add(redis.call('G.WRITE$command', $key, other, n, math.abs(x), s, 0))",
			"add(redis.pcall('G.WRITE$command', key, $key, n, h % 3 - 1, s, 0))",
			"add(redis.pcall('G.READ', key, other, n, x, s, 0))",
			"for i = 0, $digit do add(redis.pcall('G.POKE', $key, i, h % 300, 0)) end",
			"if n == 4 + $digit then add(redis.call('DEL', $key)) end",
			"h = (h + #s * $byte + math.floor(x)) % 1000003",
		})) + "\n"
	}
	return text + "if x < 0 then error('failed as asked') end\nreturn {h, redis.call('G.SHOW', key)}"
}

func generateProgram(random *rand.Rand) *generatedProgram {
	g := &sourceGenerator{Rand: random, choices: map[string][]string{}, helpers: map[bool][]string{}, rare: random.IntN(allSelectors),
		state: []libraryState{noState, noState, tableState, variableState}[random.IntN(4)]}
	for _, line := range templates(generatedChoices) {
		name, list, _ := strings.Cut(line, " ")
		g.choices[name] = strings.Split(list, "|")
	}
	p := &generatedProgram{source: g.expand(generatedPrelude), state: g.state}
	for i := range g.IntN(4) {
		p.source += g.helper(fmt.Sprint("helper", i), i > 0)
	}
	for _, name := range []string{"G.WRITE0", "G.WRITE1", "G.READ"} {
		flags := ""
		if name == "G.READ" {
			flags = "'no-writes'"
		}
		p.source += fmt.Sprintf("module.command{syntax = '%s key other:key n:integer x:number s pad:integer [ID id:int64] [OPT opt] "+
			"[ITEMS item...]',\nflags = {%s}, callback = function(key, other, n, x, s, pad, id, opt, items)%send}\n",
			name, flags, g.body(flags == ""))
		p.entries = append(p.entries, generatedEntry{[]string{name}, name, true, true})
	}
	flags := g.oneOf([]string{"'rollback'", "'rollback'", ""})
	p.source += fmt.Sprintf("redis.register_function{function_name = 'run', flags = {%s}, callback = function(keys, args)\n"+
		"  local key, other, n, x, s, pad = keys[1], keys[2], tonumber(args[1]), tonumber(args[2]), args[3], tonumber(args[4])\n"+
		"  local id, opt, items = nil, args[5], nil%send}\n", flags, g.body(true))
	p.script = g.script()
	sha := fmt.Sprintf("%x", sha1.Sum([]byte(p.script)))
	p.entries = append(p.entries, generatedEntry{[]string{"FCALL", "run", "2"}, "run", false, flags != ""},
		generatedEntry{[]string{"EVALSHA", sha, "2"}, sha, false, true})
	return p
}

// randomCall returns the words of a call. The last of the fixed ones, at padIndex, is "0". Only a late call takes rare branches.
func (e *generatedEntry) randomCall(random *rand.Rand, late bool) []string {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	key, other, n, x := pick("a", "a", "b"), pick("a", "b", "b"), random.IntN(commonSelectors), strconv.Itoa(random.IntN(100))
	if late && random.IntN(2) == 0 {
		n = random.IntN(allSelectors)
	}
	if late && random.IntN(30) == 0 {
		other = pick("text", "second", "c")
	}
	if random.IntN(6) == 0 {
		x = pick("-1", "-1", "0.25")
		if late {
			x = pick("-1", "-2", "-3", "-4", "-5", "1e300")
		}
	}
	s := pick("", "a", "item", "seven77", "a longer item of 25 bytes") + pick("", "1", "2", "3")
	words := slices.Concat(e.words, []string{key, other, strconv.Itoa(n), x, s, "0"})
	if !late || random.IntN(4) > 0 {
		return words
	}
	if !e.options {
		return append(words, pick("3", "word"))
	}
	return append(words, strings.Fields(pick("ID 5", "ID 9007199254740993", "OPT 3", "OPT word", "ITEMS p q", "ID -1 OPT 0x10 ITEMS r"))...)
}

// padIndex is the position of the argument pad in a call.
func (e *generatedEntry) padIndex() int { return len(e.words) + 5 }
