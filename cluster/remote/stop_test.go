package remote

import (
	"maps"
	"testing"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
)

func TestProcessesAt(t *testing.T) {
	shards := []shard.Shard{
		{Number: 0, Nodes: []cluster.Node{{Host: "a", Port: 1}, {Host: "a", Port: 3}, {Host: "b", Port: 1}}},
		{Number: 1, Nodes: []cluster.Node{{Host: "a", Port: 2}, {Host: "a", Port: 4}, {Host: "b", Port: 2}}},
		{Number: 2, Nodes: []cluster.Node{{Host: "c", Port: 1}}},
	}
	for node, want := range map[string]map[int]string{
		"a:1": {0: "a:1", 1: "a:2"}, "a:2": {0: "a:1", 1: "a:2"}, "a:3": {0: "a:3", 1: "a:4"}, "c:1": {2: "c:1"}, "c:2": {}, "d:1": {},
	} {
		if got := processesAt(shards, node); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", node, got, want)
		}
	}
}
