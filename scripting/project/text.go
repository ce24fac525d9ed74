package project

// This file finds lines and files for findings, without a pass over the source for each finding. Nothing here is safe for concurrent use.

import (
	"slices"
	"strings"
)

// Text is a source whose lines are found when the first is needed.
type Text struct {
	source string
	lines  []string
}

// NewText returns the text of a source.
func NewText(source string) *Text { return &Text{source: source} }

// Line returns a line, counted from 1, without its LF. ok is false if there is no such line.
func (t *Text) Line(n int) (line string, ok bool) {
	if t.lines == nil {
		t.lines = strings.Split(t.source, "\n")
	}
	if n < 1 || n > len(t.lines) {
		return "", false
	}
	return t.lines[n-1], true
}

// Texts has the files of a project by path, without what they include.
type Texts map[string]*Text

// Texts returns the texts of the files that the project has now.
func (p *Project) Texts() Texts {
	texts := Texts{}
	for _, f := range slices.Backward(slices.Concat(p.Libraries, p.Scripts, p.Tests, p.Included)) {
		texts[f.Path] = NewText(f.Original())
	}
	return texts
}

// Of returns the text of a file, which is empty if there is no such file.
func (t Texts) Of(path string) *Text {
	if text := t[path]; text != nil {
		return text
	}
	return NewText("")
}
