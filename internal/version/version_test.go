package version

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestCommit(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	for want, settings := range map[string][]debug.BuildSetting{
		"unknown":       nil,
		"0123456":       {revision, {Key: "vcs.modified", Value: "false"}},
		"0123456-dirty": {revision, {Key: "vcs.modified", Value: "true"}},
	} {
		if got := commitOf(settings); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSameVersionEverywhere(t *testing.T) {
	for file, before := range map[string]string{
		"clients/python/pyproject.toml": `version = "`,
		"package.json":                  `"version": "`,
		"clients/ts/package.json":       `"version": "`,
		"clients/ts/package-lock.json":  "\n" + `  "version": "`,
		"packaging/chart/Chart.yaml":    "version: " + Release + "\nappVersion: \"",
		"packaging/kubernetes.yaml":     "/evald:",
		"scripts/library.go":            `const Version = "`,
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), before+Release) {
			t.Errorf("%s lacks %s%s", file, before, Release)
		}
	}
}
