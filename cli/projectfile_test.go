package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/project"
)

func TestReadSettings(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff{\r\n\"prelude\": \"p.lua\"\r\n}\r\n": "",

		"":                       "want one JSON object",
		"null":                   "want one JSON object",
		"{} {}":                  "nothing after it",
		"{\n\"clients\": [],\n}": "line 2: JSON allows no trailing comma",
		"{\n// why\n}":           "line 2: JSON allows no comments",
		`{"prelude": true}`:      "unexpected bool in prelude",

		`{"prelude": "a.lua", "prelude": "b.lua"}`:                                        "duplicate",
		`{"clients": [{"language": "ts", "file": "a.ts"}]}`:                               `client 1 has the out ""`,
		`{"clients": [{"language": "rust", "out": "a.rs"}]}`:                              "want one of ts, python, go",
		`{"clients": [{"language": "ts"}]}`:                                               "relative to the project",
		`{"clients": [{"language": "ts", "out": "a"}, {"language": "go", "out": "./a"}]}`: "two clients",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, project.SettingsFile), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		s, err := readSettings(dir)
		if want == "" && (err != nil || s.Prelude != "p.lua") || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("readSettings(%q) = %+v, %v, want the error %q", text, s, err, want)
		}
	}
}
