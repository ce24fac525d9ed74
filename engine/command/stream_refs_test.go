package command_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/inprocess"
)

// TestStreamInfoKeepsItsShape: go-redis before its support of producers fails on their fields, so other streams must not have them.
func TestStreamInfoKeepsItsShape(t *testing.T) {
	c := inprocess.New(func(what string) { t.Error(what) }).NewClient()
	for _, step := range []struct {
		line string
		want bool
	}{{"XADD s 1 a b", false}, {"XGROUP CREATE s g 0", false}, {"XADD s IDMP p 1 * a b", true}} {
		for _, line := range []string{step.line, "XINFO STREAM s FULL"} {
			c.Do(bytes.Fields([]byte(line)))
		}
		got := string(c.Take())
		if strings.Contains(got, "idmp-duration") != step.want || strings.Contains(got, "nacked-count") != step.want {
			t.Errorf("after %s: %q, want the newer fields: %v", step.line, got, step.want)
		}
	}
}
