package benchreport

// This file renders a report as one HTML page with inline SVG charts, without scripts or external resources.

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/bench"
)

//go:embed report.html
var page string

type section struct {
	Title  string
	Open   bool
	Charts []*chart
	Rounds []bench.Result // if there are several
}

// row is a line of the results: the summary of one workload on one server.
type row struct {
	bench.Stats
	Label    string
	Server   int
	Warnings int
	Calls    []row
}

// warningGroup has the warnings of one kind.
type warningGroup struct {
	Problem, Advice string
	Cases           []string
}

// WriteHTML writes the page for a report that bench.Run returned.
func WriteHTML(w io.Writer, r *bench.Report, verdicts []Verdict) error {
	var sections []section
	for i, s := range r.Summary {
		if len(r.Rates) > 1 && (i == 0 || r.Summary[i-1].Workload != s.Workload) {
			sections = append(sections, section{s.Workload + ": latency against throughput", true, sweepCharts(r, s.Workload), nil})
		}
		last := i+1 == len(r.Summary) || r.Summary[i+1].Workload != s.Workload
		next := section{s.Label() + ": latency distribution", last, roundCharts(r, s), nil}
		for server := 0; server < len(r.Addrs) && r.Rounds > 1; server++ {
			next.Rounds = append(next.Rounds, r.RoundsOf(s, server)...)
		}
		sections = append(sections, next)
	}
	rows, groups := results(r)
	t := template.Must(template.New("").Funcs(template.FuncMap{"duration": duration, "color": color, "describe": describe,
		"server":  func(i int) string { return serverName(r, i) },
		"verdict": func(v bench.RatioInterval) string { return direction(r, v) },
		"percent": func(v float64) string { return fmt.Sprintf("%.0f%%", 100*v) }}).Parse(page))
	return t.Execute(w, map[string]any{"Report": r, "Verdicts": verdicts, "Sections": sections, "Rows": rows, "Warnings": groups,
		"Confidence": bench.Confidence,
		"HasWaits":   slices.ContainsFunc(r.Summary, func(s bench.Summary) bool { return len(s.Waits) > 0 })})
}

func results(r *bench.Report) (rows []row, groups []warningGroup) {
	for _, s := range r.Summary {
		for server, stats := range s.Servers {
			warnings := r.WarningsOf(s, server)
			next := row{Stats: stats, Label: s.Label(), Server: server, Warnings: len(warnings)}
			for _, call := range s.Calls {
				next.Calls = append(next.Calls, row{Stats: call.Servers[server], Label: call.Workload})
			}
			rows = append(rows, next)
			for _, w := range warnings {
				i := slices.IndexFunc(groups, func(g warningGroup) bool { return g.Problem == w.Problem })
				if i < 0 {
					i, groups = len(groups), append(groups, warningGroup{Problem: w.Problem, Advice: w.Advice})
				}
				groups[i].Cases = append(groups[i].Cases, fmt.Sprintf("%s on %s: %s", s.Label(), serverName(r, server), w.Figures))
			}
		}
	}
	return rows, groups
}

// serverName is the product and version if that tells the servers apart, otherwise the address.
func serverName(r *bench.Report, i int) string {
	if i >= len(r.Servers) || r.Servers[i].Product == "" {
		return r.Addrs[i]
	}
	s := r.Servers[i]
	for j, other := range r.Servers {
		if j != i && other.Product == s.Product && other.Version == s.Version {
			return r.Addrs[i]
		}
	}
	return s.Product + " " + s.Version
}

// direction is v.Verdict with the page's names for the servers.
func direction(r *bench.Report, v bench.RatioInterval) string {
	if v.Better == nil {
		return v.Verdict
	}
	return serverName(r, *v.Better) + " is better"
}

func describe(s bench.Server) string {
	text := cmp.Or(strings.TrimSpace(s.Product+" "+s.Version), "unknown product")
	switch s.Fsync {
	case "":
		text += ", fsync mode unknown"
	case "off":
		text += ", no fsync (appendonly no)"
	default:
		text += ", appendfsync " + s.Fsync
	}
	if s.Shards > 0 {
		text += fmt.Sprintf(", %d shards", s.Shards)
	}
	return text
}

func color(server int) string {
	colors := []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#555555"}
	return colors[server%len(colors)]
}

// sweepCharts has one point per rate and server.
func sweepCharts(r *bench.Report, workload string) (charts []*chart) {
	for _, metric := range []string{"p50", "p99"} {
		c := &chart{Title: metric + " latency", Axis: "achieved requests/s", Radius: 4}
		for server := range r.Addrs {
			l := line{Server: server}
			for _, s := range r.Summary {
				if stats := s.Servers[server]; s.Workload == workload {
					l.add(stats.PerSecond, metrics(stats)[metric], fmt.Sprintf("%.0f/s", stats.PerSecond))
				}
			}
			c.Lines = append(c.Lines, l)
		}
		charts = append(charts, c.layout())
	}
	return charts
}

// roundCharts plots the percentiles of all requests, as the table has them, and the course of every round. A stall delays only one
// request per connection of a closed loop, so only the maximum shows it.
func roundCharts(r *bench.Report, s bench.Summary) []*chart {
	curve := &chart{Title: "Latency by percentile", Axis: "percentile", Radius: 2, nines: true}
	worst := &chart{Title: "Latency over time: maximum", Axis: "request start, seconds", Radius: 2}
	if r.Rounds > 1 {
		curve.Title, worst.Axis = "Latency by percentile: all rounds together", "seconds, one round after the other"
	}
	history := &chart{Title: "Latency over time: p99 (solid), p50 (dashed)", Axis: worst.Axis, Radius: 1.5}
	for server := range r.Addrs {
		curve.Lines = append(curve.Lines, percentileCurve(s, server))
		offset := 0.0
		for _, round := range r.RoundsOf(s, server) {
			top, p99, p50 := line{Server: server}, line{Server: server}, line{Server: server, Dashed: true}
			for _, w := range round.Detail.Timeline {
				when := fmt.Sprintf(" at %.4g s of round %d", w.Start, round.Round)
				top.add(offset+w.Start, min(w.Max, round.Max), "max"+when) // a window rounds up by as much as 7%
				p99.add(offset+w.Start, min(w.P99, round.Max), "p99"+when)
				p50.add(offset+w.Start, min(w.P50, round.Max), "p50"+when)
			}
			worst.Lines, history.Lines, offset = append(worst.Lines, top), append(history.Lines, p99, p50), offset+round.Seconds
		}
	}
	return []*chart{worst.layout(), history.layout(), curve.layout()}
}

// percentileCurve ends at the maximum.
func percentileCurve(s bench.Summary, server int) line {
	l, x := line{Server: server}, 0.0
	for _, p := range s.Percentiles[server] {
		x = 2 - math.Log10(100-p.Percent)
		l.add(x, p.Latency, fmt.Sprintf("p%.6g", p.Percent))
	}
	l.add(x, s.Servers[server].Max, "max")
	return l
}

// chart has a linear x axis from 0 and a logarithmic latency axis.
type chart struct {
	Title, Axis    string
	Radius         float64
	Lines          []line
	XTicks, YTicks []point
	nines          bool // x counts the nines of a percentile
}

type line struct {
	Server int
	Dashed bool
	Points []point
}

type point struct {
	X, Y  float64
	Label string
}

func (l *line) add(x, us float64, label string) {
	l.Points = append(l.Points, point{x, math.Log10(max(us, 1)), label + ": " + duration(us)})
}

// layout chooses the ticks and converts all points to the coordinates of the plot area in report.html.
func (c *chart) layout() *chart {
	const width, height = 440, 220
	right, low, high := 0.01, 12.0, 0.0
	for _, l := range c.Lines {
		for _, p := range l.Points {
			right, low, high = max(right, p.X), min(low, math.Floor(p.Y)), max(high, math.Floor(p.Y)+1)
		}
	}
	step := math.Pow(10, math.Floor(math.Log10(right)))
	switch {
	case c.nines:
		step = 1
	case right/step > 6:
		step *= 2
	case right/step < 3:
		step /= 2
	}
	steps := math.Ceil(right/step - 1e-6)
	place := func(x, y float64, label string) point {
		return point{math.Round(width * x / (steps * step)), math.Round(height * (high - y) / (high - low)), label}
	}
	for i := 0.0; i <= steps; i++ {
		label := fmt.Sprintf("%.9g", i*step)
		if c.nines {
			label = fmt.Sprintf("%.12g%%", 100-100/math.Pow(10, i))
		}
		c.XTicks = append(c.XTicks, place(i*step, low, label))
	}
	for y := low; y <= high; y++ {
		for _, m := range []float64{1, 2, 5} {
			if m == 1 || y < high && high-low <= 3 {
				c.YTicks = append(c.YTicks, place(0, y+math.Log10(m), duration(m*math.Pow(10, y))))
			}
		}
	}
	for _, l := range c.Lines {
		for i, p := range l.Points {
			l.Points[i] = place(p.X, p.Y, p.Label)
		}
	}
	return c
}
