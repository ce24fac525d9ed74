package cli

// This file has the coverage of `evald test` and `evald dev`: which lines or statements the tests have run.

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/statements"
)

// coverage has the lines with code of every file by its path, and whether they have run.
type coverage map[string]map[coveredLine]bool

// coveredLine is a line, or a statement of a one-line script.
type coveredLine struct {
	statements.Position
	code string // to show if it has not run; "" if the number is enough to find it
}

// coveredRows is an entry of SCRIPT COVERAGE REPORT. For a script, the numbers are rows of its listing.
type coveredRows struct {
	source      string
	ran, missed []int
}

// copyOf returns the rows of an original that differs only in comments and blank space.
func (s coveredRows) copyOf(original string) coveredRows {
	from, to := luasource.CodeLines(statements.Split(s.source)), luasource.CodeLines(statements.Split(original))
	moved := coveredRows{source: original}
	for _, row := range s.ran {
		if i, ok := slices.BinarySearch(from, row); ok && len(from) == len(to) {
			moved.ran = append(moved.ran, to[i])
		}
	}
	return moved
}

// collect adds what a server knows. It first loads every script, so that those which no test has run count too. A line of an included
// file has run if it has in any script.
func (c coverage) collect(conn *respclient.Client, p *project.Project) error {
	_, err := c.collectProject(conn, p)
	return err
}

// collectProject is collect, and returns the scripts that are not of the project.
func (c coverage) collectProject(conn *respclient.Client, p *project.Project) (others []coveredRows, err error) {
	files := map[string][]project.File{}
	for _, f := range p.Libraries {
		files[f.Name] = append(files[f.Name], f)
	}
	for _, f := range p.Scripts {
		files[f.SHA1()] = append(files[f.SHA1()], f)
		if _, err := conn.Do("SCRIPT", "LOAD", f.Source); remote.Refused(err) { // it does not compile, so nothing of it has run
			c.add(f, coveredRows{missed: luasource.CodeLines(f.Source)}, false)
		} else if err != nil {
			return nil, err
		}
	}
	list, err := conn.Do("SCRIPT", "COVERAGE", "REPORT")
	if err != nil {
		return nil, err
	}
	for _, source := range list.Array() {
		fields := respclient.Fields(source)
		name, rows := fields["name"].String(), coveredRows{fields["source"].String(), integers(fields["ran"]), integers(fields["missed"])}
		for _, f := range files[name] {
			c.add(f, rows, false)
		}
		if files[name] == nil && rows.source != "" {
			others = append(others, rows)
		}
	}
	return others, nil
}

// add notes rows of a file's flattened source. Set quote if the user cannot open the file.
func (c coverage) add(f project.File, rows coveredRows, quote bool) {
	origin, listing := f.Origins(), statements.Split(rows.source)
	starts, code := statements.Positions(rows.source, listing), strings.Split(listing, "\n")
	for i, row := range slices.Concat(rows.ran, rows.missed) {
		file, line := origin(row)
		at := coveredLine{Position: statements.Position{Line: line}}
		if row <= len(starts) {
			at.Position = starts[row-1]
		}
		if (quote || starts != nil) && row <= len(code) {
			at.code = strings.TrimSpace(code[row-1])
		}
		if c[file] == nil {
			c[file] = map[coveredLine]bool{}
		}
		c[file][at] = c[file][at] || i < len(rows.ran)
	}
}

func inSourceOrder(lines map[coveredLine]bool) []coveredLine {
	return slices.SortedFunc(maps.Keys(lines), func(a, b coveredLine) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
}

func integers(v resp.Value) (list []int) {
	for _, e := range v.Array() {
		list = append(list, e.Integer())
	}
	return list
}

// count returns the lines that have run, and those with code.
func countLines[K comparable](lines map[K]bool) (ran, all int) {
	for _, ok := range lines {
		if ok {
			ran++
		}
	}
	return ran, len(lines)
}

// show prints a line for each file.
func (r *report) coverage(c coverage) {
	r.spaced = false
	width := 0
	for file := range c {
		width = max(width, len(r.path(file)))
	}
	fmt.Fprintln(r.w)
	totalRan, total, units := 0, 0, map[string]bool{}
	for _, file := range slices.Sorted(maps.Keys(c)) {
		ran, all := countLines(c[file])
		totalRan, total = totalRan+ran, total+all
		percent, unit := fmt.Sprintf("%3d%%", 100*ran/max(1, all)), "lines"
		if inSourceOrder(c[file])[0].Column > 0 {
			unit = "statements"
		}
		units[unit] = true
		missed, firsts := missedLines(c[file])
		if missed == "" {
			fmt.Fprintf(r.w, "%-*s  %s of %d %s\n", width, r.path(file), r.colour.Green(percent), all, unit)
			continue
		}
		fmt.Fprintf(r.w, "%-*s  %s of %d %s  %s\n", width, r.path(file), r.colour.Yellow(percent), all, unit,
			r.colour.Dim("not covered: "+missed))
		for _, at := range firsts {
			if at.code != "" {
				fmt.Fprintf(r.w, "%9s | %.120s\n", at.Position, at.code)
			}
		}
	}
	if len(c) > 1 {
		unit := strings.Join(slices.Sorted(maps.Keys(units)), " and ")
		fmt.Fprintf(r.w, "%-*s  %3d%% of %d %s\n", width, "total", 100*totalRan/max(1, total), total, unit)
	}
}

// missedLines returns the lines that have not run, as 4-7, 12, and the first of each range. Lines without code do not end a range.
func missedLines(lines map[coveredLine]bool) (text string, firsts []coveredLine) {
	var ranges []string
	inRange := false
	for _, at := range inSourceOrder(lines) {
		if last := len(ranges) - 1; !lines[at] && inRange {
			ranges[last] = firsts[last].String() + "-" + at.String()
		} else if !lines[at] {
			ranges, firsts = append(ranges, at.String()), append(firsts, at)
		}
		inRange = !lines[at]
	}
	return strings.Join(ranges, ", "), firsts
}

// writeLCOV writes the coverage in the format of lcov, which editors and CI systems read. It has no columns, so statements are
// written as the branches of their line.
func (c coverage) writeLCOV(file, dir string) error {
	var b strings.Builder
	for _, source := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&b, "TN:\nSF:%s\n", filepath.Join(dir, filepath.FromSlash(source)))
		lines, branches, hits := map[int]bool{}, false, map[bool]int{true: 1}
		for i, at := range inSourceOrder(c[source]) {
			lines[at.Line], branches = lines[at.Line] || c[source][at], at.Column > 0
			if branches {
				fmt.Fprintf(&b, "BRDA:%d,0,%d,%d\n", at.Line, i, hits[c[source][at]])
			}
		}
		if ran, all := countLines(c[source]); branches {
			fmt.Fprintf(&b, "BRF:%d\nBRH:%d\n", all, ran)
		}
		for _, line := range slices.Sorted(maps.Keys(lines)) {
			fmt.Fprintf(&b, "DA:%d,%d\n", line, hits[lines[line]])
		}
		ran, all := countLines(lines)
		fmt.Fprintf(&b, "LF:%d\nLH:%d\nend_of_record\n", all, ran)
	}
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		return fmt.Errorf("--lcov: %w", err)
	}
	return nil
}
