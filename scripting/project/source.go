package project

// This file turns the bytes of a Lua file into the source that a server accepts. Every tool reads Lua files through it.

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/lua/syntax"
)

// IsLua reports whether a file name ends in .lua, in any case.
func IsLua(name string) bool { return strings.EqualFold(path.Ext(name), ".lua") }

// IsTest reports whether a file name ends in TestSuffix. The extension may have any case, or all of it upper case.
func IsTest(name string) bool {
	return IsLua(name) && strings.HasSuffix(name[:len(name)-len(".lua")]+".lua", TestSuffix) ||
		strings.HasSuffix(name, strings.ToUpper(TestSuffix))
}

// ReadSource reads one Lua file, decodes it and inserts its includes.
func ReadSource(name string) (string, error) {
	_, f, err := ReadFile(name)
	return f.Source, err
}

// ReadText reads a file that is not Lua, in the encodings that Decode accepts.
func ReadText(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	return textfile.Decode(data)
}

// Decode returns the source in a file's bytes. It converts UTF-16, drops a byte order mark, and gives libraries and
// tests LF line ends. A script keeps CRLF, which means the same to Lua, because programs call it by its file's SHA1.
//
// A file that is meant as a library but would not load as one is an error, which names the file.
func Decode(name string, data []byte) (string, error) {
	source, err := decode(name, data)
	if err == nil {
		err = File{Path: name, Source: source}.checkKind(name)
	}
	if err != nil {
		return "", err
	}
	return source, nil
}

func decode(name string, data []byte) (string, error) {
	source, err := textfile.Decode(data)
	if err != nil {
		return "", textfile.ErrorAt(name, 0, fmt.Errorf("%s: %w", name, err))
	}
	if clean := textfile.ToLF(source); IsTest(name) || LibraryName(clean) != "" {
		return clean, nil
	}
	return source, nil
}

// checkKind returns an error if the file is meant as a library but is none. name is its path as the user knows it.
func (f File) checkKind(name string) error {
	clean := textfile.ToLF(f.Source)
	if _, body, _ := strings.Cut(clean, "\n"); IsTest(name) && LibraryName(clean) != "" && libraryLine(body) > 0 {
		err := fmt.Errorf("%s: a library's file name must not end in %s, which marks tests: rename it", name, TestSuffix)
		return textfile.ErrorAt(name, 1, err)
	}
	if IsTest(name) || LibraryName(clean) != "" {
		return nil
	}
	if line := libraryLine(clean); line > 0 {
		if file, at := f.Origin(line); file == f.Path {
			line = at
		} else {
			line = 1
		}
		return textfile.ErrorAt(name, line, fmt.Errorf("%s:%d: a library must begin with #!lua name=NAME, with nothing before it", name, line))
	}
	return nil
}

var libraryMark = regexp.MustCompile(`(?im)^[^\w\n-]*#.*\bname\b|\b(redis|server)\.(register_(function|command|module|trigger|timer|cron|consumer)|export)\b`)

// libraryLine returns the first line with something that only a library has, or 0.
func libraryLine(source string) int {
	mark := libraryMark.FindStringIndex(source)
	if mark == nil {
		return 0
	}
	at := mark[0]
	if tree, err := syntax.Parse(source, "@source"); err == nil && (at > 0 || source[0] != '#') {
		at = -1 // the mark may be in a comment or a string
		syntax.Walk(tree.Main, func(n syntax.Node) bool {
			switch n.(type) {
			case *syntax.If: // "if redis.register_function then": a file that works both ways
				return false
			case *syntax.Index:
				code := source[n.Pos():min(n.Pos()+len("server.register_function("), len(source))]
				if m := libraryMark.FindStringIndex(code); m != nil && m[0] == 0 && at < 0 {
					at = n.Pos()
				}
			}
			return at < 0
		})
	}
	if at < 0 {
		return 0
	}
	return strings.Count(source[:at], "\n") + 1
}
