// Package changes finds the code in which two versions of a Lua source differ, and instruments it to report when it runs.
//
// Lines are too coarse for that: `if empty then return -1 end` runs without its return. The unit is a piece of code that may be skipped
// while the code around it runs: a statement, the condition of an elseif or until, or the right operand of `and` or `or`.
package changes

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// maxCells bounds the table of the longest common subsequence. Beyond it, all between the first and the last change counts as changed.
const maxCells = 32 << 20

// How to call the function that reports a piece, without changing the value of the expression that follows. It returns true.
const (
	beforeStatement = " __ran(%d);"
	beforeAnd       = " __ran(%d) and "
	beforeOr        = " not __ran(%d) or "
)

// A Piece is code that runs as a whole, without the pieces that it contains.
type Piece struct {
	Line       int
	InFunction bool
	// Shared is equal for the copies of a piece in scripts that include the same function. It is "" outside such functions.
	Shared string

	offset int
	probe  string // "" for a source that does not compile
	code   string // equal for pieces that differ only in layout and comments
}

// Between returns the pieces of each version that the other lacks, in the order of the source.
func Between(sources [2]string) (changed [2][]Piece) {
	a, b := split(sources[0]), split(sources[1])
	for len(a) > 0 && len(b) > 0 && a[0].code == b[0].code {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1].code == b[len(b)-1].code {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if width := len(b) + 1; (len(a)+1)*width <= maxCells {
		common := make([]uint16, (len(a)+1)*width) // at i*width+j, of a[i:] and b[j:]
		for i := range slices.Backward(a) {
			for j := range slices.Backward(b) {
				if at := i*width + j; a[i].code == b[j].code {
					common[at] = common[at+width+1] + 1
				} else {
					common[at] = max(common[at+width], common[at+1])
				}
			}
		}
		for at := 0; len(a) > 0 && len(b) > 0; {
			switch {
			case a[0].code == b[0].code:
				a, b, at = a[1:], b[1:], at+width+1
			case common[at+width] >= common[at+1]:
				changed[0], a, at = append(changed[0], a[0]), a[1:], at+width
			default:
				changed[1], b, at = append(changed[1], b[0]), b[1:], at+1
			}
		}
	}
	return [2][]Piece{append(changed[0], a...), append(changed[1], b...)}
}

// Instrument returns the source with the same lines. When the i-th of pieces first runs, it sends ECHO with prefix and the number first+i.
func Instrument(source string, pieces []Piece, prefix string, first int) string {
	if len(pieces) == 0 || pieces[0].probe == "" {
		return source
	}
	var out strings.Builder
	copied := len(shebang(source))
	fmt.Fprintf(&out, "%slocal __ran do local seen = {} function __ran(n) if not seen[n] then seen[n] = true "+
		"redis.call('ECHO', %q .. n) end return true end end ", source[:copied], prefix)
	for i, p := range pieces {
		out.WriteString(source[copied:p.offset])
		fmt.Fprintf(&out, p.probe, first+i)
		copied = p.offset
	}
	return out.String() + source[copied:]
}

func shebang(source string) string {
	if !strings.HasPrefix(source, "#") {
		return ""
	}
	return source[:strings.IndexByte(source, '\n')+1]
}

// splitter collects the pieces of a source.
type splitter struct {
	pieces []Piece
	starts map[syntax.Node]Piece // the nodes below the current one that begin a piece
}

func split(source string) []Piece {
	tree, err := syntax.Parse(source, "@source")
	if err != nil {
		return []Piece{{Line: 1, code: source}}
	}
	s := &splitter{starts: map[syntax.Node]Piece{}}
	s.block(tree.Main.Body, Piece{}, strings.TrimSpace(shebang(source)))
	for _, statement := range tree.Main.Body {
		from := len(s.pieces)
		s.add(statement)
		if d, ok := statement.(*syntax.Declaration); ok && len(d.Values) == 1 {
			if _, ok := d.Values[0].(*syntax.Function); ok {
				share(s.pieces[from:])
			}
		}
	}
	slices.SortStableFunc(s.pieces, func(a, b Piece) int { return cmp.Compare(a.offset, b.offset) })
	line, counted := 1, 0
	for i, p := range s.pieces {
		line, counted = line+strings.Count(source[counted:p.offset], "\n"), p.offset
		s.pieces[i].Line = line
	}
	return s.pieces
}

func share(function []Piece) {
	h := sha1.New()
	for _, p := range function {
		fmt.Fprintln(h, p.code)
	}
	for i := range function {
		function[i].Shared = fmt.Sprintf("%x %d", h.Sum(nil), i)
	}
}

// block notes the statements of a block. A statement that moves to another block has changed, so its code begins with the block's
// path. The first one stands for what takes effect when the block begins, such as a function's parameters.
func (s *splitter) block(body []syntax.Stat, in Piece, opening string) {
	for _, statement := range body {
		s.starts[statement] = Piece{InFunction: in.InFunction, probe: beforeStatement, code: in.code + "\x00" + opening}
		opening = ""
	}
}

// add appends the piece that begins at a node, and those within it.
func (s *splitter) add(root syntax.Node) {
	p := s.starts[root]
	path, _, _ := strings.Cut(p.code, "\x00")
	code := []any{p.code}
	inner := func(label any) Piece { return Piece{InFunction: p.InFunction, code: fmt.Sprint(path, "/", label)} }
	operand := func(e syntax.Expr, probe string) {
		s.starts[e] = Piece{InFunction: p.InFunction, probe: probe, code: path + "\x00"}
	}
	syntax.Walk(root, func(n syntax.Node) bool {
		if _, ok := s.starts[n]; ok && n != root {
			s.add(n)
			return false
		}
		switch n := n.(type) {
		case *syntax.Function:
			s.block(n.Body, Piece{InFunction: true, code: path + "/function"}, fmt.Sprint(names(n.Params), n.Vararg))
		case *syntax.Do:
			s.block(n.Body, inner("do"), "")
		case *syntax.Loop:
			if s.block(n.Body, inner(n.Word), ""); n.Word == "repeat" {
				operand(n.Cond, beforeAnd)
			}
		case *syntax.If:
			for i, b := range n.Branches {
				if s.block(b.Body, inner(i), ""); i > 0 && b.Cond != nil {
					operand(b.Cond, beforeAnd)
				}
			}
		case *syntax.Binary:
			if probe := map[string]string{"and": beforeAnd, "or": beforeOr}[n.Op]; probe != "" {
				operand(n.Y, probe)
			}
		}
		code = append(code, fmt.Sprintf("%T", n), attributes(n))
		return true
	})
	p.offset, p.code = root.Pos(), fmt.Sprintln(code...)
	s.pieces = append(s.pieces, p)
}

// attributes returns what a node has besides its children, and their number if that varies.
func attributes(n syntax.Node) any {
	switch n := n.(type) {
	case *syntax.Name:
		return []any{n.Name, n.Var != nil}
	case *syntax.Literal:
		return n.Text
	case *syntax.Number:
		return n.Value
	case *syntax.String:
		return fmt.Sprintf("%q", n.Value)
	case *syntax.Binary:
		return n.Op
	case *syntax.Unary:
		return n.Op
	case *syntax.Call:
		return []any{n.Method, len(n.Args)}
	case *syntax.Table:
		var keyed []bool
		for _, f := range n.Fields {
			keyed = append(keyed, f.Key != nil)
		}
		return keyed
	case *syntax.Declaration:
		return names(n.Vars)
	case *syntax.Assignment:
		return len(n.Targets)
	case *syntax.Loop:
		return []any{n.Word, names(n.Vars)}
	}
	return nil
}

func names(list []*syntax.Variable) (names []string) {
	for _, v := range list {
		names = append(names, v.Name)
	}
	return names
}
