package benchmarks

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// document puts the measurement into the docs: the rows of the table in bench.md, and the picture beside it.
func document(t *testing.T, dir string, rows []string, bars []bar) {
	page := filepath.Join(dir, "bench.md")
	text, err := os.ReadFile(page)
	must(t, err)
	before, rest, found := strings.Cut(string(text), measured)
	_, after, ended := strings.Cut(rest, "|\n\n")
	if !found || !ended {
		t.Fatalf("%s has no table after %q", page, measured)
	}
	text = fmt.Appendf(nil, "%s%s%d cores, 3 s each.\n\n%s\n%s\n\n%s", before, measured, runtime.NumCPU(),
		strings.Join(strings.Split(rest, "\n")[2:4], "\n"), strings.Join(rows, "\n"), after)
	for name, data := range map[string][]byte{page: text, filepath.Join(dir, "beside.svg"): draw(bars)} {
		must(t, os.WriteFile(name, data, 0o644))
	}
}

// measured begins the line above the table.
const measured = "Measured by `make bench NAME=beside` on "

// The picture: one bar for each server and length of script, on a logarithmic scale.

// bar is the median of GET beside scripts of one length. 0 says that no GET was answered.
type bar struct {
	scripts time.Duration
	server  string
	median  time.Duration
}

// colours are those of docs/internals/figures.svg.
var colours = map[string]string{"evald": "#1f6fb2", "Redis": "#d0a3a0", "Valkey": "#c9c2a0"}

// draw returns an SVG file.
func draw(bars []bar) []byte {
	const (
		left, right = 170.0, 660.0
		shortest    = 0.1 // ms, at the left end of the scale
		longest     = 100_000.0
	)
	var rows bytes.Buffer
	y, group := 62, time.Duration(0)
	for _, b := range bars {
		colour := colours[b.server]
		if colour == "" {
			continue
		}
		if b.scripts != group {
			group = b.scripts
			y += 12
			fmt.Fprintf(&rows, `<text x="20" y="%d" fill="#1f2933">scripts of %s</text>`+"\n", y+13, millis(b.scripts))
		}
		ms, text := float64(b.median)/1e6, "never answered"
		width := right - left
		if b.median > 0 {
			width = (right - left) * math.Log(ms/shortest) / math.Log(longest/shortest)
			text = millis(b.median)
		}
		fmt.Fprintf(&rows, `<rect x="%.0f" y="%d" width="%.0f" height="15" fill="%s"/>`, left, y, max(2, width), colour)
		fmt.Fprintf(&rows, `<text x="%.0f" y="%d" fill="#1f2933">%s %s</text>`+"\n", left+max(2, width)+8, y+12, text, b.server)
		y += 17
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 900 %d" width="900" height="%d" `+
		`font-family="system-ui, sans-serif" font-size="14">`+"\n", y+20, y+20)
	fmt.Fprintln(&out, `<title>GET latency while 50 clients run scripts</title>`)
	fmt.Fprintf(&out, `<rect width="900" height="%d" rx="8" fill="#ffffff"/>`+"\n", y+20)
	fmt.Fprintln(&out, `<text x="20" y="28" font-size="16" font-weight="600" fill="#1f2933">`+
		`GET latency while 50 clients run scripts</text>`)
	fmt.Fprintln(&out, `<text x="20" y="50" fill="#52606d">median, on a logarithmic scale</text>`)
	out.Write(rows.Bytes())
	out.WriteString("</svg>\n")
	return out.Bytes()
}
