package module

// module.regex: regular expressions in RE2's syntax that match bytes. Package regexp matches runes, so each byte above ASCII stands for a
// rune of the private use area, which has no letters that could be folded.

import (
	"errors"
	"io"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/evald/evald/scripting/lua"
)

const (
	maxRegexSource  = 8 << 10
	maxRegexSize    = 20_000 // instructions, of which matching may visit each for each byte
	regexInstrBytes = 256    // memory, with that of the matcher
	regexBurst      = 1 << 14
	highBytes       = 0xe000
)

var errRegexSize = errors.New("expression too large")

// regex is module.regex(pattern). It returns a function that tests a string, or nil and the reason.
func (hs *API) regex(c *lua.Call) int {
	if hs.host.Loading() != nil { // a node of 0.7.0 could not load the library
		c.Errorf("module.regex cannot be called while a library is loaded")
	}
	pattern := c.CheckString(1)
	re, size, err := compileRegex(pattern)
	c.Steps(64 * (min(len(pattern), maxRegexSource) + size))
	if err != nil {
		return c.Return2(lua.Nil, c.NewText(err.Error()))
	}
	c.Charge(size * regexInstrBytes)
	return c.Return1(c.NewFunction("regex", func(c *lua.Call) int {
		text := c.CheckBytes(1)
		work := (len(text) + 1) * size
		c.Steps(min(work, regexBurst))
		if work <= regexBurst && isASCII(text) {
			return c.Return1(lua.Bool(re.Match(text)))
		}
		return c.Return1(lua.Bool(re.MatchReader(&meteredText{c: c, rest: text, stepsPerByte: size})))
	}))
}

func compileRegex(pattern string) (re *regexp.Regexp, size int, err error) {
	if len(pattern) > maxRegexSource {
		return nil, 0, errRegexSize
	}
	if pattern, err = bytePattern(pattern); err != nil {
		return nil, 0, err
	}
	tree, err := syntax.Parse(pattern, syntax.Perl&^syntax.UnicodeGroups)
	if err != nil {
		return nil, 0, errors.New(string(err.(*syntax.Error).Code)) // without the rewritten pattern
	}
	if size = regexSize(tree); size > maxRegexSize {
		return nil, 0, errRegexSize
	}
	re, err = regexp.Compile(pattern)
	return re, size, err
}

// bytePattern replaces the bytes above ASCII, literal or as \xHH or \x{HH}, by their runes.
func bytePattern(rest string) (string, error) {
	var b strings.Builder
	for rest != "" {
		n := 1
		switch {
		case strings.HasPrefix(rest, `\x`):
			digits, after := rest[2:min(4, len(rest))], rest[min(4, len(rest)):]
			if strings.HasPrefix(digits, "{") {
				digits, after, _ = strings.Cut(rest[3:], "}")
			}
			char, err := strconv.ParseUint(digits, 16, 8)
			if err != nil {
				return "", errors.New(string(syntax.ErrInvalidEscape))
			}
			b.WriteString(`\x{` + strconv.FormatInt(int64(byteRune(byte(char))), 16) + "}")
			rest, n = after, 0
		case strings.HasPrefix(rest, `\Q`):
			quoted, _, _ := strings.Cut(rest, `\E`)
			n = len(quoted)
		case rest[0] == '\\':
			n = min(2, len(rest))
		}
		for i := range n {
			b.WriteRune(byteRune(rest[i]))
		}
		rest = rest[n:]
	}
	return b.String(), nil
}

// regexSize estimates the instructions of an expression, whose repetitions the compiler unrolls.
func regexSize(re *syntax.Regexp) int {
	size := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		size += regexSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return min(size, maxRegexSize+1)
}

func byteRune(char byte) rune {
	if char < utf8.RuneSelf {
		return rune(char)
	}
	return highBytes + rune(char)
}

func isASCII(text []byte) bool {
	for _, char := range text {
		if char >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// meteredText draws steps as it is read, so that a long match can be preempted or stopped.
type meteredText struct {
	c            *lua.Call
	rest         []byte
	stepsPerByte int
}

func (t *meteredText) ReadRune() (r rune, size int, err error) {
	if len(t.rest) == 0 {
		return 0, 0, io.EOF
	}
	t.c.Steps(t.stepsPerByte)
	r, t.rest = byteRune(t.rest[0]), t.rest[1:]
	return r, 1, nil
}
