package luasource

// This file maps the lines of flattened source to the original files. The source carries its own map, as comments in the manner of C's
// #line. So the map reaches every place that the text does: a server, a recording, an application's copy.

import (
	"crypto/sha1"
	"strconv"
	"strings"
)

// markerPrefix begins a line such as "--#line 12 includes/keys.lua", which gives the origin of the next line. A marker without a path
// returns to the script's own file.
const markerPrefix = "--#line "

// Place is a line of an original file.
type Place struct {
	File string // relative to the script's directory, with slashes; "" is the script's own file
	Line int    // 0 for a marker, which no file has
}

func (p Place) String() string {
	if p.File == "" {
		return "line " + strconv.Itoa(p.Line)
	}
	return p.File + ":" + strconv.Itoa(p.Line)
}

func marker(p Place) string {
	return strings.TrimSpace(markerPrefix + strconv.Itoa(p.Line) + " " + p.File)
}

// marker returns the place that a line announces, if it is a marker.
func (l *line) marker() (p Place, ok bool) {
	rest, ok := strings.CutPrefix(l.text, markerPrefix)
	if !ok || l.inside {
		return p, false
	}
	number, file, _ := strings.Cut(strings.TrimSuffix(rest, "\r"), " ")
	n, err := strconv.ParseInt(number, 10, 32)
	return Place{file, int(n)}, err == nil && n > 0
}

// Map has the origin of each line. A nil Map leaves every line where it is.
type Map []Place

// MapOf returns the map of a source, which is nil if it has no markers.
func MapOf(source string) (m Map) {
	if !strings.Contains(source, markerPrefix) {
		return nil
	}
	next := Place{Line: 1}
	for l := range lines(source) {
		if p, ok := l.marker(); ok {
			m, next = append(m, Place{File: p.File}), p
			continue
		}
		m = append(m, next)
		next.Line++
	}
	return m
}

// At returns the origin of a line. Lines count from 1, and go on after the last, where Lua reports an unexpected end.
func (m Map) At(line int) Place {
	switch {
	case line < 1 || len(m) == 0:
		return Place{Line: line}
	case line > len(m):
		last := m[len(m)-1]
		return Place{last.File, last.Line + line - len(m)}
	}
	return m[line-1]
}

// Fingerprint is equal for sources that differ only in comments, blank lines, indentation and line ends. Applications often change
// those on the way from a file to EVAL.
type Fingerprint [sha1.Size]byte

// FingerprintOf returns the fingerprint of a source.
func FingerprintOf(source string) (f Fingerprint) {
	h, newline := sha1.New(), []byte{'\n'}
	for l := range lines(source) {
		if len(l.code) > 0 {
			h.Write(l.code)
			h.Write(newline)
		}
	}
	h.Sum(f[:0])
	return f
}

// CodeLines returns the numbers of the lines that have more than comments.
func CodeLines(source string) (numbers []int) {
	for l := range lines(source) {
		if len(l.code) > 0 {
			numbers = append(numbers, l.number)
		}
	}
	return numbers
}

// MapThrough returns the map of a source from that of an original with the same fingerprint. Only lines with code have an origin.
func MapThrough(source, original string) Map {
	origins := MapOf(original)
	if source == original {
		return origins
	}
	m, theirs := make(Map, strings.Count(source, "\n")+1), CodeLines(original)
	for i, number := range CodeLines(source) {
		if i < len(theirs) {
			m[number-1] = origins.At(theirs[i])
		}
	}
	return m
}

// WithoutMarkers returns flattened source as other tools write it.
func WithoutMarkers(source string) string {
	if !strings.Contains(source, markerPrefix) {
		return source
	}
	var out strings.Builder
	for l := range lines(source) {
		if _, ok := l.marker(); !ok {
			out.WriteString(l.text + "\n")
		}
	}
	return out.String()
}
