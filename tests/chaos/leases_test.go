package chaos

import "testing"

func TestLeasesMustNotOverlap(t *testing.T) {
	for from, overlaps := range map[int64]bool{99: true, 100: false} {
		l := leases{held: []lease{{"k", "b", from, 200}, {"other", "c", 50, 150}, {"k", "a", 10, 100}}}
		if err := l.check(); (err != nil) != overlaps {
			t.Errorf("a second holder from %d on: %v", from, err)
		}
	}
}
