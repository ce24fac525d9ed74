package cli

// This file decides how output is written: what is escaped, what stays exact, and when it has colours.

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/scripting/project"
)

// escapeOutput makes Out and Err escape control characters. It does so for pipes and files too, because logs are read in terminals.
// With github, or in a job of GitHub Actions, they also escape workflow commands.
func (a *App) escapeOutput(github bool) {
	out, err := termtext.NewWriter(a.Out), termtext.NewWriter(a.Err)
	out.GitHub = github || variable(a.Environ, "GITHUB_ACTIONS") == "true"
	err.GitHub = out.GitHub
	a.Out, a.Err, a.data = out, err, termtext.Unwrap(out)
	if isTerminal(out) {
		a.data = out
	}
}

// colour reports whether standard output gets colours. See no-color.org.
func (a *App) colour() project.Colour {
	return project.Colour(isTerminal(a.Out) && variable(a.Environ, "NO_COLOR") == "")
}

// isTerminal reports whether a reader or writer is a terminal.
func isTerminal(v any) bool {
	if w, ok := v.(io.Writer); ok {
		v = termtext.Unwrap(w)
	}
	f, ok := v.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
