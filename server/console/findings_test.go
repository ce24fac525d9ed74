package console

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
)

// nodes makes the members a:1, b:1 and so on, of which those with a 1 are alive.
func nodes(alive string) (list []cluster.Node) {
	for i, digit := range alive {
		list = append(list, cluster.Node{ID: uint64(i + 1), Host: string(rune('a' + i)), Port: 1, Alive: digit == '1',
			Lag: 3 * time.Second})
	}
	return list
}

func TestClusterFindings(t *testing.T) {
	behind := nodes("111")
	behind[1].Behind = 20 * time.Second
	for _, tt := range []struct {
		group, shard []cluster.Node
		info, want   string
	}{
		{group: nodes("111"), shard: nodes("111")},
		{group: nodes("110"), want: "Unreachable: c:1 for 3 s. 2 of 3 voters are up."},
		{group: nodes("100"), want: "No quorum: this node reaches 1 of 3 voters. Unreachable: b:1 for 3 s, c:1 for 3 s."},
		{group: behind, want: "b:1 is at least 20 s behind the leader."},
		{shard: nodes("0"), want: "Down or unreachable: shard 4. Commands for those slots fail."},
		{shard: nodes("100"), want: "Down or unreachable: shard 4. Commands for those slots fail."},
		{shard: nodes("101"), want: "A node is unreachable in shard 4."},
		{info: "unready_because:the server is shutting down", want: "This node is not ready: the server is shutting down."},
		{info: "master_link_status:down", want: "This replica has no contact with its primary, so its data may be old."},
	} {
		r := figures(time.Time{}, tt.info)
		if tt.group != nil {
			r.Group = &cluster.View{Self: 1, Leader: 1, Nodes: tt.group}
		}
		if tt.shard != nil {
			r.Shards = []shard.Shard{{Number: 4, Leader: 1, Nodes: tt.shard}}
		}
		var f findings
		f.cluster(r)
		var got []string
		for _, found := range f.list {
			got = append(got, found.Text)
		}
		if strings.Join(got, " | ") != tt.want {
			t.Errorf("findings = %q, want %q", got, tt.want)
		}
	}
}

// TestLongScript has a script that runs from the second reading to the 31st, in one iteration of the loop.
func TestLongScript(t *testing.T) {
	var h history
	h.init()
	start := time.Unix(1e9, 0)
	feed(&h, start, func(i int) *reading {
		r := figures(time.Time{})
		if r.Turn = int64(i) * int64(shortPoint); i > 0 {
			r.Running = []scripting.ActiveRun{{ID: 1<<53 + 1, Name: "spin", Label: "spin", Nanos: r.Turn, OwnNanos: r.Turn, Addr: "app:5"}}
		}
		return r
	})
	now := h.now[seesAll]
	if f := now.Findings[0]; f.Text != "Running for 1m0s: spin." || f.Run.ID != "9007199254740993" || f.Run.Addr != "app:5" {
		t.Errorf("the first finding = %+v, %+v, want the script and its caller", f, f.Run)
	}
	if now.Point.values[busy] != 1 || len(now.Busiest) != 1 || now.Busiest[0].Share != 1 {
		t.Errorf("load = %v, busiest = %+v, want all time for the script", now.Point.values[busy], now.Busiest)
	}
	if f := h.now[0].Findings; strings.Contains(fmt.Sprint(f, *f[0].Run, h.now[0].Busiest), "spin") || f[0].Run.Addr != "" {
		t.Errorf("a user with only INFO sees %+v, %+v", f, f[0].Run)
	}
	ended := figures(start.Add(31 * shortPoint))
	ended.Turns = command.Usage{Calls: 1, Nanos: 61e9}
	h.add(ended)
	if got := h.now[seesAll].Point.values[busy]; got != 0.5 {
		t.Errorf("the load at the script's end = %v, want 0.5", got)
	}
}

func TestLagIncludesDeadFollowers(t *testing.T) {
	if got := figures(time.Time{}, "slave0:lag=0", "follower0:up=1,lag=0", "follower1:up=0,lag=40").slowestFollower(); got != 40 {
		t.Errorf("lag = %v, want 40", got)
	}
	if got := figures(time.Time{}).slowestFollower(); !math.IsNaN(got) {
		t.Errorf("lag without followers = %v, want NaN", got)
	}
}
