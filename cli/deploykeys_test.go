package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

func TestCheckKeysNeedsEveryMember(t *testing.T) {
	for version, want := range map[string]string{"0.5.0": "b:2 runs 0.5.0", "0.6.0": "<nil>", "0.10.0": "<nil>", "": "<nil>"} {
		nodes := map[string]reply.Info{
			"a:1": {"evald_version": "0.6.0", "node0": "a:1 leads", "node1": "b:2 follows, and has everything"},
			"b:2": {"evald_version": version},
		}
		err := requireCheckKeys([]string{"a:1"}, func(addr string) reply.Info { return nodes[addr] })
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("with a follower of %q: %v, want %s", version, err, want)
		}
	}
}
