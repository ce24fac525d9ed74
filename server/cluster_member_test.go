package server

import "testing"

// TestLeaderWrites: the node that leads takes writes.
func TestLeaderWrites(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	c.hold()
	w.send("SET k w")
	w.silent(c.dial(0))
	c.release()
	if got := w.read(); got != "OK" {
		t.Fatal(got)
	}
}
