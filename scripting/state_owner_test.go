package scripting

// Whose code the functions in a library's state are.

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/tests/testutil/testseed"
)

// profileLibrary exports one of two tables, and keeps the other to itself. NAME is its name, and REQUIRED is more of its top level.
const profileLibrary = `NAME
	local current, spare REQUIRED
	local function format(s) return s end
	local makers = {
		data = function() return 'text' end,
		pure = function() return string.upper end,
		private = function() return function(s) return s end end,
		call = function() return redis.call end,
		exported = function() return format end,
		other = function() return redis.require('helper').format end,
		library = function() return {cjson, table} end,
		coroutine = function() return coroutine.wrap(function() end) end,
	}
	local function configure(kind) current, spare = {own = makers[kind]()}, spare or {} return 1 end
	redis.register_function('NAME_configure', function(_, args) return configure(args[1]) end)
	redis.register_command{name = 'NAME.configure', callback = function(_, args) return configure(args[1]) end}
	redis.register_function('NAME_update', function(_, args) current.own = makers[args[1]]() return 1 end)
	redis.register_function('NAME_swap', function() current, spare = spare, current return 1 end)
	redis.export{format = format, get = function() return current end}`

// bystander requires the library NAME. It can keep its table, and store code there later.
const bystander = `NAME_user
	local lib, n, hooks, kept = redis.require('NAME'), 0, {}
	redis.register_function('NAME_count', function() n = n + 1 return 1 end)
	redis.register_function('NAME_hook', function() hooks[1] = {redis.call, lib.format, function() end} return 1 end)
	redis.register_command{name = 'NAME.count', callback = function() lib.format('x') n = n + 1 return 1 end}
	redis.register_function('NAME_keep', function() kept = lib.get() return 1 end)
	redis.register_function('NAME_plant', function() kept.planted = redis.call return 1 end)`

const profileOwner = `NAME_owner
	local lib = redis.require('NAME')
	local function use() return lib.get() and 1 end
	redis.register_function{function_name = 'NAME_use', flags = {'run-as-owner'}, callback = use}
	redis.register_command{name = 'NAME.use', flags = {'run-as-owner'}, callback = use}`

// profileModel says which tables of a profileLibrary hold a caller's code.
type profileModel struct {
	name                 string
	required             *profileModel
	current, spare, kept *bool // kept may be nil
	// attacked says that a caller has stored code since the library was loaded. Its own code may then be refused too.
	attacked bool
}

type profileHistory struct {
	*world
	random *rand.Rand
	log    []string
}

func (h *profileHistory) oneOf(list ...string) string { return list[h.random.IntN(len(list))] }

func (h *profileHistory) kind() string {
	return h.oneOf("data", "pure", "private", "call", "exported", "other", "library", "coroutine")
}

// call runs a command for m's library, and returns its reply.
func (h *profileHistory) call(m *profileModel, line string) string {
	line = strings.ReplaceAll(line, "NAME", m.name)
	got := h.do(strings.Fields(line)...)
	h.log = append(h.log, fmt.Sprintf("%s -> %q", line, got))
	return got
}

func (h *profileHistory) must(m *profileModel, line string) {
	if got := h.call(m, line); got != ":1\r\n" {
		h.t.Fatalf("the last reply is not 1:\n%s", strings.Join(h.log, "\n"))
	}
}

func (h *profileHistory) load(m *profileModel, source string) {
	required := ""
	if m.required != nil {
		required = "local base = redis.require('" + m.required.name + "')"
	}
	source = strings.NewReplacer("NAME", m.name, "REQUIRED", required).Replace(source)
	h.log = append(h.log, "load "+source[:strings.Index(source, "\n")])
	h.loadLibraries(fmt.Sprint(source, " -- ", len(h.log)))
}

// reset follows a load of m's library.
func (h *profileHistory) reset(m *profileModel) {
	m.current, m.spare, m.kept, m.attacked = new(bool), new(bool), nil, false
	h.must(m, "FCALL NAME_configure 0 "+h.kind())
}

// step runs one call for m. Only if hostile is set may that store a caller's code.
func (h *profileHistory) step(m *profileModel, hostile bool) {
	switch op := h.random.IntN(12); {
	case op < 2:
		h.must(m, h.oneOf("FCALL NAME_configure 0 ", "NAME.configure ")+h.kind())
		m.current = new(bool)
	case op == 2:
		h.must(m, "FCALL NAME_update 0 "+h.kind())
	case op < 5:
		h.must(m, "FCALL NAME_swap 0")
		m.current, m.spare = m.spare, m.current
	case op < 8:
		h.must(m, h.oneOf("FCALL NAME_count 0", "FCALL NAME_hook 0", "NAME.count", "EVAL return(redis.call('NAME.count')) 0",
			"EVAL redis.require('NAME').get().data={1,string.lower,math.floor}return(1) 0"))
	case op == 8:
		h.must(m, "FCALL NAME_keep 0")
		m.kept = m.current
	case op == 9 && !hostile:
		h.load(m, h.oneOf(bystander, profileOwner))
		m.kept = nil
	case op == 10 && hostile && m.kept != nil:
		h.must(m, "FCALL NAME_plant 0")
		*m.kept, m.attacked = true, true
	case op == 11 && hostile && h.random.IntN(3) == 0:
		h.must(m, "EVAL redis.require('NAME').get().planted="+
			h.oneOf("redis.call", "redis.require('NAME').format", "{table.insert}", "function()end")+";return(1) 0")
		*m.current, m.attacked = true, true
	}
}

// TestOwnersRefuseExactlyTheCallersCode runs the calls of three libraries, one of which requires another, in random order.
func TestOwnersRefuseExactlyTheCallersCode(t *testing.T) {
	verdicts := map[bool]int{}
	for seed := range testseed.Range(uint64(60)) {
		h := &profileHistory{world: newWorld(t), random: rand.New(rand.NewPCG(seed, 0))}
		base := &profileModel{name: "base"}
		models := []*profileModel{base, {name: "middle", required: base}, {name: "apart"}}
		h.loadLibraries("helper\nredis.export{format = function(s) return s end}")
		for _, m := range models {
			for _, source := range []string{profileLibrary, bystander, profileOwner} {
				h.load(m, source)
			}
			h.reset(m)
		}
		for range 150 {
			m := models[h.random.IntN(len(models))]
			if h.random.IntN(30) == 0 {
				h.load(base, profileLibrary) // and with it the libraries that require it
				h.reset(base)
				h.reset(models[1])
			}
			if h.step(m, seed%2 == 1); h.random.IntN(4) > 0 {
				continue
			}
			planted, attacked := *m.current, m.attacked
			if m.required != nil {
				planted, attacked = planted || *base.current, attacked || base.attacked
			}
			got := h.call(m, h.oneOf("FCALL NAME_use 0", "NAME.use"))
			refused := strings.Contains(got, "a function has been stored")
			if planted && !refused || !attacked && got != ":1\r\n" {
				t.Fatalf("seed %d: refused = %t, want %t after\n%s", seed, refused, planted, strings.Join(h.log, "\n"))
			}
			verdicts[refused]++
		}
	}
	if testseed.AtLeast(10) && min(verdicts[true], verdicts[false]) < 20 {
		t.Errorf("the histories are one-sided: verdicts %v", verdicts)
	}
}

func (w *world) loadProfile() {
	for _, source := range []string{profileLibrary, bystander, profileOwner} {
		w.loadLibraries(strings.NewReplacer("NAME", "lib", "REQUIRED", "").Replace(source))
	}
}

func TestCallersMayStoreOnlyPureFunctions(t *testing.T) {
	w := newWorld(t)
	w.loadProfile()
	w.expectReplies("FCALL lib_configure 0 data", ":1")
	for want, values := range map[string]string{
		":1": "string string.gsub math.floor bit struct cmsgpack cjson.encode cjson.decode table.concat tostring tonumber type pairs unpack",
		"a function has been stored": "pcall xpcall load loadstring getfenv setfenv getmetatable setmetatable rawset error assert newproxy " +
			"collectgarbage table.insert table.remove table.sort table.foreach math.randomseed cjson.encode_number_precision cjson.new " +
			"coroutine.wrap coroutine.yield string.gmatch('a','a') redis.call redis.pcall redis.log redis",
	} {
		for value := range strings.FieldsSeq(values) {
			w.expectReplies("EVAL redis.require('lib').get().f="+value+";return(1) 0", ":1")
			if got := w.do("FCALL", "lib_use", "0"); !strings.Contains(got, want) {
				t.Errorf("after a caller has stored %s, the owner's function = %q, want %q", value, got, want)
			}
		}
	}
}

// The library has stored redis.call itself, but not there.
func TestCallerMayNotReuseALibrarysCode(t *testing.T) {
	for _, script := range []string{
		"t.format = t.own",
		"t.more = {own = t.own}",
		"t[t.own] = 1",
		"local env = {redis.call} setfenv(lib.format, env) t.more = env",
	} {
		w := newWorld(t)
		w.loadProfile()
		w.expectReplies("FCALL lib_configure 0 call", ":1")
		w.do("EVAL", "local lib = redis.require('lib') local t = lib.get() "+script, "0")
		if got := w.do("FCALL", "lib_use", "0"); !strings.Contains(got, "a function has been stored") {
			t.Errorf("after %s, the owner's function = %q, want a refusal", script, got)
		}
	}
}

func TestDebuggersCodeIsNotTheLibrarys(t *testing.T) {
	w := newWorld(t)
	w.r.state.Register("", []lua.Function{{Name: "breakpoint", Fn: func(c *lua.Call) int {
		(&session{dbg: &w.r.debug}).evalWith(c, "local t = ... ", "t.k5 = {redis.call}", c.Arg(1))
		return 0
	}}})
	w.loadLibraries(settingsLibrary+" redis.register_function('stop', function() all.n = 1 breakpoint(all) return 1 end)", ordersLibrary)
	w.expectReplies("FCALL fill 0 5", ":1", "FCALL stop 0", ":1", "FCALL order 0", "a function has been stored")
}

// Each call of hold stores a function whose variable is still on the stack, which the barrier cannot vouch for.
func TestStateThatNoOwnerUsesIsNotInspectedForEver(t *testing.T) {
	w := newWorld(t)
	w.loadLibraries(settingsLibrary+" redis.register_function('hold', function(_, args) all.f = function() return args end return 1 end)",
		counterLibrary)
	w.expectReplies("FCALL fill 0 5000", ":1")
	alternate := func() int64 {
		w.countState()
		before := w.r.state.Visits()
		for range 20 {
			w.expectReplies("FCALL hold 0", ":1", "FCALL count 0", ":1")
		}
		return w.r.state.Visits() - before
	}
	if alternate(); alternate() > 5000 {
		t.Error("a change of the writer still visits the whole state")
	}
}
