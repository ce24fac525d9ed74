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

	"github.com/evald/evald/bench"
)

//go:embed report.html
var page string

type section struct {
	Title  string
	Open   bool
	Charts []*chart
}

// WriteHTML writes the page for a report that bench.Run returned.
func WriteHTML(w io.Writer, r *bench.Report, verdicts []Verdict) error {
	var sections []section
	for i, s := range r.Summary {
		if i == 0 || r.Summary[i-1].Workload != s.Workload {
			sections = append(sections, section{s.Workload + ": latency against throughput", true, sweepCharts(r, s.Workload)})
		}
		last := i+1 == len(r.Summary) || r.Summary[i+1].Workload != s.Workload
		sections = append(sections, section{s.Label() + ": latency distribution", last, roundCharts(r, s)})
	}
	t := template.Must(template.New("").Funcs(template.FuncMap{"duration": duration, "color": color,
		"percent": func(v float64) string { return fmt.Sprintf("%.0f%%", 100*v) }}).Parse(page))
	return t.Execute(w, map[string]any{"Report": r, "Verdicts": verdicts, "Sections": sections})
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

// roundCharts plots each server's round with the median p99.
func roundCharts(r *bench.Report, s bench.Summary) []*chart {
	curve := &chart{Title: "Latency by percentile", Axis: "percentile", Radius: 2, nines: true}
	history := &chart{Title: "Latency over time: p99 (solid), p50 (dashed)", Axis: "request start, seconds", Radius: 1.5}
	for server := range r.Addrs {
		rounds := r.RoundsOf(s, server)
		slices.SortFunc(rounds, func(a, b bench.Result) int { return cmp.Compare(a.P99, b.P99) })
		detail := rounds[len(rounds)/2].Detail
		all, p99, p50 := line{Server: server}, line{Server: server}, line{Server: server, Dashed: true}
		for _, p := range detail.Percentiles {
			all.add(2-math.Log10(100-p.Percent), p.Latency, fmt.Sprintf("p%.6g", p.Percent))
		}
		for _, w := range detail.Timeline {
			p99.add(w.Start, w.P99, fmt.Sprintf("p99 at %.4g s", w.Start))
			p50.add(w.Start, w.P50, fmt.Sprintf("p50 at %.4g s", w.Start))
		}
		curve.Lines, history.Lines = append(curve.Lines, all), append(history.Lines, p99, p50)
	}
	return []*chart{curve.layout(), history.layout()}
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
