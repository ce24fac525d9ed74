package generate

import (
	"fmt"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/testseed"
)

func client(t *testing.T, language, library, header string) (string, error) {
	t.Helper()
	functions, _, err := scripts.Describe(header)
	if err != nil {
		t.Fatal(err)
	}
	source, err := Client(language, []Library{{Name: library, Functions: functions}})
	return string(source), err
}

// Each name that a Go client exports is tried for a library, and random words of the client for the rest. tests/generated compiles more.
func TestGoNamesAreDeclaredOnce(t *testing.T) {
	plain, err := client(t, "go", "shop", "-- @name take\n-- @arg n (count)\n-- @reply n (count)\n-- @error EMPTY none\n")
	if err != nil {
		t.Fatal(err)
	}
	words := slices.DeleteFunc(regexp.MustCompile(`[A-Za-z]\w*`).FindAllString(plain, -1), func(word string) bool { return word == "nil" })
	random := rand.New(rand.NewPCG(testseed.First(), 0))
	word := func() string { return words[random.IntN(len(words))] }
	for _, m := range regexp.MustCompile(`(?m)^(?:func|type|var|const) ([A-Z]\w*)`).FindAllStringSubmatch(plain, -1) {
		header := fmt.Sprintf("-- @name %s\n-- @purpose */ \" `\n-- @arg %s (ms)\n-- @reply %s[].%s (bool)\n-- @error %s never\n",
			word(), word(), word(), word(), strings.ToUpper(word()))
		source, err := client(t, "go", m[1], header)
		if err == nil {
			_, err = parser.ParseFile(token.NewFileSet(), "client.go", source, parser.DeclarationErrors)
		}
		if err != nil && !strings.Contains(err.Error(), "would both be named") {
			t.Errorf("library %s with\n%s%v", m[1], header, err)
		}
	}
}

// Users' code depends on these names.
func TestNames(t *testing.T) {
	const header = "-- @name index_error\n-- @arg value_of (string)\n-- @arg [to_string] (string)\n-- @reply a (count)\n-- @reply b (count)\n\n" +
		"-- @name str\n-- @arg str (str|b)\n-- @arg s (string)\n-- @reply list (count)\n-- @reply all... (count)\n"
	for _, c := range []struct{ language, library, want string }{
		{"ts", "return_type", "export class ReturnType {"},
		{"ts", "promise", "export class LibPromise {"},
		{"ts", "shop", "[text(o.valueOf), ...upTo([['toString_', o.toString_]])]"},
		{"python", "key_error", "class KeyError:"},
		{"python", "shop", "class IndexError(NamedTuple):"},
		{"python", "shop", `def str(self, *, str: Literal["str", "b"], s: builtins.str) -> Str:`},
		{"python", "shop", "all: builtins.list[int]"},
		{"go", "err_unknown_outcome", "type LibErrUnknownOutcome struct"},
		{"go", "2fa", "type Lib2fa struct"},
		{"go", "café", "use only ASCII letters"},
	} {
		if source, err := client(t, c.language, c.library, header); !strings.Contains(source+fmt.Sprint(err), c.want) {
			t.Errorf("the client of %s in %s lacks %q; its error is %v", c.library, c.language, c.want, err)
		}
	}
}
