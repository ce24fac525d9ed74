package verify

// This file prepares the two versions of a script or library, and finds out whether the code in which they differ has run.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project/changes"
)

// maxLoaded bounds the scripts that are loaded into the servers. An application may put its data into their texts.
const maxLoaded = 512

// Versions are the texts that the sides run for a script or library.
type Versions struct {
	Name    string
	Sources [2]string
}

// change is the code in which two versions differ.
type change struct {
	Versions
	pieces  [2][]changes.Piece
	first   [2]int // the number by which the first piece reports that it has run
	library bool
	called  bool
}

// script is what the sides get for the calls of a script.
type script struct {
	texts, shas [2]string // without a SHA1, the text is sent
	taped       bool
	recorded    bool // one side runs the code that was recorded
}

// Expect notes that two versions of a script may differ, so that the report says if the log never calls it.
func (v *Verifier) Expect(versions Versions) { v.changeOf(versions) }

// changeOf returns nil if the versions have the same code.
func (v *Verifier) changeOf(versions Versions) *change {
	if versions.Sources[0] == versions.Sources[1] || slices.Contains(versions.Sources[:], "") {
		return nil
	}
	c, ok := v.changes[versions]
	if pieces := [2][]changes.Piece{}; !ok {
		if pieces = changes.Between(versions.Sources); len(pieces[0])+len(pieces[1]) > 0 {
			c = &change{Versions: versions, pieces: pieces, first: [2]int{v.pieces, v.pieces + len(pieces[0])}}
			v.pieces += len(pieces[0]) + len(pieces[1])
		}
		v.changes[versions] = c
	}
	return c
}

// instrumented returns the text that one side runs.
func (v *Verifier) instrumented(versions Versions, side int) string {
	c := v.changeOf(versions)
	if c == nil || v.Servers[side].monitor == nil {
		return versions.Sources[side]
	}
	return changes.Instrument(versions.Sources[side], c.pieces[side], v.token+pieceRan, c.first[side])
}

// prepare returns the script of a call.
func (v *Verifier) prepare(c Call) (*script, error) {
	type key struct {
		Versions
		recorded string
		compares bool
	}
	k := key{Versions{c.Script.Name, c.Sources}, c.Script.Source, slices.ContainsFunc(c.Args, comparesTTL)}
	if s := v.scripts[k]; s != nil {
		return s, nil
	}
	s := &script{taped: k.compares || slices.ContainsFunc(c.Sources[:], v.taper.mention.MatchString)}
	if change := v.changeOf(k.Versions); change != nil {
		change.called = true
	}
	for side, server := range v.Servers {
		s.recorded = s.recorded || luasource.FingerprintOf(c.Sources[side]) == luasource.FingerprintOf(c.Script.Source)
		if s.texts[side] = v.instrumented(k.Versions, side); s.taped {
			s.texts[side] = v.taper.wrap(s.texts[side])
		}
		if len(v.scripts) == maxLoaded {
			continue
		}
		server.send("SCRIPT", "LOAD", s.texts[side])
		replies, err := server.exchange()
		if err != nil {
			return nil, err
		} else if replies[0].Kind != '-' { // EVAL gives the same error
			s.shas[side] = replies[0].Text
		}
	}
	if len(v.scripts) < maxLoaded {
		v.scripts[k] = s
	}
	return s, nil
}

// LoadLibrary loads one side's version of a function library. Call Close afterwards.
func (v *Verifier) LoadLibrary(versions Versions, side int) error {
	if c := v.changeOf(versions); c != nil {
		c.library = true
		c.pieces[side] = slices.DeleteFunc(c.pieces[side], func(p changes.Piece) bool { return !p.InFunction }) // loading runs those
		if _, err := v.Servers[side].Do("FUNCTION", "LOAD", "REPLACE", v.instrumented(versions, side)); err == nil {
			v.replaced[side] = append(v.replaced[side], versions.Sources[side])
			return nil
		} // it may call a changed function while it loads
	}
	_, err := v.Servers[side].Do("FUNCTION", "LOAD", "REPLACE", versions.Sources[side])
	return err
}

// Close leaves the libraries on the servers as their sources have them.
func (v *Verifier) Close() (err error) {
	for side, sources := range v.replaced {
		for _, source := range sources {
			_, failed := v.Servers[side].Do("FUNCTION", "LOAD", "REPLACE", source)
			err = errors.Join(err, failed)
		}
	}
	return err
}

// untested returns the changes that have not run. A function that several scripts include must have run in one of them.
func (v *Verifier) untested() (list []Untested) {
	shared := [2]map[string]bool{{}, {}}
	for _, c := range v.changes {
		for side := 0; side < 2 && c != nil; side++ {
			for i, p := range c.pieces[side] {
				shared[side][p.Shared] = shared[side][p.Shared] || p.Shared != "" && v.ran[c.first[side]+i]
			}
		}
	}
	for _, c := range v.changes {
		if c == nil {
			continue
		}
		u := Untested{Name: c.Name, Called: c.called || c.library && v.calledLibrary(c.Sources[1])}
		var lines [2][]string
		for side, prefix := range []string{"old ", ""} {
			origins := luasource.MapOf(c.Sources[side])
			for i, p := range c.pieces[side] {
				if v.ran[c.first[side]+i] || shared[side][p.Shared] {
					u.Partly = true
				} else {
					lines[side] = append(lines[side], prefix+origins.At(p.Line).String())
				}
			}
		}
		if u.Lines = slices.Compact(lines[1]); len(u.Lines) == 0 { // the old lines of an edit would only repeat the new ones
			u.Lines = slices.Compact(lines[0])
		}
		if len(u.Lines) > 0 || !u.Called && !u.Partly && strings.Contains(c.Sources[1], "register_function") {
			list = append(list, u)
		}
	}
	slices.SortFunc(list, func(a, b Untested) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), slices.Compare(a.Lines, b.Lines))
	})
	return list
}

// calledLibrary reports whether a library mentions a function that was called.
func (v *Verifier) calledLibrary(source string) bool {
	return slices.ContainsFunc(v.report.Rows, func(row *Row) bool {
		return row.Function && strings.Contains(source, strings.TrimPrefix(row.Name, "FCALL "))
	})
}

// Untested is a script or library with changed code that has not run.
type Untested struct {
	Name   string   `json:"name"`
	Lines  []string `json:"lines"`
	Called bool     `json:"called"`
	Partly bool     `json:"other_changes_ran"`
}

func (u Untested) String() string {
	if !u.Called && !u.Partly {
		return u.Name + " has changed, but the log never calls it"
	}
	return u.Name + ": changed code never ran at " + listSome(u.Lines, 12)
}

func listSome(items []string, most int) string {
	text := strings.Join(items[:min(most, len(items))], ", ")
	if len(items) > most {
		text += fmt.Sprintf(" and %d more", len(items)-most)
	}
	return text
}
