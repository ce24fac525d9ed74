package app

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// countScript issues another command unless the snapshot and the log have each earlier call exactly once.
const countScript = "-- Counts.\nif redis.call('INCR', 'n') ~= tonumber(ARGV[1]) then redis.call('EXISTS', 'wrong') end"

// A job that its worker has not popped is not paid.
const payScript = "if redis.call('LREM', 'active', 1, ARGV[1]) == 1 then return redis.call('INCRBY', 'paid', 10) end"

// startTraffic runs a producer and a worker until the test ends. The worker blocks before any recording, and is served during each.
func startTraffic(t *testing.T, addr string) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	producer, worker, admin := proctest.DialClient(t, addr), proctest.DialClient(t, addr), proctest.Dial(t, addr)
	sha := admin.Do("SCRIPT LOAD", countScript).Text
	paid := make(chan bool, 1)
	clients.Go(func() {
		defer close(paid)
		for job, err := worker.Do("BLMOVE", "jobs", "active", "LEFT", "RIGHT", "0"); err == nil; {
			worker.Do("EVAL", payScript, "0", job.String())
			paid <- true
			job, err = worker.Do("BLMOVE", "jobs", "active", "LEFT", "RIGHT", "0")
		}
	})
	clients.Go(func() {
		for n := 1; ; n++ {
			if _, err := producer.Do("EVALSHA", sha, "0", strconv.Itoa(n), strings.Repeat("x", 1000)); err != nil {
				return
			}
			if n%300 == 0 {
				producer.Do("RPUSH", "jobs", strconv.Itoa(n))
				<-paid
			}
		}
	})
	testwait.For(t, "the first job", func() bool { return admin.Try("EXISTS paid") == "1" })
}

// recordIn records 1 MB, and returns the output and whether the manifest calls the recording exact.
func recordIn(t *testing.T, dir string, status int, args ...string) (output string, exact bool) {
	t.Helper()
	output = evaldIn(t, dir, status, append([]string{"record", "--for", "1h", "--max-mb", "1"}, args...)...)
	var manifest struct{ Exact bool }
	data, _ := os.ReadFile(filepath.Join(dir, args[len(args)-1], "recording.json"))
	if err := json.Unmarshal(data, &manifest); err != nil {
		t.Fatalf("%v after\n%s", err, output)
	}
	return output, manifest.Exact
}

func evaldIn(t *testing.T, dir string, status int, args ...string) string {
	t.Helper()
	cmd := exec.Command("evald", args...)
	cmd.Dir = dir
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != status {
		t.Fatalf("evald %v: exit status %d, want %d\n%s", args, got, status, out)
	}
	return string(out)
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("want %q in\n%s", want, got)
	}
}

func writeScript(t *testing.T, path, source string) {
	os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRecordAndReplay(t *testing.T) {
	testtier.Slow(t)
	dir, addr, other := t.TempDir(), proctest.FreeAddr(t), proctest.FreeAddr(t)
	startProgram(t, dir, "serve", "--addr", addr, "--dir", "data", "--set", "appendfsync=no").until("Ready to accept")
	startProgram(t, dir, "serve", "--addr", other, "--in-memory").until("Ready to accept")
	admin := proctest.Dial(t, addr)
	admin.Do("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 1 end)")
	startTraffic(t, addr)
	writeScript(t, filepath.Join(dir, "lua/pay.lua"), payScript)
	if out, exact := recordIn(t, dir, 0, "--addr", addr, "--dir", "lua", "r"); !exact {
		t.Errorf("the recording is not exact:\n%s", out)
	}
	var names []string
	filepath.WalkDir(filepath.Join(dir, "r"), func(path string, e fs.DirEntry, _ error) error {
		if info, _ := e.Info(); info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		names = append(names, e.Name())
		return nil
	})
	wantText(t, strings.Join(names, " "), ".lua mine.library.lua pay.lua snapshot.rdb traffic.log")
	wantText(t, evaldIn(t, dir, 1, "record", "--addr", addr, "r"), "already exists")
	wantText(t, evaldIn(t, dir, 0, "verify", "--recording", "r"), "(100%) issued")
	wantText(t, evaldIn(t, dir, 0, "verify", "--recording", "r", "--addr", other), "(100%) issued")

	// Each round starts from the snapshot, and leaves nothing.
	evaldIn(t, dir, 0, "bench", "--recording", "r", "--addr", other, "--rounds", "2", "--pace", "100")
	target := proctest.Dial(t, other)
	target.Do("CONFIG", "RESETSTAT")
	evaldIn(t, dir, 0, "bench", "--recording", "r", "--addr", other, "--rounds", "2")
	if stats := target.Do("INFO commandstats").Text; strings.Contains(stats, "cmdstat_exists") || !strings.Contains(stats, "cmdstat_incrby") {
		t.Errorf("the benchmark took other paths than the recording:\n%s", stats)
	}
	target.Want("0", "DBSIZE")

	// A script keeps its name through any edit, here or in the recording's own directory.
	for _, scripts := range []string{"lua", "r/scripts"} {
		writeScript(t, filepath.Join(dir, scripts, "pay.lua"), "return 99")
		wantText(t, evaldIn(t, dir, 2, "verify", "--recording", "r", "--dir", scripts), "pay: the reply differs")
	}

	// A managed service forbids PSYNC, and perhaps more.
	for name, c := range map[string]struct {
		denied, want string
		status       int
	}{"psync": {"-psync", "copied one by one (PSYNC was refused: NOPERM", 0}, "dump": {"-psync -dump", "missing: a snapshot", 1},
		"show": {"-script", "missing: the text of 1 script", 1}} {
		admin.Do("ACL SETUSER " + name + " on >secret ~* &* +@all " + c.denied)
		out, _ := recordIn(t, dir, c.status, "--addr", "redis://"+name+":secret@"+addr, name)
		wantText(t, out, c.want)
	}
	admin.Do("ACL SETUSER blind on >secret ~* +@all -monitor")
	wantText(t, evaldIn(t, dir, 1, "record", "--addr", "redis://blind:secret@"+addr, "none"), "MONITOR: NOPERM")
	if _, err := os.Stat(filepath.Join(dir, "none")); err == nil {
		t.Error("a failed recording has left its directory")
	}
}

// Redis does not show when it forks. A recording may be inexact, but must then say so.
func TestRecordOnPeers(t *testing.T) {
	testtier.Slow(t)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			dir, addr, exacts := t.TempDir(), peer.Start(t), 0
			startTraffic(t, addr)
			writeScript(t, filepath.Join(dir, "lua/count.lua"), countScript)
			for i, delay := range []string{"0", "1", "0", "1", "1", "1"} {
				proctest.Dial(t, addr).Do("CONFIG", "SET", "repl-diskless-sync-delay", delay)
				if out, exact := recordIn(t, dir, 0, "--addr", addr, "--dir", "lua", strconv.Itoa(i)); exact {
					exacts++
					wantText(t, evaldIn(t, dir, 0, "verify", "--recording", strconv.Itoa(i)), "(100%) issued")
				} else {
					wantText(t, out, "writes at the start of the log may be missing")
				}
			}
			if exacts == 0 {
				t.Error("no recording is exact")
			}
		})
	}
}

func TestRecordThroughAFailover(t *testing.T) {
	testtier.Slow(t)
	dir, addr, other := t.TempDir(), proctest.FreeAddr(t), proctest.FreeAddr(t)
	startProgram(t, dir, "serve", "--addr", addr, "--in-memory").until("Ready to accept")
	startProgram(t, dir, "serve", "--addr", other, "--in-memory").until("Ready to accept")
	admin, output := proctest.Dial(t, addr), make(chan []byte)
	go func() {
		out, _ := exec.Command("evald", "record", "--addr", addr, "--for", "1h", filepath.Join(dir, "r")).CombinedOutput()
		output <- out
	}()
	testwait.For(t, "the snapshot", func() bool {
		info, err := os.Stat(filepath.Join(dir, "r/snapshot.rdb"))
		return err == nil && info.Size() > 0
	})
	admin.Do("SET k v")
	admin.Do("REPLICAOF " + strings.Replace(other, ":", " ", 1))
	const lack = "the end of the traffic: there was a failover"
	wantText(t, string(<-output), "missing: "+lack)
	wantText(t, evaldIn(t, dir, 0, "verify", "--recording", "r"), "warning: the recording lacks "+lack)
}
