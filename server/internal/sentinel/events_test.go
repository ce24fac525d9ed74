package sentinel

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
)

type testGroup struct {
	Group
	view cluster.View
}

func (g *testGroup) View() *cluster.View { return &g.view }

func (g *testGroup) Votes() (alive, quorum int) {
	return len(slices.DeleteFunc(slices.Clone(g.view.Nodes), func(n cluster.Node) bool { return !n.Alive })), 2
}

// tests/clients compares the wording with that of Redis Sentinel.
func TestEvents(t *testing.T) {
	g := &testGroup{view: cluster.View{Self: 3, Leader: 1, Term: 1}}
	for id := range uint64(3) {
		g.view.Nodes = append(g.view.Nodes, cluster.Node{ID: id + 1, Host: string('a' + rune(id)), Port: 1, Alive: true})
	}
	s := Sentinel{Config: &config.Table{}, Clock: &clock.Clock{}, Group: g, Port: 20}
	silent := func(id uint64, d time.Duration) { g.view.Node(id).Lag, g.view.Node(id).Alive = d, d < downAfter }
	lead := func(id uint64) { g.view.Leader, g.view.Term = id, g.view.Term+1 }
	for _, step := range []struct {
		name   string
		change func()
		want   string // each event's channel and first two words
	}{
		{"start", func() {}, ""},
		{"this node resumes", func() { silent(2, 2*time.Second); g.view.Node(2).Unproven = true }, ""},
		{"a follower is dead", func() { g.view.Node(2).Unproven = false }, "+sdown slave b:1, +sdown sentinel 2"},
		{"it stays dead", func() { silent(2, 3*time.Second) }, ""},
		{"this node resumes again", func() { g.view.Node(2).Unproven = true }, ""},
		{"it returns", func() { silent(2, 0); g.view.Node(2).Unproven = false }, "-sdown slave b:1, -sdown sentinel 2"},
		{"a slow heartbeat", func() { silent(1, 400*time.Millisecond) }, ""},
		{"a transfer begins", func() { silent(1, 0); g.view.Leader = 0 }, ""},
		{"it ends", func() { lead(2) }, "+new-epoch 2, +switch-master m a, +slave slave a:1, +slave slave c:1"},
		{"an election", func() { silent(2, 600*time.Millisecond); g.view.Leader = 0 }, "+sdown master m, +sdown sentinel 2, +odown master m"},
		{"the same leader wins", func() { silent(2, 0); lead(2) }, "-sdown master m, -sdown sentinel 2, -odown master m"},
		{"a failover within one view", func() { silent(2, 600*time.Millisecond); lead(3) }, "+sdown master m, +sdown sentinel 2, " +
			"+odown master m, +new-epoch 4, +switch-master m b, +slave slave a:1, +slave slave b:1, +sdown slave b:1"},
		{"the former leader still counts as alive", func() { silent(2, 800*time.Millisecond) }, ""},
		{"it returns", func() { silent(2, 0) }, "-sdown slave b:1, -sdown sentinel 2"},
		{"a node is replaced", func() { g.view.Nodes = append(g.view.Nodes[1:], cluster.Node{ID: 4, Host: "d", Port: 1, Alive: true}) },
			"+sdown slave a:1, +sdown sentinel 1, +slave slave d:1, +sentinel sentinel 4"},
		{"nothing changes", func() {}, ""},
	} {
		g.view.Nodes = slices.Clone(g.view.Nodes) // a view never changes
		step.change()
		var got []string
		for _, e := range s.Observe() {
			payload := e.Payloads([]string{"m"})[0]
			words := strings.Fields(payload)
			if e.Channel == "+odown" && !strings.HasSuffix(payload, "#quorum 2/2") {
				t.Errorf("%s: +odown %s, but two nodes are left", step.name, payload)
			}
			if words[0] == "sentinel" {
				words[1] = strings.Trim(words[1], "0")
			}
			got = append(got, e.Channel+" "+strings.Join(words[:min(2, len(words))], " "))
		}
		if text := strings.Join(got, ", "); text != step.want {
			t.Errorf("%s:\n got %s\nwant %s", step.name, text, step.want)
		}
	}
}
