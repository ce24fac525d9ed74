package console

import (
	"context"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func testShards(t *testing.T, browser context.Context, bin string) {
	port := proctest.FreePorts(t, 2)
	s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "http-port="+port)
	for i, key := range []string{"{bar}first", "{foo}second"} {
		if _, err := proctest.Do(s.Addr(i, 0), "SET", key, "1"); err != nil {
			t.Fatal(err)
		}
	}
	p := newTab(t, browser)
	p.open("http://127.0.0.1:" + port + "/console/#/keys")
	p.sees("Shard 0", "this shard only", "{bar}first", "Shard 1")
	p.open(p.eval(`document.querySelector('#shards a').href`) + "#/keys")
	p.sees("{foo}second")
	p.press("gc")
	p.sees("8192-16383", s.Addr(0, 0), "leader · ")

	// Undo works without RESTORE, and with permission for only some keys.
	const key = "app:é}2"
	do := func(args ...string) string {
		t.Helper()
		v, err := proctest.Do(s.Addr(1, 0), args...)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	do("SET", key, "kept")
	do("ACL", "SETUSER", "default", "resetkeys", "~app:*", "-restore")
	p.press("gk")
	p.click(key)
	p.sees("kept")
	p.click("Delete")
	p.sees("is deleted", "does not exist")
	p.click("Undo")
	p.sees("Key restored")
	if v := do("GET", key); v != "kept" {
		t.Errorf("the restored key has the value %q", v)
	}

	// A position among this shard's dead letters would hide the older ones of another shard.
	linked := p.eval(`(() => {
		history.replaceState(null, '', '#/triggers/outbox/17');
		const link = document.querySelector('#shards a');
		link.addEventListener('click', e => e.preventDefault());
		link.click();
		return link.hash;
	})()`)
	if linked != "#/triggers/outbox" {
		t.Errorf("the link to the other shard opens %s", linked)
	}
}
