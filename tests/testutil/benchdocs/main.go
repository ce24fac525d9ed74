// Benchdocs writes the tables and charts of docs/internals/bench*.md. It reads the output of one benchmark from its standard input, and
// prints it. `make bench DOCS=yes` runs it from the module's root.
//
// A page asks for a table with a comment and a header:
//
//	<!-- bench throughput: , always, -->
//	| workload | pipeline | to Redis |
//	<!-- end -->
//
// The table gets the rows of every printed table that has these columns in this order. The regular expression after the colon is optional,
// and selects rows. It sees all their printed cells, joined by ", ". The command, commit and machine are written below the table.
//
// A comment such as <!-- bench steady-state SCALE=8 --> takes only runs with that SCALE, which then leave the page's other tables alone.
//
// Nothing is written if the benchmark has failed, or if one of its tables would be empty.
package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

func main() {
	output, err := io.ReadAll(io.TeeReader(os.Stdin, os.Stdout))
	if err == nil {
		err = update("docs/internals", string(output))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot update the docs:", err)
		os.Exit(1)
	}
}

func update(dir, output string) error {
	r, err := parseRun(output)
	if err != nil {
		return err
	}
	pages, err := filepath.Glob(filepath.Join(dir, "bench*.md"))
	if err != nil {
		return err
	}
	files := map[string]string{}
	for _, path := range pages {
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		page, filled, err := r.fill(string(old))
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if !filled {
			continue
		}
		files[path] = page
		if r.name == timelineName {
			if files[filepath.Join(dir, timelineName+".svg")], err = drawTimeline(output); err != nil {
				return fmt.Errorf("%s.svg: %w", timelineName, err)
			}
		}
		if c, ok := charts[r.name]; ok {
			if files[filepath.Join(dir, c.file)], err = c.draw(page); err != nil {
				return fmt.Errorf("%s: %w", c.file, err)
			}
		}
	}
	if len(files) == 0 {
		return fmt.Errorf("no page has the comment <!-- bench %s -->", r.name)
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
