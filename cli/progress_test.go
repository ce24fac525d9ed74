package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestProgressIsErasedBeforeOutput(t *testing.T) {
	var screen strings.Builder
	a := &App{Out: &screen, Err: &screen}
	a.escapeOutput(false)
	a, bar := a.withProgress()
	bar.show("check", 1, 2)
	fmt.Fprintln(a.Err, "warning")
	bar.show("import", 3, 2)
	fmt.Fprint(a.data, "3 keys")
	fmt.Fprint(a.Out, " written")
	bar.clear()
	if s := screen.String(); !strings.Contains(s, "\r\x1b[Kwarning\n") || !strings.HasSuffix(s, "\r\x1b[K3 keys written") {
		t.Errorf("got %q", s)
	}
}
