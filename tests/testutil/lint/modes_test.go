package lint

import (
	"go/ast"
	"go/types"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// otherModes are the functions that may create files for other users, as "file function", each with what it writes.
func otherModes() map[string]string {
	return map[string]string{
		"internal/files/files.go replace":     "the mode that Replace or ReplaceShared has chosen",
		"internal/files/modes.go restrict":    "nothing: it only removes permissions",
		"persistence/store.go ensureDefaults": "nothing: it wraps vfs.Default",
		"cluster/replica/check.go CheckLog":   "nothing: it only reads",

		"cli/bench_output.go write":                   "reports of generated requests",
		"cli/bench_output.go writeDistributions":      "latencies",
		"cli/checkpolicy.go write":                    "a project's lint baseline",
		"cli/coverage.go writeLCOV":                   "line coverage",
		"cli/devtools.go updateClient":                "a generated client",
		"cli/generate.go generateCommand":             "a generated client",
		"cli/includes.go flatten":                     "a project's source",
		"cli/scripts_dump.go write":                   "a project's directory",
		"cli/testreport.go writeJUnit":                "results of a project's tests",
		"cli/types.go writeTypes":                     "editor settings",
		"cli/types.go describe":                       "type stubs",
		"cli/app/app.go profile":                      "a CPU profile, which has only call stacks",
		"cli/app/service.go writePID":                 "the pid file",
		"cli/scriptdump/scriptdump.go Write":          "a project's source",
		"scripting/project/create.go create":          "a new project",
		"server/config/file.go WriteFile":             "a file with the mode that the operator gave it",
		"server/internal/listen/socket.go listenUnix": "a socket with the mode of unixsocketperm",
	}
}

// TestFileModes refuses product code that creates a file or a directory which other users can read. tests/modes checks the results.
func TestFileModes(t *testing.T) {
	unused := otherModes()
	for _, f := range moduleFiles(t) {
		dir := path.Dir(f.path)
		if f.test || in(dir, "tests") || in(dir, "examples") {
			continue
		}
		for _, d := range f.tree.Decls {
			place := f.path
			if fn, ok := d.(*ast.FuncDecl); ok {
				place += " " + fn.Name.Name
			}
			for n := range ast.Preorder(d) {
				if !opensToOthers(n) {
					continue
				}
				delete(unused, place)
				if otherModes()[place] == "" {
					t.Errorf("%s: use files.PrivateFile, files.PrivateDir or files.Replace. If it holds no users' data, list %q in otherModes",
						f.at(n), place)
				}
			}
		}
	}
	for place := range unused {
		t.Errorf("otherModes lists %q, which creates nothing for other users", place)
	}
}

// opensToOthers reports whether n is a call with a mode that is not known to be private, or a name that implies such a mode.
func opensToOthers(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return slices.Contains([]string{"os.Create", "os.CopyFS", "files.ReplaceShared", "vfs.Default"}, types.ExprString(n))
	case *ast.CallExpr:
		fun, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || len(n.Args) == 0 {
			return false
		}
		// Other functions with these names have no mode, and fewer arguments.
		least, hasMode := map[string]int{"OpenFile": 3, "WriteFile": 3, "Mkdir": 2, "MkdirAll": 2, "Chmod": 1}[fun.Sel.Name]
		if !hasMode || len(n.Args) < least {
			return false
		}
		mode := strings.TrimPrefix(types.ExprString(n.Args[len(n.Args)-1]), "files.")
		if bits, err := strconv.ParseUint(mode, 0, 32); err == nil {
			return bits&0o077 != 0
		}
		return mode != "PrivateFile" && mode != "PrivateDir"
	}
	return false
}
