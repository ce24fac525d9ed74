package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
)

// The topology leaves a released slot with its last owner, so only the shard's own word counts.
func TestReleasedSlotsHaveNoOwner(t *testing.T) {
	owned := slots.Of(slots.Range{Last: 99})
	for want, s := range map[string]remote.State{
		"16284 slots have no owner": {Shard: shard.Shard{Slots: slots.All(), Local: &shard.Local{Owned: owned}}},
		"owns 100 slots":            {Shard: shard.Shard{Slots: slots.All()}, Info: reply.Info{"shard_slots": "100"}}, // release 0.2
	} {
		if got := fmt.Sprint(checkOwners([]remote.State{s})); !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestStandardTerms(t *testing.T) {
	for state, want := range map[string]string{"leads": "leader", "no node leads": "no leader", "follows": "follower",
		"follows, and has everything": "follower, up to date", "follows, and lacks 3 entries": "follower, behind by 3 entries"} {
		if got := standardTerms(state); got != want {
			t.Errorf("%s: %s, want %s", state, got, want)
		}
	}
}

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
