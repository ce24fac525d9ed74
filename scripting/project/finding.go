package project

// This file shows errors and warnings with the line of source that they are about.

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/lua/syntax"
)

// Finding is something to say about a place in a file.
type Finding struct {
	File    string // as the user knows it, to be opened by a click
	Line    int    // from 1; 0 if the whole file is meant
	Column  int    // in bytes from 1; 0 if unknown
	Text    string
	Warning bool // not an error
}

// String returns the finding as compilers print it: file:line:column: text.
func (f Finding) String() string { return strings.TrimSuffix(f.place()+": "+f.Text, ": ") }

func (f Finding) place() string {
	at := f.File
	for _, n := range []int{f.Line, f.Column} {
		if n == 0 {
			break
		}
		at += ":" + strconv.Itoa(n)
	}
	return at
}

// Write prints the finding, and below it the line of source with carets under the word that is meant. The carets allow for
// the width of control characters as a termtext.Writer shows them.
func (f Finding) Write(w io.Writer, source *Text, colour Colour) {
	paint := colour.Red
	if f.Warning {
		paint = colour.Yellow
	}
	separator := ": "
	if f.Text == "" {
		separator = ""
	}
	fmt.Fprintf(w, "%s%s%s\n", colour.Bold(f.place()), separator, paint(f.Text))
	line, ok := source.Line(f.Line)
	if !ok {
		return
	}
	line, f.Column = excerpt(strings.TrimRight(line, "\r"), f.Column)
	fmt.Fprintf(w, "%s %s\n", colour.Dim(fmt.Sprintf("%5d |", f.Line)), strings.ReplaceAll(line, "\t", "    "))
	if f.Column < 1 || f.Column > len(line)+1 {
		return
	}
	before, marked := line[:f.Column-1], line[f.Column-1:]
	width := max(1, len(word.FindString(marked)))
	indent := utf8.RuneCountInString(termtext.Escape(before)) + 3*strings.Count(before, "\t")
	fmt.Fprintf(w, "%s %s%s\n", colour.Dim("      |"), strings.Repeat(" ", indent), paint(strings.Repeat("^", width)))
}

// excerpt cuts a long line down to the part around a column, and returns the column in that part.
func excerpt(line string, column int) (string, int) {
	const long, before, after = 200, 40, 80 // bytes
	if len(line) <= long || column < 1 || column > len(line)+1 {
		return line, column
	}
	head, tail := line[:column-1], line[column-1:]
	if len(head) > before {
		head = "..." + strings.ToValidUTF8(head[len(head)-before:], "")
	}
	if len(tail) > after {
		tail = strings.ToValidUTF8(tail[:after], "") + "..."
	}
	return head + tail, len(head) + 1
}

// word is what the carets underline.
var word = regexp.MustCompile(`^(redis\.|server\.)?\w+`)

// The server names a place as user_function:12 or user_script:12, in front of what it says or behind it. What stands before
// the place tells which command has failed, which the reader knows.
var (
	placeBefore = regexp.MustCompile(`(?s)^.*?\buser_(?:function|script):(\d+): (.*)$`)
	placeBehind = regexp.MustCompile(`(?s)^(.*) script: ([^,]*), on @?user_(?:function|script):(\d+)\.` +
		`(?: \(library (\w+)\))?(?: \(script [^ ]+\))?(?: \(at .+?\))?(?: \(\w+ [^ ]+\))?$`)
	callbackEnd = regexp.MustCompile(`(?s)^(.*) \((?:trigger|timer|cron|consumer) ([^ ]+)\)$`)
	quoted      = regexp.MustCompile(`(?:near|variable|global|local|field|method|upvalue) '([^'\n]+)'`)
)

// Locate makes a finding of an error of the server that is about a source: the place and the words for it. function is the
// name of the function that failed, or the SHA1 of the script, "" if it only did not load. ok is false if the error names no
// place.
func Locate(file, source, message string) (f Finding, function string, ok bool) {
	f = Finding{File: file, Text: message}
	if m := placeBehind.FindStringSubmatch(f.Text); m != nil {
		f.Text, function = m[1], m[2]
		f.Line, _ = strconv.Atoi(m[3])
	}
	if m := placeBefore.FindStringSubmatch(f.Text); m != nil {
		f.Text = m[2]
		f.Line, _ = strconv.Atoi(m[1])
	}
	if f.Line == 0 {
		return f, function, false
	}
	return At(file, source, f.Line, f.Text), function, true
}

// Cause returns the place in the files that an error reply names, nil if it names none there. For an error that a callback has
// returned, that is its registration.
func Cause(files []File, reply string) *Finding {
	if m := placeBehind.FindStringSubmatch(reply); m != nil && m[4] != "" {
		return causeInRequired(files, m[1], m[2], m[3], m[4])
	}
	_, function, ok := Locate("", "", reply)
	m := callbackEnd.FindStringSubmatch(reply)
	for _, file := range files {
		if ok && (file.lineOfName(function) > 0 || file.hasSHA1(function)) {
			cause, _, _ := Locate(file.Path, file.Source, reply)
			return new(file.Relocate(cause))
		}
		if !ok && m != nil && file.lineOfName(m[2]) > 0 {
			return new(file.Relocate(Finding{Line: file.lineOfName(m[2]), Text: m[1]}))
		}
	}
	return nil
}

// causeInRequired returns the place of an error that a required library has raised at a line. If the files lack that library, as
// they do a bundled one, the place is the function that has failed.
func causeInRequired(files []File, text, function, line, library string) *Finding {
	if m := placeBefore.FindStringSubmatch(text); m != nil {
		text = m[2]
	}
	for _, file := range files {
		if LibraryName(file.Source) == library {
			n, _ := strconv.Atoi(line)
			return new(file.Relocate(At(file.Path, file.Source, n, text)))
		}
	}
	for _, file := range files {
		if n := file.lineOfName(function); n > 0 || file.hasSHA1(function) {
			return new(file.Relocate(Finding{Line: n, Text: fmt.Sprintf("%s (library %s, line %s)", text, library, line)}))
		}
	}
	return nil
}

func (f File) hasSHA1(name string) bool { return len(name) == 2*sha1.Size && f.SHA1() == name }

// lineOfName returns the line that has a name in quotes, preferably after "name =", or 0.
func (f File) lineOfName(name string) int {
	if !strings.Contains(f.Source, name+`'`) && !strings.Contains(f.Source, name+`"`) { // most files, which need no expression
		return 0
	}
	for _, before := range []string{`\bname\s*=\s*`, ""} {
		if pattern, err := regexp.Compile(before + `['"]` + regexp.QuoteMeta(name) + `['"]`); err == nil {
			if at := pattern.FindStringIndex(f.Source); at != nil {
				return 1 + strings.Count(f.Source[:at[0]], "\n")
			}
		}
	}
	return 0
}

// absentAtLoad matches the error for a global that only the top level of a library lacks, and that redis.lua has.
var absentAtLoad = regexp.MustCompile(`nonexistent global variable '(string|math|table|bit|struct|cjson|cmsgpack|assert|error|` +
	`[gs]etmetatable|i?pairs|next|raw(?:equal|get|set)|select|tonumber|tostring|type|unpack)'$`)

// At makes a finding for a line of a source. The column follows from the text.
func At(file, source string, line int, text string) Finding {
	return NewText(source).At(file, line, text)
}

// At is the function At for many findings in one text.
func (t *Text) At(file string, line int, text string) Finding {
	source := t.source
	if m := absentAtLoad.FindStringSubmatch(text); m != nil {
		text += ": at a library's top level, use redis.lua." + m[1]
	}
	if at, ok := strayByte(source, text); ok {
		return Finding{File: file, Line: line, Column: at - strings.LastIndexByte(source[:at], '\n'), Text: stray(source[at:])}
	}
	return Finding{File: file, Line: line, Column: t.column(line, text), Text: text}
}

// strayByte returns the offset of the byte outside ASCII that a syntax error quotes. Lua quotes only the first byte of
// a character.
func strayByte(source, text string) (at int, ok bool) {
	n := len(text) - len("x'")
	if n < 0 || text[n] < utf8.RuneSelf || !strings.HasSuffix(text[:n], "near '") {
		return 0, false
	}
	_, err := syntax.Parse(source, "@source")
	var e *lua.SyntaxError
	if !errors.As(err, &e) || e.Offset >= len(source) || source[e.Offset] != text[n] {
		return 0, false
	}
	return e.Offset, true
}

// stray describes the first character of code.
func stray(code string) string {
	const rule = "outside strings and comments, Lua allows only ASCII"
	r, size := utf8.DecodeRuneInString(code)
	if size == 1 {
		return fmt.Sprintf("unexpected byte 0x%02X: %s", code[0], rule)
	}
	hint := ""
	switch {
	case unicode.IsSpace(r):
		hint = "; use a plain space"
	case unicode.Is(unicode.Quotation_Mark, r):
		hint = "; use a straight quote"
	}
	return fmt.Sprintf("unexpected character %#U: %s%s", r, rule, hint)
}

// column finds the word that an error text quotes in a line: the last one if the parser stopped near it, else the first. If
// there is none, the start of the code is meant.
func (t *Text) column(line int, text string) int {
	code, ok := t.Line(line)
	if !ok {
		return 0
	}
	if m := quoted.FindStringSubmatch(text); m != nil && utf8.ValidString(m[1]) {
		found := regexp.MustCompile(`(^|\W)`+regexp.QuoteMeta(m[1])).FindAllStringIndex(code, -1)
		if len(found) > 0 && strings.HasPrefix(m[0], "near") {
			found = found[len(found)-1:]
		}
		if len(found) > 0 {
			return found[0][1] - len(m[1]) + 1
		}
	}
	if at := serverCall.FindStringIndex(code); at != nil { // the server's own words are about what it was asked
		return at[0] + 1
	}
	return len(code) - len(strings.TrimLeft(code, " \t")) + 1
}

var serverCall = regexp.MustCompile(`\b(redis|server)\.p?call\b`)

// Colour paints words for a terminal, or leaves them as they are if it is false.
type Colour bool

func (c Colour) paint(code, s string) string {
	if !c || s == "" {
		return s
	}
	return termtext.Paint(code, s)
}

// The colours.
func (c Colour) Red(s string) string    { return c.paint("31", s) }
func (c Colour) Green(s string) string  { return c.paint("32", s) }
func (c Colour) Yellow(s string) string { return c.paint("33", s) }
func (c Colour) Bold(s string) string   { return c.paint("1", s) }
func (c Colour) Dim(s string) string    { return c.paint("2", s) }
