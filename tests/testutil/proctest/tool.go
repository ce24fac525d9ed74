package proctest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// Tool runs the evald command line to its end, and returns its standard output and error. They must match a regular expression, and
// the command must succeed. If the pattern begins with "!", the command must fail and print the rest.
func Tool(tb testing.TB, bin, pattern string, args ...string) string {
	tb.Helper()
	out, err := TryTool(bin, "", pattern, args...)
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// TryTool is Tool with text on standard input. It returns what Tool would report.
func TryTool(bin, input, pattern string, args ...string) (string, error) {
	cmd := Command(bin, args...)
	if input != "" {
		cmd.Stdin = strings.NewReader(input)
	}
	out, err := cmd.CombinedOutput()
	if text, fails := strings.CutPrefix(pattern, "!"); fails != (err != nil) || !regexp.MustCompile(text).Match(out) {
		return string(out), fmt.Errorf("evald %q: error %v, want %s in\n%.3000s", args, err, pattern, out)
	}
	return string(out), nil
}

// AcrossLines makes the dots of a pattern for Tool match line breaks too.
func AcrossLines(pattern string) string {
	if text, fails := strings.CutPrefix(pattern, "!"); fails {
		return "!(?s)" + text
	}
	return "(?s)" + pattern
}
