package replication

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

func TestWayBackProtectsTheOldServer(t *testing.T) {
	t.Parallel()
	old, own := startPeer(t, redistest.Redis70), startEvald(t)
	old.Do("SET k v")
	if out, err := runMigrate(t, old.Addr, own.Addr, "--back", "--replace"); err == nil || !strings.Contains(out, "no cutover to undo") {
		t.Fatalf("--back before a cutover: %v\n%s", err, out)
	}
	own.Do("ACL SETUSER revoked")
	if out := mustMigrate(t, old.Addr, own.Addr, "--cutover"); !strings.Contains(out, `"revoked" exists only on the target`) {
		t.Errorf("no warning about the user:\n%s", out)
	}
	writes := map[string]string{"bloom": "BF.ADD x 1", "json": "JSON.SET x $ 1", "field-ttl": "HSETEX x EX 999 FIELDS 1 a b"}
	for feature, write := range writes {
		own.Do("EVAL", "redis.call('DEL', 'x') redis.call('"+strings.ReplaceAll(write, " ", "','")+"')", "0")
		own.restart()
		own.server.AwaitLog(t, "needs "+feature)
		old.Want("v", "GET k")
	}
	own.Do("DEL x")
	mustMigrate(t, old.Addr, own.Addr, "--back")
}

func TestRestoredBackupDoesNotFollow(t *testing.T) {
	t.Parallel()
	old, own := startPeer(t, redistest.Redis70), startEvald(t)
	old.Do("SET n 1")
	mustMigrate(t, old.Addr, own.Addr)
	backup, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	for _, args := range [][]string{{"backup", "--addr", own.Addr, "--to", backup}, {"restore", "--from", backup, "--dir", dir}} {
		if out, err := proctest.Command(evald(t), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	old.Do("FLUSHALL")
	own.server.Kill()
	startEvald(t, "--dir", dir).Want("2", "INCR n")
}

func TestWayBackWithoutTheFollowedNode(t *testing.T) {
	old, group := startPeer(t, redistest.Redis70), proctest.StartCluster(t, evald(t), 3)
	first := group.Leader(t)
	mustMigrate(t, old.Addr, group.Addrs[first], "--cutover")
	group.Nodes[first].Kill()
	own := connect(t, group.Addrs[group.Leader(t)])
	own.Do("SET k v")
	mustMigrate(t, old.Addr, own.Addr, "--back")
	old.Want("v", "GETDEL k")
}
