package cli

// This file writes the reports of `evald bench` and decides its exit status.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/bench/benchreport"
	"github.com/evald/evald/internal/files"
)

const defaultThresholds = "throughput=10%,p99=25%"

type benchOutput struct {
	json       bool
	save, html string
	hdr        string
	recorded   bool // the requests are real traffic, so the reports can quote users' data
	baseline   *bench.Report
	thresholds []benchreport.Threshold
	maxErrors  float64 // percent
}

// newBenchOutput validates the flags before the run, so that a typo does not waste a measurement.
func newBenchOutput(c *cli.Context, o bench.Options) (b benchOutput, err error) {
	b = benchOutput{json: c.Bool("json"), save: c.String("save"), html: c.String("html"), hdr: c.String("hdr"), recorded: c.IsSet("monitor")}
	if b.maxErrors, err = parseMaxErrors(c); err != nil {
		return b, err
	}
	limits := c.String("threshold")
	if c.IsSet("baseline") {
		if b.baseline, err = benchreport.ReadBaseline(c.String("baseline")); err != nil {
			return b, fmt.Errorf("--baseline: %w", err)
		}
		if err := benchreport.Comparable(b.baseline, o); err != nil {
			return b, err
		}
		if !strings.Contains(limits, "%") {
			limits += "," + defaultThresholds
		}
	}
	for _, spec := range strings.FieldsFunc(limits, func(r rune) bool { return r == ',' }) {
		t, err := benchreport.ParseThreshold(spec)
		if err != nil {
			return b, fmt.Errorf("--threshold %w", err)
		}
		if t.Relative && b.baseline == nil {
			return b, fmt.Errorf("--threshold %s requires --baseline", spec)
		}
		b.thresholds = append(b.thresholds, t)
	}
	return b, checkReportPaths(c)
}

// parseMaxErrors returns a percentage.
func parseMaxErrors(c *cli.Context) (float64, error) {
	number, percent := strings.CutSuffix(cmp.Or(c.String("max-errors"), "0"), "%")
	limit, err := strconv.ParseFloat(number, 64)
	if err != nil || !(limit >= 0 && limit <= 100) || !percent && limit != 0 {
		return 0, errors.New("--max-errors must be a percentage from 0% to 100%")
	}
	return limit, nil
}

func checkReportPaths(c *cli.Context) error {
	used := map[string]string{}
	for _, flag := range []string{"baseline", "save", "html", "hdr"} {
		if !c.IsSet(flag) {
			continue
		}
		path, err := filepath.Abs(c.String(flag))
		if err != nil {
			return err
		}
		if other := used[path]; other != "" {
			return fmt.Errorf("--%s and --%s name the same file", other, flag)
		}
		used[path] = flag
		if flag == "baseline" {
			continue
		}
		if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
			return fmt.Errorf("--%s: %s is not a regular file", flag, path)
		}
		probe, err := os.CreateTemp(filepath.Dir(path), ".evald-bench")
		if err != nil {
			return fmt.Errorf("--%s: cannot write %s: %w", flag, path, errors.Unwrap(err))
		}
		probe.Close()
		os.Remove(probe.Name())
	}
	return nil
}

// write produces the reports, even if a threshold is exceeded.
func (b benchOutput) write(a *App, r *bench.Report) error {
	verdicts, err := benchreport.Check(r, b.baseline, b.thresholds)
	write, out, notes := r.WriteText, a.Out, a.Out
	if b.json {
		write, out, notes = r.WriteJSON, a.data, a.Err
	}
	err = errors.Join(err, write(out), b.checkErrors(r))
	for _, warning := range r.Warnings {
		fmt.Fprintln(notes, "warning:", warning)
	}
	for _, v := range verdicts {
		fmt.Fprintln(notes, v)
	}
	replace := files.ReplaceShared
	if b.recorded {
		replace = files.Replace
	}
	if b.save != "" && b.checkErrors(r) == nil { // timings of error replies are no baseline
		err = errors.Join(err, replace(b.save, func(f *os.File) error { return r.WriteJSON(f) }))
	}
	if b.html != "" {
		err = errors.Join(err, replace(b.html, func(f *os.File) error { return benchreport.WriteHTML(f, r, verdicts) }))
	}
	if b.hdr != "" {
		err = errors.Join(err, b.writeDistributions(r, notes))
	}
	if err == nil && slices.ContainsFunc(verdicts, func(v benchreport.Verdict) bool { return !v.Passed }) {
		return exitCode{code: 2, error: errors.New("benchmark threshold exceeded")}
	}
	return err
}

// writeDistributions writes a file for each workload, rate and server, since HdrHistogram's plotter reads one curve from a file.
func (b benchOutput) writeDistributions(r *bench.Report, notes io.Writer) (err error) {
	ext, punctuation := filepath.Ext(b.hdr), regexp.MustCompile(`\W+`)
	for _, s := range r.Summary {
		for i, addr := range r.Addrs {
			path := strings.TrimSuffix(b.hdr, ext)
			if len(r.Summary) > 1 {
				path += "-" + punctuation.ReplaceAllString(strings.TrimSuffix(s.Label(), "/s"), "-")
			}
			if len(r.Addrs) > 1 {
				path += fmt.Sprintf("-server%d", i+1)
			}
			path += ext
			write := func(f *os.File) error { _, err := f.WriteString(s.Distribution(i)); return err }
			if failed := files.ReplaceShared(path, write); failed != nil {
				err = errors.Join(err, failed)
			} else if path != b.hdr {
				fmt.Fprintf(notes, "wrote %s: %s on %s\n", path, s.Label(), addr)
			}
		}
	}
	return err
}

func (b benchOutput) checkErrors(r *bench.Report) error {
	for _, round := range r.Results {
		if share := 100 * float64(round.Errors) / float64(round.Requests); share > b.maxErrors {
			return fmt.Errorf("%s on %s: %.3g%% of the replies are errors (--max-errors is %g%%)",
				round.Workload, r.Addrs[round.Server], share, b.maxErrors)
		}
	}
	return nil
}
