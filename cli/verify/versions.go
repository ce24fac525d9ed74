package verify

// This file prepares the two versions of a script or library.

import (
	"slices"

	"github.com/evald/evald/scripting/luasource"
)

// maxLoaded bounds the scripts that are loaded into the servers. An application may put its data into their texts.
const maxLoaded = 512

// Versions are the texts that the sides run for a script or library.
type Versions struct {
	Name    string
	Sources [2]string
}

// script is what the sides get for the calls of a script.
type script struct {
	texts, shas [2]string // without a SHA1, the text is sent
	taped       bool
	recorded    bool // one side runs the code that was recorded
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
	change := v.changeOf(k.Versions, false)
	for side, server := range v.Servers {
		s.recorded = s.recorded || luasource.FingerprintOf(c.Sources[side]) == luasource.FingerprintOf(c.Script.Source)
		text, shift := c.Sources[side], 0
		if change != nil {
			text += "\n--" + v.token // the server must not have it in its cache
		}
		if s.taped {
			text, shift = v.taper.wrap(text), len(wrapperHead)
		}
		if s.texts[side] = text; change != nil {
			change.called = true
			if err := v.track(change, side, text, shift); err != nil {
				return nil, err
			}
		}
		if len(v.scripts) == maxLoaded {
			continue
		}
		if sha, err := server.doWithTwin("SCRIPT", "LOAD", text); err == nil {
			s.shas[side] = sha.Text
		} else if sha.Kind != '-' { // EVAL gives the same error reply
			return nil, err
		}
	}
	if len(v.scripts) < maxLoaded {
		v.scripts[k] = s
	}
	return s, nil
}

// LoadLibrary loads one side's version of a function library.
func (v *Verifier) LoadLibrary(versions Versions, side int) error {
	s, load := v.Servers[side], []string{"FUNCTION", "LOAD", "REPLACE", versions.Sources[side]}
	if c := v.changeOf(versions, true); c != nil {
		if err := v.track(c, side, versions.Sources[side], 0); err != nil {
			return err
		}
		s.undo = append(s.undo, load) // without the probes
	}
	if _, err := s.doWithTwin(load...); err != nil {
		return err
	}
	v.noteHeaders(side, versions.Sources[side])
	v.libraries[versions.Name], v.redeployed = true, true
	v.edited = v.edited || versions.Sources[0] != versions.Sources[1] && !v.isPort(versions.Name)
	return v.HoldJobs(side)
}
