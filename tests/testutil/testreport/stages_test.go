package main

// Tests of .ci/stages.sh, which repeats this program's summary at the end of a run.

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// stagesWithTwoFailures enters a directory with a script whose stages lint and a/test fail until the file "fixed" exists.
// It returns a function that runs the script, checks its exit status and which stages ran, and returns its summary.
func stagesWithTwoFailures(t *testing.T) func(args string, wantStatus int, wantStages string) string {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	runner, err := os.ReadFile("../../../.ci/stages.sh")
	if err != nil {
		t.Fatal(err)
	}
	_, report, _ := summarize(t, `{"Action":"output","Package":"p","Test":"T","Output":"the cause\n"}`, false)
	if err := os.CopyFS(".", fstest.MapFS{
		"report": {Data: []byte(report)},
		"script": {Data: []byte("set -eu\n" + string(runner) + `
stage install true
stage lint '[ -e fixed ] || { echo a.go:1: unused; exit 3; }'
stage a/test '[ -e fixed ] || { cat report; seq 100; in_memory false; }'
stage last 'in_memory test "$CI" = true'
run_stages "$@"`)},
	}); err != nil {
		t.Fatal(err)
	}
	return func(args string, wantStatus int, wantStages string) string {
		t.Helper()
		cmd := exec.Command("bash", strings.Fields("script "+args)...)
		out, err := cmd.CombinedOutput()
		progress, summary, _ := strings.Cut(string(out), "== summary")
		var stages []string
		for _, m := range regexp.MustCompile(`(?m)^== (\S+)$`).FindAllStringSubmatch(progress, -1) {
			stages = append(stages, m[1])
		}
		if cmd.ProcessState.ExitCode() != wantStatus || strings.Join(stages, " ") != wantStages {
			t.Fatalf("script %s ran %v with error %v, want [%s] and status %d\n%s", args, stages, err, wantStages, wantStatus, out)
		}
		return summary
	}
}

func TestStagesEndWithEveryFailure(t *testing.T) {
	summary := stagesWithTwoFailures(t)("", 1, "install lint a/test last")
	for _, want := range []string{
		`lint +FAILED +\d+ s`, `last +passed +\d+ s`, `Free disk space: \d`, `To repeat: .ci/script lint .*\na.go:1: unused`,
		`T\n +the cause\n +To repeat: go test `, `FAILED in \d+ s: lint a/test\n$`,
	} {
		if !regexp.MustCompile(want).MatchString(summary) {
			t.Errorf("the summary lacks %s:\n%s", want, summary)
		}
	}
}

func TestStagesResume(t *testing.T) {
	script := stagesWithTwoFailures(t)
	script("last unknown", 2, "")
	script("last", 0, "install last")
	script("--resume", 1, "install lint a/test")
	if err := os.WriteFile("fixed", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	script("lint", 0, "install lint")
	script("--resume", 0, "install a/test")
	script("", 0, "install lint a/test last")
}
