package scripting

// Random graphs of libraries that share state in Lua. Each history runs with the reuse of memory on, off and poisoned, against a model.

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/tests/testutil/testseed"
)

// A stateKind is a way to hold one value in the top-level variable s. Only a registered function runs create, so the exports of a
// library that starts without state reach nothing that they could change.
type stateKind struct {
	create, put, get string
	atLoad           bool // create needs no globals, so the top level can run it too
}

var stateKinds = []stateKind{
	{"{x = false}", "s.x = v", "s.x", true},
	{"{}", "s[#s + 1] = v", "s[#s]", true},
	{"{{}}", "rawset(s[1], 'x', v)", "s[1].x", true},
	{"{}", "table.insert(s, 1, v)", "s[1]", true},
	{"{}", "setmetatable(s, {__index = {x = v}})", "s.x", true},
	{"{false}", "local t = {false} for i = 1, 150 do if i > 99 then t = s end t[1] = v end", "s[1]", true},
	{"(function(x) return function(v) x = v or x return x end end)()", "s(v)", "s()", true},
	{"(function(x) return function(v) for i = 1, 150 do if i > 99 and v then x = v end end return x end end)()", "s(v)", "s()", true},
	{"coroutine.wrap(function(x) while true do x = coroutine.yield(x) or x end end)", "s(v)", "s()", false},
}

// valueShapes make a value from the variable text. showValue gets the text back.
var valueShapes = []string{"text", "(' ' .. text):sub(2)", "{text}", "{{text}, n = 1}", "function() return text end",
	"cjson.decode(cjson.encode({text}))", "(function() local t = {} for i = 1, 300 do t[i] = text end return t end)()"}

const (
	showValue = "for _ = 1, 3 do v = type(v) == 'function' and v() or type(v) == 'table' and v[1] or v end return v or 'none'"
	spin      = " for i = 1, 3 do redis.call('GET', 'x') end for i = 1, 400 do local _ = {'spin' .. i} end "
	waits     = "waits"
)

// modelLibrary holds a value, or forwards to the library target.
type modelLibrary struct {
	target  int  // -1: none
	eager   bool // it has its state from the start
	created bool
	value   string
}

type graphHistory struct {
	*world
	random    *rand.Rand
	blind     bool // every library is said to keep nothing, so that only the write barrier protects its state
	libraries []*modelLibrary
	depth     int
	log       []string
	reached   map[string]int
}

func pick[T any](h *graphHistory, list ...T) T { return list[h.random.IntN(len(list))] }

// expect runs a command, and reports whether it has run. It may have to wait for a suspended one instead.
func (h *graphHistory) expect(want string, args ...string) bool {
	at := len(h.log)
	h.log = append(h.log, fmt.Sprintf("%*s%q", 2*h.depth, "", args))
	got := h.try(args)
	h.log[at] += fmt.Sprintf(" -> %q", got)
	if got == waits && h.depth > 0 {
		h.reached[waits]++
		return false
	}
	if !strings.Contains(got, want) {
		h.t.Fatalf("%s\n%q = %q, want %q", strings.Join(h.log, "\n"), args, got, want)
	}
	for _, lib := range h.r.libs.byName {
		lib.keeps = lib.keeps && !h.blind
	}
	return true
}

// try runs a command for a new client.
func (h *graphHistory) try(args []string) (reply string) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case engine.Conflict:
			h.ks.Rollback()
			h.r.Abort()
			reply = waits
		default:
			reply = fmt.Sprintf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	w := *h.world
	w.ctx.Reply = &w.out
	return w.do(args...)
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

// holder returns the index of the library whose state library i uses.
func (h *graphHistory) holder(i int) int {
	for h.libraries[i].target >= 0 {
		i = h.libraries[i].target
	}
	return i
}

// load adds or replaces library i.
func (h *graphHistory) load(i int) {
	m, code := &modelLibrary{target: -1, value: "none"}, ""
	if i == 0 || h.random.IntN(3) == 0 {
		kind := pick(h, stateKinds...)
		m.eager = kind.atLoad && h.random.IntN(3) == 0
		m.created = m.eager
		initial, reset := "nil", "s = "+kind.create
		if m.eager {
			initial, reset = kind.create, "put('none')"
		}
		code = fmt.Sprintf("local s = %s local function put(v) if s then %s end end local function get() return s and %s end "+
			"redis.register_function('reset%d', function() %s return 1 end)", initial, kind.put, kind.get, i, reset)
	} else {
		m.target = h.random.IntN(i)
		code = strings.ReplaceAll(pick(h,
			"local put, get = REQUIRE.put, REQUIRE.get",
			"local put, get = REQUIRE.bind()",
			"local l = REQUIRE local function put(v) l.put(v) end local function get() return l.get() end",
			"local function put(v) REQUIRE.put(v) end local function get() return REQUIRE.get() end",
		), "REQUIRE", fmt.Sprintf("redis.require('l%d')", m.target))
	}
	source := fmt.Sprintf(`#!lua name=l%[1]d
		%[2]s
		redis.export{put = put, get = get, bind = function() return function(v) put(v) end, function() return get() end end}
		local function store(_, args) local text = args[1] put(%[3]s) if args[2] then error('failed') end return 1 end
		redis.register_function('put%[1]d', store)
		redis.register_command{name = 'l%[1]d.put', callback = store}
		redis.register_function('get%[1]d', function() local v = get() %[4]s end)`, i, code, pick(h, valueShapes...), showValue)
	if !h.expect(bulk(fmt.Sprint("l", i)), "FUNCTION", "LOAD", "REPLACE", source) {
		return
	}
	if i == len(h.libraries) {
		h.libraries = append(h.libraries, nil)
	}
	h.libraries[i] = m
	if h.depth > 0 && m.target < 0 {
		h.reached["state loaded during a preemption"]++
	}
}

func (m *modelLibrary) put(text string) {
	if m.created {
		m.value = text
	}
}

func (h *graphHistory) put(i int) {
	n, text := fmt.Sprint(i), fmt.Sprint("value", len(h.log))
	call, want := pick(h, []string{"FCALL", "put" + n, "0", text}, []string{"l" + n + ".put", text},
		[]string{"EVAL", "return redis.call('l" + n + ".put', unpack(ARGV))", "0", text},
		[]string{"EVAL", "local text = ARGV[1] redis.require('l" + n + "').put(" + pick(h, valueShapes...) +
			") if ARGV[2] then error('failed') end return 1", "0", text}), ":1\r\n"
	if h.random.IntN(6) == 0 {
		call, want = append(call, "fail"), "failed"
	}
	if m := h.libraries[h.holder(i)]; h.expect(want, call...) {
		m.put(text)
		if m.created && !m.eager && h.holder(i) != i {
			h.reached["late state written through another library"]++
		}
	}
}

// preempt runs more steps while a script is suspended. That script may be in the middle of changing a library's state.
func (h *graphHistory) preempt() {
	text, before, after := fmt.Sprint("slow", len(h.log)), "", ""
	changed := &modelLibrary{}
	if len(h.libraries) > 0 && h.random.IntN(2) == 0 && h.depth == 0 {
		i := h.holder(h.random.IntN(len(h.libraries)))
		changed, before, after = h.libraries[i], fmt.Sprintf("local l = redis.require('l%d')", i), "l.put(mine)"
		if !h.blind { // no barrier stops a reader
			before += " l.put('half done')"
		}
	}
	pending := true
	waiting, beside := h.r.opt.Waiting, h.r.opt.Beside
	h.r.opt.Waiting = func(int, bool) bool { return pending && h.r.run.calls > 0 }
	h.r.opt.Beside = func() {
		pending = false
		h.depth++
		for range 1 + h.random.IntN(4) {
			h.step()
		}
		h.depth--
	}
	if h.expect(bulk(text), "EVAL", "local mine = {(' ' .. ARGV[1]):sub(2)} "+before+spin+after+" return mine[1]", "0", text) {
		changed.put(text)
	}
	h.r.opt.Waiting, h.r.opt.Beside = waiting, beside
}

func (h *graphHistory) step() {
	n := len(h.libraries)
	switch op, i := h.random.IntN(20), h.random.IntN(max(n, 1)); {
	case h.depth < 2 && (op < 2 || n == 0 && op < 10):
		h.preempt()
	case n == 0 || op < 4 && n < 5:
		h.load(n)
	case op == 4:
		h.load(i)
	case op < 7:
		if m := h.libraries[h.holder(i)]; h.expect(":1\r\n", "FCALL", fmt.Sprint("reset", h.holder(i)), "0") {
			m.created, m.value = true, "none"
		}
	case op < 12:
		h.put(i)
	case op < 15:
		h.expect(bulk("secret"), "EVAL", "local text, v = ARGV[1] for i = 1, 5 do v = "+pick(h, valueShapes...)+" end "+showValue, "0", "secret")
	default:
		h.expect(bulk(h.libraries[h.holder(i)].value), pick(h, []string{"FCALL", fmt.Sprint("get", i), "0"},
			[]string{"EVAL", fmt.Sprintf("local v = redis.require('l%d').get() %s", i, showValue), "0"})...)
	}
}

// runGraph returns the commands and replies of one history.
func runGraph(t *testing.T, seed uint64, mode lua.ReuseMode, blind bool, reached map[string]int) []string {
	h := &graphHistory{world: newWorld(t), random: rand.New(rand.NewPCG(seed, 0)), blind: blind, reached: reached}
	var now int64
	h.ctx.Env.Nanotime = func() int64 { now++; return now }
	h.r.Limits.Concurrent, h.r.Limits.AsideAfter = true, 0
	h.r.SetCompile(lua.CompileEverything)
	h.r.state.SetReuse(mode)
	for range 100 {
		h.step()
	}
	return h.log
}

func TestLibraryGraphs(t *testing.T) {
	reached := map[string]int{}
	for seed := range testseed.Range(uint64(40)) {
		for _, blind := range []bool{false, true} {
			var want []string
			for _, mode := range []lua.ReuseMode{lua.ReuseOff, lua.ReuseOn, lua.ReusePoisoned} {
				if !t.Run(fmt.Sprintf("seed=%d,blind=%t,mode=%d", seed, blind, mode), func(t *testing.T) {
					got := runGraph(t, seed, mode, blind, reached)
					if want != nil && !slices.Equal(got, want) {
						t.Errorf("history:\n%s\nwithout reuse:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
					}
					want = got
				}) {
					return
				}
			}
		}
	}
	for _, state := range []string{waits, "state loaded during a preemption", "late state written through another library"} {
		if reached[state] == 0 && testseed.AtLeast(10) {
			t.Errorf("no history has reached %q", state)
		}
	}
}
