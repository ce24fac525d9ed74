// Package termtext keeps text from commanding the terminal or the CI runner that shows it. Keys, replies, logs and source files
// may hold any bytes, and a terminal obeys the control characters among them.
//
// A Writer escapes every control character, so code that prints needs no care. The program's own colours and cursor movements
// pass only if Control has marked them. The mark is a random string that never leaves the process, so no input can contain it.
package termtext

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// mark makes a Writer pass the next byte. It has the form of an application program command, which a terminal ignores if it
// gets the text without a Writer.
var mark = "\x1b_" + rand.Text() + "\x1b\\"

// Control marks the ESC and CR characters of a sequence, so that a Writer passes them. It must never be given a user's text.
func Control(sequence string) string {
	return strings.ReplaceAll(strings.ReplaceAll(sequence, "\x1b", mark+"\x1b"), "\r", mark+"\r")
}

// Paint returns text with a graphic rendition, such as "31" for red, for a Writer.
func Paint(rendition, text string) string {
	return Control("\x1b["+rendition+"m") + text + Control("\x1b[0m")
}

// ClearScreen returns the sequence that clears the screen, for a Writer.
func ClearScreen() string { return Control("\x1b[H\x1b[2J") }

// ClearLine returns the sequence that erases the cursor's line, for a Writer.
func ClearLine() string { return Control("\r\x1b[K") }

// WorkflowCommand returns a line of GitHub Actions, "::" and command, that a Writer passes.
func WorkflowCommand(command string) string { return mark + "::" + command + "\n" }

// Escape returns text as a Writer shows it, for code that needs its width.
func Escape(text string) string { return string(new(Writer).escape([]byte(text))) }

// Writer escapes control characters other than tabs and line ends, LF or CR LF. Those below 0x20 and bytes that are not UTF-8
// become \xHH. DEL and the C1 controls become \u00HH: JSON allows them in strings, and so keeps its meaning.
//
// It buffers nothing, so it also escapes a character or a mark that is split between two writes. Several goroutines may write.
type Writer struct {
	// GitHub also escapes what the runner of GitHub Actions takes for a command: "::" at the start of a line, even after blanks,
	// and "##[" anywhere. Set it before the first write.
	GitHub bool

	mu   sync.Mutex
	w    io.Writer
	line linePosition
	last [2]rune // the previous characters
}

// linePosition says how a line has begun.
type linePosition int

const (
	inIndent   linePosition = iota // only blanks so far
	afterColon                     // blanks and one colon
	inText
)

// NewWriter returns a Writer that writes to w. If w is a Writer, it returns w: a second one would escape the program's own controls.
func NewWriter(w io.Writer) *Writer {
	if already, ok := w.(*Writer); ok {
		return already
	}
	return &Writer{w: w}
}

// Unwrap returns the destination of w if w is a Writer, and otherwise w.
func Unwrap(w io.Writer) io.Writer {
	if escaping, ok := w.(*Writer); ok {
		return escaping.w
	}
	return w
}

// Write implements io.Writer, with one write to the destination.
func (w *Writer) Write(text []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, err := w.w.Write(w.escape(text)); err != nil {
		return 0, err
	}
	return len(text), nil
}

func (w *Writer) escape(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '\x1b' && len(text) > len(mark) && string(text[:len(mark)]) == mark:
			out, size = append(out, text[len(mark)]), len(mark)+1
		case r == '\t' || r == '\n' || r == '\r' && bytes.HasPrefix(text, []byte("\r\n")):
			out = append(out, text[0])
		case r < ' ' || r == utf8.RuneError && size == 1 || w.GitHub && w.beginsCommand(r):
			out = fmt.Appendf(out, `\x%02x`, text[0])
		case unicode.IsControl(r):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, text[:size]...)
		}
		w.advance(r)
		text = text[size:]
	}
	return out
}

// beginsCommand reports whether r would complete the prefix of a workflow command.
func (w *Writer) beginsCommand(r rune) bool {
	return r == ':' && w.line == afterColon || r == '[' && w.last == [2]rune{'#', '#'}
}

func (w *Writer) advance(r rune) {
	w.last = [2]rune{w.last[1], r}
	switch {
	case r == '\n':
		w.line = inIndent
	case w.line == inIndent && r == ':':
		w.line = afterColon
	case w.line != inIndent || !unicode.IsSpace(r):
		w.line = inText
	}
}
