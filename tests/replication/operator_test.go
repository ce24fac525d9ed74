package replication

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

func TestWayBackProtectsTheOldServer(t *testing.T) {
	t.Parallel()
	old, own := startPeer(t, redistest.Redis70), startEvald(t)
	old.do("SET k v")
	if out, err := runMigrate(t, old.addr, own.addr, "--back", "--replace"); err == nil || !strings.Contains(out, "no cutover to undo") {
		t.Fatalf("--back before a cutover: %v\n%s", err, out)
	}
	own.do("ACL SETUSER revoked")
	if out := mustMigrate(t, old.addr, own.addr, "--cutover"); !strings.Contains(out, `"revoked" exists only on the target`) {
		t.Errorf("no warning about the user:\n%s", out)
	}
	writes := map[string]string{"bloom": "BF.ADD x 1", "json": "JSON.SET x $ 1", "field-ttl": "HSETEX x EX 999 FIELDS 1 a b"}
	for feature, write := range writes {
		own.do("EVAL", "redis.call('DEL', 'x') redis.call('"+strings.ReplaceAll(write, " ", "','")+"')", "0")
		own.restart()
		await(t, "a refusal for "+feature, func() bool { return strings.Contains(own.process.Log(), "needs "+feature) })
		old.expect("GET k", "v")
	}
	own.do("DEL x")
	mustMigrate(t, old.addr, own.addr, "--back")
}

func TestRestoredBackupDoesNotFollow(t *testing.T) {
	t.Parallel()
	old, own := startPeer(t, redistest.Redis70), startEvald(t)
	old.do("SET n 1")
	mustMigrate(t, old.addr, own.addr)
	backup, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	for _, args := range [][]string{{"backup", "--addr", own.addr, "--to", backup}, {"restore", "--from", backup, "--dir", dir}} {
		if out, err := proctest.Command(evald(t), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	old.do("FLUSHALL")
	own.args = []string{"--dir", dir}
	own.restart()
	own.expect("INCR n", "2")
}

func TestWayBackWithoutTheFollowedNode(t *testing.T) {
	old, group := startPeer(t, redistest.Redis70), proctest.StartCluster(t, evald(t), 3)
	first := group.Leader(t)
	mustMigrate(t, old.addr, group.Addrs[first], "--cutover")
	group.Nodes[first].Kill()
	own := connect(t, group.Addrs[group.Leader(t)])
	own.do("SET k v")
	mustMigrate(t, old.addr, own.addr, "--back")
	old.expect("GETDEL k", "v")
}
