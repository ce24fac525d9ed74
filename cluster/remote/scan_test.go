package remote

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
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

func TestScan(t *testing.T) {
	replies := map[string]string{"0": "*2\r\n+5\r\n*1\r\n+a\r\n", "5": "*2\r\n+0\r\n*2\r\n+b\r\n+c\r\n", "7": "+OK\r\n"}
	do := func(args ...string) (reply.Value, error) {
		return reply.Read(bufio.NewReader(strings.NewReader(replies[args[1]])))
	}
	for cursor, want := range map[string]string{
		ScanStart: "{[a] 5} <nil>;{[b c] 0} <nil>;", "5": "{[b c] 0} <nil>;", "7": "{[] } malformed reply to SCAN;", "8": "{[] } EOF;",
	} {
		got := ""
		for page, err := range Scan(do, cursor) {
			got += fmt.Sprintf("%v %v;", page, err)
		}
		if got != want {
			t.Errorf("pages from cursor %s = %s, want %s", cursor, got, want)
		}
	}
}
