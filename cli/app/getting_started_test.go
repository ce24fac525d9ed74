package app

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// remainingTime matches what is left of the page's ten minutes, in milliseconds.
var remainingTime = regexp.MustCompile(`(?m)\(integer\) ([1-5]\d{5}|600000)$`)

// TestGettingStarted runs the commands of docs/start/getting-started.md and compares their output. Each "make run" starts a server on
// the same data directory, which runs until the next one. A Lua block is the content of transfer.lua from then on.
func TestGettingStarted(t *testing.T) {
	page, err := os.ReadFile("../../docs/start/getting-started.md")
	if err != nil {
		t.Fatal(err)
	}
	var transcript strings.Builder
	for _, block := range fenced.FindAllStringSubmatch(string(page), -1) {
		if block[2] == "lua" {
			transcript.WriteString("$ save\n")
		}
		transcript.WriteString(block[3])
	}
	runs := strings.Split(transcript.String(), "$ make run\n")
	if len(runs) != 3 || runs[0] != "" {
		t.Fatal("the page must begin with make run, and restart the server once")
	}
	dir := t.TempDir()
	for _, run := range runs[1:] {
		t.Run("Server", func(t *testing.T) {
			addr := proctest.FreeAddr(t)
			startProgram(t, dir, "serve", "--addr", addr).until("Ready to accept connections")
			for _, step := range strings.Split("\n"+run, "\n$ ")[1:] {
				if source, ok := strings.CutPrefix(step, "save\n"); !ok {
					checkCLIStep(t, dir, addr, step)
				} else if err := os.WriteFile(filepath.Join(dir, "transfer.lua"), []byte(source), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// checkCLIStep runs the first line of a step in dir against addr, and compares its output with the other lines.
func checkCLIStep(t *testing.T, dir, addr, step string) {
	t.Helper()
	command, want, _ := strings.Cut(step, "\n")
	args, ok := strings.CutPrefix(command, "./evald cli ")
	if !ok {
		t.Fatalf("%s: the test runs only ./evald cli", command)
	}
	cmd := exec.Command("evald", append([]string{"cli", "--no-raw", "--addr", addr}, strings.Fields(args)...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	normalize := func(s string) string {
		s, _, _ = strings.Cut(s, " script: ") // the page omits an error's SHA1 and line
		return remainingTime.ReplaceAllString(strings.TrimSpace(s), "(time)")
	}
	if err != nil || normalize(string(out)) != normalize(want) {
		t.Errorf("%s: got (%v)\n%s\nthe page says\n%s", command, err, out, want)
	}
}
