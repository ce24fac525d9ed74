package replication

import (
	"bufio"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

// TestGuide runs the steps of docs/operate/migrate.md while a client writes. A comment quotes a part of its command's output.
func TestGuide(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startPeer(t, peer), startEvald(t)
		page, err := os.ReadFile("../../docs/operate/migrate.md")
		check(t, err)
		steps := regexp.MustCompile(`(?m)^ *((?:evald migrate|redis-cli -u) .*?) +# (.*)$`).FindAllStringSubmatch(string(page), -1)
		if len(steps) < 5 {
			t.Fatalf("the page has %d steps", len(steps))
		}
		stop := count(t, old, own)
		programs := map[string]string{"evald": evald(t), "redis-cli": peer.Path(t, "redis-cli")}
		for _, step := range steps {
			args := strings.Fields(strings.NewReplacer("$OLD", "redis://"+old.Addr, "$NEW", "redis://"+own.Addr).Replace(step[1]))
			if out, err := proctest.Command(programs[args[0]], args[1:]...).CombinedOutput(); err != nil ||
				!strings.Contains(string(out), step[2]) {
				t.Fatalf("%s: %v\n%s", step[0], err, out)
			}
			old.awaitProgress()
		}
		old.Want(stop(), "INCRBY a 0")
	}, redistest.Redis70)
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	old, own := startPeer(t, redistest.Redis88, "--databases", "20"), startEvald(t, "--in-memory")
	refused := func(flags string, reasons ...string) {
		t.Helper()
		out, err := runMigrate(t, old.Addr, own.Addr, strings.Fields(flags)...)
		for _, reason := range reasons {
			if err == nil || !strings.Contains(out, reason) {
				t.Fatalf("want a failure with %q, got %v\n%s", reason, err, out)
			}
		}
	}
	own.Do("SET mine 1")
	old.Do("ARSET list 0 x")
	valkey := startPeer(t, redistest.Valkey91)
	if out, err := runMigrate(t, old.Addr, valkey.Addr); err == nil || !strings.Contains(out, `key "list" of type array`) {
		t.Fatalf("an array for Valkey: %v\n%s", err, out)
	}
	old.Do("DEL list")
	old.Do("XADD list 1 a b")
	old.Do("XCFGSET list IDMP-DURATION 1000")
	old.Do("XADD list IDMP p i * a b")
	old.Do("COPY list list DB 19")
	if out, err := runMigrate(t, old.Addr, valkey.Addr); err == nil || !strings.Contains(out, `"xcfgset"`) {
		t.Fatalf("XCFGSET for Valkey: %v\n%s", err, out)
	}
	refused("", "--replace", "database 19")
	own.Want("2", "INCR mine")
	old.pipeline([][]string{{"SELECT", "19"}, {"FLUSHDB"}, {"SELECT", "0"}})
	repeated := new(rdb.Writer).IntSet(2, slices.Values([]int64{1, 1})) // Redis does not check the members
	old.Do("RESTORE list 0", string(repeated), "REPLACE")
	refused("--replace --force", "replication has stopped", `key "list"`)
	own.Want("2", "GET mine")

	old.Do("DEL list")
	old.Do("CONFIG RESETSTAT")
	for line := range strings.SplitSeq("MSET value 1 ttl 1 missing 1,HSET field a 1,ZADD score 1 a,RPUSH order a b,"+
		"XADD pending 1 a b,XGROUP CREATE pending g 0,XREADGROUP GROUP g c STREAMS pending >,PFADD hll a,SADD set a", ",") {
		old.Do(line)
	}
	mustMigrate(t, old.Addr, own.Addr, "--cutover")
	mustMigrate(t, old.Addr, own.Addr, "--cutover")
	refused("--replace", "is a replica of")
	old.Do("CONFIG SET replica-read-only no")
	var keys []string
	for line := range strings.SplitSeq("SET value 2,EXPIRE ttl 999,DEL missing,SET extra 1,HEXPIRE field 999 FIELDS 1 a,"+
		"ZADD score 2 a,RPOPLPUSH order order,XACK pending g 1,PFADD hll b,SADD set b", ",") {
		old.Do(line)
		keys = append(keys, `"`+strings.Fields(line)[1]+`"`)
	}
	refused("--back", keys...)
	own.Want("2", "INCR value")
}

func TestTLSAndACL(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		ca, oldPort, ownPort := certtest.New(t), proctest.FreePort(t), proctest.FreePort(t)
		peerArgs, ownArgs := []string{"--tls-port", oldPort}, []string{"--set", "tls-port=" + ownPort}
		settings := ca.Parameters()
		settings["tls-replication"] = "yes"
		for name, value := range settings {
			peerArgs, ownArgs = append(peerArgs, "--"+name, value), append(ownArgs, "--set", name+"="+value)
		}
		old, own := startPeer(t, peer, peerArgs...), startEvald(t, ownArgs...)
		old.Do("ACL SETUSER repl on >copy +psync +replconf")
		old.Do("ACL SETUSER app on >word (~k +get)")
		old.Do("SETRANGE k 0 v")
		for n, password := range map[*node]string{old: "old-secret", own: "new-secret"} {
			n.Do("CONFIG SET requirepass", password)
			n.Do("AUTH", password)
		}
		own.Do("CONFIG SET primaryuser repl primaryauth wrong")
		own.replicaOf("127.0.0.1:" + oldPort)
		own.awaitInfo("link_error", "WRONGPASS")
		own.Do("CONFIG SET masterauth copy")
		own.awaitInfo("link_state", "up")

		cert, key := ca.Issue("client", nil)
		for _, step := range []string{"--cutover", "--back"} {
			out := mustMigrate(t, "rediss://:old-secret@127.0.0.1:"+oldPort, "rediss://:new-secret@127.0.0.1:"+ownPort, step,
				"--cacert", ca.CA, "--cert", cert, "--key", key)
			if strings.Contains(out+own.server.Log(), "-secret") {
				t.Errorf("a password is shown:\n%s", out)
			}
		}
		own.Do("AUTH app word")
		own.Want("v", "GET k")
		own.Want("NOPERM...", "SYNC")
	}, redistest.Redis70)
}

// The proxy stands for the DNS name that an operator changes after each cutover.
func TestBullMQ(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		if _, err := os.Stat("../clients/node_modules/bullmq"); err != nil || !*long {
			t.Skip("needs BullMQ from npm: make replication")
		}
		old, own := startPeer(t, peer), startEvald(t)
		name := tcpproxy.Start(t, old.Addr, tcpproxy.Options{})
		cmd := proctest.Command("node", "../clients/migrate.mjs", portOf(name.Addr))
		cmd.Stderr = os.Stderr
		in, _ := cmd.StdinPipe()
		out, _ := cmd.StdoutPipe()
		check(t, cmd.Start())
		defer cmd.Process.Kill()
		work := func(n *node) {
			name.SetTarget(n.Addr)
			completed := func() int { return n.Int("ZCARD bull:jobs:completed") }
			goal := completed() + 1000
			proctest.Await(t, "completed jobs", func() bool { return completed() >= goal })
		}
		work(old)
		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		work(own)
		mustMigrate(t, old.Addr, own.Addr, "--back")
		work(old)
		in.Close()
		result, _ := bufio.NewReader(out).ReadString('\n')
		t.Log(result)
		check(t, cmd.Wait())
		verify(old, own)
	}, redistest.Redis88)
}
