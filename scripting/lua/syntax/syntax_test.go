package syntax_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/lua/syntax"
)

// writer makes source of a tree again. Every operation has parentheses, and every local variable a name of its own. So the
// new source does the same as the old one only if the tree has the right operands and declarations.
type writer struct {
	strings.Builder
	names map[*syntax.Variable]string
}

func (w *writer) name(v *syntax.Variable) string {
	if w.names[v] == "" {
		w.names[v] = fmt.Sprintf("%s_%d", v.Name, len(w.names))
		if v.Name == "self" || v.Name == "arg" {
			w.names[v] = v.Name // nobody writes their declaration
		}
	}
	return w.names[v]
}

func (w *writer) variables(list []*syntax.Variable) string {
	var names []string
	for _, v := range list {
		names = append(names, w.name(v))
	}
	return strings.Join(names, ", ")
}

func (w *writer) exprs(list []syntax.Expr) string {
	var out []string
	for _, e := range list {
		out = append(out, w.expr(e))
	}
	return strings.Join(out, ", ")
}

func (w *writer) expr(e syntax.Expr) string {
	switch e := e.(type) {
	case *syntax.Name:
		if e.Var != nil {
			return w.name(e.Var)
		}
		return e.Name
	case *syntax.Literal:
		return e.Text
	case *syntax.Number:
		return fmt.Sprintf("%.17g", e.Value)
	case *syntax.String:
		var b strings.Builder
		for _, c := range []byte(e.Value) {
			fmt.Fprintf(&b, "\\%03d", c)
		}
		return "'" + b.String() + "'"
	case *syntax.Paren:
		return "(" + w.expr(e.X) + ")"
	case *syntax.Unary:
		return "(" + e.Op + " " + w.expr(e.X) + ")"
	case *syntax.Binary:
		return "(" + w.expr(e.X) + " " + e.Op + " " + w.expr(e.Y) + ")"
	case *syntax.Index:
		return w.expr(e.X) + "[" + w.expr(e.Key) + "]"
	case *syntax.Call:
		if e.Method != "" {
			return w.expr(e.Func) + ":" + e.Method + "(" + w.exprs(e.Args) + ")"
		}
		return w.expr(e.Func) + "(" + w.exprs(e.Args) + ")"
	case *syntax.Table:
		var fields []string
		for _, f := range e.Fields {
			if f.Key != nil {
				fields = append(fields, "["+w.expr(f.Key)+"] = "+w.expr(f.Value))
			} else {
				fields = append(fields, w.expr(f.Value))
			}
		}
		return "{" + strings.Join(fields, ", ") + "}"
	case *syntax.Function:
		return "function" + w.body(e)
	}
	panic(fmt.Sprintf("%T", e))
}

func (w *writer) body(f *syntax.Function) string {
	params := w.variables(f.Params)
	if f.Vararg {
		params = strings.TrimPrefix(params+", ...", ", ")
	}
	inner := &writer{names: w.names}
	inner.stats(f.Body)
	return "(" + params + ")\n" + inner.String() + "end"
}

func (w *writer) stats(list []syntax.Stat) {
	for _, s := range list {
		w.stat(s)
		w.WriteString("\n")
	}
}

func (w *writer) stat(s syntax.Stat) {
	switch s := s.(type) {
	case *syntax.Declaration:
		if s.Function {
			w.WriteString("local function " + w.name(s.Vars[0]) + w.body(s.Values[0].(*syntax.Function)))
			return
		}
		values := w.exprs(s.Values)
		w.WriteString(strings.TrimSuffix("local "+w.variables(s.Vars)+" = "+values, " = "))
	case *syntax.Assignment:
		w.WriteString(w.exprs(s.Targets) + " = " + w.exprs(s.Values))
	case *syntax.CallStat:
		w.WriteString(w.expr(s.Call))
	case *syntax.Do:
		w.WriteString("do\n")
		w.stats(s.Body)
		w.WriteString("end")
	case *syntax.Loop:
		w.loop(s)
	case *syntax.If:
		for i, b := range s.Branches {
			switch {
			case b.Cond == nil:
				w.WriteString("else\n")
			default:
				w.WriteString([]string{"if ", "elseif "}[min(i, 1)] + w.expr(b.Cond) + " then\n")
			}
			w.stats(b.Body)
		}
		w.WriteString("end")
	case *syntax.Return:
		w.WriteString("do return " + w.exprs(s.Values) + " end")
	case *syntax.Break:
		w.WriteString("do break end")
	}
}

func (w *writer) loop(s *syntax.Loop) {
	switch {
	case s.Word == "repeat":
		w.WriteString("repeat\n")
		w.stats(s.Body)
		w.WriteString("until " + w.expr(s.Cond))
		return
	case s.Word == "while":
		w.WriteString("while " + w.expr(s.Cond))
	case len(s.Vars) == 1 && len(s.Values) > 1:
		w.WriteString("for " + w.variables(s.Vars) + " = " + w.exprs(s.Values))
	default:
		w.WriteString("for " + w.variables(s.Vars) + " in " + w.exprs(s.Values))
	}
	w.WriteString(" do\n")
	w.stats(s.Body)
	w.WriteString("end")
}

// run returns what a program returns, as text.
func run(t *testing.T, source string) (out string) {
	t.Helper()
	s := lua.New()
	p, err := s.Load(source, "@program")
	if err != nil {
		t.Fatalf("%v\n%s", err, source)
	}
	if e := s.Run(p, func(c *lua.Call) {
		for i := 1; i <= c.N(); i++ {
			b, _ := c.ToBytes(c.Arg(i))
			out += fmt.Sprintf("%s:%s ", c.Arg(i).TypeName(), b)
		}
	}); e != nil {
		t.Fatalf("%v\n%s", e, source)
	}
	return out
}

const details = `
local x, out = 1, {}
local function put(...) for i = 1, select('#', ...) do out[#out + 1] = tostring((select(i, ...))) end end
do local x = x + 1 put(x) x = 9 end
repeat local x = 5 put(x) until x == 5
for x = x, x + 2 do put(x) if x == 2 then break end end
for k, v in pairs{7} do put(k, v) end
put(2 ^ 3 ^ 2, -2 ^ 2, not 1 == 2, 1 .. 2 .. 3, 1 + 2 * 3 - 4 / 2 % 3, #'abc' + 1, 1 < 2 == true, nil and 1 or 2, 'a' < 'b' and 'c')
local t = {a = 1, ['b c'] = 2, 3; 4, f = function(self, n) return self.a + n end, (put('one', 'two'))}
function t.g(...) return ... end
function t:h(n, ...) return self.a, n, arg.n end
put(t:f(5), t.g(1, 2), (t.g(1, 2)), t:h(8, 1, 2), #t, t['b c'], t.g'text', t.g{1}[1], t.g[[
long]])
local function fact(n) if n < 2 then return 1 elseif n == 2 then return 2 else return n * fact(n - 1) end end
local recursive = 5
local recursive = function() return recursive end
put(fact(6), recursive()) --[==[ a comment
]] of two lines ]==]
t.a, x = x, t.a;
while true do x = x + 1 if x > 3 then break end end
put(x, t.a, 0x10, 1e3, .5, 'a\'b\n\65')
return table.concat(out, ' ')`

// TestSameProgram runs programs, and what their trees say.
func TestSameProgram(t *testing.T) {
	programs := map[string]string{"details": details}
	files, _ := filepath.Glob("../testdata/bench/*.lua")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		programs[file] = string(source)
	}
	if len(programs) < 10 {
		t.Error("the programs are gone")
	}
	for name, source := range programs {
		tree, err := syntax.Parse(source, "@"+name)
		if err != nil {
			t.Fatal(err)
		}
		w := writer{names: map[*syntax.Variable]string{}}
		w.stats(tree.Main.Body)
		if want, got := run(t, source), run(t, w.String()); want != got {
			t.Errorf("%s returns %s, its tree %s:\n%s", name, want, got, w.String())
		}
	}
}

func TestComments(t *testing.T) {
	tree, err := syntax.Parse("#!lua name=x\n-- one\nlocal a = '-- no' --two\r\n--[[ long\n-- no ]] --[==[ ]] ]==]-- three\n--[ four", "@x")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range tree.Comments {
		got = append(got, fmt.Sprintf("%d%s", c.Start, c.Text))
	}
	if want := "13 one|38two|78 three|87[ four"; strings.Join(got, "|") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, "|"), want)
	}
}

func TestSyntaxError(t *testing.T) {
	for source, want := range map[string]int{"local x = = 2": 10, "x = 'abc": 4, "return (": 8, "if x then": 9, "a = {b = }": 9, "x = 1 x": 7} {
		_, err := syntax.Parse(source, "@x")
		if e, ok := err.(*lua.SyntaxError); !ok || e.Offset != want {
			t.Errorf("%s: %+v, want offset %d", source, err, want)
		}
	}
}

// A stack overflow would end the process, and a server walks the libraries that clients load.
func TestWalkOfAChainNeedsNoDeepStack(t *testing.T) {
	for _, link := range []string{"+a", ".a", "()", ":a()"} {
		tree, deepest := syntax.ParseValid("return a"+strings.Repeat(link, 200)), 0
		syntax.Walk(tree.Main, func(syntax.Node) bool {
			deepest = max(deepest, runtime.Callers(0, make([]uintptr, 100)))
			return true
		})
		if deepest > 50 {
			t.Errorf("a chain of %s takes %d frames", link, deepest)
		}
	}
}
