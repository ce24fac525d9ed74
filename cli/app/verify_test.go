package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// libraryKinds are the files of testdata/libraries. Each has the functions take and pay.
var libraryKinds = []string{"timer", "cron", "trigger", "consumer", "owner", "module"}

// writeLog writes a MONITOR log whose commands, which are split at spaces outside quotes, are 1 ms apart. "" lets 50 ms pass.
func writeLog(t *testing.T, dir string, commands ...string) {
	var log strings.Builder
	micros := int64(1_700_000_000_000_000)
	for _, command := range commands {
		if micros += 1000; command == "" {
			micros += 50_000
			continue
		}
		fmt.Fprintf(&log, "%d.%06d [0 a:1] %s\n", micros/1e6, micros%1e6, command)
	}
	writeScript(t, filepath.Join(dir, "log"), log.String())
}

func quoted(format string, args ...any) string {
	return `"` + strings.ReplaceAll(fmt.Sprintf(format, args...), " ", `" "`) + `"`
}

// shopTraffic has that many XADDs. Only the timer of stock:2 is still waiting at its end.
func shopTraffic(sales int, tenant string) (commands []string) {
	for i := range 12 {
		commands = append(commands, quoted("FCALL take 1 stock:%d %d %[1]d %[3]s", i%3, 2+i%4, tenant), quoted("SET hold:%d 1 PX 200", i%6))
		for n := range sales / 12 {
			commands = append(commands, quoted("XADD sales * cents %d", 10+i+n%2))
		}
		commands = append(commands, "", quoted("FCALL pay 1 stock:%d", i%2))
	}
	return append(commands, quoted("FCALL pay 1 stock:0"))
}

// writeVersions writes a library to old, and with one text replaced to new.
func writeVersions(t *testing.T, dir, kind, from, to string) {
	source, err := os.ReadFile(filepath.Join("testdata/libraries", kind+".lua"))
	if err != nil || !strings.Contains(string(source), from) {
		t.Fatalf("%s lacks %q: %v", kind, from, err)
	}
	writeScript(t, filepath.Join(dir, "old/lib.lua"), string(source))
	writeScript(t, filepath.Join(dir, "new/lib.lua"), strings.Replace(string(source), from, to, 1))
}

var verifyVersions = []string{"verify", "--monitor", "log", "--dir", "new", "--against", "old"}

type plantedChange struct {
	kind, from, to string
	status         int
	want           string
}

func plantedChanges() []plantedChange {
	list := []plantedChange{
		{"timer", "3600000", "3600", 2, `the timer remind of "stock:0" in database 0 differs`},
		{"timer", "'please pay'", "'pay'", 2, `arguments ["pay"]`},
		{"timer", "remind.cancel(keys[1])", "remind.due(keys[1])", 2, "not set"},
		{"timer", "retries = 2", "retries = 3", 2, "the registration of remind differs"},
		{"timer", "name = 'tick',", "name = 'tick', db = 0,", 2, "any_db"},
		{"timer", "e.key, 40", "e.key, 45", 2, "the timer tick"},
		{"timer", "'ticks', e.args[1]", "'ticks', e.key", 2, "timer tick: the list of published messages differs"},
		{"timer", "'reminded', 1", "'reminded', 2", 2, `timer remind: the value of "reminded"`},
		{"timer", "redis.call('INCRBY', 'reminded', 1)", "error('no')", 2, "the last failure of remind differs"},
		{"timer", "refund = 50", "refund = 5", 1, "timer: changed code never ran at line 30"},
		{"timer", "('refund', ", "('repay', ", 2, "the registration of refund differs"},
		{"timer", "e.key, 1) < 3", "e.key, 1) < 2", 2, "the timer remind"},
		{"timer", "3600000", "3600000 + 0", 0, ""},
		{"timer", "'reminded', 1", "'reminded', 1 + 0", 0, "ran early"},
		{"timer", "unused = 1", "unused = 2", 0, ""},
		{"cron", "0 3 * * *", "* 3 * * *", 2, "the registration of reset differs"},
		{"cron", "Europe/Berlin", "Europe/Paris", 2, "Europe/Paris"},
		{"cron", "key = 'sum'", "key = 'total'", 2, `key "total"`},
		{"cron", "e.key, 0", "e.key, 1", 2, `cron reset: the value of "sum"`},
		{"cron", "every = 100", "every = 101", 2, "the registration of sample differs"},
		{"cron", "'stock:1'", "'stock:2'", 2, `cron sample: the value of "samples"`},
		{"cron", "name = 'reset'", "name = 'clear'", 2, "none"},
		{"cron", "e.key, 0", "e.key, 0 + 0", 0, "ran early"},
		{"trigger", "-12", "-8", 2, "EMPTY there is none left"},
		{"trigger", "none left", "nothing left", 2, "FCALL take: the reply differs"},
		{"trigger", "'last', e.key", "'last', e.kind", 2, `trigger floor: the value of "last"`},
		{"trigger", "'stock', e:new()", "'stock', e.key", 2, "trigger floor: the list of published messages differs"},
		{"trigger", "'stock:'", "'stock'", 2, "the registration of floor differs"},
		{"trigger", "{'expire'}", "{'expire', 'evict'}", 2, `on ["expire", "evict"]`},
		{"trigger", "'lapsed', 1", "'lapsed', 2", 2, `trigger lapsed: the value of "lapsed"`},
		{"trigger", "'lapsed', 1", "'lapsed', 1 + 0", 0, ""},
		{"consumer", "'sum', e.fields.cents", "'sum', e.fields.cents + 1", 2, `consumer sum: the value of "sum"`},
		{"consumer", "error('unlucky')", "return", 2, "the last failure of sum differs"},
		{"consumer", "5000", "500", 2, "max_lag 500"},
		{"consumer", "retries = 0", "retries = 0, db = 1", 2, "db 1"},
		{"consumer", "'sum', e.fields.cents", "'sum', e.fields.cents + 0", 0, ""},
		{"owner", "'run-as-owner'", "'check-keys'", 2, "flags [check-keys]"},
		{"owner", "(caller)", "(string)", 2, "argument 3 is the caller"},
		{"owner", "stock=stock:<item>", "stock", 2, `keys ["stock:<2>"]`},
		{"owner", "redis.caller()", "'acme'", 2, `the value of "audit"`},
		{"owner", "{'no-writes'}", "{}", 2, "the registration of pay differs"},
		{"owner", "stock:<item> (string)\n-- @arg amount (count)\n-- @arg item", "stock:<sku> (string)\n-- @arg n (count)\n-- @arg sku", 0, ""},
		{"module", "+ 120", "+ 1200", 2, "FCALL take: the reply differs"},
		{"module", "LEASE.ADD key'", "LEASE.ADD key [NOW]'", 2, "the registration of LEASE.ADD differs"},
		{"module", "LEASE.ADD key',", "LEASE.ADD key', flags = {'allow-oom'},", 2, "the registration of LEASE.ADD differs"},
		{"module", "'over'", "'gone'", 2, "gone"},
		{"module", "'over'", "'over' .. ''", 0, ""},
	}
	for _, kind := range libraryKinds {
		list = append(list, plantedChange{kind, "keys[1], args[1])", "keys[1], args[1] * 2)", 2, "differ"},
			plantedChange{kind, "keys[1], args[1])", "keys[1], args[1] + 0)", 0, "0 of "})
	}
	return list
}

func TestVerifyFindsChangesInLibraries(t *testing.T) {
	for i, c := range plantedChanges() {
		t.Run(fmt.Sprint(c.kind, i), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			writeLog(t, dir, append(shopTraffic(24, "bob"), quoted("FCALL take 1 stock:9 1 9 acme"))...)
			writeVersions(t, dir, c.kind, c.from, c.to)
			t.Logf("%q becomes %q", c.from, c.to)
			wantText(t, evaldIn(t, dir, c.status, verifyVersions...), c.want)
		})
	}
}

func TestVerifyPassesUnchangedLibraries(t *testing.T) {
	testtier.Slow(t)
	for _, kind := range libraryKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			writeLog(t, dir, shopTraffic(1008, "bob")...)
			writeVersions(t, dir, kind, "", "")
			for range 20 {
				wantText(t, evaldIn(t, dir, 0, verifyVersions...), " keys differ")
			}
		})
	}
}

// On real clocks timers run by the log's clock, and the server is left as it was.
func TestVerifyLibrariesOnAServer(t *testing.T) {
	testtier.Slow(t)
	for _, kind := range []string{"timer", "trigger", "consumer", "owner"} {
		t.Run(kind, func(t *testing.T) {
			dir, addr := t.TempDir(), proctest.FreeAddr(t)
			startProgram(t, dir, "serve", "--addr", addr, "--in-memory").until("Ready to accept")
			verify := append([]string{"verify", "--addr", addr}, verifyVersions[1:]...)
			// A hold of 200 s expires by the log's clock only.
			traffic := strings.Split(strings.ReplaceAll(strings.Join(shopTraffic(120, "default"), "\n"), `"200"`, `"200000"`), "\n")
			traffic = append(append(traffic, make([]string, 4000)...), quoted("GET hold:1"), quoted("GET lapsed"))
			writeLog(t, dir, traffic...)
			writeVersions(t, dir, kind, "", "")
			for range 20 {
				out := evaldIn(t, dir, 0, verify...)
				wantText(t, out, map[string]string{"timer": "timer tick", "trigger": "trigger lapsed", "consumer": "consumer sum"}[kind])
			}
			writeVersions(t, dir, kind, "keys[1], args[1])", "keys[1], args[1] + 0)")
			evaldIn(t, dir, 0, verify...)
			writeVersions(t, dir, kind, "keys[1], args[1])", "keys[1], args[1] * 2)")
			evaldIn(t, dir, 2, verify...)
			if kind == "timer" {
				writeVersions(t, dir, kind, "3600000", "3000000")
				wantText(t, evaldIn(t, dir, 2, verify...), "the timer remind")
			}
			admin := proctest.Dial(t, addr)
			admin.Want("0", "DBSIZE")
			for _, entry := range admin.Do("TRIGGER LIST").Elems {
				for i := 0; i < len(entry.Elems); i += 2 {
					name, value := entry.Elems[i].Text, entry.Elems[i+1].Text
					if want, ok := map[string]string{"state": "active", "jobs": "0", "dead_letters": "0"}[name]; ok && value != want {
						t.Errorf("afterwards %s of %s = %s, want %s", name, entry.Elems[1].Text, value, want)
					}
				}
			}
		})
	}
}

func TestVerifyAgainstPeers(t *testing.T) {
	testtier.Slow(t)
	eval := func(source string) string { return fmt.Sprintf(`"EVAL" %q "0"`, source) }
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			dir, verify := t.TempDir(), []string{"verify", "--monitor", "log", "--addr", peer.Start(t)}
			commands := []string{quoted("SET s text")}
			for _, source := range []string{"error('boom')", "return nil + 1", "return redis.call('INCR', 's')", "redis.call()",
				"redis.call('GET')", "redis.call('GET', {})", "redis.call('SUBSCRIBE', 'a')", "return redis.pcall('GET')",
				"redis.call('TIME') error('up', 2)", "return select(2, pcall(redis.call, 'GET'))", "error({err = 'MY own'})"} {
				commands = append(commands, eval(source))
			}
			for i := 0; i < 60 && peer == redistest.Redis88; i++ {
				commands = append(commands, quoted("XADD x IDMP p %d * a 1", i/2), quoted("XADD y MAXLEN ~ 9 IDMPAUTO p * a %d", i/2),
					quoted("XADD x * b 2"), quoted("XADD none NOMKSTREAM IDMP p 1 * a 1"),
					eval("return redis.call('XADD', 'z', 'idmp', 'p', '~', '*', 1, 2)"), "")
			}
			writeLog(t, dir, commands...)
			evaldIn(t, dir, 0, verify...)

			// An evald stands in for the peer, to tell whether the code that only the peer has has run.
			const old = "if ARGV[1] then if ARGV[2] then redis.call('SET', 'a', 1) end end return #redis.call('SPOP', 'set', 1)"
			writeScript(t, filepath.Join(dir, "old/s.lua"), old)
			verify = append(verify, "--dir", "new", "--against", "old")
			writeLog(t, dir, quoted("SADD set a b c d e f"), eval(old)+` "1"`, eval(old)+` "1"`)
			writeScript(t, filepath.Join(dir, "new/s.lua"), strings.Replace(old, "'set', 1", "'set', 1 + 0", 1))
			evaldIn(t, dir, 0, verify...)
			writeScript(t, filepath.Join(dir, "new/s.lua"), strings.Replace(old, "redis.call('SET', 'a', 1)", "", 1))
			wantText(t, evaldIn(t, dir, 1, verify...), "s: changed code never ran at old line 1")
		})
	}
}

func TestVerifyLeavesNewCronJobsPaused(t *testing.T) {
	dir, addr := t.TempDir(), proctest.FreeAddr(t)
	startProgram(t, dir, "serve", "--addr", addr, "--in-memory").until("Ready to accept")
	const library = "#!lua name=%s\nredis.register_cron{name = '%[1]s', schedule = '@yearly', callback = function() end}"
	admin := proctest.Dial(t, addr)
	admin.Do("FUNCTION", "LOAD", fmt.Sprintf(library, "theirs"))
	writeScript(t, filepath.Join(dir, "new/lib.lua"), fmt.Sprintf(library, "ours"))
	writeLog(t, dir, quoted("SET k v"))
	wantText(t, evaldIn(t, dir, 0, "verify", "--monitor", "log", "--dir", "new", "--addr", addr), "the cron job ours stays paused")
	wantText(t, admin.Do("TRIGGER LIST ours").String(), "paused")
	wantText(t, admin.Do("TRIGGER LIST theirs").String(), "active")
}

// A log need not have the libraries. The first side then runs those of the snapshot, and never silently the new ones.
func TestVerifyTakesLibrariesFromTheSnapshot(t *testing.T) {
	dir, addr := t.TempDir(), proctest.FreeAddr(t)
	startProgram(t, dir, "serve", "--addr", addr, "--in-memory").until("Ready to accept")
	writeLog(t, dir, shopTraffic(0, "bob")...)
	writeVersions(t, dir, "owner", "keys[1], args[1])", "keys[1], args[1] * 2)")
	source, _ := os.ReadFile(filepath.Join(dir, "old/lib.lua"))
	proctest.Dial(t, addr).Do("FUNCTION", "LOAD", string(source))
	evaldIn(t, dir, 0, "export", "--addr", addr, "--rdb", "dump.rdb", "--scan")
	verify := func(status int, args ...string) string {
		return evaldIn(t, dir, status, append([]string{"verify", "--monitor", "log"}, args...)...)
	}
	wantText(t, verify(2, "--rdb", "dump.rdb", "--dir", "new"), "FCALL take: the reply differs")
	verify(0, "--rdb", "dump.rdb", "--dir", "old")
	writeScript(t, filepath.Join(dir, "scripts/unused.lua"), "return 1")
	wantText(t, verify(0, "--rdb", "dump.rdb", "--dir", "scripts"), "0 of 37 calls")
	wantText(t, verify(1, "--dir", "new"), "the recording lacks the library owner")
}
