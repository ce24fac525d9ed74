package main

// The plot of latency over time. Its points are too many for a page, so it is drawn from the benchmark's output.

import (
	"fmt"
	"html"
	"math"
	"strings"
)

const (
	timelineName  = "steady-timeline"
	timelineTitle = "Latency of a full cache over time, on a logarithmic scale"
)

type window struct{ start, p99, max float64 }

// drawTimeline draws a panel for each server, all with the same axes.
func drawTimeline(output string) (string, error) {
	rows, err := selectRows(output, "| server | from second | window p99 ms | window max ms |", "")
	if err != nil {
		return "", err
	}
	var servers []string
	windows := map[string][]window{}
	low, high, step, end := -1.0, 2.0, 0.0, 0.0 // low and high are powers of ten
	for _, row := range rows {
		var w window
		if _, err := fmt.Sscan(strings.ReplaceAll(strings.Join(row[1:], " "), ",", ""), &w.start, &w.p99, &w.max); err != nil {
			return "", fmt.Errorf("row %q: %w", row, err)
		}
		if earlier := windows[row[0]]; earlier == nil {
			servers = append(servers, row[0])
		} else {
			step = w.start - earlier[len(earlier)-1].start
		}
		windows[row[0]] = append(windows[row[0]], w)
		high, end = max(high, math.Ceil(math.Log10(w.max))), max(end, w.start+step)
	}
	const left, width, height, p99Colour, maxColour = 85, 645, 130, "#1f6fb2", "#c2571a"
	var b strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	add(`<text x="%d" y="62" text-anchor="end"><tspan fill="%s">Maximum</tspan> and <tspan fill="%s">p99</tspan> of every %.3g s</text>`,
		left+width, maxColour, p99Colour, step)
	bottom := 32
	y := func(ms float64) float64 { return float64(bottom) - height*max(0, math.Log10(ms)-low)/(high-low) }
	for _, server := range servers {
		bottom += height + 40
		add(`<text x="%d" y="%d" font-weight="600">%s</text>`, left, bottom-height-10, html.EscapeString(server))
		for power := low; power <= high; power++ {
			ms := math.Pow(10, power)
			add(`<path d="M%d %.0fh%d" stroke="#d9dee3"/>`, left, y(ms), width)
			add(`<text x="%d" y="%.0f" text-anchor="end">%g ms</text>`, left-8, y(ms)+5, ms)
		}
		var p99s, maxima []byte
		for _, w := range windows[server] {
			x := left + width*(w.start+step/2)/end
			p99s, maxima = fmt.Appendf(p99s, " %.0f,%.0f", x, y(w.p99)), fmt.Appendf(maxima, " %.0f,%.0f", x, y(w.max))
		}
		add(`<polyline points="%s" fill="none" stroke="%s"/>`, maxima[1:], maxColour)
		add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, p99s[1:], p99Colour)
	}
	for i := range 6 {
		add(`<text x="%d" y="%d" text-anchor="middle">%.4g s</text>`, left+width*i/5, bottom+22, end*float64(i)/5)
	}
	return svg(760, bottom+40, timelineTitle, b.String()), nil
}
