package luasource

// This file finds what to call a script.

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxName is the length of the longest name, in bytes.
const MaxName = 100

// maxPurpose is the length of the longest purpose, in bytes.
const maxPurpose = 80

// Heading is what the comments before a script's first statement say about it. Those of included files do not count.
type Heading struct {
	Name    string // of @name, if that is valid
	Purpose string // the first words of @purpose, or else of the comments
	Code    string // the first words of the first statement
}

// HeadingOf reads the heading of a script. The result does not share memory with the source.
func HeadingOf(source string) (h Heading) {
	own, declared := true, false
	for l := range lines(source) {
		if p, ok := l.marker(); ok {
			own = p.File == ""
			continue
		}
		if !own {
			continue
		}
		if len(l.code) > 0 {
			h.Code = firstWords(string(l.code))
			break
		}
		text := strings.Trim(string(l.comment), "-=*#! \t")
		switch tag, value, _ := strings.Cut(strings.ReplaceAll(text, "\t", " "), " "); {
		case tag == "@name" && h.Name == "" && ValidName(strings.TrimSpace(value)):
			h.Name = strings.TrimSpace(value)
		case tag == "@purpose" && !declared:
			h.Purpose, declared = firstWords(value), true
		case h.Purpose == "" && !strings.HasPrefix(tag, "@") && tag != "check:" && strings.ContainsFunc(text, unicode.IsLetter):
			h.Purpose = firstWords(text)
		}
	}
	return h
}

// firstWords returns as many whole words as fit into maxPurpose bytes, as valid UTF-8.
func firstWords(text string) string {
	text = strings.TrimSpace(text)
	if len(text) > maxPurpose {
		end := strings.LastIndexAny(text[:maxPurpose+1], " \t")
		if end < maxPurpose/2 {
			end = maxPurpose
		}
		text = text[:end]
	}
	return strings.Clone(strings.ToValidUTF8(text, ""))
}

func inName(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_-./:", r)
}

// ValidName reports whether a script may have a name. One that could be taken for a SHA1 is not valid.
func ValidName(name string) bool {
	isSHA1 := len(name) == 40 && IsHex(name)
	return name != "" && len(name) <= MaxName && !isSHA1 && !strings.ContainsFunc(name, func(r rune) bool { return !inName(r) })
}

// IsHex reports whether a text has only hexadecimal digits.
func IsHex(text string) bool { return strings.Trim(text, "0123456789abcdefABCDEF") == "" }

// ToName makes a valid name of a file's path. Of a long path it keeps the end.
func ToName(path string) string {
	name := strings.Map(func(r rune) rune {
		if inName(r) {
			return r
		}
		return '_'
	}, path)
	for len(name) > MaxName {
		_, size := utf8.DecodeRuneInString(name)
		name = name[size:]
	}
	if !ValidName(name) {
		return "_" + name
	}
	return name
}
