package cli

// This file writes findings as workflow commands of GitHub Actions, which show up as annotations of a pull request.

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/evald/evald/project"
)

// annotate writes one annotation. GitHub resolves its path from the workspace, whatever the step's working directory is.
func annotate(w io.Writer, title string, f project.Finding) {
	escapes := []string{"%", "%25", "\r", "%0D", "\n", "%0A"}
	message, property := strings.NewReplacer(escapes...), strings.NewReplacer(append(escapes, ":", "%3A", ",", "%2C")...)
	if path, ok := project.Within(cmp.Or(os.Getenv("GITHUB_WORKSPACE"), "."), f.File); ok {
		f.File = path
	}
	level, place := "error", "file="+property.Replace(filepath.ToSlash(f.File))
	if f.Warning {
		level = "warning"
	}
	if f.Line > 0 {
		place += fmt.Sprintf(",line=%d", f.Line)
	}
	if f.Column > 0 {
		place += fmt.Sprintf(",col=%d", f.Column)
	}
	fmt.Fprintf(w, "::%s %s,title=%s::%s\n", level, place, property.Replace(title), message.Replace(f.Text))
}
