package main

// The tables of a benchmark's output, and their places in a page.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	captionLines = regexp.MustCompile("(?m)^Measured by `make bench NAME=([a-z-]+).*\n.+")
	scaleOption  = regexp.MustCompile(` SCALE=[\d.]+`)
	passed       = regexp.MustCompile(`(?m)^ok\s+\S+/tests/benchmarks\s`)
	tableLines   = regexp.MustCompile(`(?m)^ *(\|.*\|)\n *\|---.*\n`) // a test's log is indented
	place        = regexp.MustCompile(`(?m)^<!-- bench ([a-z-]+(?: SCALE=[\d.]+)?)(?:: (.*))? -->\n(\|.*\|)\n((?s).*?)<!-- end -->`)
)

// A run is the output of a benchmark that has succeeded.
type run struct{ name, caption, output string }

func parseRun(output string) (run, error) {
	m := captionLines.FindStringSubmatch(output)
	if m == nil || !passed.MatchString(output) {
		return run{}, errors.New("the benchmark has not succeeded")
	}
	return run{m[1], m[0], output}, nil
}

// fill returns the page with this run's tables, and whether it has any.
func (r run) fill(page string) (text string, filled bool, err error) {
	scaled := r.name + scaleOption.FindString(r.caption)
	if slices.ContainsFunc(place.FindAllStringSubmatch(page, -1), func(m []string) bool { return m[1] == scaled }) {
		r.name = scaled
	}
	text = place.ReplaceAllStringFunc(page, func(old string) string {
		m := place.FindStringSubmatch(old)
		name, pattern, header, body := m[1], m[2], m[3], m[4]
		if strings.Contains(body, "<!-- bench ") {
			err = fmt.Errorf("the table %s lacks <!-- end -->", header)
		}
		if name != r.name || err != nil {
			return old
		}
		var rows [][]string
		rows, err = selectRows(r.output, header, pattern)
		comment, _, _ := strings.Cut(old, "\n")
		lines := []string{comment, header, strings.Repeat("|---", len(cells(header))) + "|"}
		for _, row := range rows {
			lines = append(lines, "| "+strings.Join(row, " | ")+" |")
		}
		if name == timelineName {
			lines = append(lines, "", "!["+timelineTitle+"]("+timelineName+".svg)")
		}
		filled = true
		return strings.Join(append(lines, "", "<sub>"+r.caption+"</sub>", "<!-- end -->"), "\n")
	})
	return text, filled, err
}

// selectRows returns the header's columns of the matching rows in text. It leaves out the rows of the previous release.
func selectRows(text, header, pattern string) (rows [][]string, err error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	bodies := tableLines.Split(text, -1)[1:]
	for i, m := range tableLines.FindAllStringSubmatch(text, -1) {
		titles := cells(m[1])
		columns := positions(titles, cells(header))
		for line := range strings.Lines(bodies[i]) {
			all := cells(line)
			if columns == nil || len(all) != len(titles) || slices.Contains(all, "previous") || !wanted.MatchString(strings.Join(all, ", ")) {
				continue
			}
			var row []string
			for _, column := range columns {
				row = append(row, all[column])
			}
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("no row has the columns %s and matches %q", header, pattern)
	}
	return rows, nil
}

// positions returns where the wanted titles are, or nil if one is missing. A title such as "to Redis" can occur once for each metric, so
// each is searched after the one before it.
func positions(titles, wanted []string) (list []int) {
	for i, title := range titles {
		if len(list) < len(wanted) && title == wanted[len(list)] {
			list = append(list, i)
		}
	}
	if len(list) < len(wanted) {
		return nil
	}
	return list
}

// cells returns nil for a line that is no row.
func cells(line string) (list []string) {
	if inner, ok := strings.CutPrefix(strings.TrimSpace(line), "|"); ok {
		for cell := range strings.SplitSeq(strings.TrimSuffix(inner, "|"), "|") {
			list = append(list, strings.TrimSpace(cell))
		}
	}
	return list
}
