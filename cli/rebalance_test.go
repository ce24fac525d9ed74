package cli

import (
	"fmt"
	"testing"

	"github.com/evald/evald/internal/tool/remote"
)

func TestCheckOwners(t *testing.T) {
	for _, tt := range []struct{ first, second, want string }{
		{"0-99", "100-16383", "<nil>"},
		{"0-89", "100-16383", "10 slots have no owner: 90-99"},
		{"0-109", "100-16383", "10 slots have more than one owner: 100-109"},
		{"10-109", "100-16383", "10 slots have no owner: 0-9\n10 slots have more than one owner: 100-109"},
	} {
		states := make([]remote.State, 2)
		for i, text := range []string{tt.first, tt.second} {
			if err := states[i].Slots.UnmarshalText([]byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprint(checkOwners(states)); got != tt.want {
			t.Errorf("%s and %s: %s", tt.first, tt.second, got)
		}
	}
}
