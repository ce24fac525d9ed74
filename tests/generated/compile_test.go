package generated

// This file generates clients from random headers with awkward names and texts, and compiles them.

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/testseed"
)

// randomLibrary returns a library of four functions, as the header parser reads it.
func randomLibrary(t *testing.T, rng *rand.Rand, name string) generate.Library {
	pick := func(words ...string) string { return words[rng.IntN(len(words))] }
	word := func() string {
		return pick(strings.Fields(`self import lambda async await del yield class none true any type func range new delete
			constructor call text command up_to list str count index reply r o v row a_b a__b a_1 a1 id i_d in in_ shop
			new_shop async_shop shop_row named_tuple literal err ctx keys args default userId UserID None True Self Call`)...)
	}
	text := func() (s string) {
		for range 1 + rng.IntN(3) {
			s += pick(`*/ static { RAN } /*`, `""" + RAN + """`, `"`, `\`, `\N`, `\x`, "`${RAN}`", "'", "*", "/", "a\rRAN",
				"a\u2028RAN", "\x00", "\ufeff", "\xf6", "größe", "@ts-expect-error ", "+build x", "{{.}}", "%s")
		}
		return s
	}
	var b strings.Builder
	params := func(field string, least int, units ...string) {
		form := "%s"
		line := func(before, after string) {
			fmt.Fprintf(&b, "-- @%s %s"+form+" (%s) %s\n", field, before, word()+after, pick(units...), text())
		}
		for range least + rng.IntN(2) {
			form = pick(form, form, "[%s]")
			line("", "")
		}
		switch group := word() + "[]."; rng.IntN(4) {
		case 0:
			line("", "...")
		case 1:
			line(group, "")
			line(group, "")
		}
	}
	for range 3 {
		fmt.Fprintf(&b, "\n-- @name %s\n-- @purpose %s\n", pick("", "", "_", "2")+word(), text())
		params("key", 0, "string", "hash")
		params("arg", 0, "string", "ms", "int64", "bool", "number", "a|b-c")
		b.WriteString(pick("", "-- @reply nil "+text()+"\n"))
		params("reply", 1, "string", "s", "int64", "bool", "count", "a|b", "1=yes|-1=no")
		fmt.Fprintf(&b, "-- @error %s %s\n", pick("BAD", "BAD_", "TYPE", "FUNCTION", "UNKNOWN_OUTCOME", "ERR"), text())
	}
	fmt.Fprintf(&b, "\n-- @name %s\n-- @key %[2]s=k:{<%[2]s>} (any)\n-- @arg %[2]s (%s)\n-- @reply n (count)\n-- @flags no-writes\n"+
		"-- @deprecated %s\n", pick("templated", "with_prefix"), word(), pick("string", "count", "int64", "a|b-c"), text())
	functions, _, err := scripts.Describe(b.String())
	if err != nil && strings.Contains(err.Error(), "duplicate name") {
		return randomLibrary(t, rng, name)
	} else if err != nil {
		t.Fatal(err)
	}
	return generate.Library{Name: name, Functions: functions, Source: pick("", "return \"`${RAN}\\\"")}
}

// randomClients writes clients into files with that extension.
func randomClients(t *testing.T, language, extension string) (paths []string) {
	rng := rand.New(rand.NewPCG(testseed.FirstOr(1), 0))
	names := strings.Fields("shop 2fa _ _1 call reader promise record string none any named_tuple JSON error " +
		"shop bad_error err_bad function_error symbol")
	for tries := 0; len(paths) < 2*len(names); tries++ {
		source, err := generate.Client(language, []generate.Library{randomLibrary(t, rng, names[len(paths)%len(names)])})
		if err != nil && strings.Contains(err.Error(), "would both be named") && tries < 300 {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, writeClient(t, extension, source))
	}
	return paths
}

// RAN is defined nowhere, so text that has become code does not compile.
func TestRandomHeadersCompile(t *testing.T) {
	t.Parallel()
	t.Run("go", func(t *testing.T) { compileGo(t, randomClients(t, "go", "go")) })
	t.Run("ts", func(t *testing.T) { compileTS(t, randomClients(t, "ts", "ts")) })
	t.Run("python", func(t *testing.T) { compilePython(t, randomClients(t, "python", "py")) })
}

func writeClient(t *testing.T, extension string, source []byte) (path string) {
	path = filepath.Join(t.TempDir(), "client."+extension)
	if err := os.WriteFile(path, source, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func compileGo(t *testing.T, paths []string) {
	files := token.NewFileSet() // the type checker alone: go build takes a second for each client
	config := types.Config{Importer: importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(strings.TrimSpace(command(t, ".", nil, "go", "list", "-export", "-f", "{{.Export}}", path)))
	})}
	for _, path := range paths {
		file, err := parser.ParseFile(files, path, nil, 0)
		if err == nil {
			_, err = config.Check("functions", files, []*ast.File{file}, nil)
		}
		if err != nil {
			t.Error(err)
		}
	}
}

func compileTS(t *testing.T, paths []string) {
	args := []string{filepath.Join(buildTS(t), "node_modules/typescript/bin/tsc"), "--noEmit", "--strict",
		"--skipLibCheck", "--target", "es2022", "--lib", "es2022"}
	command(t, t.TempDir(), nil, "node", append(args, paths...)...)
}

func compilePython(t *testing.T, paths []string) {
	const check = `
import ast, runpy, sys
for path in sys.argv[1:]:
    tree = ast.parse(open(path, "rb").read(), path)
    for node in ast.walk(tree):
        assert getattr(node, "id", "") != "RAN", path
        if isinstance(node, (ast.Module, ast.ClassDef)):
            names = [n.name for n in node.body if hasattr(n, "name")]
            names += [n.target.id for n in node.body if isinstance(n, ast.AnnAssign)]
            names += [a.asname or a.name for n in node.body if isinstance(n, ast.ImportFrom) for a in n.names]
            assert len(names) == len(set(names)), {n for n in names if names.count(n) > 1}
    runpy.run_path(path)
`
	command(t, ".", nil, pythons(t, "ast")[0], append([]string{"-W", "error", "-c", check}, paths...)...)
}
