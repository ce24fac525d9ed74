package files

import (
	"slices"
	"testing"
	"time"
)

func TestTimedName(t *testing.T) {
	now := time.Date(2026, 12, 24, 3, 4, 5, 678_900_000, time.UTC)
	for _, tt := range []struct {
		names []string
		want  string
	}{
		{nil, "20261224-030405.678"},
		{[]string{"20261224-030405.677", "mine", "29990101"}, "20261224-030405.678"},
		{[]string{"20261224-030405.678"}, "20261224-030405.679"},
		{[]string{"20991231-235959.999", "20261224-030405.678"}, "21000101-000000.000"}, // the clock was set back
	} {
		got := TimedName(now, tt.names)
		if got != tt.want || !IsTimed(got) || slices.Contains(tt.names, got) {
			t.Errorf("beside %q: %s, want %s", tt.names, got, tt.want)
		}
	}
}
