package app

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// remainingTime matches what is left of the page's ten minutes, in milliseconds.
var remainingTime = regexp.MustCompile(`(?m)\(integer\) ([1-5]\d{5}|600000)$`)

// TestGettingStarted runs the commands of docs/getting-started.md and compares their output. Each "make run" starts a server on
// the same data directory, which runs until the next one.
func TestGettingStarted(t *testing.T) {
	page, err := os.ReadFile("../../docs/getting-started.md")
	if err != nil {
		t.Fatal(err)
	}
	var transcript strings.Builder
	for _, block := range fenced.FindAllStringSubmatch(string(page), -1) {
		transcript.WriteString(block[3])
	}
	runs := strings.Split(transcript.String(), "$ make run\n")
	if len(runs) != 3 || runs[0] != "" {
		t.Fatal("the page must begin with make run, and restart the server once")
	}
	dir := t.TempDir()
	for _, run := range runs[1:] {
		t.Run("Server", func(t *testing.T) {
			addr := freeAddr(t)
			startProgram(t, dir, "serve", "--addr", addr).until("Ready to accept connections")
			for _, step := range strings.Split("\n"+run, "\n$ ")[1:] {
				checkCLIStep(t, addr, step)
			}
		})
	}
}

// checkCLIStep runs the first line of a step against addr, and compares its output with the other lines.
func checkCLIStep(t *testing.T, addr, step string) {
	t.Helper()
	command, want, _ := strings.Cut(step, "\n")
	args, ok := strings.CutPrefix(command, "./evald cli ")
	if !ok {
		t.Fatalf("%s: the test runs only ./evald cli", command)
	}
	out, err := exec.Command("evald", append([]string{"cli", "--no-raw", "--addr", addr}, strings.Fields(args)...)...).CombinedOutput()
	normalize := func(s string) string { return remainingTime.ReplaceAllString(strings.TrimSpace(s), "(time)") }
	if err != nil || normalize(string(out)) != normalize(want) {
		t.Errorf("%s: got (%v)\n%s\nthe page says\n%s", command, err, out, want)
	}
}
