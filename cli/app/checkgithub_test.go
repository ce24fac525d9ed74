package app

import "testing"

func TestProjectErrorsAreAnnotated(t *testing.T) {
	const settings, library = "evald-project.json", "#!lua name=l\nredis.register_function('f', function() end)"
	for name, c := range map[string]struct {
		files map[string]string
		place string
	}{
		"missing include":   {map[string]string{"a.lua": "\n--- @include 'gone'"}, "a.lua,line=2"},
		"second error":      {map[string]string{"a.lua": "--- @include 'gone'", "b.lua": "--- @include 'gone'"}, "b.lua,line=1"},
		"include cycle":     {map[string]string{"a.lua": "--- @include 'b'", "b.lua": "\n--- @include 'a'"}, "b.lua,line=2"},
		"encoding":          {map[string]string{"a.lua": "r\x00e\x00"}, "a.lua"},
		"duplicate library": {map[string]string{"a.lua": library, "b.lua": library}, "b.lua,line=1"},
		"late shebang":      {map[string]string{"a.lua": "\n" + library}, "a.lua,line=2"},
		"library as test":   {map[string]string{"a_test.lua": library}, "a_test.lua,line=1"},
		"settings":          {map[string]string{"a.lua": "", settings: "{\n// no\n}"}, settings + ",line=2"},
		"exclude syntax":    {map[string]string{settings: "{\n\"exclude\": [],}"}, settings + ",line=2"},
		"exclude pattern":   {map[string]string{settings: `{"exclude": [".."]}`}, settings},
		"missing prelude":   {map[string]string{"a.lua": "", settings: `{"prelude": "gone"}`}, settings},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GITHUB_WORKSPACE", "")
			run := inProject(t, c.files)
			run(1, "::error file="+c.place+",title=project::", "check", "--github")
			run(2, "::error file="+c.place+",title=project::", "test", "--github")
		})
	}
}

func TestBrokenLintSettingsAreAnnotated(t *testing.T) {
	t.Setenv("GITHUB_WORKSPACE", "")
	run := inProject(t, map[string]string{"a.lua": "", "evald-check.json": "{"})
	run(1, "::error file=evald-check.json,line=1,title=project::", "check", "--github")
}
