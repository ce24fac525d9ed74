package compat

// The supported Go API: its names as facts, and the examples of the last release's docs.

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
	"strings"
	"testing"
)

// versions are the constants whose values change with each release.
var versions = regexp.MustCompile(`\b(scripts\.Version|server\.RedisVersion)\b`)

func supportedPackages() []string {
	return []string{module + "/client", module + "/evaldtest", module + "/evaldtest/disk", module + "/scripts", module + "/server"}
}

// compiledPackages returns an importer of the supported packages in dir, and of all that they import.
func compiledPackages(t *testing.T, dir string) types.Importer {
	args := append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}"}, supportedPackages()...)
	exports := parseFacts(run(t, dir, "go", args...))
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}

// exampleContext declares what the docs' examples take from the text around them.
const exampleContext = `package example

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/evald/evald/client"
	"github.com/evald/evald/evaldtest"
	"github.com/redis/go-redis/v9"
)

type product struct{}

var (
	c       *client.Client
	ctx     context.Context
	charge  func(context.Context) (status, body string, err error)
	send    func(context.Context, string) error
	NewCart func(*redis.Client) interface{ Add(user, item string); Size(user string) int }
)
`

func TestUpgradeKeepsGoExamples(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	all := releases(t)
	pages, err := filepath.Glob(checkout(t, all[len(all)-1]) + "/docs/*/*.md")
	check(t, err)
	packages, found := compiledPackages(t, root), 0
	for _, page := range pages {
		for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(readFile(t, page), -1) {
			code := block[1]
			if strings.HasPrefix(code, "// go-redis") || strings.HasPrefix(code, "// rueidis") {
				continue // only the options of a driver
			}
			if strings.HasPrefix(code, "import ") {
				_, code, _ = strings.Cut(code, "\n")
			} else {
				code = "func _() {\n" + code + "}"
			}
			fset := token.NewFileSet()
			file, err := parser.ParseFile(fset, filepath.Base(page), exampleContext+code, 0)
			check(t, err)
			config := types.Config{Importer: packages, Error: func(err error) {
				if !strings.Contains(err.Error(), " and not used") { // an excerpt may leave out the use
					t.Error(err)
				}
			}}
			_, _ = config.Check("example", fset, []*ast.File{file}, nil)
			found++
		}
	}
	if found == 0 {
		t.Error("the docs have no Go example")
	}
}

// isProse reports whether the first string literal of a text has several words.
func isProse(text string) bool {
	parts := strings.Split(text, `"`)
	return len(parts) > 1 && strings.Contains(parts[1], " ")
}

func goAPI(t *testing.T, b build, _ facts) facts {
	packages, api := compiledPackages(t, b.dir), facts{}
	for _, path := range supportedPackages() {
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
		return types.TypeString(typ, (*types.Package).Name)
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
