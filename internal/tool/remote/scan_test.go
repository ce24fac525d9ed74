package remote

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/evald/evald/internal/base/slots"
	"github.com/evald/evald/internal/feature/shard"
)

func TestUnderOneLeader(t *testing.T) {
	const before = "run_id:a\nrole:master\nleader:h:1\nleader_since:noon\nmaster_replid:x\nmaster_replid2:0\n"
	for _, c := range []struct {
		name, old, new string
		term           uint64
		want           error
	}{
		{"nothing", "", "", 1, nil},
		{"a first replica", "replid:x", "replid:y", 1, nil},
		{"a restart", "run_id:a", "run_id:b", 1, ErrLeaderChanged},
		{"a demotion", "role:master", "role:slave", 1, ErrLeaderChanged},
		{"a demotion and a promotion", "replid2:0", "replid2:x", 1, ErrLeaderChanged},
		{"another leader", "h:1", "h:2", 1, ErrLeaderChanged},
		{"two elections within a second", "", "", 3, ErrLeaderChanged},
	} {
		info, group := before, shard.Shard{Term: 1, Slots: slots.All()}
		ask := Ask(func(args ...string) (string, error) {
			if args[0] == "INFO" {
				return info, nil
			}
			text, err := json.Marshal([]shard.Shard{group})
			return string(text), err
		})
		err := ask.UnderOneLeader(func() error {
			info, group.Term = strings.Replace(info, c.old, c.new, 1), c.term
			return nil
		})
		if err != c.want {
			t.Errorf("after %s: %v, want %v", c.name, err, c.want)
		}
	}
}
