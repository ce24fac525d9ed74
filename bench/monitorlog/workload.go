package monitorlog

// This file turns the requests of a log into a workload for the load generator, with a row of the report for each script and command.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/scripting/luasource"
)

// maxRows bounds the scripts and commands that are reported separately. Each takes a histogram.
const maxRows = 200

// A Workload collects requests in the order in which they are sent.
type Workload struct {
	Log *Stream // counts what is left out

	rows     map[rowKey]*row
	distinct []*row
	requests []request
	pops     int // that Add has not got yet
}

type rowKey struct {
	name    string
	sources [2]string // of a script
}

// row is a line of the report.
type row struct {
	rowKey
	shas  [2]string
	count int
	index int // in Options.Calls
}

type request struct {
	*row
	args   []string
	micros int64
}

// Len returns the number of requests.
func (w *Workload) Len() int { return len(w.requests) }

// Unknown returns the number of calls that were left out because their script has no text.
func (w *Workload) Unknown() int { return w.Log.Skipped[unknownScript] }

// Waits counts a blocking pop. It is left out unless Add gets it, at the point where it was served.
func (w *Workload) Waits() { w.pops++ }

// Add appends a request, unless a benchmark must not send it. sources are the two versions of its script.
func (w *Workload) Add(r *Request, sources [2]string) {
	args, timeout := r.withoutTimeout(w.Log.commands)
	key := rowKey{name: strings.ToUpper(r.Args[0])}
	switch {
	case skipReason(r.Name(), w.Log.commands) != "":
		w.Log.Skipped[administrative]++
		return
	case args == nil || timeout != "" && r.Name() == "xread":
		w.Log.Skipped[blocking]++
		return
	case r.IsScript() && r.Script.Name == "":
		w.Log.Skipped[unknownScript]++
		return
	case r.IsScript():
		key = rowKey{r.Script.Name, sources}
	case r.IsFunction():
		key.name = "FCALL " + r.Args[1]
	case r.WaitsUntil != 0:
		w.pops--
	}
	if w.rows == nil {
		w.rows = map[rowKey]*row{}
	}
	if w.rows[key] == nil {
		w.rows[key] = &row{rowKey: key, shas: [2]string{sha1Of(sources[0]), sha1Of(sources[1])}}
		w.distinct = append(w.distinct, w.rows[key])
	}
	if w.rows[key].count++; r.IsScript() {
		args = slices.Concat([]string{r.Name(), ""}, args[2:]) // without its copy of the text
	}
	w.requests = append(w.requests, request{w.rows[key], args, r.Micros})
}

// Fill sets the calls and requests of o, with one of the two versions of the scripts.
func (w *Workload) Fill(o *bench.Options, version int) error {
	if len(w.requests) == 0 {
		return errors.New("the log has no command that can be replayed")
	}
	slices.SortStableFunc(w.distinct, func(a, b *row) int { return b.count - a.count })
	o.Calls, o.Replay = nil, make([]bench.Recorded, len(w.requests))
	for i, r := range w.distinct {
		if r.index = min(i, maxRows); i < maxRows {
			o.Calls = append(o.Calls, r.call(version))
		} else if i == maxRows {
			o.Calls = append(o.Calls, bench.Call{Name: "(all others)", Args: []string{"..."}})
		}
		o.Calls[r.index].Weight += r.count
	}
	var at time.Duration
	for i, r := range w.requests {
		at = max(at, time.Duration(r.micros-w.requests[0].micros)*time.Microsecond)
		o.Replay[i] = bench.Recorded{Call: r.index, Args: r.words(version), At: at}
	}
	return nil
}

// call leaves out the arguments, which are the application's data and must not reach a report.
func (r *row) call(version int) bench.Call {
	name, source := r.name, r.sources[version]
	if source == "" {
		return bench.Call{Name: strings.TrimPrefix(name, "FCALL "), Args: append(strings.SplitN(name, " ", 2), "...")}
	}
	if name == r.shas[version][:8] {
		name = strings.TrimSpace(fmt.Sprintf("%s %.30s", name, luasource.HeadingOf(source).Purpose))
	}
	return bench.Call{Name: name, Script: source, Args: []string{"..."}}
}

// words returns what is sent. The rare scripts are not loaded, so they go with their text.
func (r request) words(version int) []string {
	if r.sources[version] == "" {
		return r.args
	}
	name, code := r.args[0], r.shas[version]
	if isEval(name) || r.index == maxRows {
		name, code = strings.Replace(name, "evalsha", "eval", 1), r.sources[version]
	}
	return append([]string{name, code}, r.args[2:]...)
}

// Summary says how many commands are replayed, and how many are skipped for which reason.
func (w *Workload) Summary() string {
	counts, skipped, reasons := maps.Clone(w.Log.Skipped), 0, ""
	counts[blocking] += w.pops
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		if n := counts[reason]; n > 0 {
			skipped, reasons = skipped+n, reasons+fmt.Sprintf("\n%9d %s", n, reason)
		}
	}
	return fmt.Sprintf("%d commands to replay, %d skipped%s", len(w.requests), skipped, reasons)
}
