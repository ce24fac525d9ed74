package project

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestExclude(t *testing.T) {
	for list, want := range map[string]string{
		`[]`: "[a b/a b/c/d]", `["a.lua"]`: "[b/c/d]", `["./a.lua"]`: "[b/a b/c/d]", `["c/"]`: "[a b/a]", `["b/*.lua"]`: "[a b/c/d]",
		`["b/**/*.lua"]`: "[a]", `["b/**"]`: "[a]", `["part.lua"]`: "[a b/a b/c/d]",
		`["["]`: "want a pattern", `["../x"]`: "want a pattern", `[""]`: "want a pattern", `"b"`: "want a list", `["b",]`: "trailing comma",
	} {
		p, err := ReadFS(fstest.MapFS{SettingsFile: {Data: []byte(`{"exclude": ` + list + `}`)}, "part.lua": {},
			"a.lua": {Data: []byte("-- include: part.lua")}, "b/a.lua": {}, "b/c/d.lua": {Data: []byte("-- include: part.lua")}})
		var names []string
		for i := 0; err == nil && i < len(p.Scripts); i++ {
			names = append(names, p.Scripts[i].Name)
		}
		if got := fmt.Sprint(names, err); !strings.Contains(got, want) {
			t.Errorf("exclude %s = %s, want %s", list, got, want)
		}
	}
}

func TestFindingInLongLine(t *testing.T) {
	var out strings.Builder
	filler := strings.Repeat("f() ", 100)
	Finding{File: "a.lua", Line: 1, Column: 401}.Write(&out, NewText(filler+"wrong() "+filler), false)
	lines := strings.Split(out.String(), "\n")
	if lines[0] != "a.lua:1:401" || len(lines[1]) > 140 || strings.Index(lines[1], "wrong") != strings.Index(lines[2], "^^^^^") {
		t.Errorf("want an excerpt with carets under the word:\n%s", &out)
	}
}
