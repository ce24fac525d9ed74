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
)

// What results depend on. tape.lua uses the same words.
const (
	byTime      = "time"
	byChance    = "randomness"
	byOrder     = "order"
	byInternals = "server internals"
)

// didNotRun matches the errors that prove nothing when both sides give them.
var didNotRun = regexp.MustCompile(`^(NOPERM|OOM|READONLY|MISCONF|BUSY|NOREPLICAS) |` +
	`^ERR (Function not found|Error compiling|ACL failure)|Unknown (Redis )?command called`)

// Difference is one thing in which the sides differ.
type Difference struct {
	What      string    `json:"what"`
	Results   [2]string `json:"results"`
	Line      int       `json:"line,omitempty"`
	Call      string    `json:"call,omitempty"`
	Inherited bool      `json:"inherited,omitempty"` // a key of the call differed before it
}

// Row counts the calls of a script, function or command. Each is in one of Equal, Depends, Raced, Different and Skipped.
type Row struct {
	Name       string         `json:"name"`
	Function   bool           `json:"function,omitempty"`
	Calls      int            `json:"calls"`
	Equal      int            `json:"equal"`
	Depends    map[string]int `json:"depends_on"`   // equal, given the same time, randomness or order
	Raced      int            `json:"expiry_races"` // not compared: a key had expired on one side only
	Different  int            `json:"different"`
	Skipped    int            `json:"skipped"`
	Errors     int            `json:"errors"` // the same error on both sides
	First      *Difference    `json:"first_difference,omitempty"`
	SkipReason string         `json:"skip_reason,omitempty"`
}

// Report is the result of a comparison.
type Report struct {
	Sides         [2]string      `json:"sides"`
	Rows          []*Row         `json:"rows"`
	Keys          int            `json:"keys"` // at the end
	DifferentKeys int            `json:"different_keys"`
	KeyExamples   []*Difference  `json:"key_differences,omitempty"` // of those that no call is known to have caused
	Tolerance     int64          `json:"ttl_tolerance_ms"`
	NotReplayed   map[string]int `json:"not_replayed,omitempty"` // lines of the log, by reason
	Uncalled      []string       `json:"changed_but_not_called,omitempty"`
}

// row counts a call, and returns its row.
func (v *Verifier) row(c Call) *Row {
	name := strings.ToUpper(c.Args[0])
	if c.IsScript() {
		name = cmp.Or(c.Script.Name, c.Args[1])
	} else if c.isFunction() {
		name = "FCALL " + c.Args[1]
	}
	if v.rows[name] == nil && len(v.rows) >= maxRows {
		name = "(all others)"
	}
	if v.rows[name] == nil {
		v.rows[name] = &Row{Name: name, Function: c.isFunction(), Depends: map[string]int{}}
		v.report.Rows = append(v.report.Rows, v.rows[name])
	}
	v.rows[name].Calls++
	return v.rows[name]
}

// Skip counts a call that cannot be replayed, which makes the comparison incomplete.
func (v *Verifier) Skip(c Call, reason string) { v.row(c).skip(c, reason) }

func (r *Row) skip(c Call, reason string) {
	r.Skipped++
	r.SkipReason = cmp.Or(r.SkipReason, fmt.Sprintf("line %d: %s", c.Line, reason))
}

func (r *Row) add(d *Difference) {
	r.Different++
	r.First = cmp.Or(r.First, d)
}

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
	return r.DifferentKeys > 0 || slices.ContainsFunc(r.Rows, func(row *Row) bool { return row.Different > 0 })
}

// Gaps says what was not verified.
func (r *Report) Gaps() (gaps []string) {
	if len(r.Rows) == 0 {
		gaps = append(gaps, "the log has no command that can be replayed")
	}
	for _, row := range r.Rows {
		if row.Skipped > 0 {
			gaps = append(gaps, fmt.Sprintf("%s: %d of %d calls skipped, first at %s", row.Name, row.Skipped, row.Calls, row.SkipReason))
		} else if 2*row.Raced > row.Calls {
			gaps = append(gaps, row.Name+": most calls met a key that had expired on one side only")
		}
	}
	for _, name := range r.Uncalled {
		gaps = append(gaps, name+" has changed, but the log never calls it")
	}
	return gaps
}

// WriteDifferences prints the first difference of each row in the order of the log, and then those of the keys.
func (r *Report) WriteDifferences(w io.Writer) {
	results := func(d *Difference) {
		for side, name := range r.Sides {
			fmt.Fprintf(w, "  %-*s  %s\n", max(len(r.Sides[0]), len(r.Sides[1])), name, d.Results[side])
		}
		fmt.Fprintln(w)
	}
	rows := slices.DeleteFunc(slices.Clone(r.Rows), func(row *Row) bool { return row.First == nil })
	slices.SortFunc(rows, func(a, b *Row) int { return a.First.Line - b.First.Line })
	for _, row := range rows {
		d, note := row.First, ""
		if d.Inherited {
			note = " (its keys differed before the call)"
		} else if row.Function && r.Tolerance > 0 {
			note = " (a function reads each server's own clock)"
		}
		fmt.Fprintf(w, "%s: the %s differs%s\n  #%d: %s\n", reply.Harmless(row.Name), d.What, note, d.Line, d.Call)
		results(d)
	}
	for _, d := range r.KeyExamples {
		fmt.Fprintf(w, "at the end: the %s differs\n", d.What)
		results(d)
	}
}

// WriteText prints the report.
func (r *Report) WriteText(w io.Writer) error {
	r.WriteDifferences(w)
	t, calls, different, raced := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), 0, 0, 0
	fmt.Fprintln(t, "name\tcalls\tequal\ttime\trandom\torder\tinternal\texpiry\tskipped\tdifferent\terrors")
	for _, row := range r.Rows {
		fmt.Fprint(t, reply.Harmless(row.Name))
		for _, n := range []int{row.Calls, row.Equal, row.Depends[byTime], row.Depends[byChance], row.Depends[byOrder],
			row.Depends[byInternals], row.Raced, row.Skipped, row.Different, row.Errors} {
			fmt.Fprintf(t, "\t%d", n)
		}
		fmt.Fprintln(t)
		calls, different, raced = calls+row.Calls-row.Skipped-row.Raced, different+row.Different, raced+row.Raced
	}
	fmt.Fprintln(t)
	for _, reason := range slices.Sorted(maps.Keys(r.NotReplayed)) {
		fmt.Fprintf(t, "not replayed: %d %s\n", r.NotReplayed[reason], reason)
	}
	for _, row := range r.Rows {
		if row.Errors == row.Calls && row.Skipped == 0 {
			fmt.Fprintf(t, "warning: every call of %s fails on both sides: it may need the data of --rdb\n", reply.Harmless(row.Name))
		}
	}
	if raced > 0 {
		fmt.Fprintf(t, "not compared: %d calls that met a key which had expired on one side only\n", raced)
	}
	for _, gap := range r.Gaps() {
		fmt.Fprintln(t, "not verified:", reply.Harmless(gap))
	}
	fmt.Fprintf(t, "%d of %d calls and %d of %d keys differ; TTLs are compared to within %d ms\n", different, calls, r.DifferentKeys, r.Keys,
		r.Tolerance)
	return t.Flush()
}
