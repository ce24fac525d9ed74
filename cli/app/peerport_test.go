package app

import (
	"testing"

	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/server/config"
)

func TestAutomaticRejoinKeepsIgnoringClusterPort(t *testing.T) {
	for stored, want := range map[int]int{0: 0, 7100: 7100} { // releases up to 0.3.0 stored none
		var start config.Table
		start.Dir, start.ClusterPort = t.TempDir(), 7100
		if err := (peer.Identity{Cluster: "c", ID: 1, PeerPort: stored}).Write(start.Dir); err != nil {
			t.Fatal(err)
		}
		if err := peer.Abandon(start.Dir); err != nil {
			t.Fatal(err)
		}
		if got, _ := clusterPort(&start, false); got != want {
			t.Errorf("with the stored port %d, cluster-port is %d, want %d", stored, got, want)
		}
	}
}
