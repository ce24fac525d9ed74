package sharding

import (
	"fmt"
	"testing"
)

func TestPartsMustCoverEverySlotOnce(t *testing.T) {
	for second, want := range map[string]error{"100-16383": nil, "101-16383": errPartsMoved, "99-16383": errPartsMoved,
		"99-16382": errPartsMoved, "": errPartsMoved} {
		parts, err := checkParts([][]byte{[]byte("*2\r\n+0-99\r\n:1\r\n"), fmt.Appendf(nil, "*2\r\n+%s\r\n:2\r\n", second)})
		if err != want || (len(parts) == 2) != (want == nil) {
			t.Errorf("%q: %v, %v", second, parts, err)
		}
	}
}
