// Package line reads lines from a terminal, with the keys of readline, a history, completion and hints.
// github.com/reeflective/readline does not fit: its Ctrl-R takes a regular expression, so a search for a[1] runs the line with a1.
package line

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/evald/evald/internal/termtext"
)

// ErrInterrupted is returned after Ctrl-C.
var ErrInterrupted = errors.New("interrupted")

// Editor reads lines. One goroutine uses it.
type Editor struct {
	// History has the lines that the arrow keys bring back, the oldest first. The caller adds to it.
	History []string
	// Complete returns the words that may stand in place of line[start:]. line ends at the cursor. A word that is
	// complete ends with a space. It may be nil.
	Complete func(line string) (start int, words []string)
	// Hint returns what may follow the line. It is shown dimmed behind it. It may be nil.
	Hint func(line string) string
	// NoColour makes the hint faint instead of grey. It must still look different from the line.
	NoColour bool

	in       *bufio.Reader
	out      io.Writer
	terminal Terminal

	// The line that is being edited.
	prompt string
	hidden bool // the terminal does not show the text
	text   []rune
	at     int    // the cursor stands before text[at]
	row    int    // the row of the cursor, below that of the prompt
	past   int    // the line of the history that is shown; len(History) for the new one
	fresh  string // the new line, while an old one is shown
	killed []rune // what Ctrl-W, Ctrl-U or Ctrl-K removed last, for Ctrl-Y
}

// Terminal is what an editor needs besides reading and writing.
type Terminal struct {
	Raw     func() error // switches off that the terminal edits and shows lines itself
	Restore func()       // gives it back its own mode
	Width   func() int   // the number of columns
}

// New returns an editor for a terminal.
func New(in io.Reader, out io.Writer, t Terminal) *Editor {
	return &Editor{in: bufio.NewReader(in), out: termtext.NewWriter(out), terminal: t}
}

// Read shows the prompt and returns the line that the user enters. Ctrl-C returns ErrInterrupted, and Ctrl-D on an empty
// line io.EOF.
func (e *Editor) Read(prompt string) (string, error) {
	if err := e.terminal.Raw(); err != nil {
		return "", err
	}
	e.prompt, e.text, e.at, e.row, e.past = prompt, nil, 0, 0, len(e.History)
	err := e.edit()
	e.at = len(e.text)
	e.draw(false)
	// Whoever sees the new line may press Ctrl-C for what runs then: the terminal must make a signal of it.
	e.terminal.Restore()
	if errors.Is(err, ErrInterrupted) {
		io.WriteString(e.out, "^C")
	}
	io.WriteString(e.out, "\r\n")
	return string(e.text), err
}

// ReadSecret is Read for a password: the terminal does not show it, and neither the history nor completion help.
func (e *Editor) ReadSecret(prompt string) (string, error) {
	history, complete := e.History, e.Complete
	e.History, e.Complete, e.hidden = nil, nil, true
	defer func() { e.History, e.Complete, e.hidden, e.killed = history, complete, false, nil }()
	return e.Read(prompt)
}

// edit takes keys until the line is entered.
func (e *Editor) edit() error {
	for {
		if e.in.Buffered() == 0 { // what is pasted is drawn once
			e.draw(true)
		}
		k, err := e.key()
		if err == nil && k == keySearch && !e.hidden {
			k, err = e.search()
		}
		if err != nil {
			return err
		}
		if done, err := e.press(k); done {
			return err
		}
	}
}

// press does what a key stands for. done says that the line is entered, or that err ends it.
func (e *Editor) press(k key) (done bool, err error) {
	switch k {
	case keyEnter:
		return true, nil
	case keyInterrupt:
		return true, ErrInterrupted
	case keyEnd:
		if len(e.text) == 0 {
			return true, io.EOF
		}
		e.remove(e.at, e.at+1)
	case keyDelete:
		e.remove(e.at, e.at+1)
	case keyBackspace:
		e.remove(e.at-1, e.at)
	case keyLeft:
		e.at = max(0, e.at-1)
	case keyRight:
		e.at = min(len(e.text), e.at+1)
	case keyWordLeft:
		e.at = e.wordLeft(unicode.IsSpace)
	case keyWordRight:
		e.at = e.wordRight()
	case keyLineStart:
		e.at = 0
	case keyLineEnd:
		e.at = len(e.text)
	case keyKillWord:
		e.kill(e.wordLeft(unicode.IsSpace), e.at)
	case keyKillPart:
		e.kill(e.wordLeft(func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), e.at)
	case keyKillNext:
		e.kill(e.at, e.wordRight())
	case keyKillStart:
		e.kill(0, e.at)
	case keyKillRest:
		e.kill(e.at, len(e.text))
	case keyYank:
		e.insert(e.killed)
	case keyUp:
		e.recall(e.past - 1)
	case keyDown:
		e.recall(e.past + 1)
	case keyClear:
		io.WriteString(e.out, termtext.ClearScreen())
		e.row = 0
	case keyTab:
		e.complete()
	default:
		if k >= ' ' {
			e.insert([]rune{rune(k)})
		}
	}
	return false, nil
}

func (e *Editor) insert(text []rune) {
	e.text = slices.Insert(e.text, e.at, text...)
	e.at += len(text)
}

// remove removes text[from:to], as far as it exists.
func (e *Editor) remove(from, to int) {
	from, to = max(0, from), min(len(e.text), to)
	if from < to {
		e.text, e.at = slices.Delete(e.text, from, to), from
	}
}

// kill removes text and keeps it for Ctrl-Y.
func (e *Editor) kill(from, to int) {
	if from < to {
		e.killed = slices.Clone(e.text[from:to])
		e.remove(from, to)
	}
}

// wordLeft returns where the word before the cursor begins.
func (e *Editor) wordLeft(separates func(rune) bool) int {
	at := e.at
	for at > 0 && separates(e.text[at-1]) {
		at--
	}
	for at > 0 && !separates(e.text[at-1]) {
		at--
	}
	return at
}

// wordRight returns where the word behind the cursor ends.
func (e *Editor) wordRight() int {
	at := e.at
	for at < len(e.text) && unicode.IsSpace(e.text[at]) {
		at++
	}
	for at < len(e.text) && !unicode.IsSpace(e.text[at]) {
		at++
	}
	return at
}

// recall shows a line of the history, or the new line again.
func (e *Editor) recall(i int) {
	if i < 0 || i > len(e.History) {
		return
	}
	if e.past == len(e.History) {
		e.fresh = string(e.text)
	}
	text := e.fresh
	if i < len(e.History) {
		text = e.History[i]
	}
	e.past, e.text = i, []rune(text)
	e.at = len(e.text)
}

// search finds a line of the history by a part of it, as Ctrl-R does in a shell. It returns the key that ended it, which
// is still to be pressed.
func (e *Editor) search() (key, error) {
	prompt, before := e.prompt, e.text
	defer func() { e.prompt = prompt }()
	wanted, from := "", len(e.History)-1
	for {
		found := from
		for found >= 0 && !strings.Contains(e.History[found], wanted) {
			found--
		}
		state := "search"
		if found >= 0 && wanted != "" {
			e.text, e.past = []rune(e.History[found]), found
			e.at = len([]rune(e.History[found][:strings.Index(e.History[found], wanted)]))
		} else if wanted != "" {
			state = "not found"
		}
		e.prompt = "(" + state + " `" + wanted + "') "
		e.draw(false)
		k, err := e.key()
		switch {
		case err != nil:
			return 0, err
		case k == keySearch && wanted != "":
			if from = found - 1; found < 0 {
				from = len(e.History) - 1
			}
		case k == keyBackspace:
			runes := []rune(wanted)
			wanted, from = string(runes[:max(0, len(runes)-1)]), len(e.History)-1
		case k == keySearch:
		case k >= ' ':
			wanted += string(rune(k))
			if from = found; found < 0 {
				from = len(e.History) - 1
			}
		case k == keyCancel:
			e.text, e.at = before, len(before)
			return keyNone, nil
		default:
			return k, nil
		}
	}
}
