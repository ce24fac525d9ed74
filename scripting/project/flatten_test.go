package project_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/project"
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
		"number in prelude":       {"a.lua": "return 1", project.SettingsFile: `{"prelude": 5}`},
		"it has tests":            {"a.lua": "-- include: a_test.lua", "a_test.lua": ""},
	} {
		if _, err := project.Read(folder(t, files)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// No script is read without its prelude because of a mistake in the settings.
func TestMalformedSettings(t *testing.T) {
	for text, want := range map[string]string{
		`{prelude: "p.lua"}`:                       "line 1",
		`{'prelude': 'p.lua'}`:                     "line 1",
		`{“prelude”: “p.lua”}`:                     "line 1",
		"{\n\"prelude\": \"p.lua\",\n}":            "line 2: JSON allows no trailing comma",
		`{"prelude": "p.lua", "prelude": "a.lua"}`: "duplicate",
		"{\r\n\"prelude\": \"p.lua\",\r\n}":        "line 2: JSON allows no trailing comma",
		`{"prel`:                                   "line 1",
		"":                                         "want one JSON object",
		"\xff\xfe{":                                "UTF-16",
	} {
		dir := folder(t, map[string]string{"a.lua": "return x", "p.lua": "local x = 1", project.SettingsFile: text})
		_, inDir := project.Read(dir)
		_, inFS := project.ReadFS(os.DirFS(dir))
		_, alone := project.ReadSource(filepath.Join(dir, "a.lua"))
		for _, err := range []error{inDir, inFS, alone} {
			if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), project.SettingsFile) {
				t.Errorf("settings %q: got %v, want the file's name and %q", text, err, want)
			}
		}
		library := map[string]string{"a.lua": "#!lua name=a\n", "a_test.lua": "", project.SettingsFile: text}
		if _, err := project.Read(folder(t, library)); err != nil {
			t.Errorf("settings %q: got %v for a project without scripts, which needs no prelude", text, err)
		}
	}
}

func TestUnknownSettings(t *testing.T) {
	for text, want := range map[string]string{
		`{"prelud": "p.lua"}`:                           `unknown field "prelud"`,
		`{"scripts": {"prelude": "p.lua"}}`:             `unknown field "scripts"`,
		`{"Exclude": ["b"], "$schema": "s", "x": null}`: `unknown field "x"`,
		`{"clients": [{"out": "a"}, {"file": "b"}]}`:    `unknown field "file" of client 2`,
	} {
		p, err := project.Read(folder(t, map[string]string{"a.lua": "return 1", project.SettingsFile: text}))
		if err != nil {
			t.Errorf("settings %s: %v", text, err)
		} else if len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], project.SettingsFile+": "+want) {
			t.Errorf("settings %s: warnings = %q, want only %q", text, p.Warnings, want)
		}
	}
}

func TestPreludeIsFound(t *testing.T) {
	for _, text := range []string{`{"Prelude": "p.lua"}`, `{"\u0070relude": "p.lua"}`, `{"prelude": "p.lua", "comment": ""}`} {
		dir := folder(t, map[string]string{"a.lua": "return x", "p.lua": "local x = 1", project.SettingsFile: text})
		check := func(how string) {
			if source, err := project.ReadSource(filepath.Join(dir, "a.lua")); err != nil || !strings.Contains(source, "local x = 1") {
				t.Errorf("settings %s %s: got %q, %v, want the prelude", text, how, source, err)
			}
		}
		check("in the project")
		settings, shared := filepath.Join(dir, project.SettingsFile), filepath.Join(t.TempDir(), "shared.json")
		if err := errors.Join(os.Rename(settings, shared), os.Symlink(shared, settings)); err != nil {
			t.Fatal(err)
		}
		check("behind a link")
	}
}
