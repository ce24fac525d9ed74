package cli

// This file has `evald profile`, which prints the source of a script or function with the time that its lines take.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tidwall/resp"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/statements"
)

func (a *App) profileCommand() *cli.Command {
	return &cli.Command{
		Name:      "profile",
		Usage:     "profile a script or function line by line",
		ArgsUsage: "NAME | FILE.lua",
		Description: "NAME is a function, a custom command, or a script's name, SHA1 or first 6 or more digits of that.\n" +
			"Samples live calls, then prints the source with the time and the runs per call of each line, and says which\n" +
			"loops run as machine code. Of a script's versions, it profiles the one that was called last.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms, Value: defaultAddr},
			&cli.DurationFlag{Name: "for", Usage: "profile for this `TIME`; Ctrl-C stops early", Value: 10 * time.Second},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return fmt.Errorf("profile takes the name of one function or script")
			}
			if err := a.profile(c, c.Args().First()); err != nil {
				return fmt.Errorf("profile: %w", err)
			}
			return nil
		},
	}
}

func (a *App) profile(c *cli.Context, name string) error {
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	// Ctrl-C ends the watching, not the report.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), c.Duration("for")+time.Minute)
	defer cancel()
	servers, err := e.leaders(ctx)
	if err != nil {
		return err
	}
	code, err := a.findProfiled(ctx, servers, name)
	if err != nil {
		return err
	}
	source, servers, err := code.start(ctx, servers)
	if err == nil {
		fmt.Fprintf(a.Err, "profiling %s for %v\n", name, c.Duration("for"))
		ctxtime.Sleep(c.Context, c.Duration("for"))
	}
	var reports []resp.Value
	for _, e := range servers {
		report, failed := e.do(ctx, "SCRIPT", "PROFILE", code.id, "REPORT")
		if off := do(ctx, e, "SCRIPT", "PROFILE", code.id, "OFF"); off != nil {
			failed = fmt.Errorf("%w. SCRIPT PROFILE %s OFF ends the profile", off, code.id)
		}
		reports, err = append(reports, report), cmp.Or(err, failed)
	}
	if err != nil {
		return err
	}
	return writeProfile(a.Out, name, code.listing(source), reports...)
}

var errNoSuchCode = errors.New("the server has no function, command or script")

// start returns the servers on which the profile runs, also after an error. Only some shards may have a script.
func (p *profiled) start(ctx context.Context, servers []endpoint) (source string, started []endpoint, err error) {
	name := p.id
	for _, e := range servers {
		conn, err := e.dial(ctx)
		if err != nil {
			return "", started, err
		}
		before := p.rows
		code, err := profiledSource(conn, name)
		if err == nil {
			err = p.switchOn(conn, code)
		}
		conn.Close()
		if err == nil && started != nil && p.rows != before {
			return "", append(started, e), errors.New("the shards number this script differently: finish their upgrade first")
		} else if err == nil {
			source, started = code, append(started, e)
		} else if err != errNoSuchCode {
			return "", started, err
		}
	}
	if started == nil {
		err = fmt.Errorf("%w %s", errNoSuchCode, name)
	}
	return source, started, err
}

// switchOn starts the profile on a server, by statement for a one-line script. A user who may not see its source gets lines.
func (p *profiled) switchOn(conn *respclient.Client, source string) error {
	p.rows = ""
	if statements.Split(source) != source {
		if v, err := conn.Do("SCRIPT", "PROFILE", p.id, "STATEMENTS"); err == nil {
			p.rows = v.String()
			return nil
		}
	}
	_, err := conn.Do("SCRIPT", "PROFILE", p.id, "ON")
	return err
}

// profiledSource returns the source in which the lines of the profile are counted.
func profiledSource(c *respclient.Client, name string) (string, error) {
	if v, err := c.Do("SCRIPT", "SHOW", name); err == nil {
		return v.String(), nil
	}
	v, err := c.Do("FUNCTION", "LIST", "WITHCODE", "ALL")
	if err != nil && strings.Contains(err.Error(), "Unknown argument") {
		return "", errors.New("profiling requires evald, and the server is Redis")
	}
	if err != nil {
		return "", err
	}
	for _, e := range v.Array() {
		lib := respclient.Fields(e)
		names := lib["commands"].Array()
		for _, f := range lib["functions"].Array() {
			names = append(names, respclient.Fields(f)["name"])
		}
		if slices.ContainsFunc(names, func(v resp.Value) bool { return strings.EqualFold(v.String(), name) }) {
			return lib["library_code"].String(), nil
		}
	}
	return "", errNoSuchCode
}

// profiledLine is one line of the report.
type profiledLine struct {
	runs, calls int
	usec        float64
}

// around is how many lines without time are shown around those that took some.
const around = 2

// writeProfile prints the sum of the reports.
func writeProfile(w io.Writer, name string, source listing, reports ...resp.Value) error {
	lines, total, runs, measured, uncounted := map[int]profiledLine{}, 0.0, 0, 0, 0
	for _, report := range reports {
		p := respclient.Fields(report)
		runs, measured, uncounted = runs+p["runs"].Integer(), measured+p["measured"].Integer(), uncounted+p["uncounted_usec"].Integer()
		for _, e := range p["lines"].Array() {
			f := respclient.Fields(e)
			usec, err := strconv.ParseFloat(f["usec"].String(), 64)
			if err != nil {
				return fmt.Errorf("cannot parse the server's report: %w", err)
			}
			total += usec
			l := lines[f["line"].Integer()]
			lines[f["line"].Integer()] = profiledLine{l.runs + f["runs"].Integer(), l.calls + f["calls"].Integer(), l.usec + usec}
		}
	}
	if measured == 0 {
		fmt.Fprintf(w, "%s was not called\n", name)
		return nil
	}
	fmt.Fprintf(w, "%s: %d calls, of which %d were measured: %.1f us each\n\n", name, runs, measured, total/float64(measured))
	fmt.Fprintf(w, "%6s %9s %10s %10s\n", "share", "us/call", "runs/call", "cmds/call")
	undercounted := float64(uncounted) > total/20
	skipped, file, width := false, source.own, max(5, len(source.number(len(source.lines))))
	var shown []int
	for i, text := range source.lines {
		n := i + 1
		at := source.origins.At(n)
		if at.Line == 0 {
			continue
		}
		if !nearProfiled(lines, n) {
			skipped = true
			continue
		}
		if name := source.file(at); name != file {
			fmt.Fprintf(w, "%46s%s:\n", "", name)
			file = name
		} else if skipped {
			fmt.Fprintln(w, "   ...")
		}
		skipped, shown = false, append(shown, n)
		figures := strings.Repeat(" ", 38)
		if l, ok := lines[n]; ok {
			count := perCall(l.runs, measured)
			if undercounted {
				count = ">=" + cmp.Or(count, "0")
			}
			share, each := 100*l.usec/max(total, 1e-9), l.usec/float64(measured)
			figures = fmt.Sprintf("%5.1f%% %9.2f %10s %10s", share, each, count, perCall(l.calls, measured))
		}
		fmt.Fprintf(w, "%s %*s  %s\n", figures, width, source.number(n), strings.TrimRight(text, "\r"))
	}
	if undercounted {
		fmt.Fprintf(w, "\nLines are counted only in a call's first millisecond, and %.0f%% of the time came after that. So the runs are\n"+
			"lower bounds, and can be far too low. Times and commands cover whole calls.\n", min(100, 100*float64(uncounted)/total))
	}
	writeCompiled(w, source, lines, reports)
	if len(shown) > longListing {
		writeHottest(w, source, shown, lines, total)
	}
	return nil
}

// A listing of more than longListing lines may not fit a terminal, so the report ends with its hottestLines slowest lines.
const longListing, hottestLines = 20, 10

// writeHottest prints the lines that took the most time. It reorders shown.
func writeHottest(w io.Writer, source listing, shown []int, lines map[int]profiledLine, total float64) {
	slices.SortStableFunc(shown, func(a, b int) int { return cmp.Compare(lines[b].usec, lines[a].usec) })
	fmt.Fprintln(w, "\nhottest lines:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, n := range shown[:hottestLines] {
		if usec := lines[n].usec; usec > 0 {
			file, code := source.file(source.origins.At(n)), strings.Join(strings.Fields(source.lines[n-1]), " ")
			if strings.Contains(file, " ") && !project.IsLua(file) { // the server names an undeployed script by its first words
				file = "script"
			}
			fmt.Fprintf(table, "%5.1f%%\t%s:%s\t%.80s\n", 100*usec/total, file, source.number(n), code)
		}
	}
	table.Flush()
}

// nearProfiled reports whether line n is shown.
func nearProfiled(lines map[int]profiledLine, n int) bool {
	for d := -around; d <= around; d++ {
		if _, ok := lines[n+d]; ok {
			return true
		}
	}
	return false
}

// perCall returns the mean of a count, or "" for 0.
func perCall(n, calls int) string {
	switch mean := float64(n) / float64(calls); {
	case n == 0:
		return ""
	case mean < 100:
		return strconv.FormatFloat(mean, 'g', 3, 64)
	default:
		return strconv.FormatFloat(mean, 'f', 0, 64)
	}
}
