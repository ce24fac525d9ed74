package scripts

// This file removes unused definitions of the shared code from the script of a function, because every call
// of a script runs the definitions again. A library runs them once, and keeps them all.

import (
	"regexp"
	"slices"
	"strings"
)

// definitionRE finds the start of a definition at the left margin: a constant, a function, or a function in
// a table.
var definitionRE = regexp.MustCompile(`(?m)^(?:local function (\w+)|function \w+\.(\w+)|local (\w+) =)`)

// notInWord reports whether a character separates words. This is much faster than a regular expression, and every start of
// a server comes here.
func notInWord(r rune) bool {
	return r != '_' && (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z')
}

// definition is one part of the shared code: a constant, table or function with the comment above it.
type definition struct {
	name string // without the table it stands in
	text string
}

// split cuts the shared code into definitions. Text between them, such as the comment of a file, becomes a
// definition without a name.
func split(code string) (parts []definition) {
	lines := strings.SplitAfter(code, "\n")
	start := 0
	end := func(at int, name string) {
		if text := strings.Join(lines[start:at], ""); text != "" {
			parts = append(parts, definition{name, text})
		}
		start = at
	}
	for i := 0; i < len(lines); i++ {
		if !strings.HasPrefix(lines[i], "local ") && !strings.HasPrefix(lines[i], "function ") {
			continue
		}
		m := definitionRE.FindStringSubmatch(lines[i])
		if m == nil {
			continue
		}
		first := i // of the definition with the comment right above it
		for first > start && strings.HasPrefix(lines[first-1], "--") {
			first--
		}
		end(first, "")
		// A function or table that is not on one line ends with "end" or "}" at the left margin.
		opens := strings.HasPrefix(m[0], "local function") || strings.HasPrefix(m[0], "function")
		if table := strings.HasSuffix(lines[i], "{\n"); opens || table {
			for i+1 < len(lines) && lines[i] != "end\n" && lines[i] != "}\n" {
				i++
			}
		}
		end(i+1, m[1]+m[2]+m[3])
	}
	end(len(lines), "")
	return parts
}

// isComment reports whether a text has comments and nothing else.
func isComment(text string) bool {
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) != "" && !strings.HasPrefix(line, "--") {
			return false
		}
	}
	return strings.TrimSpace(text) != ""
}

// keepHeadings keeps a comment that stands alone if something is kept between it and the next such comment.
func keepHeadings(parts []definition, kept []bool) {
	heads := false
	for i, p := range slices.Backward(parts) {
		switch {
		case strings.TrimSpace(p.text) == "":
		case p.name == "" && isComment(p.text):
			kept[i], heads = heads, false
		default:
			heads = heads || kept[i]
		}
	}
}

// shake returns the shared code with only those definitions that code uses, directly or through others.
func shake(shared, code string) string {
	parts := split(shared)
	kept := make([]bool, len(parts))
	used := map[string]bool{}
	use := func(text string) {
		for line := range strings.Lines(text) {
			line, _, _ = strings.Cut(line, "--") // no string of the library contains a comment's start
			for word := range strings.FieldsFuncSeq(line, notInWord) {
				used[word] = true
			}
		}
	}
	use(code)
	for i := len(parts) - 1; i >= 0; i-- { // a definition is used only below it
		if name := parts[i].name; name == "" && !isComment(parts[i].text) || used[name] {
			kept[i] = true
			use(parts[i].text)
		}
	}
	keepHeadings(parts, kept)
	var out strings.Builder
	for i, p := range parts {
		if kept[i] {
			out.WriteString(p.text)
		} else if p.name == "" {
			out.WriteString("\n")
		}
	}
	text := out.String()
	for strings.Contains(text, "\n\n\n") { // what was left out leaves the empty lines around it
		text = strings.ReplaceAll(text, "\n\n\n", "\n\n")
	}
	return text
}
