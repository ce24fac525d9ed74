package verify

// This file finds out whether the code in which two versions differ has run. evald's VM reports that. A server that cannot, such as
// Redis, has a twin: an evald that gets the same data and calls, and whose coverage counts as long as it gives the same replies.

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project/changes"
)

// change is the code in which two versions differ.
type change struct {
	Versions
	pieces  [2][]changes.Piece
	texts   [2]map[string]int // what each side has compiled, with the offset by which it is longer in front than the source
	reached [2]map[int]bool   // offsets in the sources
	library bool
	called  bool // of a library: code has run that loading it has not
	loaded  int  // offsets that a library had reached before the first call
}

// changeOf returns nil if the versions run the same code on the same values. Otherwise the report will say if the change never runs.
func (v *Verifier) changeOf(versions Versions, library bool) *change {
	same := versions.Sources[0] == versions.Sources[1]
	if c, known := v.changes[versions]; known || same && !library || slices.Contains(versions.Sources[:], "") {
		return c
	}
	c, changed := &change{Versions: versions, library: library, texts: [2]map[string]int{{}, {}}, reached: [2]map[int]bool{{}, {}}}, false
	if library {
		c.pieces, changed = v.libraryChanges.Between(versions.Name, versions.Sources)
	} else {
		c.pieces = changes.Between(versions.Sources)
		changed = len(c.pieces[0])+len(c.pieces[1]) > 0
	}
	if !changed {
		c = nil
	}
	v.changes[versions] = c
	return c
}

// NeedsCoverage reports whether the two sides run different code.
func (code *Code) NeedsCoverage() bool {
	return slices.ContainsFunc(slices.Concat(code.expected, code.libraries), func(v Versions) bool {
		if v.Sources[0] == v.Sources[1] || slices.Contains(v.Sources[:], "") {
			return false
		}
		pieces := changes.Between(v.Sources)
		return len(pieces[0])+len(pieces[1]) > 0
	})
}

// MeasuresCoverage reports whether the server needs no twin. It discards what an earlier run has left.
func (s *Server) MeasuresCoverage() bool {
	off := []string{"SCRIPT", "COVERAGE", "BRANCHES", "OFF"}
	_, err := s.Do(off...)
	if err == nil {
		s.undo = slices.Insert(s.undo, 0, off)
	}
	return err == nil
}

// SetTwin takes the connection to an empty evald, and gives that the server's libraries.
func (s *Server) SetTwin(conn net.Conn, libraries []string) {
	s.Twin = NewServer("the evald that stands in for it", conn)
	if err := s.Twin.restoreLibraries(libraries); err != nil {
		s.Unmeasured = err.Error()
	}
}

// branches returns the offsets that a text has reached on one side. If the side cannot tell, the report says so.
func (v *Verifier) branches(side int, text string) ([]reply.Value, error) {
	s := v.Servers[side]
	offsets, err := cmp.Or(s.Twin, s).Do("SCRIPT", "COVERAGE", "BRANCHES", text)
	if offsets.Kind == '-' {
		s.Unmeasured, err = cmp.Or(s.Unmeasured, err.Error()), nil
	}
	return offsets.Elems, err
}

// track must precede the loading of a text, which contains the side's source at the offset shift.
func (v *Verifier) track(c *change, side int, text string, shift int) (err error) {
	if _, ok := c.texts[side][text]; !ok {
		c.texts[side][text] = shift
		_, err = v.branches(side, text)
	}
	return err
}

// readCoverage updates all changes. If loading is set, no call has run yet.
func (v *Verifier) readCoverage(loading bool) error {
	for _, c := range v.changes {
		if c == nil {
			continue
		}
		for side, texts := range c.texts {
			for text, shift := range texts {
				offsets, err := v.branches(side, text)
				if err != nil {
					return err
				}
				for _, offset := range offsets {
					c.reached[side][int(integer(offset))-shift] = true
				}
			}
		}
		if n := len(c.reached[0]) + len(c.reached[1]); loading {
			c.loaded = n
		} else if c.library {
			c.called = n > c.loaded
		}
	}
	return nil
}

// runTwin gives the batch to the twin of a side, with the inputs that the first side has had.
func (v *Verifier) runTwin(side int) error {
	s := v.Servers[side].Twin
	if s == nil {
		return nil
	}
	var ends []int
	for _, u := range v.batch {
		s.send("MULTI")
		for i, c := range u.calls {
			s.send("SELECT", strconv.Itoa(c.DB))
			s.send(v.taper.request(c, side, u.outcomes[0][i].tape)...)
		}
		ends = append(ends, s.send("EXEC"))
	}
	replies, err := s.exchange()
	if err != nil {
		return err
	}
	for n, u := range v.batch {
		for i, c := range u.calls {
			result := withoutAbort(replies[ends[n]])
			if len(result.Elems) == 2*len(u.calls) {
				result = outcomeOf(c, result.Elems[2*i+1]).reply
			}
			u.outcomes[side][i].twin = &result
		}
	}
	return v.awaitCallbacks(s)
}

// checkTwins notes if a twin has given another reply than both sides.
func (v *Verifier) checkTwins(u *unit, i int, agreed string) {
	for side, s := range v.Servers {
		if c, twin := u.calls[i], u.outcomes[side][i].twin; twin != nil && (c.IsScript() || c.IsFunction()) && v.render(*twin) != agreed {
			s.Unmeasured = cmp.Or(s.Unmeasured, fmt.Sprintf("%s gives another reply at line %d", s.Twin.Name, c.Line))
		}
	}
}

// untested returns the changes that have not run. A function that several scripts include must have run in one of them.
func (v *Verifier) untested() (list []Untested) {
	shared := [2]map[string]bool{{}, {}}
	for _, c := range v.changes {
		for side := 0; side < 2 && c != nil; side++ {
			for _, p := range c.pieces[side] {
				shared[side][p.Shared] = shared[side][p.Shared] || p.Shared != "" && c.reached[side][p.Offset]
			}
		}
	}
	for _, c := range v.changes {
		if c == nil {
			continue
		}
		u := Untested{Name: c.Name, Called: c.called || c.Sources[0] == c.Sources[1]} // then an export that it reads has changed
		var lines [2][]string
		for side, prefix := range []string{"old ", ""} {
			origins := luasource.MapOf(c.Sources[side])
			for _, p := range c.pieces[side] {
				if c.reached[side][p.Offset] || shared[side][p.Shared] {
					u.Partly = true
				} else {
					lines[side] = append(lines[side], prefix+origins.At(p.Line).String())
				}
			}
		}
		if u.Lines = slices.Compact(lines[1]); len(u.Lines) == 0 { // the old lines of an edit would only repeat the new ones
			u.Lines = slices.Compact(lines[0])
		}
		if len(u.Lines) > 0 || !u.Called && !u.Partly && strings.Contains(c.Sources[1], "register_") {
			list = append(list, u)
		}
	}
	slices.SortFunc(list, func(a, b Untested) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), slices.Compare(a.Lines, b.Lines))
	})
	return list
}

// unmeasured names the sides that have changed code, and whose coverage is unknown.
func (v *Verifier) unmeasured() (gaps []string) {
	for side, s := range v.Servers {
		changed := false
		for _, c := range v.changes {
			changed = changed || c != nil && len(c.pieces[side]) > 0
		}
		if changed && s.Unmeasured != "" {
			gaps = append(gaps, "which changed code has run on "+s.Name+" is unknown: "+s.Unmeasured)
		}
	}
	return gaps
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
