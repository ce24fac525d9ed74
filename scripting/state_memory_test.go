package scripting

// The time and memory that the Lua state of libraries takes.

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
	"github.com/evald/evald/tests/testutil/testseed"
)

func (w *world) loadLibraries(sources ...string) {
	w.t.Helper()
	for _, source := range sources {
		if got := w.do("function", "load", "replace", "#!lua name="+source); got[0] == '-' {
			w.t.Fatal(got)
		}
	}
}

// countState does what the loop does some time after a change.
func (w *world) countState() (steps int) {
	for w.r.StateCountDue() {
		w.r.CountState()
		steps++
	}
	return steps
}

const (
	settingsLibrary = `settings
		local all
		redis.register_function('fill', function(_, args) all = {} for i = 1, args[1] do all['k' .. i] = {i} end return 1 end)
		redis.register_function('number', function() all.k1[1] = all.k1[1] + 1 all.last = all.k1[1] return 1 end)
		redis.register_function('table', function() all.k2 = {{2}, all.k3} return 1 end)
		redis.export{get = function(k) return all[k][1] end, put = function(k, v) all[k] = {v} end,
			entry = function(k) return all[k] end}`
	counterLibrary = `counter
		local settings, n, hooks = redis.require('settings'), 0, {}
		redis.register_function('count', function() n = n + 1 return 1 end)
		redis.register_function('hook', function() hooks[1] = function() return n end return 1 end)`
	ordersLibrary = `orders
		local settings = redis.require('settings')
		redis.register_function{function_name = 'order', flags = {'run-as-owner'}, callback = function() return settings.get('k5') end}`
)

func TestWriteCostsOnlyWhatItChanges(t *testing.T) {
	for _, write := range []string{"FCALL count 0", "FCALL hook 0", "FCALL number 0", "FCALL table 0",
		"EVAL redis.require('settings').put('new',1)return(1) 0"} {
		visits := func(entries int) int64 {
			w := newWorld(t)
			w.loadLibraries(settingsLibrary, counterLibrary, ordersLibrary)
			w.expectReplies(fmt.Sprint("FCALL fill 0 ", entries), ":1", "FCALL count 0", ":1", "FCALL order 0", ":5")
			w.countState()
			before := w.r.state.Visits()
			for range 20 {
				w.expectReplies(write, ":1", "FCALL order 0", ":5")
			}
			visits := w.r.state.Visits() - before
			w.expectReplies("EVAL redis.require('settings').put('k9',pcall)return(1) 0", ":1", "FCALL order 0", "a function has been stored")
			return visits
		}
		if small, large := visits(100), visits(10_000); large != small {
			t.Errorf("%s: %d visits with 10,000 settings, want %d as with 100", write, large, small)
		}
	}
}

func TestLoadDoesNotVisitOthersState(t *testing.T) {
	const cache = `cache
		local all = {}
		redis.register_function('cache', function(_, args) for i = 1, args[1] do all[i] = {i} end return 1 end)
		redis.export{get = function(i) return all[i] end}`
	visits := func(entries int) int64 {
		w := newWorld(t)
		w.loadLibraries(settingsLibrary, cache)
		w.expectReplies(fmt.Sprint("FCALL fill 0 ", entries), ":1", fmt.Sprint("FCALL cache 0 ", entries), ":1")
		w.countState()
		before := w.r.state.Visits()
		w.loadLibraries(ordersLibrary, counterLibrary, "both\nredis.export{redis.require('settings').get, redis.require('cache').get}")
		visits := w.r.state.Visits() - before

		const copier = "#!lua name=copier\nlocal k5 = redis.require('settings').entry('k5') " +
			"redis.register_function{function_name = 'copy', flags = {'run-as-owner'}, callback = function() return k5[1] end}"
		if got := w.do("function", "load", copier); !strings.Contains(got, "keeps state") {
			t.Errorf("an owner's library that holds a table of another = %q, want a refusal", got)
		}
		w.expectReplies("EVAL redis.require('settings').entry('k5')[1]=6 0", "$-1", "FCALL order 0", ":6")
		return visits
	}
	if small, large := visits(100), visits(10_000); large != small {
		t.Errorf("%d visits with 10,000 entries, want %d as with 100", large, small)
	}
}

func TestFirstChangesDoNotConcernOtherConstants(t *testing.T) {
	const tables = "\nlocal t = {} for i = 1, 1000 do t[i] = {i} end "
	w := newWorld(t)
	w.loadLibraries("a"+tables+"redis.register_function('change', function(_, args) t[args[1] + 0][1] = 0 return 1 end)",
		"b"+tables+"redis.register_function('read', function() return t[7][1] end)")
	before := w.r.state.Visits()
	for i := 1; i <= 100; i++ {
		w.expectReplies(fmt.Sprint("FCALL change 0 ", i), ":1", "FCALL read 0", ":7")
	}
	if n := w.r.state.Visits() - before; n > 2000 || !w.r.libs.byName["b"].constant() {
		t.Errorf("%d visits, want at most 2,000; the other library is constant: %t", n, w.r.libs.byName["b"].constant())
	}
}

// hoardingLibrary keeps 100 KB more with each call of keep. The first %s is what it keeps them in, the second how it adds v.
const hoardingLibrary = `hoard
	local s, n = %s, 0
	local function keep() local v = {('x'):rep(1e5)} %s n = n + 1 return n end
	redis.register_function('keep', function() redis.call('INCR', 'calls') return keep() end)
	redis.register_function('keep_many', function() for i = 1, 1000 do keep() end end)
	redis.register_function('kept', function() return n end)
	redis.register_function('reset', function() s = {} return 1 end)
	redis.register_function('clear', function() for k in pairs(s) do s[k] = nil end return 1 end)
	redis.register_function('shift', function() while s[1] do table.remove(s, 1) end return 1 end)
	redis.export{keep = keep}`

const (
	stateLimit = minStateLimit
	refusal    = "-OOM library 'hoard' keeps"
)

// fill repeats a call until it is refused, and returns how often it has succeeded.
func (w *world) fill(call ...string) int {
	w.t.Helper()
	for n := range 2 * stateLimit / 100_000 {
		if got := w.do(call...); strings.HasPrefix(got, refusal) {
			return n
		} else if got[0] == '-' {
			w.t.Fatalf("%q = %s", call, got)
		}
	}
	w.t.Fatalf("%q is not refused at twice the limit", call)
	return 0
}

func TestStateHasALimit(t *testing.T) {
	for name, c := range map[string][2]string{
		"list":      {"{}", "s[#s + 1] = v"},
		"insert":    {"{}", "table.insert(s, 1, v)"},
		"keys":      {"{}", "rawset(s, v, true)"},
		"variable":  {"nil", "s = {v, s}"},
		"closures":  {"nil", "local before = s s = function() return v, before end"},
		"metatable": {"{}", "v[2] = getmetatable(s) setmetatable(s, v)"},
		"inner":     {"{{}}", "s[1][2], s[1] = v, v v[3] = s[2] s[2] = v"},
		"coroutine": {"nil", "s = s or coroutine.wrap(function(l) while true do l = {coroutine.yield(), l} end end) s(v)"},
	} {
		for _, call := range []string{"FCALL keep 0", "EVAL return(redis.require('hoard').keep()) 0"} {
			t.Run(name+"/"+call[:4], func(t *testing.T) {
				w := newWorld(t)
				w.r.LimitState(stateLimit, 0)
				w.loadLibraries(fmt.Sprintf(hoardingLibrary, c[0], c[1]),
					"other\nlocal t = {} redis.register_function('add', function() t[#t + 1] = {} return #t end)")
				n := w.fill(strings.Fields(call)...)
				if kept := int64(n) * 100_000; kept < stateLimit*9/10 || kept > stateLimit*11/10 || w.r.StateMemory() < kept {
					t.Errorf("refused at %d bytes, counted as %d; want about %d", kept, w.r.StateMemory(), stateLimit)
				}
				calls := w.do("GET", "calls")
				w.expectReplies("FCALL keep 0", refusal, "FCALL kept 0", fmt.Sprintf(":%d ", n), "FCALL add 0", ":1")
				if got := w.do("GET", "calls"); got != calls {
					t.Errorf("a refused call has changed a key from %q to %q", calls, got)
				}
			})
		}
	}
}

func TestFullLibraryRecovers(t *testing.T) {
	source := func(add string) string { return fmt.Sprintf(hoardingLibrary, "{}", add) }
	for name, c := range map[string]struct {
		add  string
		cure func(w *world)
	}{
		"new table":       {"s[#s + 1] = v", func(w *world) { w.expectReplies("FCALL reset 0", ":1") }},
		"removed values":  {"s[#s + 1] = v", func(w *world) { w.expectReplies("FCALL clear 0", ":1") }},
		"removed keys":    {"s[v[1] .. n] = 1", func(w *world) { w.expectReplies("FCALL clear 0", ":1") }},
		"table.remove":    {"s[#s + 1] = v", func(w *world) { w.expectReplies("FCALL shift 0", ":1") }},
		"reload":          {"s[#s + 1] = v", func(w *world) { w.loadLibraries(source("s[#s + 1] = v")) }},
		"a higher limit":  {"s[#s + 1] = v", func(w *world) { w.r.LimitState(stateLimit*5/2, 0) }},
		"a count in turn": {"s[#s + 1] = v", func(w *world) { w.r.LimitState(stateLimit*5/2, 0); w.r.CountState() }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.r.LimitState(stateLimit, 0)
			w.loadLibraries(source(c.add))
			first := w.fill("FCALL", "keep", "0")
			c.cure(w)
			if again := w.fill("FCALL", "keep", "0"); again < first*8/10 {
				t.Errorf("%d calls succeed afterwards, want about %d", again, first)
			}
		})
	}
}

// A count between runs finds a library full, but only the next one flags its objects.
func TestCountBetweenRunsDoesNotDelayTheLimit(t *testing.T) {
	const most = stateLimit*17/16/100_000 + 2
	for at := stateLimit / 100_000; at < most; at++ {
		w := newWorld(t)
		w.r.LimitState(stateLimit, 0)
		w.loadLibraries(fmt.Sprintf(hoardingLibrary, "{}", "s[#s + 1] = v"))
		n := 0
		for ; n <= most && w.do("FCALL", "keep", "0")[0] == ':'; n++ {
			if n == at {
				w.r.CountState()
			}
		}
		if n > most {
			t.Fatalf("with a count after call %d, over %d calls succeed", at, most)
		}
	}
}

func TestLibrariesShareTheLimit(t *testing.T) {
	w := newWorld(t)
	w.r.LimitState(stateLimit, 0)
	for i := range 30 {
		w.loadLibraries(fmt.Sprintf("plain%d\nredis.register_function('plain%[1]d', function() return 1 end)", i))
	}
	w.loadLibraries(fmt.Sprintf(hoardingLibrary, "{}", "s[#s + 1] = v"),
		"large\nlocal t = {} redis.register_function('grow', function() t[#t + 1] = ('x'):rep(1e5) return 1 end)")
	for range 200 {
		w.do("FCALL", "grow", "0")
	}
	if kept := w.fill("FCALL", "keep", "0") * 100_000; kept < stateLimit*4/10 || kept > stateLimit*6/10 {
		t.Errorf("the second library is refused at %d bytes, want half of %d", kept, stateLimit)
	}
	w.expectReplies("FCALL keep 0", ", and 'large' keeps", "FCALL grow 0", "-OOM library 'large' keeps")
}

func TestOneCallCannotPassTheStateLimit(t *testing.T) {
	for add, want := range map[string]string{
		"s[#s + 1] = v": refusal,
		"s = coroutine.wrap(function(l) for i = 1, 1e3 do l = {('x'):rep(1e5), l} end end) s()": errMemory,
	} {
		w := newWorld(t)
		w.r.Limits.MaxMemory = 2 * stateLimit
		w.r.LimitState(w.r.Limits.MaxMemory, 2*stateLimit)
		w.loadLibraries(fmt.Sprintf(hoardingLibrary, "{}", add))
		w.expectReplies("FCALL keep_many 0", want)
		if w.countState(); w.r.StateMemory() > 3*stateLimit {
			t.Errorf("%s: the library keeps %d bytes", add, w.r.StateMemory())
		}
	}
}

func TestLoadedCodeCounts(t *testing.T) {
	const load = "local function load() return loadstring('return function() local a ' .. ('a = a < a '):rep(1e4) .. 'end')() end "
	w := newWorld(t)
	w.r.Limits.MaxMemory = stateLimit
	w.r.LimitState(stateLimit, 0)
	for keeps, want := range map[string]string{"t[1]": ":1\r\n", "t[i]": "-" + errMemory} {
		if got := w.do("EVAL", load+"local t = {} for i = 1, 60 do "+keeps+" = load() end return 1", "0"); !strings.HasPrefix(got, want) {
			t.Errorf("60 functions in %s = %q, want %q", keeps, got, want)
		}
	}
	w.loadLibraries(fmt.Sprintf(hoardingLibrary, "{}", load+"s[#s + 1] = load()"))
	if n := w.fill("FCALL", "keep", "0"); n > 60 {
		t.Errorf("a library keeps %d such functions", n)
	}
}

func TestConstantsCountAsState(t *testing.T) {
	w := newWorld(t)
	w.r.LimitState(stateLimit, 0)
	source := func(name string, bytes int) string {
		return fmt.Sprintf("%s\nlocal text = ('x'):rep(%d) redis.export{size = function() return #text end}", name, bytes)
	}
	w.loadLibraries(source("a", 12<<20), source("a", 13<<20), "user\nlocal a = redis.require('a') redis.export{a = a}")
	if got := w.r.StateMemory(); got < 13<<20 || got > 14<<20 {
		t.Errorf("state = %d bytes, want 13 MB", got)
	}
	if got := w.do("function", "load", "#!lua name="+source("hoard", 12<<20)); !strings.HasPrefix(got, refusal) {
		t.Errorf("a library beyond the limit = %q, want %q", got, refusal)
	}
	w.loadLibraries(source("small", 4<<20))
	w.r.LimitState(1, 0)
	w.loadLibraries(source("a", 12<<20)) // a known version, as after a restart
	w.expectReplies("FUNCTION FLUSH", "OK", "FCALL lock_status 1 k", "")
	if got := w.r.StateMemory(); got != 0 {
		t.Errorf("state after FUNCTION FLUSH = %d bytes, want 0", got)
	}
}

func TestCountBetweenRunsTakesShortSteps(t *testing.T) {
	w := newWorld(t)
	w.loadLibraries(settingsLibrary)
	w.expectReplies("FCALL fill 0 50000", ":1")
	before := w.r.state.Visits()
	steps := w.countState()
	if each := (w.r.state.Visits() - before) / int64(steps); each > 5000 || w.r.StateMemory() < 50_000*100 {
		t.Errorf("%d steps of %d visits count %d bytes", steps, each, w.r.StateMemory())
	}
	w.expectReplies("FCALL fill 0 1", ":1")
	if w.countState(); w.r.StateMemory() > 10_000 {
		t.Errorf("state after a reset = %d bytes", w.r.StateMemory())
	}
}

func TestWeakStateIsReleased(t *testing.T) {
	for mode, add := range map[string]string{"v": "s[#s + 1] = v", "k": "s[v] = n", "kv": "s[v] = v"} {
		for _, background := range []bool{false, true} {
			w := newWorld(t)
			w.loadLibraries(fmt.Sprintf(hoardingLibrary, "redis.lua.setmetatable({}, {__mode = '"+mode+"'})", add))
			before := testheap.Live()
			for i := range 300 {
				w.expectReplies("FCALL keep 0", fmt.Sprintf(":%d ", i+1))
			}
			limit := int64(2 << 20)
			if background {
				w.countState()
				limit = 90_000
			}
			if grown := testheap.Live() - before; grown > limit+700_000 || w.r.StateMemory() > limit { // with the pools
				t.Errorf("mode %s: 30 MB of weak entries keep %d bytes, counted as %d", mode, grown, w.r.StateMemory())
			}
		}
	}
}

// TestWeakStateKeepsWhatIsInUse moves objects between three holders at random, also between the steps of a count.
func TestWeakStateKeepsWhatIsInUse(t *testing.T) {
	const holder = `
		local held = {}
		for i = 1, 3000 do held['padding' .. i] = {} end
		redis.export{put = function(i, v) held[i] = v end, take = function(i) local v = held[i] held[i] = nil return v end}`
	for seed := range testseed.Range(uint64(10)) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(t)
		w.loadLibraries("h1"+holder, `cache
			local byID, ids = redis.lua.setmetatable({}, {__mode = 'v'}), redis.lua.setmetatable({}, {__mode = 'k'})
			redis.export{add = function(i, v) byID[i], ids[v] = v, i return v end, has = function(i) return ids[byID[i] or ids] == i end}`,
			"h2"+holder, "h3"+holder)
		places := map[int]int{} // of the objects that are in use
		script := func(text string, a ...any) {
			t.Helper()
			if got := w.do("EVAL", "local c, R = redis.require('cache'), redis.require "+fmt.Sprintf(text, a...), "0"); got != "$-1\r\n" {
				t.Fatalf("seed %d: %s = %s", seed, fmt.Sprintf(text, a...), got)
			}
		}
		for range 300 {
			i, to := random.IntN(8), 1+random.IntN(3)
			collect := []string{"", "", "collectgarbage()", "local garbage = ('x'):rep(2e6)"}[random.IntN(4)]
			switch from := places[i]; {
			case random.IntN(2) == 0:
				w.r.CountState()
			case from == 0:
				script("local v = c.add(%d, %s) %s R('h%d').put(%[1]d, v)", i, []string{"{}", "function() end"}[random.IntN(2)], collect, to)
				places[i] = to
			case random.IntN(4) == 0:
				script("R('h%d').take(%d) collectgarbage() assert(not c.has(%[2]d))", from, i)
				delete(places, i)
			default:
				script("local v = R('h%d').take(%d) %s R('h%d').put(%[2]d, v)", from, i, collect, to)
				places[i] = to
			}
			for i := range places {
				script("assert(c.has(%d))", i)
			}
		}
	}
}

func TestFinishedCallPinsNothing(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	for name, call := range map[string][]string{
		"redis.call":       {"EVAL", "return redis.call('EXISTS', unpack(ARGV))", "0"},
		"refused call":     {"EVAL", "table.insert(ARGV, {}) return redis.pcall('EXISTS', unpack(ARGV))", "0"},
		"shorter call":     {"EVAL", "redis.call('EXISTS', unpack(ARGV)) return redis.call('DBSIZE')", "0"},
		"reply":            {"EVAL", "return #redis.call('GET', 'large')", "0"},
		"coroutine":        {"EVAL", "coroutine.wrap(function(s) redis.call('DBSIZE') coroutine.yield() end)(ARGV[#ARGV]:rep(4))", "0"},
		"error":            {"EVAL", "local s = ARGV[#ARGV]:rep(4) error({err = 'failed', s})", "0"},
		"function":         {"FCALL", "exists", "0"},
		"module's command": {"M.LAST"},
		"memo":             {"M.MEMO"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.loadLibraries(`m
				local module = redis.register_module{}
				local T = module.type{name = 'memo', fields = {'n'}}
				redis.register_function('exists', function(_, args) return redis.call('EXISTS', unpack(args)) end)
				module.command{syntax = 'M.LAST key...', callback = function(keys) return redis.call('EXISTS', unpack(keys)) end}
				module.command{syntax = 'M.MEMO key more...', callback = function(key, more)
					return T.create(key):memo(function() return tostring(#more) end)
				end}`)
			w.do("SET", "large", large)
			w.do(append(call, "k", "k")...)
			w.do("EVAL", "return redis.call('DBSIZE')", "0")
			before := testheap.Live()
			for k := 20; k > 0; k-- {
				args := call
				for i := range k {
					args = append(args, strconv.Itoa(k+i))
				}
				if got := w.do(append(args, large)...); got[0] == '-' && name != "error" && name != "refused call" {
					t.Fatal(got)
				}
			}
			w.ctx.Args = nil
			if grown := testheap.Live() - before; grown > 900_000 {
				t.Errorf("%d bytes stay after the calls", grown)
			}
			w.do("DBSIZE")
		})
	}
}
