package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestClientImportCycles also counts imports of types, which neither tsc nor mypy objects to.
func TestClientImportCycles(t *testing.T) {
	for pattern, statement := range map[string]*regexp.Regexp{
		"ts/src/*.ts":                   regexp.MustCompile(`from '\./(\w+)\.js'`),
		"python/src/evald/asyncio/*.py": regexp.MustCompile(`from evald\.asyncio\.(\w+) import`),
	} {
		files, _ := filepath.Glob("../../../clients/" + pattern)
		imports := map[string][]string{}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			name := filepath.Base(file)
			for _, m := range statement.FindAllStringSubmatch(string(text), -1) {
				imports[name] = append(imports[name], m[1]+filepath.Ext(name))
			}
		}
		if len(imports) == 0 {
			t.Errorf("no imports found in %s", pattern)
		}
		var visit func(path []string, name string)
		visit = func(path []string, name string) {
			if slices.Contains(path, name) {
				t.Fatalf("import cycle: %v", append(path, name))
			}
			for _, next := range imports[name] {
				visit(append(path, name), next)
			}
		}
		for name := range imports {
			visit(nil, name)
		}
	}
}
