package monitorlog

// This file finds the text and name of each script in a log, and groups the requests for the report.

import (
	"cmp"
	"crypto/sha1"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/lua/luasource"
)

// maxRows bounds the scripts and commands that are reported separately. Each takes a histogram.
const maxRows = 200

// Script is a script of the user's directory.
type Script struct{ Name, Source string }

func sha1Of(text string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(text))) }

var blankLines = regexp.MustCompile(`(?m)^\s*[\r\n]`)

// spellings returns the texts that applications commonly send for a file.
func spellings(source string) (texts []string) {
	plain := luasource.WithoutMarkers(textfile.ToLF(source))
	for _, text := range []string{source, plain, blankLines.ReplaceAllString(plain, "")} {
		texts = append(texts, text, strings.TrimSpace(text), strings.TrimSuffix(text, "\n"), "\n"+text)
	}
	return texts
}

// Identify finds the script of every EVAL and EVALSHA, in the log itself or among known. It drops the requests whose script is in
// neither, and returns their SHA1s.
func (l *Log) Identify(known []Script) (scripts map[string]Script, unknown []string) {
	scripts, names := map[string]Script{}, map[luasource.Fingerprint]string{}
	for _, s := range slices.Backward(known) { // the first wins
		names[luasource.FingerprintOf(s.Source)] = s.Name
		for _, text := range spellings(s.Source) {
			scripts[sha1Of(text)] = Script{s.Name, text}
		}
	}
	for sha, text := range l.texts {
		if _, ok := scripts[sha]; !ok {
			h := luasource.HeadingOf(text)
			unnamed := strings.TrimSpace(fmt.Sprintf("%.8s %.30s", sha, h.Purpose))
			scripts[sha] = Script{cmp.Or(names[luasource.FingerprintOf(text)], h.Name, unnamed), text}
		}
	}
	missing := map[string]bool{}
	l.requests = slices.DeleteFunc(l.requests, func(args []string) bool {
		if !isEvalsha(strings.ToLower(args[0])) || len(args) < 3 || scripts[strings.ToLower(args[1])].Source != "" {
			return false
		}
		l.Skipped[unknownScript]++
		missing[args[1]] = true
		return true
	})
	return scripts, slices.Sorted(maps.Keys(missing))
}

// row is a line of the report.
type row struct {
	call  bench.Call
	sha   string // of the script that requests run; "" for other commands
	count int
	index int // in Options.Calls; -1 among the rare ones
}

// Fill sets the calls and requests of o. scripts comes from Identify. A script of the log is replaced by the one of its name in versions.
func (l *Log) Fill(o *bench.Options, scripts map[string]Script, versions []Script) error {
	if len(l.requests) == 0 {
		return errors.New("the log has no command that can be replayed")
	}
	byKey, rows := map[string]*row{}, make([]*row, len(l.requests))
	var distinct []*row
	for i, args := range l.requests {
		key := rowKey(args)
		if byKey[key] == nil {
			byKey[key] = newRow(args, scripts[key], versions)
			distinct = append(distinct, byKey[key])
		}
		rows[i] = byKey[key]
		rows[i].count++
	}
	slices.SortStableFunc(distinct, func(a, b *row) int { return b.count - a.count })
	o.Calls, o.Replay = nil, make([]bench.Recorded, len(rows))
	for i, r := range distinct {
		if r.index = min(i, maxRows); i < maxRows {
			o.Calls = append(o.Calls, r.call)
		} else if i == maxRows {
			o.Calls = append(o.Calls, bench.Call{Name: "(all others)", Args: []string{"..."}})
		}
		o.Calls[r.index].Weight += r.count
	}
	for i, r := range rows {
		o.Replay[i] = bench.Recorded{Call: r.index, Args: r.request(l.requests[i])}
	}
	return nil
}

// rowKey is the SHA1 of a request's script, or else its command with the function's name.
func rowKey(args []string) string {
	switch name := strings.ToLower(args[0]); {
	case len(args) < 3:
	case isEval(name):
		return sha1Of(args[1])
	case isEvalsha(name):
		return strings.ToLower(args[1])
	case strings.HasPrefix(name, "fcall"):
		function, _, _ := strings.Cut(args[1], "@") // a call id follows
		return "FCALL " + function
	}
	return strings.ToUpper(args[0])
}

// newRow leaves out the arguments, which are the application's data and must not reach a report.
func newRow(args []string, script Script, versions []Script) *row {
	if script.Source == "" {
		key := rowKey(args)
		return &row{call: bench.Call{Name: strings.TrimPrefix(key, "FCALL "), Args: append(strings.SplitN(key, " ", 2), "...")}}
	}
	if i := slices.IndexFunc(versions, func(s Script) bool { return s.Name == script.Name }); i >= 0 {
		script = versions[i]
	}
	return &row{call: bench.Call{Name: script.Name, Script: script.Source, Args: []string{"..."}}, sha: sha1Of(script.Source)}
}

// request returns the words to send for a recorded request. The rare scripts are not loaded, so they go with their text.
func (r *row) request(args []string) []string {
	if r.sha == "" {
		return args
	}
	name, code := strings.ToLower(args[0]), r.sha
	if isEval(name) || r.index == maxRows {
		name, code = strings.Replace(name, "evalsha", "eval", 1), r.call.Script
	}
	return append([]string{name, code}, args[2:]...)
}

// Summary says how many commands are replayed, and how many are skipped for which reason.
func (l *Log) Summary() string {
	skipped, reasons := 0, []string(nil)
	for _, reason := range slices.Sorted(maps.Keys(l.Skipped)) {
		skipped += l.Skipped[reason]
		reasons = append(reasons, fmt.Sprintf("\n%9d %s", l.Skipped[reason], reason))
	}
	return fmt.Sprintf("%d commands to replay, %d skipped%s", len(l.requests), skipped, strings.Join(reasons, ""))
}
