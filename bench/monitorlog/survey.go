package monitorlog

// This file finds the scripts of a log, and the file that each of them comes from.

import (
	"cmp"
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/luasource"
)

const (
	// A script counts as an earlier version of a file if they share this part of their pairs of words, as git finds a renamed file.
	minSimilarity = 0.5
	maxCompared   = 1000 // scripts
)

// Script is a text with its name.
type Script struct{ Name, Source string }

// Contents is what Survey has found in a log.
type Contents struct {
	Texts      map[string]string // of the scripts that clients have sent, by SHA1
	Calls      map[string]int    // of EVALSHA, by SHA1
	Libraries  []string          // the first sources that FUNCTION LOAD has sent
	Databases  map[int]int       // requests in each
	Start, End int64             // of the first and the last request, in Unix microseconds
	Traced     bool              // it has lines of scripts
	Pops       bool              // it has blocking pops

	commands     *command.Table
	scripts      map[string]Script // by SHA1
	fingerprints map[luasource.Fingerprint]string
}

func sha1Of(text string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(text))) }

// Survey reads a whole log. It keeps texts up to maxBytes, because an application may put its data into them. An error names its line.
func Survey(r io.Reader, commands *command.Table, maxBytes int) (*Contents, error) {
	c := &Contents{Texts: map[string]string{}, Calls: map[string]int{}, Databases: map[int]int{}, commands: commands}
	s, loaded := c.Stream(r), map[string]bool{}
	s.learned = func(sha, text string) {
		if _, ok := c.Texts[sha]; !ok && maxBytes > 0 {
			c.Texts[sha], maxBytes = text, maxBytes-200-len(text)
		}
	}
	for {
		unit, err := s.Next()
		if errors.Is(err, io.EOF) {
			c.Traced = s.Skipped[byScript] > 0
			return c, nil
		} else if err != nil {
			return nil, err
		}
		for _, r := range unit {
			c.Databases[r.DB]++
			c.Start, c.End, c.Pops = cmp.Or(c.Start, r.Micros), r.Micros, c.Pops || r.WaitsUntil != 0
			if source := r.Args[len(r.Args)-1]; r.Name() == "function" && maxBytes > 0 && !loaded[source] {
				c.Libraries, loaded[source], maxBytes = append(c.Libraries, source), true, maxBytes-len(source)
			} else if r.IsScript() && isEvalsha(r.Name()) {
				c.Calls[r.sha]++
			}
		}
	}
}

var blankLines = regexp.MustCompile(`(?m)^\s*[\r\n]`)

// spellings returns the texts that applications commonly send for a file.
func spellings(source string) (texts []string) {
	plain := luasource.WithoutMarkers(textfile.ToLF(source))
	for _, text := range []string{source, plain, blankLines.ReplaceAllString(plain, "")} {
		texts = append(texts, text, strings.TrimSpace(text), strings.TrimSuffix(text, "\n"), "\n"+text)
	}
	return texts
}

// Identify names the scripts of the log after files, which also supply the texts that it lacks. Of equal files the first counts.
// recorded has names by SHA1, and may be nil. The result has all scripts that the log calls or loads, if their text is known.
func (c *Contents) Identify(files []Script, recorded map[string]string) (used map[string]Script) {
	c.scripts, c.fingerprints, used = map[string]Script{}, map[luasource.Fingerprint]string{}, map[string]Script{}
	exists := map[string]bool{}
	for _, f := range slices.Backward(files) {
		c.fingerprints[luasource.FingerprintOf(f.Source)], exists[f.Name] = f.Name, true
		for _, text := range spellings(f.Source) {
			c.scripts[sha1Of(text)] = Script{f.Name, text}
		}
	}
	for sha, text := range c.Texts {
		name := cmp.Or(c.scripts[sha].Name, c.nameOf(sha, text))
		if old := recorded[sha]; exists[old] || old != "" && !exists[name] {
			name = old
		}
		c.scripts[sha] = Script{name, text}
	}
	for sha, s := range c.scripts {
		if _, sent := c.Texts[sha]; sent || c.Calls[sha] > 0 {
			used[sha] = s
		}
	}
	return used
}

func (c *Contents) nameOf(sha, text string) string {
	return cmp.Or(c.fingerprints[luasource.FingerprintOf(text)], luasource.HeadingOf(text).Name, sha[:8])
}

// Unknown returns the SHA1s of the called scripts that have no text, after Identify.
func (c *Contents) Unknown() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Calls)), func(sha string) bool { return c.scripts[sha].Name != "" })
}

// FindEdited pairs the files that the log does not use with the most similar of its scripts that have no file. It renames those in used,
// which comes from Identify, and returns their SHA1s.
func (c *Contents) FindEdited(files []Script, used map[string]Script) (renamed []string) {
	exists, taken := map[string]bool{}, map[string]bool{}
	for _, f := range files {
		exists[f.Name] = true
	}
	var orphans []string
	for _, sha := range slices.Sorted(maps.Keys(used)) {
		if name := used[sha].Name; exists[name] {
			taken[name] = true
		} else if len(orphans) < maxCompared && len(files) > 0 {
			orphans = append(orphans, sha)
		}
	}
	unused := slices.DeleteFunc(slices.Clone(files), func(f Script) bool { return taken[f.Name] })
	slices.SortStableFunc(unused, func(a, b Script) int { return strings.Compare(a.Name, b.Name) })
	var texts []string
	for _, sha := range orphans {
		texts = append(texts, used[sha].Source)
	}
	paired := make([]bool, len(orphans))
	for _, m := range similarTexts(texts, unused) {
		if paired[m.text] || taken[unused[m.file].Name] {
			continue
		}
		sha, name := orphans[m.text], unused[m.file].Name
		used[sha] = Script{name, used[sha].Source}
		c.scripts[sha], taken[name], paired[m.text], renamed = used[sha], true, true, append(renamed, sha)
	}
	return renamed
}

// A match is a text and a file that are similar, by their indexes.
type match struct {
	text, file int32
	similarity float64
}

// similarTexts returns the matches that reach minSimilarity, the best first. It compares only those that share a pair of words.
func similarTexts(texts []string, files []Script) (matches []match) {
	sizes, having := make([]int, len(texts)), map[string][]int32{} // the texts that have each pair
	for i, text := range texts {
		for pair := range wordPairs(text) {
			having[pair] = append(having[pair], int32(i))
			sizes[i]++
		}
	}
	shared := make([]int, len(texts))
	for file, f := range files {
		clear(shared)
		pairs := wordPairs(f.Source)
		for pair := range pairs {
			for _, i := range having[pair] {
				shared[i]++
			}
		}
		for i, n := range shared {
			if similarity := 2 * float64(n) / float64(1+len(pairs)+sizes[i]); similarity >= minSimilarity {
				matches = append(matches, match{int32(i), int32(file), similarity})
			}
		}
	}
	slices.SortFunc(matches, func(a, b match) int {
		return cmp.Or(cmp.Compare(b.similarity, a.similarity), int(a.text-b.text), int(a.file-b.file))
	})
	return matches
}

var (
	comment = regexp.MustCompile(`(?s)--\[\[.*?\]\]|--[^\n]*`)
	word    = regexp.MustCompile(`\w+|\S`)
)

func wordPairs(source string) map[string]bool {
	pairs, last := map[string]bool{}, ""
	for _, w := range word.FindAllString(comment.ReplaceAllString(source, ""), -1) {
		pairs[last+" "+w], last = true, w
	}
	return pairs
}
