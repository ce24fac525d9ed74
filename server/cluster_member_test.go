package server

import "testing"

// TestLeaderWrites: the node that leads takes writes.
func TestLeaderWrites(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	c.hold()
	c.waits(w, "SET k w")
	c.release()
	if got := w.read(); got != "OK" {
		t.Fatal(got)
	}
}
