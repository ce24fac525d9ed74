package server

import "testing"

// The view of the fake cluster has no store format, as when a member is down.
func TestFirstWriteRaisesTheFormatWhileAMemberIsDown(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.replies("INFO persistence", `nstore_format:10\\r\\nusable_store_format:10`)
	for _, line := range []string{"TS.ADD series 1 1", "ARSET a 0 x", "VADD v VALUES 2 1 2 e", "FT.SUGADD s word 1"} {
		w.expect(line, "1")
	}
}
