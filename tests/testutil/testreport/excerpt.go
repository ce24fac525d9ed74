package main

// The lines of a failed test's output that the summary repeats. Servers' logs can bury them, and a CI service may show only the end of
// the output.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	linesPerMessage = 3 // enough for a heading, what the test got and what it wanted
	messagesPerEnd  = 3
)

var (
	// messageStart matches what a test logs, a compiler error, a testscript's verdict, a crash and a data race.
	messageStart = regexp.MustCompile(`^\s*([\w./]+\.go:\d+(:\d+)?: |FAIL: |panic: |fatal error: |WARNING: DATA RACE)`)
	// serverLog matches the heading under which proctest prints a server's log.
	serverLog = regexp.MustCompile(`\.go:\d+: (the log of node|evald at) .*:$`)
	// noMessage matches empty lines, and the verdicts of go test.
	noMessage = regexp.MustCompile(`^\s*(--- FAIL: |FAIL(\t|$)|$)`)
)

// excerpt returns the beginnings of the first and the last messages. go test does not say which of them are errors.
func excerpt(output string) string {
	var messages [][]string
	for line := range strings.SplitSeq(output, "\n") {
		if noMessage.MatchString(line) {
			continue
		}
		if len(messages) == 0 || messageStart.MatchString(line) {
			messages = append(messages, nil)
		}
		if last := &messages[len(messages)-1]; len(*last) < linesPerMessage {
			*last = append(*last, line)
		}
	}
	messages = slices.DeleteFunc(messages, func(m []string) bool { return serverLog.MatchString(m[0]) })
	if omitted := len(messages) - 2*messagesPerEnd; omitted > 1 {
		messages = slices.Replace(messages, messagesPerEnd, messagesPerEnd+omitted, []string{fmt.Sprintf("(%d more messages)", omitted)})
	}
	var text strings.Builder
	for _, line := range slices.Concat(messages...) {
		fmt.Fprintf(&text, "    %.300s\n", strings.TrimPrefix(line, "    "))
	}
	return text.String()
}
