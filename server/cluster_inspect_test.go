package server

import "testing"

func TestFollowerInspectsAModuleValue(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "CMS.INITBYDIM k 8 2")
	const page = `["rows" [] "size" 64 "next" (nil)]`
	c.dial(1).until(page, "MODULE INSPECT k BUFFER 1 FROM 64") // through the leader

	local := c.dial(1)
	local.do("READONLY")
	local.until(page, "MODULE INSPECT k BUFFER 1 FROM 64")

	redirected := c.dial(1)
	redirected.do("READWRITE")
	if got, want := redirected.do("MODULE INSPECT k"), redirected.do("CMS.INFO k"); got != want {
		t.Errorf("a cluster client gets %s, want the redirection %s", got, want)
	}
}
