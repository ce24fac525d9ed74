package config

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/quote"
)

// Setting is one line of redis.conf, or one option.
type Setting struct {
	Name  string // lower case
	Words []string
	Where string // for errors

	dir     string // of the last "dir" line before a "loadmodule" line
	comment string // at the end of the line, with the blanks before it
}

// Option is where a setting comes from that is in no file.
const Option = "option"

// ReadFile returns the lines of a configuration file that set something, with those of
// the files that it includes. An error names every bad line, and comes with the good ones.
func ReadFile(path string) ([]Setting, error) {
	var s Sources
	err := s.AddFile(path)
	return s.Settings(), err
}

// splitLines decodes a configuration file.
func splitLines(text string) (lines []string, _ error) {
	for line, err := range textfile.NewLines(strings.NewReader(text)).All() {
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

// Give sets a parameter at start.
func (t *Table) Give(v Setting) error {
	p := t.Expect(v.Name)
	if reason := refusedLine(v.Name); reason != "" {
		return fmt.Errorf("%s: %s: %s", v.Where, v.Name, reason)
	}
	if p == nil {
		return fmt.Errorf("%s: unknown parameter %q", v.Where, v.Name)
	}
	if len(v.Words) != 1 && !p.takesWords() {
		if len(v.Words) > 1 && v.Where != Option {
			return fmt.Errorf("%s: %s: %w: want one value, in quotes if it has spaces, and # before a comment", v.Where, v.Name, errWords)
		}
		return fmt.Errorf("%s: %s: %w", v.Where, v.Name, errWords)
	}
	if p.takesWords() {
		v.Words = v.Arguments()
	}
	text := strings.Join(v.Words, " ")
	if p.Name == "save" && p.Given && text != "" { // each line adds to those before it, an empty one takes them back
		text = addSavePoints(p.Value.String(), text)
	}
	if err := p.Value.Set(text); err != nil {
		return fmt.Errorf("%s: %s: %w", v.Where, v.Name, err)
	}
	p.Given, p.where = true, v.Where
	if v.Where == Option {
		p.where = ""
	}
	return nil
}

// addSavePoints appends the pairs that old lacks. An option repeats those that CONFIG REWRITE has put into the file.
func addSavePoints(old, added string) string {
	known := slices.Collect(slices.Chunk(strings.Fields(old), 2))
	for pair := range slices.Chunk(strings.Fields(added), 2) {
		if !slices.ContainsFunc(known, func(k []string) bool { return slices.Equal(k, pair) }) {
			old += " " + strings.Join(pair, " ")
		}
	}
	return old
}

// Blame returns err, which the value of a parameter has caused, with the line that has set the parameter.
func (t *Table) Blame(name string, err error) error {
	if p := t.Find(name); err != nil && p != nil && p.where != "" {
		return fmt.Errorf("%s: %w", p.where, err)
	}
	return err
}

func (p *Parameter) fileValue() string {
	if p.Rewritten != nil {
		return *p.Rewritten
	}
	return p.Value.String()
}

// line returns the parameter's line in redis.conf.
func (p *Parameter) line() string {
	words := []string{p.fileValue()}
	if p.takesWords() && words[0] != "" {
		words = strings.Fields(words[0])
	}
	line := p.Name
	for _, word := range words {
		line += " " + Quote(word)
	}
	return line + "\n"
}

// Quote writes a word so that ReadFile returns it with every byte that it has.
func Quote(word string) string {
	odd := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("\"'\\", r) }
	if word != "" && word[0] != '#' && !strings.ContainsFunc(word, odd) {
		return word
	}
	return string(quote.Append(nil, []byte(word)))
}

// WriteFile replaces a file at once: readers see the old or the new content. An existing file keeps its permissions. A new one
// is for its owner alone, because it may hold passwords.
func WriteFile(path string, content []byte) error {
	return files.Replace(path, func(f *os.File) error {
		if old, err := os.Stat(path); err == nil {
			f.Chmod(old.Mode().Perm()) // some file systems have no permissions
		}
		_, err := f.Write(content)
		return err
	})
}
