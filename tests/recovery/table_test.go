// Package recovery runs every row of the table of situations in docs/operate/recovery.md on real processes.
package recovery

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// rows has the drills of each situation, by the text of the table's first column.
var rows = map[string]map[string]func(drill){
	"crash or power failure":                                         {"crash": drill.crash},
	"a minority of nodes is lost":                                    {"minority": drill.minority},
	"data was deleted by mistake, or a single server's disk is lost": {"restore": drill.restore, "mixed": drill.mixed},
	"a majority of nodes is lost for good":                           {"majority": drill.majority},
	"a node has no majority, and you need its data while it runs":    {"stale": drill.stale},
	"all machines of a sharded cluster are lost":                     {"restore-shards": drill.restoreShards},
	"a shard is down, and you need a backup or an export":            {"partial": drill.partial},
	"the machine of shard 0 is lost or wiped": {"first": drill.firstWiped, "first-password": drill.firstPassword,
		"first-unnoticed": drill.firstWipedUnnoticed, "first-backup": drill.firstFromBackup},
	"another shard is lost, and there is a replacement": {"replace": drill.replace, "source-lost": drill.sourceLost,
		"diverged": drill.diverged},
	"another shard is lost, and there is no replacement": {"target-lost": drill.targetLost},
	"a shard is lost, and its keys are expendable":       {"reset": drill.reset},
	"a majority of the machines of replicated shards is lost": {"source-lagged": drill.sourceLagged,
		"target-lagged": drill.targetLagged},
	"a shard refuses to start because it predates a slot move": {"outdated": drill.outdated, "outdated-joined": drill.outdatedJoined},
	"all shards need their earlier users, libraries and parameters": {"catalog-kept": drill.catalogKept,
		"catalog-merged": drill.catalogMerged, "catalog-restored": drill.catalogRestored, "catalog-reverted": drill.catalogReverted},
}

// elsewhere has the rows whose tests on real processes are in another package: a file, and the test in it.
var elsewhere = map[string][2]string{
	"you need the state of a chosen instant":   {"../archive/restore_test.go", "TestUndoAFlush"},
	"a shard is lost, and there is an archive": {"../archive/shards_test.go", "TestEachShardToItsNewestInstant"},
}

func TestEveryRowHasADrill(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/recovery.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| situation | use |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	unlisted := maps.Clone(rows)
	for line := range strings.Lines(table) {
		situation := strings.TrimSpace(strings.Split(line, "|")[1])
		if other, ok := elsewhere[situation]; ok {
			if source, err := os.ReadFile(other[0]); !strings.Contains(string(source), "\nfunc "+other[1]+"(") {
				t.Errorf("the row %q has lost its test %s: %v", situation, other[1], err)
			}
		} else if len(rows[situation]) == 0 {
			t.Errorf("no test for the row %q", situation)
		}
		delete(unlisted, situation)
	}
	for situation := range unlisted {
		t.Errorf("the table has no row %q", situation)
	}
}

// TestDrills recovers with `evald cluster recover`, and TestDrillsWithRestore with `evald restore`.
func TestDrills(t *testing.T) {
	testtier.Slow(t)
	runDrills(t, false)
}

// The drills that are left out do not use `evald cluster recover`, or differ only in the plan, which both commands share and
// TestSimulateLoss checks.
func TestDrillsWithRestore(t *testing.T) {
	testtier.Slow(t)
	runDrills(t, true, "crash", "minority", "restore", "restore-shards", "reset", "mixed", "stale", "target-lagged",
		"catalog-kept", "catalog-merged", "catalog-restored", "catalog-reverted")
}

func runDrills(t *testing.T, withRestore bool, except ...string) {
	bin := proctest.Build(t)
	var running sync.WaitGroup
	turns := make(chan struct{}, 4) // they mostly wait, so more than t.Parallel would allow on a small machine
	for _, drills := range rows {
		running.Go(func() { // a row's drills run in sequence: two replicated clusters at once can stall the disk
			turns <- struct{}{}
			defer func() { <-turns }()
			for name, run := range drills {
				if !slices.Contains(except, name) {
					t.Run(name, func(t *testing.T) { run(drill{t, bin, withRestore}) })
				}
			}
		})
	}
	running.Wait()
}

type drill struct {
	*testing.T
	bin         string
	withRestore bool // in the place of cluster recover
}

func (d drill) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// try runs evald with input on its standard input. A pattern that starts with ! expects a failure.
func (d drill) try(input, pattern string, args ...string) error {
	if d.withRestore && args[0] == "cluster" && args[1] == "recover" {
		args = append([]string{"restore"}, args[2:]...)
		if !slices.Contains(args, "--dir") {
			args = append(args, "--drop-lost-shards")
		}
	}
	out, err := proctest.TryTool(d.bin, input, proctest.AcrossLines(pattern), args...)
	if err == nil && (slices.Contains(args, "recover") || args[0] == "restore") {
		d.Logf("evald %s\n%s", strings.Join(args, " "), out)
	}
	return err
}

func (d drill) evald(pattern string, args ...string) {
	d.Helper()
	d.must(d.try("", pattern, args...))
}

// recover runs `evald cluster recover`, and answers its question with yes.
func (d drill) recover(pattern string, args ...string) {
	d.Helper()
	d.must(d.try("yes\n", pattern, append([]string{"cluster", "recover"}, args...)...))
}

// recoverAlone recovers from one directory that has every slot. Only `evald restore` asks.
func (d drill) recoverAlone(pattern, from, dir string) {
	d.Helper()
	args := []string{"cluster", "recover", "--from", from, "--dir", dir}
	if d.withRestore {
		d.evald("!not confirmed", args...)
		args = append(args, "--yes")
	}
	d.evald(pattern, args...)
}

func (d drill) status(pattern, addr string) {
	d.Helper()
	proctest.Eventually(d, func() error { return d.try("", pattern, "cluster", "status", "--check", "--addr", addr) })
}

// call runs a command, and follows a redirect. It returns the reply or the error as text.
func call(addr string, args ...string) string {
	reply, err := proctest.Do(addr, args...)
	if err == nil {
		return reply
	}
	if to, ok := remote.ParseRedirect(addr, strings.TrimPrefix(err.Error(), addr+": ")); ok && !to.Ask {
		if reply, err = proctest.Do(to.Addr, args...); err == nil {
			return reply
		}
	}
	return "error: " + err.Error()
}

// await repeats a command until its reply matches.
func (d drill) await(pattern, addr string, args ...string) {
	d.Helper()
	proctest.Eventually(d, func() error {
		if got := call(addr, args...); !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("%s: %q: got %.300q, want %s", addr, args, got, pattern)
		}
		return nil
	})
}

// as runs a command as a user.
func as(addr, user string, args ...string) string {
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	if _, err := c.Do("AUTH", user, "pw"); err != nil {
		return err.Error()
	}
	v, err := c.Do(args...)
	if err != nil {
		return err.Error()
	}
	return v.String()
}

// There is a key in each quarter of the slots, in this order. Each has a large hash beside it.
var keys = [4]string{"b", "c", "d", "a"} // slots 3300, 7365, 11298 and 15495

const (
	write = `for i = 1, 2000 do redis.call('HSET', KEYS[2], i, ARGV[1] .. string.rep('x', 100)) end
return redis.call('SET', KEYS[1], ARGV[1], 'EX', 3600)`
	read = `local v = redis.call('GET', KEYS[1]) or '-'
local whole = v == '-' and redis.call('EXISTS', KEYS[2]) == 0 or
  redis.call('TTL', KEYS[1]) > 3000 and redis.call('HLEN', KEYS[2]) == 2000 and redis.call('HGET', KEYS[2], 2000):sub(1, 1) == v
return whole and v or 'damaged'`
)

// fill gives all keys a value of one character.
func (d drill) fill(addr, value string) {
	d.Helper()
	for _, key := range keys {
		d.await("^OK$", addr, "EVAL", write, "2", key, "{"+key+"}big", value)
	}
}

// holds checks the value of each key, where - stands for none, and that each takes a write.
func (d drill) holds(addr, values string) {
	d.Helper()
	for i, key := range keys {
		d.await("^OK$", addr, "SET", "{"+key+"}new", "1")
		if got := call(addr, "EVAL", read, "2", key, "{"+key+"}big"); got != values[i:i+1] {
			d.Fatalf("key %s is %s, want %c", key, got, values[i])
		}
	}
}

// fence takes a lock from its holder, and returns the new fence.
func (d drill) fence(addr string) (fence int64) {
	d.Helper()
	proctest.Eventually(d, func() (err error) {
		_, err = fmt.Sscanf(call(addr, "FCALL", "lock_force", "2", "{b}lock", "{b}fence", rand.Text(), "60000"), "[%d", &fence)
		return err
	})
	return fence
}

// fencesPass checks that the next fence is above one that a recovery has lost.
func (d drill) fencesPass(addr string, lost int64) {
	d.Helper()
	if next := d.fence(addr); next <= lost {
		d.Errorf("the next fence is %d, after %d", next, lost)
	}
}

func (d drill) backup(addr string) string {
	d.Helper()
	dir := filepath.Join(d.TempDir(), "backup")
	d.evald("", "backup", "--addr", addr, "--to", dir)
	return dir
}

// lose ends a machine, and moves its directory away. It returns the new place.
func (d drill) lose(c *proctest.Cluster, machine int) string {
	d.Helper()
	c.Nodes[machine].Kill()
	old := filepath.Join(d.TempDir(), "old")
	d.must(os.Rename(c.Dir(machine), old))
	return old
}
