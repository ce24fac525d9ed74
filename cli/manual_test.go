package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"
)

// TestManual: the manual page and the completions know every command and its flags.
func TestManual(t *testing.T) {
	run := func(args ...string) string {
		var out, errs bytes.Buffer
		a := App{Out: &out, Err: &errs, IsParameter: func(string) bool { return true }}
		if code := a.Run(context.Background(), append([]string{"evald"}, args...)); code != 0 {
			t.Fatalf("%q: %s", args, &errs)
		}
		return out.String()
	}
	for _, args := range [][]string{{"manual"}, {"completion", "fish"}} {
		for _, word := range []string{"serve", "appendfsync", "scripts", "functions", "restore"} {
			if !strings.Contains(run(args...), word) {
				t.Errorf("%s does not know %s", args, word)
			}
		}
	}
}
