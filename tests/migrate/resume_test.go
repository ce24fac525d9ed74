// Tests of live copies that break: the source dies, the target dies, the import is killed, the source is another one when it comes back.
package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

// many makes enough keys for several pages and saves of the state, in two databases.
func many(s *server) {
	for _, db := range []string{"0", "3"} {
		s.Do("SELECT", db)
		s.Do("EVAL", "for i = 1, 25000 do redis.call('SET', 'key:' .. i, 'value ' .. i .. ' of ' .. ARGV[1]) end", "0", db)
	}
	s.Do("SELECT 0")
}

// keys is how many keys a server has in all.
func (s *server) keys() (n int) {
	for _, db := range []string{"0", "3"} {
		s.Do("SELECT", db)
		n += s.Int("DBSIZE")
	}
	return n
}

// TestSourceDies cuts the source off again and again: every time there is one line, and in the end everything has arrived.
func TestSourceDies(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	many(redis)
	evald := startEvald(t, bin)
	proxy := tcpproxy.Start(t, redis.Addr, tcpproxy.Options{})
	state := filepath.Join(t.TempDir(), "state")
	args := []string{"import", "--from", proxy.Addr, "--to", evald.Addr, "--resume", state, "--single-pass"}

	proxy.CutReplies(10)
	refused(t, bin, []string{proxy.Addr, "nothing was written"}, args...)
	if _, err := os.Stat(state); err == nil {
		t.Error("a state file of a copy that has not started")
	}
	before := -1
	for range 2 {
		proxy.CutReplies(900_000)
		refused(t, bin, []string{proxy.Addr, "keys were written", "run the same command again to resume"}, args...)
		if n := evald.keys(); n <= before {
			t.Errorf("%d keys, then %d", before, n)
		} else {
			before = n
		}
	}
	if before < 15_000 || before >= 50_000 {
		t.Errorf("%d keys after two parts", before)
	}
	proxy.Heal()
	other := startEvald(t, bin)
	refused(t, bin, []string{"belongs to another import"}, "import", "--from", proxy.Addr, "--to", other.Addr, "--resume", state)
	out := succeed(t, bin, args...)
	if redis.Do("DEBUG DIGEST").Text != evald.Do("DEBUG DIGEST").Text {
		t.Errorf("the copies differ: %d keys; %s", evald.keys(), out)
	}
	if strings.HasPrefix(out, "50000 ") {
		t.Error("the last part copied everything again")
	}
	if _, err := os.Stat(state); !os.IsNotExist(err) {
		t.Error("the state file is left behind")
	}
}

// TestKilled kills an import with kill -9 in the middle of the second database.
func TestKilled(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	many(redis)
	evald := startEvald(t, bin)
	proxy := tcpproxy.Start(t, redis.Addr, tcpproxy.Options{})
	state := filepath.Join(t.TempDir(), "state")
	args := []string{"import", "--from", proxy.Addr, "--to", evald.Addr, "--resume", state, "--single-pass"}

	stalled := proxy.StallReplies(2_000_000)
	cmd := proctest.Command(bin, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-stalled:
	case err := <-ended:
		t.Fatal("it ended before it could be killed: ", err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-ended
	if text, err := os.ReadFile(state); err != nil || !strings.Contains(string(text), `"db":`) {
		t.Fatalf("state %q, %v", text, err)
	}
	if n := evald.keys(); n == 0 || n == 50_000 {
		t.Fatalf("%d keys when killed", n)
	}
	proxy.Heal()
	out := succeed(t, bin, args...)
	if redis.Do("DEBUG DIGEST").Text != evald.Do("DEBUG DIGEST").Text {
		t.Errorf("the copies differ: %d keys; %s", evald.keys(), out)
	}
	if strings.HasPrefix(out, "50000 ") {
		t.Error("the second part copied everything again")
	}
}

// TestSourceRestarted: cursors of one run of a server mean nothing to the next one.
func TestSourceRestarted(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	many(redis)
	evald := startEvald(t, bin)
	proxy := tcpproxy.Start(t, redis.Addr, tcpproxy.Options{})
	state := filepath.Join(t.TempDir(), "state")
	args := []string{"import", "--from", proxy.Addr, "--to", evald.Addr, "--resume", state, "--single-pass"}
	proxy.CutReplies(900_000)
	refused(t, bin, []string{proxy.Addr}, args...)
	text, err := os.ReadFile(state)
	if err != nil {
		t.Fatal(err)
	}
	id := strings.Split(string(text), `"run_id":"`)[1][:40]
	if err := os.WriteFile(state, []byte(strings.Replace(string(text), id, strings.Repeat("0", 40), 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy.Heal()
	out, errs, ok := run(t, bin, args...)
	if !ok || !strings.Contains(errs, "has restarted") || !strings.HasPrefix(out, "50000 ") {
		t.Errorf("%s%s", out, errs)
	}
	if err := os.WriteFile(state, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, bin, []string{"is not an import progress file"}, args...)
}

// TestTargetDies cuts the target off, in a copy and in a file.
func TestTargetDies(t *testing.T) {
	redis := startRedis(t)
	bin := proctest.Build(t)
	many(redis)
	evald := startEvald(t, bin)
	proxy := tcpproxy.Start(t, evald.Addr, tcpproxy.Options{})
	state := filepath.Join(t.TempDir(), "state")
	args := []string{"import", "--from", redis.Addr, "--to", proxy.Addr, "--resume", state}
	proxy.CutReplies(100_000)
	refused(t, bin, []string{proxy.Addr, "at least "}, args...)
	proxy.Heal()
	succeed(t, bin, args...)
	want := redis.Do("DEBUG DIGEST").Text
	if evald.Do("DEBUG DIGEST").Text != want {
		t.Errorf("the copies differ: %d keys", evald.keys())
	}

	evald.Do("FLUSHALL")
	evald.Do("CONFIG SET notify-keyspace-events Eg") // a reply per key, for the proxy to count
	dump := redis.save()
	proxy.CutReplies(100_000)
	refused(t, bin, []string{proxy.Addr, "at least "}, "import", dump, "--to", proxy.Addr)
	proxy.Heal()
	succeed(t, bin, "import", dump, "--to", proxy.Addr, "--replace")
	if evald.Do("DEBUG DIGEST").Text != want {
		t.Errorf("the file and the server differ: %d keys", evald.keys())
	}
}
