package server

import "testing"

func TestReplicaOfNeedsAnUpgradedCluster(t *testing.T) {
	c := newFakeCluster(t, 3, nil) // its view has no store format
	c.dial(0).until("OK", "SET k v")
	c.script(`
		0: REPLICAOF 127.0.0.1 0 => -ERR this needs store format 6: upgrade every cluster node, and retry when all of them are up
		0: SET k w => OK
	`)
}
