package main

// Bar charts in SVG, drawn from a page's tables.

import (
	"fmt"
	"html"
	"math"
	"strconv"
	"strings"
	"time"
)

// A chart has a bar for each selected row. Its three columns are the bar's group, series and value.
type chart struct {
	file, title     string
	header, pattern string
	series          map[string]series
	length          func(value string) (float64, error) // in pixels
	mark            float64                             // where a dashed line crosses the bars, or 0
}

type series struct{ name, colour string }

// charts are listed by their benchmark.
var charts = map[string]chart{
	"throughput": {
		file: "figures.svg", title: "Requests per second with fsync before every reply. The line is Redis 8.8",
		header: "| workload | pipeline | to Redis |", pattern: `^\w+, \d+, always, `,
		series: map[string]series{"1": {"no pipeline", "#8fb8de"}, "16": {"pipeline of 16", "#1f6fb2"}},
		length: func(value string) (float64, error) {
			ratio, err := strconv.ParseFloat(strings.TrimSuffix(value, "x"), 64)
			return 160 * ratio, err
		},
		mark: 160,
	},
	"beside": {
		file: "beside.svg", title: "Median GET latency beside scripts of each duration, on a logarithmic scale",
		header: "| scripts of | server | GET p50 |",
		series: map[string]series{"evald": {"evald", "#1f6fb2"}, "Redis": {"Redis", "#d0a3a0"}, "Valkey": {"Valkey", "#c9c2a0"}},
		length: func(value string) (float64, error) {
			d, err := time.ParseDuration(strings.ReplaceAll(value, " ", ""))
			return 80 * math.Log10(float64(d)/float64(100*time.Microsecond)), err
		},
	},
}

func (c chart) draw(page string) (string, error) {
	rows, err := selectRows(page, c.header, c.pattern)
	if err != nil {
		return "", err
	}
	const left, top = 170, 40
	var b strings.Builder
	y, group, right := top, "", 760.0
	for _, row := range rows {
		s, shown := c.series[row[1]]
		if !shown {
			continue
		}
		length, err := c.length(row[2])
		if err != nil {
			return "", err
		}
		if row[0] != group {
			y, group = y+12, row[0]
			fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n", left-12, y+13, html.EscapeString(group))
		}
		length = max(2, length)
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.0f" height="15" fill="%s"/>`, left, y, length, s.colour)
		fmt.Fprintf(&b, `<text x="%.0f" y="%d">%s, %s</text>`+"\n", left+max(length, c.mark)+8, y+12, row[2], s.name)
		y, right = y+17, max(right, left+length+170)
	}
	if c.mark > 0 {
		fmt.Fprintf(&b, `<path d="M%.0f %dV%d" stroke="#52606d" stroke-dasharray="4 3"/>`+"\n", left+c.mark, top+6, y+4)
	}
	return svg(right, y+20, c.title, b.String()), nil
}

// svg gives a chart its own background, so that it is readable on a dark page too.
func svg(width float64, height int, title, body string) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" width="%.0[1]f" height="%[2]d"
 font-family="system-ui, sans-serif" font-size="14" fill="#1f2933">
<title>%[3]s</title>
<rect width="100%%" height="100%%" rx="8" fill="#ffffff"/>
<text x="20" y="28" font-size="16" font-weight="600">%[3]s</text>
%[4]s</svg>
`, width, height, title, body)
}
