package lint

// Tests and their helpers neither sleep on the real clock nor give up early. tests/testutil/testwait has what they use instead.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	realSleep    = "sleeps on the real clock: wait for an event, poll with testwait.For, or use synctest (see tests/testutil/testwait)"
	shortTimeout = "is a timeout below a minute: guard against a hang with testwait.Timeout (see tests/testutil/testwait)"
)

// clockRulesApply is false for the product, and for the packages whose whole job is to inject faults in real time.
func clockRulesApply(f file) bool {
	switch f.path {
	case "tests/clients/blackhole_linux_test.go", "tests/replication/partition_linux_test.go":
		return false // they bound the time of a recovery that the kernel's TCP timers drive
	}
	within := func(dirs ...string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return in(path.Dir(f.path), dir) })
	}
	return (f.test || within("tests")) &&
		!within("tests/testutil/testwait", "tests/testutil/netlab", "tests/chaos", "tests/monkey")
}

// definitions maps names to their initial values. It knows two scopes: the package, and a top-level declaration.
type definitions map[string]ast.Expr

func (d definitions) collect(root ast.Node) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncType:
			for _, param := range n.Params.List {
				for _, name := range param.Names {
					delete(d, name.Name)
				}
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				d[n.Names[i].Name] = value
			}
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				for i, value := range n.Rhs {
					d[base(n.Lhs[i])] = value
				}
			}
		}
		return true
	})
}

// A clockCheck examines one top-level declaration.
type clockCheck struct {
	names   definitions
	imports map[string]string // the last element of the path of each renamed import
}

// name prints an expression, with the usual name of its package.
func (c clockCheck) name(e ast.Expr) string {
	text := types.ExprString(e)
	if pkg, rest, ok := strings.Cut(text, "."); ok && c.imports[pkg] != "" {
		return c.imports[pkg] + "." + rest
	}
	return text
}

// resolve replaces a name by its definition.
func (c clockCheck) resolve(e ast.Expr) ast.Expr {
	if id, ok := ast.Unparen(e).(*ast.Ident); ok && c.names[id.Name] != nil {
		e = c.names[id.Name]
	}
	return ast.Unparen(e)
}

// call returns the call of one of the functions that e is or names, or nil.
func (c clockCheck) call(e ast.Expr, functions ...string) *ast.CallExpr {
	if call, ok := c.resolve(e).(*ast.CallExpr); ok && slices.Contains(functions, c.name(call.Fun)) {
		return call
	}
	return nil
}

// value evaluates a constant duration in nanoseconds. depth ends definitions that refer to themselves.
func (c clockCheck) value(e ast.Expr, depth int) (ns float64, known bool) {
	if depth > 10 {
		return 0, false
	}
	switch e := c.resolve(e).(type) {
	case *ast.Ident:
		return c.value(e, depth+1)
	case *ast.BasicLit:
		ns, err := strconv.ParseFloat(e.Value, 64)
		return ns, err == nil
	case *ast.SelectorExpr:
		unit, known := map[string]time.Duration{"time.Nanosecond": 1, "time.Microsecond": time.Microsecond,
			"time.Millisecond": time.Millisecond, "time.Second": time.Second, "time.Minute": time.Minute, "time.Hour": time.Hour,
			"testwait.Timeout": time.Minute}[c.name(e)]
		return float64(unit), known
	case *ast.CallExpr:
		if c.name(e.Fun) == "time.Duration" {
			return c.value(e.Args[0], depth+1)
		}
	case *ast.BinaryExpr:
		x, knownX := c.value(e.X, depth+1)
		y, knownY := c.value(e.Y, depth+1)
		ns, known := map[token.Token]float64{token.ADD: x + y, token.SUB: x - y, token.MUL: x * y, token.QUO: x / y}[e.Op]
		return ns, known && knownX && knownY
	}
	return 0, false
}

// timer returns the duration of the timer that a channel belongs to, or nil.
func (c clockCheck) timer(channel ast.Expr) ast.Expr {
	if field, ok := channel.(*ast.SelectorExpr); ok && field.Sel.Name == "C" {
		channel = field.X
	}
	if call := c.call(channel, "time.After", "time.NewTimer"); call != nil {
		return call.Args[0]
	}
	return nil
}

// guardsHang reports whether a receive with these ancestors is a case of a select that waits for something else, and reacts to it.
func guardsHang(stack []ast.Node) bool {
	n := len(stack)
	if n < 3 {
		return false
	}
	clause, ok := stack[n-2].(*ast.CommClause)
	return ok && clause.Comm == stack[n-1] && len(clause.Body) > 0 && len(stack[n-3].(*ast.BlockStmt).List) > 1
}

// duration returns the time that a node waits for, if any, and whether it always waits that long.
func (c clockCheck) duration(n ast.Node, stack []ast.Node) (d ast.Expr, sleeps bool) {
	switch n := n.(type) {
	case *ast.UnaryExpr:
		if n.Op == token.ARROW && !guardsHang(stack) {
			return c.timer(n.X), true
		}
	case *ast.BinaryExpr:
		if (n.Op == token.GTR || n.Op == token.GEQ) && c.call(n.X, "time.Since") != nil {
			return n.Y, false
		}
	case *ast.CallExpr:
		switch name := c.name(n.Fun); {
		case len(n.Args) == 0:
		case slices.Contains([]string{"time.Sleep", "ctxtime.Sleep", "time.Tick", "time.NewTicker"}, name):
			return n.Args[len(n.Args)-1], true
		case name == "context.WithTimeout", name == "net.DialTimeout":
			return n.Args[len(n.Args)-1], false
		case slices.Contains([]string{"time.After", "time.NewTimer", "time.AfterFunc", "time.Now().Add", "testwait.PollsWithin"}, name),
			strings.HasSuffix(name, ".Ready"): // of proctest.Process
			return n.Args[0], false
		}
	}
	return nil, false
}

// check calls report once for each duration that breaks a rule.
func (c clockCheck) check(decl ast.Decl, report func(d ast.Expr, problem string)) {
	seen := map[ast.Expr]bool{}
	ast.PreorderStack(decl, nil, func(n ast.Node, stack []ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && c.name(call.Fun) == "synctest.Test" {
			return false
		}
		d, sleeps := c.duration(n, stack)
		if d == nil || seen[d] || c.call(d, "testwait.Workload", "testwait.Promised", "testwait.Virtual") != nil {
			return true
		}
		if ns, known := c.value(d, 0); sleeps {
			seen[d] = true
			report(d, realSleep)
		} else if known && ns > 0 && ns < float64(time.Minute) {
			seen[d] = true
			report(d, shortTimeout)
		}
		return true
	})
}

// checkClock examines the files of one package.
func checkClock(files []file, report func(f file, d ast.Expr, problem string)) {
	global := definitions{}
	for _, f := range files {
		for _, decl := range f.tree.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok && decl.Tok != token.TYPE {
				global.collect(decl)
			}
		}
	}
	for _, f := range files {
		if !clockRulesApply(f) {
			continue
		}
		imports := map[string]string{}
		for _, spec := range f.tree.Imports {
			if spec.Name != nil {
				imports[spec.Name.Name] = path.Base(strings.Trim(spec.Path.Value, `"`))
			}
		}
		for _, decl := range f.tree.Decls {
			c := clockCheck{maps.Clone(global), imports}
			c.names.collect(decl)
			c.check(decl, func(d ast.Expr, problem string) { report(f, d, problem) })
		}
	}
}

func TestRealClock(t *testing.T) {
	packages := map[string][]file{}
	for _, f := range moduleFiles(t) {
		packages[path.Dir(f.path)] = append(packages[path.Dir(f.path)], f)
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		checkClock(packages[dir], func(f file, d ast.Expr, problem string) {
			t.Errorf("%s: `%s` %s", f.at(d), f.src[f.fset.Position(d.Pos()).Offset:f.fset.Position(d.End()).Offset], problem)
		})
	}
}

func TestRealClockRules(t *testing.T) {
	for want, bodies := range map[string][]string{
		realSleep: {
			"time.Sleep(d)",
			"renamed.Sleep(d)",
			"ctxtime.Sleep(ctx, time.Hour)",
			"<-time.After(time.Millisecond)",
			"<-time.NewTimer(d).C",
			"timer := time.NewTimer(d); <-timer.C",
			"later := time.After(d); _ = <-later",
			"for range time.Tick(d) {}",
			"poll := time.NewTicker(d)",
			"select { case <-time.After(d): f() }",
			"select { case <-ctx.Done(): case <-time.After(d): }",
			"select { case <-a: case <-b: <-time.After(d) }",
			"synctest.Test(t, f); time.Sleep(d)",
		},
		shortTimeout: {
			"select { case <-done: case <-time.After(59 * time.Second): t.Fatal() }",
			"time.AfterFunc(brief, f)",
			"limit := 2 * brief; context.WithTimeout(ctx, limit)",
			"c.SetDeadline(time.Now().Add(testwait.Timeout / 2))",
			"if took := time.Since(start); took > time.Second { t.Fatal() }",
			"p.Ready(time.Duration(20) * time.Second)",
		},
		"": {
			"select { case <-done: case <-time.After(testwait.Timeout): t.Fatal() }",
			"context.WithTimeout(ctx, 12 * brief)",
			"c.SetDeadline(time.Now().Add(d))",
			"if time.Since(start) < brief { t.Fatal() }",
			"time.Sleep(testwait.Workload(brief))",
			"<-time.After(testwait.Virtual(brief))",
			"synctest.Test(t, func(t *testing.T) { time.Sleep(brief) })",
		},
	} {
		for _, body := range bodies {
			fset := token.NewFileSet()
			source := `package p; import renamed "time"; const brief = 5 * time.Second; func f() {` + body + "}"
			tree, err := parser.ParseFile(fset, "", source, 0)
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			checkClock([]file{{path: "p/p_test.go", test: true, tree: tree}}, func(_ file, _ ast.Expr, problem string) { got += problem })
			if got != want {
				t.Errorf("%s: got %q, want %q", body, got, want)
			}
		}
	}
}
