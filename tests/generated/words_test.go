package generated

// This file uses each word of the templates, and each keyword and builtin, as every kind of name in a header.

import (
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/scripts"
)

// plainHeader makes the templates write all their optional parts.
const plainHeader = `-- @name zz
-- @key zk=k:{<za>} (any)
-- @arg za (string)
-- @arg [zb] (ms)
-- @arg zg[].[zc] (int64)
-- @reply zd (a|b)
-- @reply zh[].ze (bool)
-- @error ZZ never
-- @flags no-writes
`

func describe(t *testing.T, name, headers string) generate.Library {
	functions, _, err := scripts.Describe(headers)
	if err != nil {
		t.Fatal(err)
	}
	return generate.Library{Name: name, Functions: functions}
}

var (
	commentLine = regexp.MustCompile(`(?m)^\s*(//|/?\*|#|""").*$`)
	anyWord     = regexp.MustCompile(`[A-Za-z]\w*`)
	ownWord     = regexp.MustCompile(`(?i)^(nil|(new|async|watch|read|err)?_?z[a-z](_|args|reply|error|row)*)$`) // "@reply nil" is no name
	collision   = regexp.MustCompile(`^.* and (?:library|function|@\w+) (?:\w+\.)?\[?(\w+).* would both be named`)
)

// wordClients returns a plain client, and one for each kind of name. In these the words of the plain one, and more, have that role.
func wordClients(t *testing.T, language, extension, more string) (paths []string) {
	plain, err := generate.Client(language, []generate.Library{describe(t, "zl", plainHeader)})
	if err != nil {
		t.Fatal(err)
	}
	all := anyWord.FindAllString(commentLine.ReplaceAllString(string(plain), "")+" "+more, -1)
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), ownWord.MatchString)
	each := func(words []string, format string) (text string) {
		for i, word := range words {
			text += fmt.Sprintf(format, word, i, errorCode(word))
		}
		return text
	}
	single := func(format string) func([]string) []generate.Library {
		return func(words []string) []generate.Library {
			return []generate.Library{describe(t, "zl", each(words, format))}
		}
	}
	paths = []string{writeClient(t, extension, plain)}
	for _, role := range []func(words []string) []generate.Library{
		func(words []string) (libs []generate.Library) {
			for i, word := range words {
				libs = append(libs, describe(t, word, fmt.Sprintf("-- @name zf%d\n-- @reply n (count)\n", i)))
			}
			return libs
		},
		single("-- @name %[1]s\n-- @arg za (ms)\n-- @reply zd (count)\n-- @reply ze (string)\n-- @flags no-writes\n\n"),
		single("-- @name zf%[2]d\n-- @key zk=k:{<%[1]s>} (any)\n-- @arg %[1]s (string)\n-- @reply %[1]s (count)\n-- @reply zg[].%[1]s (bool)\n\n"),
		single("-- @name zf%[2]d\n-- @key %[1]s[].%[1]s (any)\n-- @reply %[1]s[].ze (count)\n-- @error %[3]s never\n\n"),
		single("-- @name zf%[2]d\n-- @arg [%[1]s] (ms)\n-- @reply %[1]s... (count)\n\n"),
	} {
		// Words that collide, such as error and Error, go into the next client.
		for words := all; len(words) > 0; {
			var later []string
			libs := append(role(words), describe(t, "zm", strings.Replace(plainHeader, "zz", "zy", 1)))
			source, err := generate.Client(language, libs)
			for ; err != nil; source, err = generate.Client(language, libs) {
				m := collision.FindStringSubmatch(err.Error())
				if m == nil || !slices.Contains(words, m[1]) || slices.Contains(later, m[1]) || len(words) == 1 {
					t.Fatal(err)
				}
				later = append(later, m[1])
				libs = without(libs, m[1])
			}
			paths, words = append(paths, writeClient(t, extension, source)), later
		}
	}
	return paths
}

var wordStart = regexp.MustCompile(`([a-z])([A-Z])`)

// errorCode returns the code whose type would have the name: KEY for KeyError, and UNKNOWN_OUTCOME for ErrUnknownOutcome.
func errorCode(name string) string {
	code := strings.ToUpper(wordStart.ReplaceAllString(name, "${1}_$2"))
	return strings.TrimPrefix(strings.TrimSuffix(code, "_ERROR"), "ERR_")
}

func without(libs []generate.Library, name string) []generate.Library {
	libs[0].Functions = slices.DeleteFunc(libs[0].Functions, func(f scripts.Pattern) bool { return f.Name == name })
	return slices.DeleteFunc(libs, func(l generate.Library) bool { return l.Name == name })
}

func TestEveryWordCompiles(t *testing.T) {
	t.Parallel()
	t.Run("go", func(t *testing.T) {
		const keywords = " break case chan const continue default defer else fallthrough for func go goto if import interface map package " +
			"range return select struct switch type var init main"
		compileGo(t, wordClients(t, "go", "go", strings.Join(types.Universe.Names(), " ")+keywords))
	})
	t.Run("ts", func(t *testing.T) {
		const keywords = " abstract arguments await case debugger declare default delete do enum eval implements interface let module " +
			"namespace package protected public switch var with Awaited Omit Partial Pick Required Readonly AsyncIterable Iterable"
		globals := command(t, ".", nil, "node", "-p", "[globalThis, Object.prototype].flatMap(Object.getOwnPropertyNames).join(' ')")
		compileTS(t, wordClients(t, "ts", "ts", globals+keywords))
	})
	t.Run("python", func(t *testing.T) {
		const list = "import builtins, keyword; print(*dir(builtins), *keyword.kwlist, *keyword.softkwlist, *dir(tuple))"
		python := pythons(t, "ast")[0]
		paths := wordClients(t, "python", "py", command(t, ".", nil, python, "-c", list))
		compilePython(t, paths)
		const hidesNoBuiltin = `
import ast, builtins, sys
trees = [ast.parse(open(path, "rb").read(), path) for path in sys.argv[1:]]
used = {node.id for node in ast.walk(trees[0]) if isinstance(node, ast.Name)} & set(dir(builtins))
hidden = used & {getattr(node, "name", "") for tree in trees for node in tree.body}
assert not hidden, hidden
`
		command(t, ".", nil, python, append([]string{"-c", hidesNoBuiltin}, paths...)...)
	})
}

// Every object has a toString, so an optional argument of that name could not be left out.
func TestOptionsThatObjectsInherit(t *testing.T) {
	t.Parallel()
	var headers, calls string
	names := command(t, ".", nil, "node", "-p", "Object.getOwnPropertyNames(Object.prototype).filter((n) => n[0] != '_').join(' ')")
	for i, name := range strings.Fields(names) {
		for j, form := range []string{"[%s]", "[%s...]", "%s[].[x]"} {
			headers += fmt.Sprintf("-- @name f%d%d\n-- @arg "+form+" (string)\n-- @reply n (count)\n\n", i, j, name)
			calls += fmt.Sprintf("void ((l: Zl) => l.f%d%d({}));\n", i, j)
		}
	}
	source, err := generate.Client("ts", []generate.Library{describe(t, "zl", headers)})
	if err != nil {
		t.Fatal(err)
	}
	compileTS(t, []string{writeClient(t, "ts", append(source, "\n"+calls...))})
}
