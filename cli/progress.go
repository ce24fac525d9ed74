package cli

// This file draws the progress bar of long-running commands.

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/evald/evald/internal/termtext"
)

// progress draws one line that overwrites itself. Unlike schollz/progressbar, it continues past a total that was an estimate, and
// never wraps.
type progress struct {
	w     io.Writer
	step  string
	start time.Time // of the step
	drawn time.Time // zero while the line is not on the screen
}

func (p *progress) show(step string, done, total int) {
	now := time.Now()
	if step != p.step {
		p.step, p.start = step, now
	} else if now.Sub(p.drawn) < 50*time.Millisecond && done < total {
		return
	}
	p.drawn = now
	const width = 30
	full := width
	if total > 0 {
		full = width * min(done, total) / total
	}
	rate := ""
	if s := now.Sub(p.start).Seconds(); s > 0.1 {
		rate = fmt.Sprintf("%.0f/s", float64(done)/s)
	}
	line := []rune(fmt.Sprintf("%s [%-*s] %d/%d %s", termtext.Escape(step), width, strings.Repeat("=", full), done, total, rate))
	if f, ok := termtext.Unwrap(p.w).(*os.File); ok { // a line that wraps cannot be erased
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			line = line[:min(len(line), columns-1)]
		}
	}
	fmt.Fprint(p.w, termtext.ClearLine()+string(line))
}

// load shows the progress of loading a store. total 0 means that the load has ended.
func (p *progress) load(done, total int) {
	if total == 0 {
		p.clear()
		return
	}
	p.show("loading", done, total)
}

func (p *progress) clear() {
	if !p.drawn.IsZero() {
		fmt.Fprint(p.w, termtext.ClearLine())
		p.drawn = time.Time{}
	}
}

// withProgress returns a progress bar, and a copy of the App that erases the bar before any other output.
func (a *App) withProgress() (*App, *progress) {
	app, bar := *a, &progress{w: a.Err}
	app.Out, app.Err, app.data = erasingWriter{a.Out, bar}, erasingWriter{a.Err, bar}, erasingWriter{a.data, bar}
	return &app, bar
}

type erasingWriter struct {
	w   io.Writer
	bar *progress
}

func (e erasingWriter) Write(b []byte) (int, error) {
	e.bar.clear()
	return e.w.Write(b)
}
