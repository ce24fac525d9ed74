package rest

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPutStringSplitsNoCharacter(t *testing.T) {
	for shift := range 4 {
		want := strings.Repeat("\n", shift) + strings.Repeat("😀", chunkSize/8) + `"\`
		x, text := new(exchange), []byte(want)
		allocs := testing.AllocsPerRun(5, func() {
			x.out = x.out[:0]
			x.putString(text)
		})
		var got string
		if err := json.Unmarshal(x.out, &got); err != nil || got != want || allocs != 0 {
			t.Errorf("after %d bytes: same text: %t, error: %v, %v allocations; want the same and none", shift, got == want, err, allocs)
		}
	}
}
