package scriptdump

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/evald/evald/project"
)

func TestProjectReadsEveryScriptUnchanged(t *testing.T) {
	scripts := []Script{{Source: ""}, {Source: "return '\xff'\r\n"}, {Source: "-- @name inc\n--- @include 'gone'\nreturn 1"},
		{Source: "-- @name lib\nreturn redis.register_function"}}
	for i, name := range []string{"../up", "/abs", ".", ".hidden", "a_test", "node_modules/x", "a", "a", "a.lua/b", "jobs/add", "c:d"} {
		scripts = append(scripts, Script{Source: fmt.Sprint("return ", i), Name: name})
	}
	for _, withPrelude := range []bool{false, true} {
		root, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer root.Close()
		if withPrelude {
			root.WriteFile(project.SettingsFile, []byte(`{"prelude": "p.lua"}`), 0o600)
			root.WriteFile("p.lua", []byte("local p"), 0o600)
		}
		for i, s := range slices.Concat(scripts, scripts) {
			if name, created, err := s.Write(root, withPrelude); err != nil || created != (i < len(scripts)) {
				t.Errorf("write %d of %+v = %s, %v, %v", i, s, name, created, err)
			}
		}
		p, err := project.Read(root.Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range scripts {
			if !slices.ContainsFunc(p.Scripts, func(f project.File) bool { return f.Source == s.Source }) {
				t.Errorf("with prelude %v, the project lacks %+v", withPrelude, s)
			}
		}
	}
}
