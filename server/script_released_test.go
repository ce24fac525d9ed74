package server

import (
	"strings"
	"testing"
)

func TestReleasedSHA1sStillRun(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	for line := range strings.Lines(releasedScripts) {
		sha, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if got := w.do("EVALSHA " + sha + " 0"); strings.Contains(got, "NOSCRIPT") {
			t.Errorf("%s: %s", name, got)
		}
	}
}
