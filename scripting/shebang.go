package scripting

// The first line of a script or library: "#!lua name=value ...".

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/quote"
)

// scriptFlags are the flags that a script or function declares.
type scriptFlags uint16

const (
	flagNoWrites scriptFlags = 1 << iota
	flagAllowOOM
	flagAllowStale
	flagNoCluster
	flagCrossSlot
	flagRollback  // extension: even error and assert undo everything
	flagOwner     // extension: a function runs as its library's owner, see owner.go
	flagCompat    // no shebang: each call of the script is checked by itself
	flagCheckKeys // extension: the keys must be those of the templates, see keycheck.go
)

var flagNames = map[string]scriptFlags{
	"no-writes": flagNoWrites, "allow-oom": flagAllowOOM, "allow-stale": flagAllowStale, "no-cluster": flagNoCluster,
	"allow-cross-slot-keys": flagCrossSlot, "rollback": flagRollback, "run-as-owner": flagOwner, "check-keys": flagCheckKeys,
	// Hints of Upstash and Dragonfly. Each permits something that evald always allows, or never needs.
	"allow-key-locking": 0, "allow-undeclared-keys": 0, "disable-atomicity": 0,
}

// FlagNames returns the flags that scripts and functions can declare.
func FlagNames() []string { return slices.Sorted(maps.Keys(flagNames)) }

// header is a parsed first line "#!lua name=value ...".
type header struct {
	engine  string
	options []headerOption
	// unended says that the first line has no newline, and unbalanced that a quote does not end. No other
	// field is set then.
	unended, unbalanced bool
}

// headerOption is "name=value"; without "=" it has no name.
type headerOption struct{ name, value, text string }

// splitShebang splits a source into shebang and body. The body keeps the newline, so that line numbers stay
// right. ok is false if there is no shebang.
//
// As in Redis, which reads C strings, a NUL byte ends the text: a newline behind it is not found.
func splitShebang(src string) (h header, body string, ok bool) {
	if !strings.HasPrefix(src, "#!") {
		return h, src, false
	}
	end := strings.IndexAny(src, "\n\x00")
	if end < 0 || src[end] == 0 {
		return header{unended: true}, "", true
	}
	words, ok := quote.Words(src[:end])
	if !ok {
		return header{unbalanced: true}, "", true
	}
	h.engine = strings.TrimPrefix(words[0], "#!")
	for _, w := range words[1:] {
		name, value, ok := strings.Cut(w, "=")
		if !ok {
			name = ""
		}
		h.options = append(h.options, headerOption{name, value, w})
	}
	return h, src[end:], true
}

// scriptLimits are the flags and limits that a script declares. A limit only counts if it is lower than the
// server's.
type scriptLimits struct {
	flags      scriptFlags
	maxRuntime int64 // ms; 0: the server's
	maxMemory  int64 // bytes; 0: the server's
}

// Shebang has the words of a script's first line, up to the first one that is refused.
type Shebang struct {
	Options, Flags []string // their names
	// After an error, one of these may have the word that caused it.
	BadOption, BadFlag string
}

// ReadShebang reads a script's first line. The error is the reply of EVAL.
func ReadShebang(src string) (s Shebang, err error) {
	_, _, err = s.parse(src)
	return s, err
}

// CheckLibraryShebang returns the error of FUNCTION LOAD for a library's first line, or nil.
func CheckLibraryShebang(src string) error {
	_, _, err := parseLibrary(src)
	return err
}

// parseScript reads the shebang of an EVAL script: "#!lua [flags=a,b] [max-runtime=ms] [max-memory=bytes]".
// The two limits are an extension.
func parseScript(src string) (l scriptLimits, body string, err error) { return new(Shebang).parse(src) }

func (s *Shebang) parse(src string) (l scriptLimits, body string, err error) {
	h, body, ok := splitShebang(src)
	if !ok {
		return scriptLimits{flags: flagCompat}, src, nil
	}
	if h.unended {
		return l, "", command.Error("ERR Invalid script shebang")
	}
	if h.unbalanced {
		return l, "", command.Error("ERR Invalid engine in script shebang")
	}
	if h.engine != "lua" { // sic: FUNCTION LOAD takes LUA
		return l, "", command.Error("ERR Unexpected engine in script shebang: #!" + h.engine)
	}
	for _, o := range h.options {
		s.Options = append(s.Options, o.name)
		if o.name == "max-runtime" || o.name == "max-memory" {
			n, err := strconv.ParseInt(o.value, 10, 64)
			if err != nil || n <= 0 {
				s.BadOption = o.text
				return l, "", command.Error("ERR Invalid value of lua shebang option: " + o.text)
			}
			if o.name == "max-runtime" {
				l.maxRuntime = n
			} else {
				l.maxMemory = n
			}
			continue
		}
		if o.name != "flags" {
			s.BadOption = o.text
			return l, "", command.Error("ERR Unknown lua shebang option: " + o.text)
		}
		if o.value == "" {
			continue
		}
		for _, name := range strings.Split(o.value, ",") {
			f, known := flagNames[name]
			if !known || f == flagOwner || f == flagCheckKeys {
				s.BadFlag = name
				return l, "", command.Error("ERR Unexpected flag in script shebang: " + name)
			}
			l.flags |= f
			s.Flags = append(s.Flags, name)
		}
	}
	return l, body, nil
}
