package rebalance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
)

func TestReplicaKeepsItsKeys(t *testing.T) {
	attached := reply.Info{"feed_replicas": "1", "feed_offset": "9", "feed_replica0": "ip=old,port=6379,state=online"}
	for _, c := range []struct {
		info  reply.Info
		from  int
		force bool
		want  string
	}{
		{attached, 0, false, "old:6379 is a replica of shard 0"},
		{attached, 0, true, "<nil>"},
		{attached, 1, false, "<nil>"},
		{reply.Info{"feed_replicas": "0", "feed_offset": "9"}, 0, false, "has had a replica"},
		{reply.Info{"feed_replicas": "0", "feed_offset": "0", "shard_expects_replica": "1"}, 0, false, "has had a replica"},
		{reply.Info{"feed_replicas": "0", "feed_offset": "0"}, 0, false, "<nil>"},
	} {
		err := (&Job{Force: c.force}).checkReplicas(&remote.State{Info: c.info}, []*Move{{From: c.from, To: 1 - c.from}})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
