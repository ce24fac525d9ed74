package verify

// This file counts and prints the results.

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/evald/evald/internal/wire/reply"
)

const (
	maxRows        = 1000
	maxKeyExamples = 10
	maxKinds       = 5 // of differences, that a row shows
	// A replay may miss a rare command by chance, since its clocks are not the recording's. It must not miss one that this many calls
	// have issued, or a tenth of all calls.
	commonCalls = 10
)

// What results depend on. tape.lua uses the same words.
const (
	byTime      = "time"
	byChance    = "randomness"
	byOrder     = "order"
	byInternals = "server internals"
)

// didNotRun matches the errors that prove nothing when both sides give them.
var didNotRun = regexp.MustCompile(`^(NOPERM|NOSCRIPT|OOM|READONLY|MISCONF|BUSY|NOREPLICAS) |` +
	`^ERR (Function not found|Error compiling|ACL failure|Script exceeded|Script killed|the owner of library)|` +
	`^ERR library '\w+' (is quarantined|has no owner)|Unknown (Redis )?command called`)

// Difference is one thing in which the sides differ.
type Difference struct {
	What      string    `json:"what"`
	Results   [2]string `json:"results"`
	Line      int       `json:"line,omitempty"`
	Call      string    `json:"call,omitempty"`
	Inherited bool      `json:"inherited,omitempty"` // a key of the call differed before it
	Lacking   bool      `json:"lacking,omitempty"`   // only the C module has the command
	// Rollback names a side if the script has raised the same error on both, and that side rolls back more failures than the other.
	Rollback string `json:"rollback,omitempty"`
	Count    int    `json:"count,omitempty"` // in a Row: the calls that differ in the same way

	kind string
}

// Row counts the calls of a script, function, callback or command. Each is in one of Equal, Depends, Raced, Follows, Different and Skipped.
type Row struct {
	Name       string         `json:"name"`
	Function   bool           `json:"function,omitempty"`
	Callback   bool           `json:"callback,omitempty"`
	Calls      int            `json:"calls"`
	Passed     int            `json:"passed"` // Equal and Depends
	Equal      int            `json:"equal"`
	Depends    map[string]int `json:"depends_on"`                   // equal, given the same time, randomness or order
	Raced      int            `json:"expiry_races"`                 // not compared: a key had expired on one side only
	Follows    int            `json:"after_a_difference,omitempty"` // not compared: a module's command had made its keys differ
	Different  int            `json:"different"`
	Skipped    int            `json:"skipped"`
	Errors     int            `json:"errors"` // the same error on both sides
	First      *Difference    `json:"first_difference,omitempty"`
	Kinds      []*Difference  `json:"differences,omitempty"` // the first of each kind, up to maxKinds
	SkipReason string         `json:"skip_reason,omitempty"`

	Traced     int      `json:"traced"`                    // calls whose commands were compared with those in the log
	Reproduced int      `json:"reproduced"`                // they were the same on at least one side
	Missed     []string `json:"missed_commands,omitempty"` // that the log shows, and the replay never issued

	recorded map[string]int // calls that have issued each command in the log
	replayed map[string]bool
	woken    int  // of Raced, the calls on keys that deadlines write. Those writes have a row of their own
	unproven bool // it has missed a common command
	unheard  bool // it has published, and only one side has MONITOR
}

// Report is the result of a comparison.
type Report struct {
	Sides         [2]string     `json:"sides"`
	Rows          []*Row        `json:"rows"`
	Keys          int           `json:"keys"` // at the end
	DifferentKeys int           `json:"different_keys"`
	KeyExamples   []*Difference `json:"key_differences,omitempty"` // of those that no call is known to have caused
	// Differences in registrations, waiting jobs and failures of callbacks. Line and Call are those of the call before.
	LibraryDifferences []*Difference `json:"library_differences,omitempty"`
	RanEarly           int           `json:"jobs_run_early,omitempty"` // after the log

	Tolerance   int64          `json:"ttl_tolerance_ms"`
	NotReplayed map[string]int `json:"not_replayed,omitempty"` // lines of the log, by reason
	Uncalled    []string       `json:"changed_but_not_called,omitempty"`
	Untested    []Untested     `json:"untested_changes,omitempty"` // including Uncalled
	Unmonitored []string       `json:"without_monitor,omitempty"`  // servers
	Ports       []PortReport   `json:"ports,omitempty"`
	Lacking     []string       `json:"lacking_commands,omitempty"` // that only a C module has
	Notes       []string       `json:"notes,omitempty"`
	OtherGaps   []string       `json:"other_gaps,omitempty"`

	// AllowUntested turns the lack of evidence from a gap into a warning.
	AllowUntested bool `json:"-"`
}

// findEvidence completes the rows.
func (r *Report) findEvidence() {
	_, traced := r.reproduced()
	for _, row := range r.Rows {
		for _, name := range slices.Sorted(maps.Keys(row.recorded)) {
			if n := row.recorded[name]; !row.replayed[name] {
				row.Missed, row.unproven = append(row.Missed, strings.ToUpper(name)), row.unproven || n >= commonCalls || 10*n >= traced
			}
		}
	}
	for _, u := range r.Untested {
		if !u.Called && !u.Partly {
			r.Uncalled = append(r.Uncalled, u.Name)
		}
	}
}

func (r *Report) reproduced() (same, traced int) {
	for _, row := range r.Rows {
		same, traced = same+row.Reproduced, traced+row.Traced
	}
	return same, traced
}

// Reproduced says how much of the recording the replay has reproduced, or is "" if the log cannot tell.
func (r *Report) Reproduced() string {
	same, traced := r.reproduced()
	if traced == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d script calls (%d%%) issued the commands that were recorded", same, traced, 100*same/traced)
}

// unproven lists where evidence is lacking, and the lesser cases.
func (r *Report) unproven() (gaps, warnings []string) {
	for _, u := range r.Untested {
		gaps = append(gaps, u.String())
	}
	for _, row := range r.Rows {
		text := fmt.Sprintf("%s: the log shows %s, which the replay never reached", row.Name, strings.Join(row.Missed, ", "))
		if row.unproven {
			gaps = append(gaps, text+": replay a recording that has a snapshot, or use --allow-untested")
		} else if row.Missed != nil {
			warnings = append(warnings, text)
		}
		if row.unheard {
			gaps = append(gaps, row.Name+": its messages were not compared")
		}
	}
	for _, name := range r.Unmonitored {
		warnings = append(warnings, name+" refuses MONITOR or ECHO, so its messages and the commands of its scripts are unknown")
	}
	if len(r.Lacking) > 0 {
		warnings = append(warnings, "only the C module has "+strings.Join(r.Lacking, ", "))
	}
	for _, p := range r.Ports {
		warnings = append(warnings, p.warnings()...)
	}
	if gaps = append(gaps, r.OtherGaps...); r.AllowUntested {
		return nil, append(gaps, warnings...)
	}
	return gaps, warnings
}

// row counts a call, and returns its row.
func (v *Verifier) row(c Call) *Row {
	name := strings.ToUpper(c.Args[0])
	if c.IsScript() {
		name = cmp.Or(c.Script.Name, c.Args[1])
	} else if c.IsFunction() {
		name = "FCALL " + c.Args[1]
	}
	row := v.namedRow(name)
	row.Calls, row.Function = row.Calls+1, c.IsFunction()
	return row
}

func (v *Verifier) namedRow(name string) *Row {
	if v.rows[name] == nil && len(v.rows) >= maxRows {
		name = "(all others)"
	}
	if v.rows[name] == nil {
		v.rows[name] = &Row{Name: name, Depends: map[string]int{}, recorded: map[string]int{}, replayed: map[string]bool{}}
		v.report.Rows = append(v.report.Rows, v.rows[name])
	}
	return v.rows[name]
}

// Skip counts a call that cannot be replayed, which makes the comparison incomplete.
func (v *Verifier) Skip(c Call, reason string) {
	v.row(c).skip(c, reason)
	v.sent([]Call{c})
}

func (r *Row) skip(c Call, reason string) {
	r.Skipped++
	r.SkipReason = cmp.Or(r.SkipReason, fmt.Sprintf("line %d: %s", c.Line, reason))
}

func (r *Row) add(d *Difference) {
	r.Different++
	r.First = cmp.Or(r.First, d)
	what, _, _ := strings.Cut(d.What, ` of "`)
	d.kind, d.Count = fmt.Sprint(what, d.Inherited, outline(d.Results[0]), "\n", outline(d.Results[1])), 1
	if i := slices.IndexFunc(r.Kinds, func(known *Difference) bool { return known.kind == d.kind }); i >= 0 {
		r.Kinds[i].Count++
	} else if len(r.Kinds) < maxKinds {
		r.Kinds = append(r.Kinds, d)
	}
}

var digits = regexp.MustCompile(`\d+`)

// outline returns what a result has in common with those that the same fault causes for other data: the words of an error or status, or
// else the type of the reply.
func outline(result string) string {
	switch {
	case strings.HasPrefix(result, "("):
		return digits.ReplaceAllString(result, "0")
	case result == "" || result == "[]" || result[0] == '-' || strings.HasPrefix(result, "no "): // -1, no TTL, no such key
		return result
	case result[0] == '.': // the middle of a long one
		return "["
	}
	return digits.ReplaceAllString(result[:1], "0")
}

// Place says which call a server was given last. v is nil before the replay.
func (v *Verifier) Place() string {
	switch {
	case v == nil || v.last == nil && len(v.running) == 0:
		return "before the first call"
	case len(v.running) == 0:
		return fmt.Sprintf("after #%d: %s", v.last.Line, callText(*v.last))
	}
	first, last := v.running[0].calls[0], v.running[len(v.running)-1].calls
	if end := last[len(last)-1]; end.Line != first.Line {
		return fmt.Sprintf("in one of the calls from #%d to #%d, which begin with %s", first.Line, end.Line, callText(first))
	}
	return fmt.Sprintf("in #%d: %s", first.Line, callText(first))
}

// WriteDifferences prints those that were found so far.
func (v *Verifier) WriteDifferences(w io.Writer) { v.report.WriteDifferences(w) }

func callText(c Call) string {
	words := slices.Clone(c.Args)
	if c.IsScript() {
		words[1] = c.Script.Name
	}
	for i := range words {
		words[i] = shorten(words[i], 80)
	}
	return shorten(reply.Line(words), 600)
}

// Differs reports whether a real difference was found.
func (r *Report) Differs() bool {
	return r.DifferentKeys+len(r.LibraryDifferences) > 0 || slices.ContainsFunc(r.Rows, func(row *Row) bool { return row.Different > 0 })
}

// Gaps says what was not verified.
func (r *Report) Gaps() (gaps []string) {
	if len(r.Rows) == 0 {
		gaps = append(gaps, "the log has no command that can be replayed")
	}
	for _, row := range r.Rows {
		if row.Skipped > 0 {
			gaps = append(gaps, fmt.Sprintf("%s: %d of %d calls skipped, first at %s", row.Name, row.Skipped, row.Calls, row.SkipReason))
		} else if 2*(row.Raced-row.woken) > row.Calls {
			gaps = append(gaps, row.Name+": most calls met a key that had expired on one side only")
		}
	}
	unproven, _ := r.unproven()
	return append(gaps, unproven...)
}

// WriteDifferences prints the kinds of differences of each row, in the order of the log, and then those of the keys.
func (r *Report) WriteDifferences(w io.Writer) {
	results := func(d *Difference) {
		for side, name := range r.Sides {
			fmt.Fprintf(w, "  %-*s  %s\n", max(len(r.Sides[0]), len(r.Sides[1])), name, d.Results[side])
		}
		if d.Count > 1 {
			fmt.Fprintf(w, "  %d calls differ in this way\n", d.Count)
		}
		fmt.Fprintln(w)
	}
	rows := slices.DeleteFunc(slices.Clone(r.Rows), func(row *Row) bool { return row.First == nil })
	slices.SortFunc(rows, func(a, b *Row) int { return a.First.Line - b.First.Line })
	for _, row := range rows {
		others := row.Different
		for _, d := range row.Kinds {
			fmt.Fprintf(w, "%s: the %s differs%s\n%s", row.Name, d.What, r.note(row, d), d.place(row.Callback))
			results(d)
			others -= d.Count
		}
		if others > 0 {
			fmt.Fprintf(w, "%s: %d more calls differ in other ways\n\n", row.Name, others)
		}
	}
	for _, d := range r.LibraryDifferences[:min(len(r.LibraryDifferences), maxKeyExamples)] {
		fmt.Fprintf(w, "the %s differs\n%s", d.What, d.place(true))
		results(d)
	}
	for _, d := range r.KeyExamples {
		fmt.Fprintf(w, "at the end: the %s differs\n", d.What)
		results(d)
	}
}

// note returns what may explain a difference.
func (r *Report) note(row *Row, d *Difference) string {
	switch {
	case d.Lacking:
		return " (only the C module has the command)"
	case d.Inherited:
		return " (its keys differed before the call)"
	case d.Rollback != "":
		return " (the script failed after a write, which " + d.Rollback + " rolls back: see script-rollback)"
	case (row.Function || row.Callback) && r.Tolerance > 0:
		return " (a library reads each server's own clock)"
	}
	return ""
}

// place returns the line of the report that shows the call, which the difference may only follow.
func (d *Difference) place(follows bool) string {
	switch {
	case d.Call == "":
		return ""
	case follows:
		return fmt.Sprintf("  after #%d: %s\n", d.Line, d.Call)
	}
	return fmt.Sprintf("  #%d: %s\n", d.Line, d.Call)
}

// WriteText prints the report.
func (r *Report) WriteText(w io.Writer) error {
	r.WriteDifferences(w)
	t, calls, different, raced, follow := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), 0, 0, 0, 0
	fmt.Fprintln(t, "name\tcalls\tequal\ttime\trandom\torder\tinternal\texpiry\tskipped\tdifferent\terrors\treproduced")
	for _, row := range r.Rows {
		fmt.Fprint(t, row.Name)
		for _, n := range []int{row.Calls, row.Passed, row.Depends[byTime], row.Depends[byChance], row.Depends[byOrder],
			row.Depends[byInternals], row.Raced, row.Skipped, row.Different, row.Errors} {
			fmt.Fprintf(t, "\t%d", n)
		}
		if row.Traced > 0 {
			fmt.Fprintf(t, "\t%d%%\n", 100*row.Reproduced/row.Traced)
		} else {
			fmt.Fprintln(t, "\t-")
		}
		calls, different, raced = calls+row.Calls-row.Skipped-row.Raced-row.Follows, different+row.Different, raced+row.Raced
		follow += row.Follows
	}
	fmt.Fprintln(t)
	for _, reason := range slices.Sorted(maps.Keys(r.NotReplayed)) {
		fmt.Fprintf(t, "not replayed: %d %s\n", r.NotReplayed[reason], reason)
	}
	for _, row := range r.Rows {
		if row.Errors == row.Calls && row.Skipped == 0 {
			fmt.Fprintf(t, "warning: every call of %s fails on both sides: it may need a snapshot\n", row.Name)
		}
	}
	_, warnings := r.unproven()
	for _, warning := range slices.Concat(r.Notes, warnings) {
		fmt.Fprintln(t, "warning:", warning)
	}
	if text := r.Reproduced(); text != "" {
		fmt.Fprintln(t, "reproduced:", text)
	}
	if r.RanEarly > 0 {
		fmt.Fprintf(t, "waiting timers and cron jobs that ran early, after the log: %d\n", r.RanEarly)
	}
	if raced > 0 {
		fmt.Fprintf(t, "not compared: %d calls that met an expiry on one side only\n", raced)
	}
	if follow > 0 {
		fmt.Fprintf(t, "not compared: %d calls whose keys an earlier call had made different\n", follow)
	}
	for _, gap := range r.Gaps() {
		fmt.Fprintln(t, "not verified:", gap)
	}
	if n := len(r.LibraryDifferences); n > 0 {
		fmt.Fprintf(t, "differences in registrations, waiting jobs and failures of callbacks: %d\n", n)
	}
	fmt.Fprintf(t, "%d of %d calls and %d of %d keys differ; TTLs are compared to within %d ms\n", different, calls, r.DifferentKeys, r.Keys,
		r.Tolerance)
	return t.Flush()
}
