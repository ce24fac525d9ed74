package compat

// The exported Go API: as facts, which need neither history nor a download, and by apidiff.

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// toolModule selects the module file that pins apidiff.
const toolModule = "-modfile=.ci/tools.mod"

var (
	private = regexp.MustCompile(`/(internal|tests|examples)(/|$)`)
	// versions are the constants whose values change with each release.
	versions = regexp.MustCompile(`\b(scripts\.Version|cli\.Version|server\.RedisVersion)\b`)
)

func TestAPIDiff(t *testing.T) {
	if !*history {
		t.Skip("run by make apidiff")
	}
	t.Setenv("GOFLAGS", strings.TrimSpace(run(t, root, "go", "env", "GOFLAGS"))+" -pgo=off -buildvcs=false")
	current, all := filepath.Join(t.TempDir(), "api"), releases(t)
	apidiff := filepath.Join(t.TempDir(), "apidiff")
	run(t, root, "go", "build", toolModule, "-o", apidiff, "golang.org/x/exp/cmd/apidiff")
	exportAPI(t, apidiff, root, current)
	corrections := parseFacts(readFile(t, "testdata/corrections/go.txt"))
	for i, release := range all {
		report := run(t, root, apidiff, "-m", "-incompatible", releasedAPI(t, apidiff, release), current)
		for _, change := range lines(report) {
			name, what, _ := strings.Cut(change, ": ")
			switch {
			case private.MatchString(name), onlyMoved(what):
			case corrections[strings.TrimPrefix(name, "- ./")] == "withdrawn":
			case strings.HasPrefix(what, "value changed") && (versions.MatchString(name) || isProse(what)):
			case i < len(all)-1 && what != "removed": // where releases contradict, the newest stands
			default:
				t.Errorf("since %s: %s", release, change)
			}
		}
	}
}

func exportAPI(t *testing.T, apidiff, dir, file string) {
	run(t, dir, apidiff, "-m", "-w", file, module)
}

// releasedAPI returns the file with a release's API. Exporting it compiles the whole release, so the user's cache directory keeps it.
func releasedAPI(t *testing.T, apidiff, release string) string {
	cache, err := os.UserCacheDir()
	check(t, err)
	version := strings.TrimSpace(run(t, root, "go", "list", toolModule, "-m", "-f", "{{.Version}}", "golang.org/x/exp"))
	file := filepath.Join(cache, "evald", "apidiff@"+version, runtime.Version()+"-"+runtime.GOOS+"-"+runtime.GOARCH, release)
	if !exists(file) {
		partial := fmt.Sprint(file, ".", os.Getpid())
		check(t, os.MkdirAll(filepath.Dir(file), 0o755))
		dir := checkout(t, release)
		skipBodies(t, dir)
		exportAPI(t, apidiff, dir, partial)
		check(t, os.Rename(partial, file))
	}
	return file
}

// skipBodies makes every function below dir panic at once. The API stays the same, and the compiler generates almost no code.
func skipBodies(t *testing.T, dir string) {
	check(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil // test data or a template
		}
		for _, decl := range slices.Backward(file.Decls) {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
				source = slices.Insert(source, int(f.Body.Lbrace-file.FileStart)+1, []byte("panic(0);")...)
			}
		}
		return os.WriteFile(path, source, 0o644)
	}))
}

var internalQualifier = regexp.MustCompile(regexp.QuoteMeta(module) + `/internal/[\w/]+\.`)

// onlyMoved reports whether a change only puts types into another internal package, whose path no program can name. TestReleases
// compares the fields and methods behind an alias.
func onlyMoved(change string) bool {
	types, changed := strings.CutPrefix(internalQualifier.ReplaceAllString(change, ""), "changed from ")
	from, to, _ := strings.Cut(types, " to ")
	return changed && from == to
}

// isProse reports whether the first string literal of a text has several words.
func isProse(text string) bool {
	parts := strings.Split(text, `"`)
	return len(parts) > 1 && strings.Contains(parts[1], " ")
}

func goAPI(t *testing.T, b build, _ facts) facts {
	var public []string
	const libraries = `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`
	for _, path := range lines(run(t, b.dir, "go", "list", "-pgo=off", "-f", libraries, "./...")) {
		if !private.MatchString(path) {
			public = append(public, path)
		}
	}
	args := append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}"}, public...)
	exports := parseFacts(run(t, b.dir, "go", args...))
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	packages, api := importer.ForCompiler(token.NewFileSet(), "gc", open), facts{}
	for _, path := range public {
		pkg, err := packages.Import(path)
		check(t, err)
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				addObject(api, strings.TrimPrefix(path, module+"/")+"."+name, pkg.Scope().Lookup(name))
			}
		}
	}
	return api
}

func addObject(api facts, name string, object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		api[name] = "const " + typeText(object.Type())
		if value := object.Val().ExactString(); !versions.MatchString(name) && !isProse(value) {
			api[name] += " = " + value
		}
	case *types.Var:
		api[name] = "var " + typeText(object.Type())
	case *types.Func:
		api[name] = typeText(object.Type())
	case *types.TypeName:
		addType(api, name, object.Type())
	}
}

func addType(api facts, name string, typ types.Type) {
	switch u := typ.Underlying().(type) {
	case *types.Struct:
		api[name] = "struct"
		if types.Comparable(typ) {
			api[name+" is comparable"] = ""
		}
		addFields(api, name, u)
	case *types.Interface: // an added method breaks its implementations
		api[name] = "interface"
		for m := range u.Methods() {
			api[name] += " " + m.Name()
		}
	default:
		api[name] = "type " + typeText(u)
	}
	for _, receiver := range []types.Type{types.NewPointer(typ), typ} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				api[name+"."+m.Obj().Name()] = typeText(m.Type())
			}
		}
	}
}

// addFields adds the promoted fields first, because the struct's own hide them.
func addFields(api facts, name string, s *types.Struct) {
	for field := range s.Fields() {
		if inner, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			addFields(api, name, inner)
		}
	}
	for field := range s.Fields() {
		if field.Exported() {
			api[name+"."+field.Name()] = "field " + typeText(field.Type())
		}
	}
}

// typeText prints a type without the names of parameters.
func typeText(typ types.Type) string {
	sig, ok := typ.(*types.Signature)
	if !ok {
		// The cli.RDB types are aliases, so both names denote the same type.
		return strings.ReplaceAll(types.TypeString(typ, (*types.Package).Name), "transfer.RDB", "cli.RDB")
	}
	list := func(tuple *types.Tuple) string {
		var texts []string
		for v := range tuple.Variables() {
			texts = append(texts, typeText(v.Type()))
		}
		return strings.Join(texts, ", ")
	}
	params := list(sig.Params())
	if sig.Variadic() {
		params += "..."
	}
	return strings.TrimSuffix(fmt.Sprintf("func(%s) (%s)", params, list(sig.Results())), " ()")
}
