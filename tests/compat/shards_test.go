package compat

// A backup of two shards for each store format: its manifest, and the rows that only shards have.

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func shardsFixture(name string) fixture { return fixture("shards/" + name) }

func TestRecordFixtureOfShards(t *testing.T) {
	if !strings.HasPrefix(*fixtureFlag, "store-") {
		t.Skip("run by make compat-fixture")
	}
	s, dir := proctest.StartShards(t, buildCommit(t, *record).bin, 2, 1), t.TempDir()
	for _, call := range [][]string{{"SET", "a", "kept"}, {"SCRIPT", "FLUSH"},
		{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('read', function(k) return redis.call('GET', k[1]) end)"},
		{"SCRIPT", "DEPLOY", "one", "return 1"}, {"BACKUP", dir}} {
		_, err := proctest.Do(s.Addr(1, 0), call...)
		check(t, err)
	}
	writeFile(t, shardsFixture(*fixtureFlag).file(".tar.gz"), archive(t, dir))
}

func TestBackupsOfShards(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	files, _ := filepath.Glob(shardsFixture("*").file(".tar.gz"))
	if len(files) == 0 {
		t.Fatal("no fixture")
	}
	for _, file := range files {
		s, f := proctest.NewShards(t, bin, 2, 1), shardsFixture(strings.TrimSuffix(filepath.Base(file), ".tar.gz"))
		run(t, ".", bin, "restore", "--from", f.extract(t), "--dir", s.Dir(0))
		s.Start(t, 0)
		s.AwaitWhole(t)
		if got, err := proctest.Do(s.Addr(1, 0), "FCALL", "read", "1", "a"); got != "kept" {
			t.Errorf("%s: %q, %v", file, got, err)
		}
		var format int
		fmt.Sscanf(filepath.Base(file), "store-%d", &format)
		if got, err := proctest.Do(s.Addr(1, 0), "SCRIPT", "SHOW", "one"); format >= 9 && got != "return 1" {
			t.Errorf("%s: the script named one is %q, %v", file, got, err)
		}
		_, err := proctest.Do(s.Addr(1, 0), "FUNCTION", "FLUSH")
		check(t, err)

		writeNewRows(s.DialShard(t, 1, 0))
		s.Nodes[0].Signal(syscall.SIGTERM)
		<-s.Nodes[0].Done
		s.Start(t, 0)
		s.AwaitWhole(t)
		c := s.DialShard(t, 1, 0)
		c.Want("kept", "GET a")
		wantNewRows(c)
	}
}
