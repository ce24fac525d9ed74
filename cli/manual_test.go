package cli

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/testtier"
)

// TestManual: the manual page and the completions know every command and its flags.
func TestManual(t *testing.T) {
	testtier.Slow(t)
	defer func(args []string) { os.Args = args }(os.Args)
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
	for words, want := range map[string]string{"": "serve", "scripts": "load", "serve --ap": "--appendfsync"} {
		args := append(strings.Fields(words), complete)
		os.Args = append([]string{"evald"}, args...) // urfave looks at these too
		got := strings.Fields(run(args...))
		if !strings.Contains(strings.Join(got, " ")+" ", want+" ") {
			t.Errorf("after %q may come %q, want %s among them", words, got, want)
		}
	}
	for _, shell := range []string{"bash", "zsh"} {
		if _, err := exec.LookPath(shell); err != nil {
			t.Skipf("needs %s on PATH to parse its completion", shell)
		}
		cmd := exec.Command(shell, "-n")
		cmd.Stdin = strings.NewReader(run("completion", shell))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", shell, err, out)
		}
	}
}
