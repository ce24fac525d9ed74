package proctest

import (
	"io"
	"strings"
	"testing"
)

func TestLedger(t *testing.T) {
	var l Ledger
	for _, outcome := range []error{nil, io.EOF, nil} {
		_ = l.Write(func(int) error { return outcome })
	}
	for stored, ok := range map[string]bool{
		"1 3": true, "1 3 2": true, "1 2 3": true, "": false, "1 2": false, "3 1": false, "1 2 2 3": false, "1 3 4": false, "1 x 3": false,
	} {
		if err := l.Check(func() []string { return strings.Fields(stored) }); (err == nil) != ok {
			t.Errorf("Check of %q with 1 and 3 acknowledged and 2 unknown = %v", stored, err)
		}
	}
	for _, stored := range []string{"1 3", "1 3 4 5"} {
		err := l.Check(func() []string {
			_ = l.Write(func(int) error { return nil })
			return strings.Fields(stored)
		})
		if err != nil {
			t.Errorf("Check of %q during a write = %v, want nil", stored, err)
		}
	}
}
