package line

// This file draws the line, which may take several rows of the terminal, and lists completions.

import (
	"fmt"
	"io"
	"strings"
	"unicode"

	"golang.org/x/text/width"

	"github.com/evald/evald/internal/termtext"
)

// place is a position on the terminal: rows below that of the prompt, and a column.
type place struct{ row, column int }

// after returns the place behind a rune.
func (p place) after(r rune, columns int) place {
	wide := 1
	switch k := width.LookupRune(r).Kind(); {
	case unicode.Is(unicode.Mn, r) || unicode.Is(unicode.Cf, r):
		wide = 0
	case k == width.EastAsianWide || k == width.EastAsianFullwidth:
		wide = 2
	}
	if p.column+wide > columns {
		p.row, p.column = p.row+1, 0
	}
	p.column += wide
	return p
}

// afterText returns the place behind a text, whose control characters are shown as escapes.
func (p place) afterText(text string, columns int) place {
	for _, r := range termtext.Escape(text) {
		p = p.after(r, columns)
	}
	return p
}

// move returns the sequence that moves the cursor by n rows or columns: 'A' is up, and 'C' is right.
func move(n int, direction byte) string {
	return termtext.Control(fmt.Sprintf("\x1b[%d%c", n, direction))
}

// draw draws the line anew, with the hint if it is wanted, and puts the cursor into its place.
func (e *Editor) draw(hint bool) {
	columns := max(e.terminal.Width(), 8)
	text := e.text
	if e.hidden {
		text, hint = nil, false
	}
	var b strings.Builder
	if e.row > 0 {
		b.WriteString(move(e.row, 'A'))
	}
	b.WriteString(termtext.Control("\r\x1b[J") + e.prompt + string(text))
	end := place{}.afterText(e.prompt, columns)
	cursor := end
	for i, r := range text {
		end = end.afterText(string(r), columns)
		if i < e.at {
			cursor = end
		}
	}
	if hint && e.Hint != nil {
		b.WriteString(e.dim(end, columns))
	}
	if end.column == columns { // the terminal goes to the next row only when more is written
		b.WriteString("\r\n")
		end = place{end.row + 1, 0}
	}
	if cursor.column == columns {
		cursor = place{cursor.row + 1, 0}
	}
	if up := end.row - cursor.row; up > 0 {
		b.WriteString(move(up, 'A'))
	}
	b.WriteString(termtext.Control("\r"))
	if cursor.column > 0 {
		b.WriteString(move(cursor.column, 'C'))
	}
	e.row = cursor.row
	io.WriteString(e.out, b.String())
}

// dim returns the hint as far as it fits into the row.
func (e *Editor) dim(end place, columns int) string {
	text := []rune(termtext.Escape(e.Hint(string(e.text))))
	if room := columns - end.column - 1; len(text) > room {
		if room < 8 {
			return ""
		}
		text = append(text[:room-3], []rune("...")...)
	}
	if len(text) == 0 {
		return ""
	}
	if e.NoColour {
		return termtext.Paint("2", string(text))
	}
	return termtext.Paint("90", string(text))
}

// complete completes the word before the cursor as far as it is clear, or else lists what it may be.
func (e *Editor) complete() {
	if e.Complete == nil {
		return
	}
	line := string(e.text[:e.at])
	start, words := e.Complete(line)
	if len(words) == 0 {
		return
	}
	common := words[0]
	for _, w := range words[1:] {
		common = commonPrefix(common, w)
	}
	if len(words) > 1 && len(common) <= len(line)-start {
		e.list(words)
		return
	}
	rest := e.text[e.at:]
	if strings.HasSuffix(common, " ") && len(rest) > 0 && rest[0] == ' ' {
		common = common[:len(common)-1]
	}
	e.text = append([]rune(line[:start]+common), rest...)
	e.at = len(e.text) - len(rest)
}

// commonPrefix compares without case, and returns the letters of a.
func commonPrefix(a, b string) string {
	n := 0
	for i, r := range a {
		if n = i; i+len(string(r)) > len(b) || !strings.EqualFold(b[i:i+len(string(r))], string(r)) {
			return a[:n]
		}
	}
	return a
}

// listed limits the completions that are listed.
const listed = 120

// list writes completions in columns below the line, which is drawn again under them.
func (e *Editor) list(words []string) {
	at := e.at
	e.at = len(e.text)
	e.draw(false)
	e.at, e.row = at, 0
	more := len(words) - listed
	words = words[:min(len(words), listed)]
	longest := 0
	for _, w := range words {
		longest = max(longest, len([]rune(strings.TrimSpace(w)))+2)
	}
	columns := max(1, e.terminal.Width()/longest)
	rows := (len(words) + columns - 1) / columns
	var b strings.Builder
	for row := range rows {
		b.WriteString("\r\n")
		for i := row; i < len(words); i += rows {
			w := strings.TrimSpace(words[i])
			b.WriteString(w)
			if i+rows < len(words) {
				b.WriteString(strings.Repeat(" ", longest-len([]rune(w))))
			}
		}
	}
	if more > 0 {
		fmt.Fprintf(&b, "\r\n... and %d more", more)
	}
	b.WriteString("\r\n")
	io.WriteString(e.out, b.String())
}
