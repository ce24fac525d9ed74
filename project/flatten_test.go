package project_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/project"
)

func TestScriptsAndTheirNames(t *testing.T) {
	const untouched = "-- include: the id\r\n\r\nreturn 1  "
	p, err := project.Read(folder(t, map[string]string{
		"add-2.lua": "--- @include 'includes/a'\r\nreturn a", "includes/a.lua": "local a = 1", "includes/unused.lua": "local b",
		"step-1.lua": "return 2", "step-2.lua": "return 3", "my dir/x.lua": untouched, "other/includes/y.lua": "-- @name why\nreturn 4",
		"lib.lua": "#!lua name=l\n-- include: part.lua", "part.lua": "redis.register_function('f', function() end)",
	}))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range p.Scripts {
		names = append(names, f.ScriptName())
	}
	if got, want := strings.Join(names, " "), "add my_dir/x why step-1 step-2"; got != want {
		t.Fatalf("names = %s, want %s", got, want)
	}
	if p.Scripts[1].Source != untouched || !strings.Contains(p.Libraries[0].Source, "register_function") {
		t.Errorf("sources: %q and %q", p.Scripts[1].Source, p.Libraries[0].Source)
	}
}

func TestIncludesStayInTheProject(t *testing.T) {
	outside := folder(t, map[string]string{"secret.lua": "local secret"})
	for _, link := range [][2]string{{"link.lua", "secret.lua"}, {"link", ""}} {
		dir := folder(t, map[string]string{"a.lua": "-- include: " + strings.TrimSuffix(link[0]+"/secret", ".lua/secret") + ".lua"})
		if err := os.Symlink(filepath.Join(outside, link[1]), filepath.Join(dir, link[0])); err != nil {
			t.Fatal(err)
		}
		_, whole := project.Read(dir)
		_, single := project.ReadSource(filepath.Join(dir, "a.lua"))
		for _, err := range []error{whole, single} {
			if err == nil || !strings.Contains(err.Error(), "a.lua:1: cannot include") {
				t.Errorf("%s: %v", link[0], err)
			}
		}
	}
}

func TestBrokenIncludes(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"circular include":        {"a.lua": "-- include: b.lua", "b.lua": "-- include: a.lua"},
		"prelude: cannot include": {"a.lua": "return 1", project.SettingsFile: `{"prelude": "gone.lua"}`},
		"prelude's path":          {"a.lua": "return 1", project.SettingsFile: `{"prelude": 5}`},
		"it has tests":            {"a.lua": "-- include: a_test.lua", "a_test.lua": ""},
	} {
		if _, err := project.Read(folder(t, files)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
