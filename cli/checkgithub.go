package cli

// This file writes findings as workflow commands of GitHub Actions, which show up as annotations of a pull request.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/project"
)

// annotateError annotates each error in err that has a place in a file. err may be nil.
func annotateError(w io.Writer, err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			annotateError(w, err)
		}
	} else if at := new(textfile.Error); errors.As(err, &at) {
		annotate(w, "project", project.Finding{File: at.File, Line: at.Line, Text: err.Error()})
	}
}

// annotate writes one annotation. GitHub resolves its path from the workspace, whatever the step's working directory is.
func annotate(w io.Writer, title string, f project.Finding) {
	escapes := []string{"%", "%25", "\r\n", "%0D%0A", "\n", "%0A"} // w escapes any other CR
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
	command := fmt.Sprintf("%s %s,title=%s::%s", level, place, property.Replace(title), message.Replace(f.Text))
	io.WriteString(w, termtext.WorkflowCommand(command))
}
