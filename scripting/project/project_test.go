package project_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/project"
)

// folder makes a folder with files, each a path and its text.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRead(t *testing.T) {
	p, err := project.Read(folder(t, map[string]string{
		"a.lua":                "#!lua name=shop\nlocal m = redis.require('money')\nredis.require \"clock\"",
		"lib/money.lua":        "#!lua flags=x name=\"money\"\nserver.require('clock')",
		"lib/time.lua":         "#!lua name=clock\n",
		"report.lua":           "return 1",
		"lib/undo.lua":         "#!lua flags=rollback\nreturn 1 -- name=x",
		"a_test.lua":           "#!lua name=shop",
		"README.md":            "",
		".git/x.lua":           "",
		"node_modules/m/x.lua": "",
	}))
	if err != nil {
		t.Fatal(err)
	}
	names := func(files []project.File) (list []string) {
		for _, f := range files {
			list = append(list, f.Path+" "+f.Name)
		}
		return list
	}
	got := [][]string{names(p.Libraries), names(p.Scripts), names(p.Tests)}
	want := [][]string{{"lib/time.lua clock", "lib/money.lua money", "a.lua shop"},
		{"lib/undo.lua lib/undo", "report.lua report"}, {"a_test.lua a_test"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestReadRefuses(t *testing.T) {
	if _, err := project.Read(filepath.Join(t.TempDir(), "nosuch")); err == nil || !strings.HasPrefix(err.Error(), "there is no directory ") {
		t.Errorf("no folder: %v", err)
	}
	twice := folder(t, map[string]string{"a.lua": "#!lua name=x", "b.lua": "#!lua name=x"})
	if _, err := project.Read(twice); err == nil || !strings.Contains(err.Error(), "both define the library x") {
		t.Errorf("a name used twice: %v", err)
	}
	circle := folder(t, map[string]string{"a.lua": "#!lua name=a\nredis.require('b')", "b.lua": "#!lua name=b\nredis.require('a')"})
	if p, err := project.Read(circle); err != nil || len(p.Libraries) != 2 {
		t.Errorf("a circle: %v", err)
	}
}

// Errors of the server, each with the source that it is about, and how they are shown.
func TestLocate(t *testing.T) {
	source := "#!lua name=l\nlocal x = = 2\n\treturn t.x.y\n  redis.call('LPUSH', k[1], 1)"
	for _, c := range []struct{ message, function, shown string }{
		{"ERR Error compiling function: user_function:2: unexpected symbol near '='", "",
			"l.lua:2:11: unexpected symbol near '='\n    2 | local x = = 2\n      |           ^\n"},
		{"ERR Error registering functions: ERR user_function:3: Script attempted to access nonexistent global variable 't'", "",
			"l.lua:3:9: Script attempted to access nonexistent global variable 't'\n    3 |     return t.x.y\n      |            ^\n"},
		{"ERR user_function:3: attempt to index field 'x' (a nil value) script: f, on @user_function:3.", "f",
			"l.lua:3:11: attempt to index field 'x' (a nil value)\n    3 |     return t.x.y\n      |              ^\n"},
		{"WRONGTYPE Operation against a key holding the wrong kind of value script: g, on @user_function:4.", "g",
			"l.lua:4:3: WRONGTYPE Operation against a key holding the wrong kind of value\n" +
				"    4 |   redis.call('LPUSH', k[1], 1)\n      |   ^^^^^^^^^^\n"},
		{"ERR Function not found", "", ""},
		{"ERR user_function:99: beyond the end", "", "l.lua:99: beyond the end\n"},
	} {
		f, function, ok := project.Locate("l.lua", source, c.message)
		var shown strings.Builder
		if ok {
			f.Write(&shown, project.NewText(source), false)
		}
		if shown.String() != c.shown || function != c.function {
			t.Errorf("%s: function %q, shown\n%s", c.message, function, &shown)
		}
	}
}

func TestNoFileIsSkippedForItsName(t *testing.T) {
	if _, err := project.Decode("ab_test.lua", []byte("#!lua name=ab\nredis.register_function('f', print)")); err == nil {
		t.Error("a library passes for a test, and would not be deployed")
	}
	if !project.IsTest("X_TEST.LUA") {
		t.Error("X_TEST.LUA would not run")
	}
}

func TestCauseInRequiredLibrary(t *testing.T) {
	files := []project.File{
		{Path: "shop.lua", Source: "#!lua name=shop\nlocal money = redis.require('money')\nredis.register_function('pay', pay)"},
		{Path: "money.lua", Source: "return 'a script of that name'"},
		{Path: "lib/m.lua", Source: "#!lua name=money\n  error('no')"},
	}
	for reply, want := range map[string]string{
		"ERR user_function:2: no script: pay, on @user_function:2. (library money)":             "lib/m.lua:2:3: no",
		"ERR user_function:2: no script: pay, on @user_function:2. (library money) (timer pay)": "lib/m.lua:2:3: no",
		"ERR no script: pay, on @user_function:70. (library lock)":                              "shop.lua:3: ERR no (library lock, line 70)",
		"ERR no script: pay, on @user_function:2. (timer pay)":                                  "shop.lua:2:1: ERR no",
	} {
		if got := project.Cause(files, reply); got == nil || got.String() != want {
			t.Errorf("%s: got %v, want %s", reply, got, want)
		}
	}
}
