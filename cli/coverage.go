package cli

// This file has the coverage of `evald test`: which lines the tests have run.

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/lua/luasource"
	"github.com/evald/evald/internal/tool/remote"
	"github.com/evald/evald/project"
)

// coverage has the lines with code of every file by its path, and whether they have run.
type coverage map[string]map[int]bool

// collect adds what a server knows. It first loads every script, so that those which no test has run count too. A line of an included
// file has run if it has in any script.
func (c coverage) collect(conn *respclient.Client, p *project.Project) error {
	files := map[string][]project.File{}
	for _, f := range p.Libraries {
		files[f.Name] = append(files[f.Name], f)
	}
	for _, f := range p.Scripts {
		files[f.SHA1()] = append(files[f.SHA1()], f)
		if _, err := conn.Do("SCRIPT", "LOAD", f.Source); remote.Refused(err) { // it does not compile, so nothing of it has run
			c.add(f, luasource.CodeLines(f.Source), false)
		} else if err != nil {
			return err
		}
	}
	reply, err := conn.Do("SCRIPT", "COVERAGE", "REPORT")
	if err != nil {
		return err
	}
	for _, source := range reply.Array() {
		fields := respclient.Fields(source)
		for _, f := range files[fields["name"].String()] {
			c.add(f, integers(fields["ran"]), true)
			c.add(f, integers(fields["missed"]), false)
		}
	}
	return nil
}

// add notes lines of a file's flattened source.
func (c coverage) add(f project.File, lines []int, ran bool) {
	origin := f.Origins()
	for _, flat := range lines {
		file, line := origin(flat)
		if c[file] == nil {
			c[file] = map[int]bool{}
		}
		c[file][line] = c[file][line] || ran
	}
}

func integers(v resp.Value) (list []int) {
	for _, e := range v.Array() {
		list = append(list, e.Integer())
	}
	return list
}

// count returns the lines that have run, and those with code.
func countLines(lines map[int]bool) (ran, all int) {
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
	totalRan, total := 0, 0
	for _, file := range slices.Sorted(maps.Keys(c)) {
		ran, all := countLines(c[file])
		totalRan, total = totalRan+ran, total+all
		percent, missed := fmt.Sprintf("%3d%%", 100*ran/max(1, all)), missedLines(c[file])
		if missed == "" {
			fmt.Fprintf(r.w, "%-*s  %s of %d lines\n", width, r.path(file), r.colour.Green(percent), all)
			continue
		}
		fmt.Fprintf(r.w, "%-*s  %s of %d lines  %s\n", width, r.path(file), r.colour.Yellow(percent), all, r.colour.Dim("not covered: "+missed))
	}
	if len(c) > 1 {
		fmt.Fprintf(r.w, "%-*s  %3d%% of %d lines\n", width, "total", 100*totalRan/max(1, total), total)
	}
}

// missedLines returns the lines that have not run, as 4-7, 12. Lines without code between them count to a range.
func missedLines(lines map[int]bool) string {
	var ranges []string
	from, to := 0, 0
	end := func() {
		if from == to && from > 0 {
			ranges = append(ranges, fmt.Sprint(from))
		} else if from > 0 {
			ranges = append(ranges, fmt.Sprintf("%d-%d", from, to))
		}
		from, to = 0, 0
	}
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		if lines[line] {
			end()
			continue
		}
		if from == 0 {
			from = line
		}
		to = line
	}
	end()
	return strings.Join(ranges, ", ")
}

// writeLCOV writes the coverage in the format of lcov, which editors and CI systems read.
func (c coverage) writeLCOV(file, dir string) error {
	var b strings.Builder
	for _, source := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&b, "TN:\nSF:%s\n", filepath.Join(dir, filepath.FromSlash(source)))
		for _, line := range slices.Sorted(maps.Keys(c[source])) {
			hits := 0
			if c[source][line] {
				hits = 1
			}
			fmt.Fprintf(&b, "DA:%d,%d\n", line, hits)
		}
		ran, all := countLines(c[source])
		fmt.Fprintf(&b, "LF:%d\nLH:%d\nend_of_record\n", all, ran)
	}
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		return fmt.Errorf("--lcov: %w", err)
	}
	return nil
}
