package scripts

// This file reads headers from the comments of users' code. docs/reference/headers.md is the reference.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Header is a comment that describes a function.
type Header struct {
	Pattern  // Name is "" without @name
	Line     int
	Problems []HeaderError // Pattern is incomplete if there are any
}

// HeaderError is a line that does not follow the grammar.
type HeaderError struct {
	Line int
	Text string
}

func (e HeaderError) Error() string { return fmt.Sprintf("%d: %s", e.Line, e.Text) }

// foreignTags belong to LDoc and the Lua language server.
const foreignTags = " author copyright field function license local module param raise return returns see " +
	"todo tparam treturn type usage "

// ParseComment returns the headers in consecutive comment lines, which come without their "--". The first is at line first.
func ParseComment(lines []string, first int) (headers []Header) {
	var fields, deprecated []field // like a foreign tag, @deprecated does not end the prose
	var prose []string
	seen := map[string]bool{}
	end := func() {
		if seen["name"] || seen["key"] || seen["arg"] || seen["reply"] || seen["purpose"] && !seen["library"] {
			h := readFields(append(fields, deprecated...))
			h.Purpose = cmp.Or(h.Purpose, strings.Join(prose, " "))
			headers = append(headers, h)
		}
		fields, deprecated, prose = nil, nil, nil
		clear(seen)
	}
	for i, line := range lines {
		text, tagged := strings.CutPrefix(strings.TrimSpace(strings.ReplaceAll(line, "\t", " ")), "@")
		name, value, _ := strings.Cut(text, " ")
		if tagged && name == "name" && seen["name"] || seen["library"] && name != "purpose" && name != "since" {
			end()
		}
		if tagged && name == "deprecated" {
			deprecated = append(deprecated, field{first + i, name, strings.TrimSpace(value)})
		} else if tagged && !strings.Contains(foreignTags, " "+name+" ") {
			fields, seen[name] = append(fields, field{first + i, name, strings.TrimSpace(value)}), true
		}
		text = strings.TrimLeft(text, "- ")
		if !tagged && fields == nil && text != "" && text[0] != '@' && name != "check:" {
			prose = append(prose, text)
		}
	}
	end()
	return headers
}

// maxFields bounds the work for one header, which grows with the square of its size.
const maxFields = 1000

func readFields(fields []field) Header {
	h := Header{Line: fields[0].line}
	if len(fields) > maxFields {
		h.Problems = []HeaderError{{h.Line, fmt.Sprintf("a header has at most %d fields", maxFields)}}
		return h
	}
	var keys []field // the line of each key
	for i := 0; i < len(fields); i++ {
		f, problem := fields[i], ""
		for ; i+1 < len(fields) && fields[i+1].name == f.name && !slices.Contains(repeating(), f.name); i++ {
			f.value += " " + fields[i+1].value
		}
		if !slices.Contains(order(), f.name) {
			problem = fmt.Sprintf("unknown field @%s, want one of %v", f.name, order())
		} else if f.value == "" && f.name != "deprecated" && new(Pattern).mark(f.name) == nil {
			problem = "@" + f.name + " is empty"
		} else if err := h.set(f); err != nil {
			problem = fmt.Sprintf("@%s %s: %v", f.name, f.value, err)
		}
		if problem != "" {
			h.Problems = append(h.Problems, HeaderError{f.line, problem})
		}
		for len(keys) < len(h.Keys) {
			keys = append(keys, f)
		}
	}
	if len(h.Problems) > 0 {
		return h
	}
	for i, key := range h.Keys { // only now: a key may come before the arguments that it names
		if err := h.checkPlaceholders(key); err != nil {
			h.Problems = append(h.Problems, HeaderError{keys[i].line, fmt.Sprintf("@key %s: %v", keys[i].value, err)})
		}
	}
	h.Problems = slices.Compact(h.Problems) // the keys of a pattern share a line
	return h
}
