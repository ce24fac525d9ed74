package config

// This file splits one line of a configuration file into a setting and a comment. Any goroutine may run it.

import (
	"fmt"
	"strings"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/server/acl"
)

const errHashSign Error = "it is unclear whether # begins a comment: quote the value, or move the comment to a line of its own"

// parseLine returns the setting on a line of a file. Its name is empty for a comment or a blank line.
func parseLine(line, where string) (Setting, error) {
	line = strings.TrimSpace(line)
	if line == "" || line[0] == '#' {
		return Setting{}, nil
	}
	v, text := Setting{Where: where}, []byte(line)
	for at := 0; at < len(line); {
		if line[at] == '#' {
			isComment, err := v.beginsComment(line[at:])
			if err != nil {
				return Setting{}, fmt.Errorf("%s: %s: %w", where, v.Name, err)
			} else if isComment {
				v.comment = line[len(strings.TrimRight(line[:at], " \t")):]
				break
			}
		}
		word, rest, ok := quote.Cut(text[at:])
		switch {
		case !ok:
			return Setting{}, fmt.Errorf("%s: unbalanced quotes", where)
		case at > 0:
			v.Words = append(v.Words, string(word))
		case len(word) == 0:
			return Setting{}, fmt.Errorf(`%s: unknown parameter ""`, where)
		default:
			v.Name = strings.ToLower(string(word))
		}
		at = len(line) - len(rest)
	}
	if odd := textfile.Lookalike(strings.TrimSuffix(line, v.comment)); odd != "" {
		v.Where += " (it has " + odd + ")"
	}
	return v, nil
}

// beginsComment reports whether rest, which begins with an unquoted # and follows the words of v, is a comment. Redis has no comments
// after a setting, so # stays a value wherever one may begin with it.
func (v Setting) beginsComment(rest string) (bool, error) {
	end := strings.IndexAny(rest, " \t")
	if end < 0 {
		end = len(rest)
	}
	mark, n := acl.IsCommentMark(rest[:end]), len(v.Words)
	switch {
	case v.Name == "user":
		return n > 0 && mark, nil
	case v.Name == "loadmodule" && n > 0 && project.IsLua(v.Words[0]):
		return n%2 == 1, nil // the arguments are pairs of a name and a value
	case n == 0, n == 1 && v.Name == "rename-command", v.takesNames():
		if mark && end < len(rest) {
			return false, errHashSign
		}
		return false, nil
	case !mark && IsSecret(v.Name): // it may be the rest of a password that has a space
		return false, errHashSign
	}
	return true, nil
}

// takesNames reports whether the setting is a list whose words may have any character but a space.
func (v Setting) takesNames() bool {
	return v.Name == "maxmemory-protect" || v.Name == "sentinel-master-names"
}
