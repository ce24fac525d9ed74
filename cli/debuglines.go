package cli

// This file lets the debugger speak of the original files. The server, which may be Redis, knows only the lines of flattened source.

import (
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/ldb"
	"github.com/evald/evald/scripting/luasource"
)

// debugLines translates between the lines of the server and those of the files. The zero value changes nothing.
type debugLines struct {
	origins luasource.Map
	own     string // what to call the file of the script or library itself
	current string // the included file in which the script stands; "" for its own
}

// The texts of the debugger that have a line number.
var (
	listedLine = regexp.MustCompile(`(?s)^` + oneOf(ldb.MarkNone, ldb.MarkCurrent, ldb.MarkBreakpoint, ldb.MarkCurrentBreakpoint) +
		`(\d{3,}|\d\d |\d  ) (.*)$`)
	stoppedLine = regexp.MustCompile(`(?s)^` + oneOf(ldb.Stopped, ldb.DebugLine) + `(\d+)([,:].*)$`)
	chunkLine   = regexp.MustCompile(`\buser_(?:script|function):(\d+)`)
)

// oneOf returns a group that matches any of the texts.
func oneOf(texts ...string) string {
	for i, text := range texts {
		texts[i] = regexp.QuoteMeta(text)
	}
	return "(" + strings.Join(texts, "|") + ")"
}

// learn reads the map from the debugger's listing of the whole source.
func (d *debugLines) learn(listing []string) {
	var source strings.Builder
	for _, line := range listing {
		if m := listedLine.FindStringSubmatch(line); m != nil {
			source.WriteString(m[3] + "\n")
		}
	}
	d.origins = luasource.MapOf(source.String())
}

func (d *debugLines) at(number string) luasource.Place {
	n, _ := strconv.Atoi(strings.TrimSpace(number))
	return d.origins.At(n)
}

// name returns the path of an included file or of the own one.
func (d *debugLines) name(file string) string {
	if file == "" {
		return d.own
	}
	return path.Join(path.Dir(d.own), file)
}

func (d *debugLines) place(number string) string {
	at := d.at(number)
	return fmt.Sprintf("%s:%d", d.name(at.File), at.Line)
}

// translate rewrites the debugger's output. Listed source gets a heading wherever its file changes.
func (d *debugLines) translate(said []string) (lines []string) {
	if d.origins == nil {
		return said
	}
	heading := ""
	for _, line := range said {
		if m := stoppedLine.FindStringSubmatch(line); m != nil {
			line = m[1] + d.place(m[2]) + m[3]
			if strings.HasPrefix(line, ldb.Stopped) {
				d.current = d.at(m[2]).File
			}
		} else if m := listedLine.FindStringSubmatch(line); m != nil {
			at := d.at(m[2])
			if at.Line == 0 {
				continue
			}
			if name := d.name(at.File); name != heading {
				lines, heading = append(lines, name+":"), name
			}
			lines = append(lines, fmt.Sprintf("%s%-3d %s", m[1], at.Line, m[3]))
			continue
		}
		lines = append(lines, chunkLine.ReplaceAllStringFunc(line, func(s string) string { return d.place(s[strings.IndexByte(s, ':')+1:]) }))
	}
	return lines
}

// command rewrites the line numbers in a command for the debugger. N is a line of the current file, and FILE:N one of any file.
func (d *debugLines) command(words []string) ([]string, error) {
	last := 0
	switch strings.ToLower(words[0]) {
	case "b", "break":
		last = len(words) - 1
	case "l", "list":
		last = min(1, len(words)-1)
	}
	for i := 1; i <= last && d.origins != nil; i++ {
		word, clears := strings.CutPrefix(words[i], "-")
		if word == "0" {
			continue
		}
		n, err := d.flatLine(word)
		if err != nil {
			return nil, err
		}
		if words[i] = strconv.Itoa(n); clears {
			words[i] = "-" + words[i]
		}
	}
	return words, nil
}

// flatLine returns the server's line for N or FILE:N. FILE is the end of a path, and needs no extension.
func (d *debugLines) flatLine(word string) (int, error) {
	file, number := d.name(d.current), word
	if i := strings.LastIndexByte(word, ':'); i >= 0 {
		file, number = word[:i], word[i+1:]
	}
	wanted, _ := strconv.Atoi(number)
	suffix, found := "/"+strings.TrimSuffix(file, ".lua"), 0
	for i, at := range d.origins {
		if at.Line != wanted || wanted < 1 {
			continue
		}
		switch name := "/" + strings.TrimSuffix(d.name(at.File), ".lua"); {
		case name == suffix:
			return i + 1, nil
		case strings.HasSuffix(name, suffix) && found != 0:
			return 0, fmt.Errorf("several files are called %s: give more of the path", file)
		case strings.HasSuffix(name, suffix):
			found = i + 1
		}
	}
	if found == 0 {
		return 0, fmt.Errorf("the code has no line %s of %s", number, file)
	}
	return found, nil
}
