package scripting

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/namedrow"
)

func (w *world) wantIn(want string, args ...string) string {
	w.t.Helper()
	got := w.do(args...)
	if !strings.Contains(got, want) {
		w.t.Errorf("%.80q: got %q, want %q in it", args, got, want)
	}
	return got
}

const (
	deployed = "-- Fails.\n--#line 7 inc/f.lua\nlocal function f()\n\n  error('no')\nend\n--#line 3\nf()\n"
	appCopy  = "local function f()\r\nerror('no')\r\nend\r\nf()"
)

func TestCopiesTakeTheDeployedName(t *testing.T) {
	w := newWorld(t)
	w.r.SetErrorLog(10, false)
	w.wantIn("@user_script:2.\r\n", "eval", appCopy, "0")
	sha := w.do("script", "deploy", "boom", deployed)[9:49]
	w.wantIn("@user_script:5. (script boom) (at inc/f.lua:9)\r\n", "evalsha", sha, "0")
	w.ks.BeginTurn(1_700_000_001_000_000)
	w.wantIn("@user_script:2. (script boom) (at inc/f.lua:9)\r\n", "eval", appCopy, "0")
	w.wantIn("inc/f.lua:9 in f\r\n$8\r\nscript:3\r\n", "script", "errors", "boom")
	if got := w.do("script", "stats", "boom"); strings.Count(got, "name\r\n$4\r\nboom\r\n") != 2 {
		t.Errorf("SCRIPT STATS lacks a version: %q", got)
	}
	w.wantIn(appCopy, "script", "show", "boom")
	w.wantIn(deployed, "script", "show", strings.ToUpper(sha[:6]))
	w.wantIn("NOSCRIPT", "script", "show", sha[:5])
	w.wantIn("NOSCRIPT", "evalsha", "boom", "0")

	w.do("script", "deploy", "renamed", "-- A new comment.\n"+appCopy)
	w.wantIn("(script renamed)", "eval", "-- A new comment.\n"+appCopy+"\n", "0")
	w.wantIn("(script boom)", "eval", strings.TrimSpace(deployed), "0")
	w.wantIn("@user_script:2.\r\n", "eval", appCopy, "0") // it could be either
	w.do("function", "load", "#!lua name=l\nredis.register_function('renamed', function() end)")
	w.wantIn("#!lua", "script", "show", "renamed")
	w.do("script", "flush")
	w.wantIn("@user_script:2.\r\n", "eval", appCopy, "0")
}

func TestDeployIsAtomic(t *testing.T) {
	w := newWorld(t)
	w.wantIn("(script b)", "script", "deploy", "a", "return 1", "b", "return (")
	for _, name := range []string{"", "two words", "a\n", strings.Repeat("a", 40), strings.Repeat("x", 101)} {
		w.wantIn("A script's name has", "script", "deploy", "a", "return 1", name, "return 2")
	}
	w.wantIn("wrong number", "script", "deploy", "a", "return 1", "b")
	w.wantIn("*0\r\n", "script", "list")
}

// A follower may get the name before the script.
func TestNameRowBeforeItsScript(t *testing.T) {
	w := newWorld(t)
	const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	w.do("eval", " return 1", "0")
	w.ks.Rows(namedrow.ScriptName).SetRow([]byte("M"+sha), []byte("1700000000000 one"))
	w.wantIn("NOSCRIPT", "script", "show", "one")
	w.ks.Rows(namedrow.Script).SetRow([]byte("S"+sha), []byte("return 1"))
	if got := w.do("script", "list"); strings.Count(got, "$3\r\none\r\n") != 2 {
		t.Errorf("SCRIPT LIST = %q", got)
	}
}

func TestLabels(t *testing.T) {
	w := newWorld(t)
	w.do("eval", "-- @name own\nreturn 1", "0")
	w.do("eval", "-- for ann@example.com\nreturn 2", "0")
	w.do("evalsha", w.do("script", "load", "--[[\n  Returns three.\n]] return 3")[5:45], "0")
	var labels []string
	for _, f := range w.r.Busiest() {
		labels = append(labels, strings.Replace(f.Label, f.Name[:8], "SHA", 1))
	}
	if want := []string{"own", "SHA", "Returns three."}; !slices.Equal(labels, want) {
		t.Errorf("labels = %q, want %q", labels, want)
	}
}

// However long its earlier versions have run, a script's new version gets into the metrics.
func TestOldVersionsLeaveTheMetrics(t *testing.T) {
	w := newWorld(t)
	for i := range maxBusiest {
		w.do("eval", fmt.Sprintf("-- @name s%d\nreturn 1", i), "0")
	}
	for _, s := range w.r.scripts.bySHA {
		s.stats.usage.Nanos = 1e12
	}
	w.ks.BeginTurn(1_700_000_061_000_000)
	const edited = "-- @name s7\nreturn 2"
	w.do("eval", edited, "0")
	list := w.r.Busiest()
	i := slices.IndexFunc(list, func(f Figures) bool { return f.Label == "s7" })
	if len(list) != maxBusiest || i < 0 || w.r.scripts.bySHA[list[i].Name].source != edited {
		t.Errorf("%d scripts are listed, and the new version is not", len(list))
	}
}
