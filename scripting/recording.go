package scripting

// The recording of a failed run, as SCRIPT RECORDING returns it in JSON.

import (
	"slices"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/trigger"
)

const (
	recordingFormat   = 1
	maxTapeBytes      = 1 << 20  // of one run's inputs
	maxRecordingBytes = 16 << 20 // of all recordings, with their arguments and sources
	valueOverhead     = 96       // bytes counted for each recorded value
)

// rawText is any bytes. In JSON it has Go's escapes, so that it stays both readable and exact.
type rawText string

func (t rawText) MarshalText() ([]byte, error) {
	quoted := strconv.AppendQuote(nil, string(t))
	return quoted[1 : len(quoted)-1], nil
}

func (t *rawText) UnmarshalText(b []byte) error {
	s, err := strconv.Unquote(`"` + string(b) + `"`)
	*t = rawText(s)
	return err
}

// recording has all that a replay needs.
type recording struct {
	Format    int                `json:"evald_recording"`
	Name      string             `json:"name"`
	Command   bool               `json:"command,omitempty"`
	Time      int64              `json:"time_ms"`
	Error     rawText            `json:"error"`
	Version   string             `json:"redis_version"`
	Proto     int                `json:"resp"`
	Keys      []rawText          `json:"keys"`
	Args      []rawText          `json:"args"`
	Event     *recordedEvent     `json:"event,omitempty"` // of a callback
	Inputs    []input            `json:"inputs"`
	Truncated bool               `json:"truncated,omitempty"`
	Script    rawText            `json:"script,omitempty"`
	Libraries map[string]rawText `json:"libraries,omitempty"`
	Bundled   map[string]rawText `json:"bundled,omitempty"` // those that the code requires

	size int
}

// recordedEvent has the small fields of an event. Its key and arguments are those of the recording, and the values of a trigger are
// inputs, because only the parts that the callback reads are worth copying.
type recordedEvent struct {
	Change  trigger.Change `json:"change,omitempty"`
	ID      rawText        `json:"id,omitempty"`
	Due     int64          `json:"due_ms,omitempty"`
	Missed  int64          `json:"missed,omitempty"`
	Attempt int            `json:"attempt"`
}

// input is one thing that a run has learned from outside of Lua.
type input struct {
	Call   rawText    `json:"call"` // abridged; a replay compares it
	Value  savedValue `json:"value,omitzero"`
	Failed bool       `json:"failed,omitempty"`

	Documents []rawText `json:"documents,omitzero"` // the results of redis.json; "" for a missing one

	Version int                        `json:"version,omitempty"` // of a module's value
	Buffers map[uint32]rawText         `json:"buffers,omitzero"`  // nil: there is no value
	Maps    map[engine.MapID][]rawText `json:"maps,omitzero"`     // keys and values in turns
}

// savedValue is a Lua value. The zero value is nil.
type savedValue struct {
	Type  string       `json:"type,omitempty"`
	Text  rawText      `json:"text,omitempty"`
	Array []savedValue `json:"array,omitempty"`
	Pairs []savedValue `json:"pairs,omitempty"` // keys and values, in the order of insertion
}

// finishRecording returns the recording of the run that has failed, or nil if it is too large or its code is gone.
func (l *errorLog) finishRecording(c callee) *recording {
	u, t := &l.run, l.run.tape
	rec := &recording{Format: recordingFormat, Name: u.name, Command: c.command, Time: t.began, Error: rawText(t.outcome),
		Version: l.opt.Version, Proto: 2, Inputs: t.inputs, Truncated: t.full(),
		Libraries: map[string]rawText{}, Bundled: map[string]rawText{}, size: min(t.size, maxTapeBytes) + len(t.outcome)}
	if e := c.event; e != nil {
		rec.Event = &recordedEvent{Change: e.Change, ID: rawText(e.ID), Due: e.Due, Missed: e.Missed, Attempt: e.Attempt}
	} else {
		rec.Proto = u.out.Proto()
	}
	switch {
	case c.lib != nil:
		l.recordLibrary(rec, rec.Libraries, c.lib)
	case c.script != nil:
		rec.Script = rawText(c.script.source)
		rec.size += len(rec.Script)
	default:
		return nil
	}
	l.recordRequired(rec, t.required)
	texts := func(words [][]byte) (list []rawText) {
		for _, w := range words {
			rec.size += len(w) + valueOverhead
			if rec.size <= maxRecordingBytes {
				list = append(list, rawText(w))
			}
		}
		return list
	}
	rec.Keys, rec.Args = texts(c.keys), texts(c.args)
	if rec.size > maxRecordingBytes {
		return nil
	}
	return rec
}

func (l *errorLog) recordLibrary(rec *recording, into map[string]rawText, lib *library) {
	if into[lib.name] == "" {
		into[lib.name] = rawText(lib.source)
		rec.size += len(lib.source)
		for _, name := range lib.needs {
			if part := lib.parts[name]; part != nil {
				l.recordLibrary(rec, into, part)
			} else {
				l.recordRequired(rec, []string{name})
			}
		}
	}
}

func (l *errorLog) recordRequired(rec *recording, names []string) {
	for _, name := range names {
		own, bundled := l.loader.libs.byName[name], l.loader.bundledLibrary(name)
		if own != nil && own.failed == nil && (bundled == nil || !own.exports.IsNil()) {
			l.recordLibrary(rec, rec.Libraries, own)
		} else if bundled != nil {
			l.recordLibrary(rec, rec.Bundled, bundled)
		}
	}
}

// keep gives the newest group a recording, and drops the oldest recordings that no longer fit.
func (l *errorLog) keep(newest *errorGroup, rec *recording) {
	if rec == nil {
		return
	}
	newest.recording = rec
	total := 0
	for _, g := range slices.Backward(l.groups) {
		if g.recording != nil {
			total += g.recording.size
		}
		if total > maxRecordingBytes {
			g.recording = nil
		}
	}
}
