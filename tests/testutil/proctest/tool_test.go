package proctest

import "testing"

// The tests of the command line can fail only if TryTool reports a wrong output or exit status.
func TestTryTool(t *testing.T) {
	for _, c := range []struct {
		script, pattern string
		ok              bool
	}{
		{"cat", "^a\nb$", true},
		{"cat", "c", false},
		{"cat", "!a", false},
		{"cat >&2; false", "!a", true},
		{"cat; false", "!c", false},
		{"cat; false", "a", false},
		{"cat", "a.b", false},
		{"cat", AcrossLines("a.b"), true},
		{"cat; false", AcrossLines("!a.b"), true},
	} {
		if _, err := TryTool("sh", "a\nb", c.pattern, "-c", c.script); (err == nil) != c.ok {
			t.Errorf("%q with the pattern %q: error %v, want success %v", c.script, c.pattern, err, c.ok)
		}
	}
}
