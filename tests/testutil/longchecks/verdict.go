package main

// This file reads the log of a check: the commands that make echoes, and the output of go test -v.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
)

var (
	failure         = regexp.MustCompile(`(?m)^(?:--- FAIL: |FAIL\t)(\S+)`)
	missingVariable = regexp.MustCompile(`(?m)^\S+:\d+: \*\*\* set (\w+)\.`)
	goTest          = regexp.MustCompile(`(?m)^(?:\w+=\S+ )*\S*go test .*$`)
	packagePassed   = regexp.MustCompile(`(?m)^ok  \t`)
	testEvent       = regexp.MustCompile(`^\s*(?:===|---) (RUN|CONT|NAME|PASS|SKIP):? +(\S+)`)
	logMessage      = regexp.MustCompile(`^\s+(?:\w+\.go:\d+: |> \[.*\] skip )(.*)`) // of a test, or of a testscript
	namedTarget     = regexp.MustCompile(`(?:: |see |by )make ([a-z0-9-]+)`)
)

// verdict returns the status of a check and the reason for it. exit is the result of runMake.
func verdict(check, log string, exit error) (status, reason string) {
	if exit == nil {
		for _, output := range goTest.Split(log, -1) {
			if reason := omission(check, output); reason != "" {
				return notRun, reason
			}
		}
		return passed, ""
	}
	if m := failure.FindStringSubmatch(log); m != nil {
		return failed, m[1]
	}
	if errors.Is(exit, context.Canceled) {
		return notRun, interrupted
	}
	if m := missingVariable.FindStringSubmatch(log); m != nil {
		return notRun, fmt.Sprintf("needs %s.%s=...", check, m[1])
	}
	return failed, exit.Error()
}

// omission says what a successful command has left untested, or returns "". A test may skip only if it does not apply, or if another
// target runs it.
func omission(check, output string) string {
	var current string
	messages := map[string]string{} // the last one of each test
	ran := map[string]bool{}        // tests that passed and have no subtests
	for line := range strings.Lines(output) {
		if m := logMessage.FindStringSubmatch(line); m != nil {
			messages[current] = m[1]
		}
		m := testEvent.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		event, test := m[1], m[2]
		switch {
		case event == "RUN":
			delete(messages, test)
		case event == "PASS":
			ran[test] = true
		case event == "SKIP" && !maySkip(check, messages[test]):
			return fmt.Sprintf("%s was skipped: %.100s", test, cmp.Or(messages[test], "no reason given"))
		}
		current = test
		for parent := path.Dir(test); len(parent) > 1; parent = path.Dir(parent) {
			delete(ran, parent) // go test prints a parent's result before those of its subtests
		}
	}
	// A pattern that matches a test but none of its subtests makes that test pass, with this note.
	if n := len(packagePassed.FindAllString(output, -1)); n > 0 && (len(ran) == 0 || strings.Count(output, " [no tests to run]\n") == n) {
		return "a go test command ran no tests"
	}
	return ""
}

func maySkip(check, reason string) bool {
	m := namedTarget.FindStringSubmatch(reason)
	return m != nil && m[1] != check || strings.HasPrefix(reason, "not applicable: ")
}
