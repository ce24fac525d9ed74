package scripting

// The first line of a script or library: "#!lua name=value ...".

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/command"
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
	words, ok := splitQuoted(src[:end])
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

// The characters that end a word of a shebang, and those that may stand between words.
const (
	wordEnds = " \t\r"
	blanks   = wordEnds + "\v\f"
)

// splitQuoted splits a line into words as Redis does. A quoted part, "..." with escapes or '...', may begin
// anywhere in a word, and ends the word. ok is false if a quote does not end. Every turn of the loop shortens
// the line.
func splitQuoted(line string) (words []string, ok bool) {
	for {
		line = strings.TrimLeft(line, blanks)
		if line == "" {
			return words, true
		}
		n := strings.IndexAny(line, wordEnds+"\"'")
		if n < 0 {
			n = len(line)
		}
		word := line[:n]
		if line = line[n:]; line != "" && (line[0] == '"' || line[0] == '\'') {
			part, size := unquote(line)
			if line = line[size:]; size == 0 || line != "" && !strings.Contains(blanks, line[:1]) {
				return nil, false
			}
			word += string(part)
		}
		words = append(words, word)
	}
}

// unquote reads the quoted text at the start of s. size is its length in s, quotes included, or 0 if the
// quote does not end.
func unquote(s string) (part []byte, size int) {
	quote := s[0]
	for i := 1; i < len(s); i++ {
		c := s[i]
		switch {
		case c == quote:
			return part, i + 1
		case c != '\\' || i+1 == len(s) || quote == '\'' && s[i+1] != '\'':
			part = append(part, c)
			continue
		}
		i++
		if quote == '"' && s[i] == 'x' && i+2 < len(s) {
			if b, err := strconv.ParseUint(s[i+1:i+3], 16, 8); err == nil {
				part = append(part, byte(b))
				i += 2
				continue
			}
		}
		if at := strings.IndexByte("nrtba", s[i]); quote == '"' && at >= 0 {
			part = append(part, "\n\r\t\b\a"[at])
		} else {
			part = append(part, s[i])
		}
	}
	return nil, 0
}

// scriptLimits are the flags and limits that a script declares. A limit only counts if it is lower than the
// server's.
type scriptLimits struct {
	flags      scriptFlags
	maxRuntime int64 // ms; 0: the server's
	maxMemory  int64 // bytes; 0: the server's
}

// parseScript reads the shebang of an EVAL script: "#!lua [flags=a,b] [max-runtime=ms] [max-memory=bytes]".
// The two limits are an extension.
func parseScript(src string) (l scriptLimits, body string, err error) {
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
		if o.name == "max-runtime" || o.name == "max-memory" {
			n, err := strconv.ParseInt(o.value, 10, 64)
			if err != nil || n <= 0 {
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
			return l, "", command.Error("ERR Unknown lua shebang option: " + o.text)
		}
		if o.value == "" {
			continue
		}
		for _, name := range strings.Split(o.value, ",") {
			f, known := flagNames[name]
			if !known || f == flagOwner || f == flagCheckKeys {
				return l, "", command.Error("ERR Unexpected flag in script shebang: " + name)
			}
			l.flags |= f
		}
	}
	return l, body, nil
}
