package triggers

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
)

func TestTools(t *testing.T) {
	const example = "../../examples/triggers"
	bin, port, dir := proctest.Build(t), proctest.FreePort(t), t.TempDir()
	addr := proctest.Start(t, bin, "--set", "http-port="+port, "--set", "trigger-max-runtime=10000")
	proctest.Tool(t, bin, "", "check", example)
	proctest.Tool(t, bin, "3 passed", "test", example)
	proctest.Tool(t, bin, "deployed", "deploy", example, "--to", addr)
	l := &lab{t: t, conns: map[string]*respclient.Client{"": proctest.DialClient(t, addr)}}
	l.play("FCALL seat_request 2 seat waiting ann => held")

	page, err := http.Get("http://127.0.0.1:" + port + "/metrics")
	must(t, err)
	defer page.Body.Close()
	if text, _ := io.ReadAll(page.Body); !strings.Contains(string(text), `evald_trigger_jobs{trigger="hold_lapsed"} 1`) {
		t.Error("the metrics lack the timer")
	}

	file := filepath.Join(dir, "dump.rdb")
	proctest.Tool(t, bin, "(?s)waiting jobs and dead letters: 1 .*left out library venue",
		"export", "--addr", addr, "--rdb", file, "--for", "redis")
	must(t, os.WriteFile(filepath.Join(dir, "venue.lua"), []byte("#!lua name=venue\n"+
		"redis.register_trigger{name = 'no', prefix = '', callback = function() error('no') end}"), 0o600))
	proctest.Tool(t, bin, "warning: hold_lapsed has 1 waiting job", "deploy", dir, "--to", addr, "--allow-breaking")
	l.play("FLUSHALL")
	proctest.Tool(t, bin, "1 keys", "import", file, "--to", addr)
	l.play("HGET seat customer => ann\nDEL seat => -ERR ...(trigger no)")
}

func TestGuide(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/triggers.md")
	must(t, err)
	blocks, l := strings.Split(string(page), "```"), newLab(t, false)
	_, err = l.conn("").Do("FUNCTION", "LOAD", strings.TrimPrefix(blocks[1], "lua\n"))
	must(t, err)
	l.play(strings.NewReplacer("\n> ", "\n", "\n(integer) ", " => ", "\n(error) ", " => -").Replace(blocks[3]))
	l.play(`HSET order:{shop}:2 state open
XADD sales:{shop} * cents 5
advance 1h
XLEN mail:{shop} => 1
GET sum:{shop} => 5
advance 24h
GET sum:{shop} => nil`)
}

// TestReplica gives the replica the same callbacks, which must not run there. It has the jobs, and runs them once it is promoted.
func TestReplica(t *testing.T) {
	const library = `load a
  local later = redis.register_timer{name = 'later', callback = function(e) log('timer') end}
  redis.register_trigger{name = 't', prefix = 'k', callback = function(e) log(e.kind) later.after(e.key, 5) end}
  redis.register_cron{name = 'c', every = 2000, callback = function() log('cron') end}
`
	primary, replica := newLab(t, true), newLab(t, false)
	host, port, _ := net.SplitHostPort(primary.server.Addr())
	primary.play("CONFIG SET repl-diskless-sync-delay 0\n" + library + "SET k 1")
	replica.play("REPLICAOF " + host + " " + port + "\nawait GET k => 1")
	primary.play(library + "SET k 2\nadvance 5ms\nSET k2 1")
	replica.play(`await GET k2 => 1
advance 4s
LRANGE log 0 -1 => [create update timer create]
DBSIZE => 3
TRIGGER JOBS later 0 => [0 [[key k2 due 1800000000010 attempt 1 args []]]]
REPLICAOF NO ONE
await LRANGE log 0 -1 => [create update timer create timer cron]
log
DEL k
advance 2s
log => [delete timer cron]`)
}

func TestPauseEndsWithItsLuaTest(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "a.lua"), []byte("#!lua name=a\n"+
		"redis.register_trigger{name = 't', prefix = 'k', callback = function() redis.call('SET', 'fired', 1) end}"), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "a_test.lua"), []byte(`
test('pauses', function() redis.call('TRIGGER', 'PAUSE', 't') end)
test('fires', function() redis.call('SET', 'k', 1) expect(redis.call('GET', 'fired')).equals('1') end)`), 0o600))
	if out, err := proctest.Command(proctest.Build(t), "test", dir).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestDatesGuide(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/dates.md")
	must(t, err)
	blocks, l := strings.Split(string(page), "```"), newLab(t, false)
	_, err = l.conn("").Do("FUNCTION", "LOAD", strings.TrimPrefix(blocks[1], "lua\n"))
	must(t, err)
	session := strings.NewReplacer("\n> ", "\n", "\nOK", "", "\n1) (integer) ", " => [", "\n2) \"", " ", "\"\n3) \"", " ", "\"\n", "]")
	l.play(session.Replace(blocks[3]))
	const spend = "FCALL spend 2 {ann}:used {ann}:secret Asia/Tokyo 100\n"
	l.play("advance 390h59m59s999ms\n" + spend + spend + "GET {ann}:used => 3") // the last millisecond of January in Tokyo
	l.play("advance 1ms\n" + spend + spend + "GET {ann}:used => 2")
	l.play("advance 672h1ms\nGET {ann}:used => nil")
}
