// Package statements reformats a one-line script with one statement on each line, for the profiler, coverage and the debugger.
// The result is called a listing, and its lines rows, to tell them from the lines that error messages name.
package statements

import (
	"fmt"
	"strings"

	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/luasource"
)

const (
	maxSource = 256 << 10 // bytes; the server splits on its event loop
	maxIndent = 16        // levels
	space     = " \t\r\n\v\f"
)

// Split returns the listing of a script, which differs from it only in whitespace. That is the source itself, unless all its
// statements begin on one line, or more than two per line on average. Invalid and flattened source stays as it is, too.
func Split(source string) string {
	if len(source) > maxSource || luasource.MapOf(source) != nil || strings.Count(source, "\r") != strings.Count(source, "\r\n") {
		return source
	}
	tree, err := syntax.Parse(source, "@source")
	if err != nil {
		return source
	}
	starts := map[int]bool{}
	syntax.Walk(tree.Main, func(n syntax.Node) bool {
		if _, ok := n.(syntax.Stat); ok {
			starts[n.Pos()] = true
		}
		return true
	})
	if !crowded(source, starts) {
		return source
	}
	var out strings.Builder
	shebang, copied, depth := 0, 0, 0
	if source[0] == '#' {
		shebang = strings.IndexByte(source, '\n')
	}
	lua.Tokens(source[shebang:], func(t lua.Token) {
		at, word := shebang+t.Start, source[shebang+t.Start:shebang+t.End]
		closes := word == "end" || word == "else" || word == "elseif" || word == "until"
		if closes {
			depth--
		}
		if closes || starts[at] {
			out.WriteString(strings.TrimRight(source[copied:at], space))
			if out.Len() > 0 {
				out.WriteString("\n" + strings.Repeat("  ", min(depth, maxIndent)))
			}
			copied = at
		}
		switch word {
		case "then", "else", "do", "repeat", "function":
			depth++
		}
	})
	return out.String() + source[copied:]
}

// crowded reports whether line numbers say too little about the statements that start at these offsets.
func crowded(source string, starts map[int]bool) bool {
	lines, counted := 0, false
	for i := range len(source) {
		if source[i] == '\n' {
			counted = false
		} else if !counted && starts[i] {
			lines, counted = lines+1, true
		}
	}
	return len(starts) > 2*lines || lines == 1 && len(starts) > 1
}

// Position is a place in a source. Both numbers count from 1, and Column is in bytes. Column 0 stands for the whole line.
type Position struct{ Line, Column int }

func (p Position) String() string {
	if p.Column == 0 {
		return fmt.Sprint(p.Line)
	}
	return fmt.Sprintf("%d:%d", p.Line, p.Column)
}

// Positions returns where each row of a listing begins in its source, or nil if the two are equal. It only counts the bytes that are
// not whitespace, so the listing may come from another release.
func Positions(source, listing string) (list []Position) {
	if source == listing {
		return nil
	}
	isSpace := func(c byte) bool { return strings.IndexByte(space, c) >= 0 }
	at, line, lineStart := 0, 1, 0
	skipSpace := func() {
		for ; at < len(source) && isSpace(source[at]); at++ {
			if source[at] == '\n' {
				line, lineStart = line+1, at+1
			}
		}
	}
	skipSpace()
	for row := range strings.SplitSeq(listing, "\n") {
		list = append(list, Position{line, at - lineStart + 1})
		for i := range len(row) {
			if !isSpace(row[i]) {
				at++
				skipSpace()
			}
		}
	}
	return list
}
