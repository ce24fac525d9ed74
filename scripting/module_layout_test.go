package scripting

import (
	"fmt"
	"strings"
	"testing"
)

func (w *world) deployType(declaration, want string) {
	w.t.Helper()
	got := w.deployModule(`local T = module.type{name = 'acct', ` + declaration + `}
		module.command{syntax = 'A.SET key n:integer', callback = function(key, n) T.create(key).a = n return n end}
		module.command{syntax = 'A.GET key f', flags = {'no-writes'}, callback = function(key, f) return T.open(key)[f] end}`)
	if !strings.Contains(got, want) || want == "" && got[0] == '-' {
		w.t.Errorf("%s: got %q, want %q", declaration, got, want)
	}
}

func TestLayouts(t *testing.T) {
	w := newWorld(t)
	w.deployType("fields = {'b', 'a'}", "")
	w.deployType("fields = {'a', 'b', 'c'}", "") // there is no value yet
	w.expectReplies("A.SET k 5", ":5")
	refusals := func() {
		t.Helper()
		for _, fields := range []string{"'b', 'a', 'c'", "'a', 'c'", "'a', 'b:int64', 'c'", "'a', 'b', 'd'"} {
			w.deployType("fields = {"+fields+"}", "would misread")
		}
		w.deployType("version = 2, fields = {'a', 'b', 'c'}", "no upgrade")
	}
	refusals()
	w.deployType("fields = {'a'}", "")
	refusals()
	w.expectReplies("FUNCTION FLUSH", "OK")
	row, _ := w.r.modules.api.Layouts.Row([]byte("Lacct"))
	w.r.modules.api.Layouts.DropRow([]byte("Lacct"))
	if err := w.r.modules.api.Layouts.LoadRow([]byte("Lacct"), row); err != nil || string(row) != `{"1":["a","b","c"]}` {
		t.Fatalf("%s, %v", row, err)
	}
	refusals()
	w.deployType("fields = {'a', 'b', 'c', 'd'}", "")
	w.deployType("version = 2, fields = {'b', 'a'}, upgrade = function(v) v.a, v.b = v.b, v.a end", "")
	w.expectReplies("A.GET k a", ":5", "A.SET new 1", ":1", "FUNCTION ROLLBACK m", ":")
	if got := w.r.Types()[0]; got.Version != 1 || got.Unreadable != 2 {
		t.Errorf("%+v", got)
	}
}

func TestDroppedTypes(t *testing.T) {
	w := newWorld(t)
	var logged string
	w.r.modules.opt.Log = func(_ int, text string) { logged += text }
	const renamed = "module.type{name = 'acct2'} module.command{syntax = 'A.PING', callback = function() end}"
	deploy := func(body, want, warning string) {
		t.Helper()
		logged = ""
		if got := w.deployModule(body); !strings.Contains(got, want) || !strings.Contains(logged, warning) || warning == "" && logged != "" {
			t.Errorf("%s: got %q, and the log has %q", body, got, logged)
		}
	}
	w.deployType("fields = {'a'}", "")
	deploy(renamed, "$1", "") // there is no value yet
	w.deployType("fields = {'a'}", "")
	w.expectReplies("A.SET k 5", ":5")
	deploy(renamed, "acct2 would replace type acct", "")
	w.expectReplies("A.GET k a", ":5")
	deploy("module.command{syntax = 'A.PING', callback = function() end}", "$1", "Type acct is no longer declared")
	w.deployType("fields = {'a'}", "")
	w.expectReplies("A.GET k a", ":5", "FUNCTION DELETE m", "OK")
	deploy(renamed, "$1", "")
}

func TestBackgroundConversion(t *testing.T) {
	w := newWorld(t)
	w.deployType("fields = {'a'}", "")
	for i := range 500 {
		w.expectReplies(fmt.Sprint("A.SET k", i, " ", i), ":")
	}
	convert := func(upgrade string) TypeInfo {
		w.deployType("version = 2, fields = {'a', 'b'}, upgrade = function(v) v.b = v.b + v.a + 1 "+upgrade+" end", "")
		for before := 0; w.r.Converting(); before = w.r.Types()[0].Converted {
			w.ks.Begin(true)
			w.r.Convert()
			w.ks.End()
			if w.r.Types()[0].Converted > before+1 {
				t.Fatal("one step has converted several values")
			}
		}
		return w.r.Types()[0]
	}
	got := convert("if v.a == 7 then error('bad') elseif v.a == 8 then redis.call('SET', 'x', 1) end")
	if got.Conversion != "failed" || got.Converted != 498 || got.Failed != 2 || !strings.Contains(got.LastError, `key "k`) {
		t.Errorf("%+v", got)
	}
	if got = convert(""); got.Conversion != "done" || got.Converted != 2 || w.ks.HasModuleValue("acct", 0, 1) {
		t.Errorf("%+v", got)
	}
	w.expectReplies("A.GET k7 b", ":8", "A.GET k9 b", ":10", "EXISTS x", ":0")
}
