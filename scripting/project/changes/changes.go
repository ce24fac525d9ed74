// Package changes finds the code in which two versions of a Lua source differ.
//
// Lines are too coarse for that: `if empty then return -1 end` runs without its return. The unit is a piece of code that may be skipped
// while the code around it runs: a statement, the condition of an elseif or until, or the right operand of `and` or `or`.
// SCRIPT COVERAGE BRANCHES reports the offsets of those that have run.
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

// A Piece is code that runs as a whole, without the pieces that it contains.
type Piece struct {
	Line, Offset int
	InFunction   bool
	// Shared is equal for the copies of a piece in scripts that include the same function. It is "" outside such functions.
	Shared string

	code        string // equal for pieces that differ only in layout and comments
	reads, sets []use  // see library.go
	entry       bool   // it is the first statement of a function
	index       int    // among the pieces of its source
}

// Between returns the pieces of each version that the other lacks, in the order of the source.
func Between(sources [2]string) [2][]Piece { return between(split(sources[0]), split(sources[1])) }

func between(a, b []Piece) (changed [2][]Piece) {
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

func shebang(source string) string {
	if !strings.HasPrefix(source, "#") {
		return ""
	}
	return source[:strings.IndexByte(source, '\n')+1]
}

// splitter collects the pieces of a source.
type splitter struct {
	pieces   []Piece
	starts   map[syntax.Node]Piece // the nodes below the current one that begin a piece
	main     *syntax.Function
	exported *syntax.Variable // the argument of redis.export, or nil
}

func split(source string) []Piece {
	tree, err := syntax.Parse(source, "@source")
	if err != nil {
		return []Piece{{Line: 1, code: source}}
	}
	s := &splitter{starts: map[syntax.Node]Piece{}, main: tree.Main}
	if line := strings.TrimSpace(shebang(source)); line != "" && len(tree.Main.Body) > 0 {
		s.pieces = append(s.pieces, Piece{Offset: tree.Main.Body[0].Pos(), code: line})
	}
	for _, statement := range tree.Main.Body {
		if name, ok := argumentOf(statement, "export").(*syntax.Name); ok {
			s.exported = name.Var
		}
	}
	s.block(tree.Main.Body, Piece{}, "")
	for _, statement := range tree.Main.Body {
		from := len(s.pieces)
		s.add(statement)
		if d, ok := statement.(*syntax.Declaration); ok && len(d.Values) == 1 {
			if _, ok := d.Values[0].(*syntax.Function); ok {
				share(s.pieces[from:])
				feedsCalls(s.pieces[from:], d.Vars[0])
			}
		}
	}
	slices.SortStableFunc(s.pieces, func(a, b Piece) int { return cmp.Compare(a.Offset, b.Offset) })
	line, counted := 1, 0
	for i, p := range s.pieces {
		line, counted = line+strings.Count(source[counted:p.Offset], "\n"), p.Offset
		s.pieces[i].Line, s.pieces[i].index = line, i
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
		s.starts[statement] = Piece{Offset: statement.Pos(), InFunction: in.InFunction, entry: opening != "", code: in.code + "\x00" + opening}
		opening = ""
	}
}

// add appends the piece that begins at a node, and those within it.
func (s *splitter) add(root syntax.Node) {
	p, from := s.starts[root], len(s.pieces)
	path, _, _ := strings.Cut(p.code, "\x00")
	code := []any{p.code}
	inner := func(label any) Piece { return Piece{InFunction: p.InFunction, code: fmt.Sprint(path, "/", label)} }
	operand := func(e syntax.Expr) {
		s.starts[e] = Piece{Offset: e.Pos(), InFunction: p.InFunction, code: path + "\x00", sets: p.sets}
	}
	if !p.InFunction {
		p.sets = slices.Concat(p.sets, s.setBy(root))
		s.splitFields(root, path)
		from = len(s.pieces)
	}
	var previous syntax.Node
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
				operand(n.Cond)
			}
		case *syntax.If:
			for i, b := range n.Branches {
				if s.block(b.Body, inner(i), ""); i > 0 && b.Cond != nil {
					operand(b.Cond)
				}
			}
		case *syntax.Binary:
			if n.Op == "and" || n.Op == "or" {
				operand(n.Y)
			}
		}
		p.reads, previous = append(p.reads, s.readBy(n, previous, !p.InFunction)...), n
		code = append(code, fmt.Sprintf("%T", n), attributes(n))
		return true
	})
	if p.code = fmt.Sprintln(code...); !p.InFunction {
		linkCallbacks(&p, root, s.pieces[from:])
	}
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
