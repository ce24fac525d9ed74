package recovery

// The drills without shards.

import (
	"path/filepath"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

func (d drill) server() (*proctest.Shards, string) {
	s := proctest.NewShards(d, d.bin, 0, 1)
	s.Start(d, 0)
	d.fill(s.Addrs[0], "1")
	return s, s.Addrs[0]
}

func (d drill) crash() {
	s, addr := d.server()
	s.Nodes[0].Kill()
	s.Start(d, 0)
	d.holds(addr, "1111")
}

func (d drill) restore() {
	s, addr := d.server()
	d.fence(addr)
	backup := d.backup(addr)
	lost := d.fence(addr)
	d.await("OK", addr, "FLUSHALL")
	d.lose(s.Cluster, 0)
	d.evald("restored", "restore", "--from", backup, "--dir", s.Dir(0))
	s.Start(d, 0)
	d.holds(addr, "1111")
	d.fencesPass(addr, lost)
}

// mixed gives one server's backup, directory and archive to the planner.
func (d drill) mixed() {
	archive := d.TempDir()
	s := proctest.NewShards(d, d.bin, 0, 1)
	addr := s.Addrs[0]
	s.Start(d, 0, "--set", "archive-url=file://"+archive)
	d.fill(addr, "1")
	backup := d.backup(addr)
	d.await("archive_last_checkpoint_time:[1-9]", addr, "INFO", "persistence")
	d.fill(addr, "2")
	between := time.Now().Format(time.RFC3339Nano)
	d.fill(addr, "3")
	lost := d.fence(addr)
	call(addr, "SHUTDOWN")
	<-s.Nodes[0].Done
	old := d.lose(s.Cluster, 0)

	run := func(pattern string, more ...string) {
		d.Helper()
		d.evald(pattern, append([]string{"restore", "--dir", s.Dir(0), "--from", backup}, more...)...)
	}
	run("intact.*dry run", "--dry-run")
	run("!all keys from "+old+"; may be missing.*not confirmed", "--from", old)
	run("all keys from "+backup+";.*dry run", "--from", old, "--prefer", backup, "--dry-run")
	run("!"+old+" was last written.*not before --until", "--from", archive, "--from", old, "--until", between, "--yes")
	run("all keys from "+archive+";.*recovered 8 keys", "--from", archive, "--until", between, "--yes")
	s.Start(d, 0)
	d.holds(addr, "2222")
	d.fencesPass(addr, lost)
}

func (d drill) minority() {
	c := proctest.StartCluster(d, d.bin, 3)
	d.fill(c.Addrs[0], "1")
	d.lose(c, 2)

	// A server with the lost node's address is no member.
	stranger, err := proctest.RunAt(d.bin, c.Addrs[2], "--in-memory")
	d.must(err)
	defer stranger.Kill()
	d.status("!belongs to another cluster", c.Addrs[0])
	stranger.Kill()

	d.await(c.Addrs[2]+" is silent", c.Addrs[c.Leader(d)], "INFO", "replication")
	c.Start(d, 2)
	c.AwaitWhole(d)
	d.evald("", "cluster", "failover", "--addr", c.Addrs[0], c.Addrs[2])
	d.status("", c.Addrs[2])
	d.holds(c.Addrs[2], "1111")
}

// stale backs up a follower that has missed writes: alone, and as soon as the others are back.
func (d drill) stale() {
	c := proctest.StartCluster(d, d.bin, 3)
	d.fill(c.Addrs[0], "1")
	c.AwaitWhole(d)
	leader := c.Leader(d)
	lone, other := (leader+1)%3, (leader+2)%3
	d.backup(c.Addrs[lone]) // which proves that it has these writes
	call(c.Addrs[lone], "SHUTDOWN")
	<-c.Nodes[lone].Done
	d.fill(c.Addrs[leader], "2")
	lost := d.fence(c.Addrs[leader])
	c.Nodes[leader].Kill()
	c.Nodes[other].Kill()
	c.Start(d, lone)
	d.await(`\nloading:0`, c.Addrs[lone], "INFO", "persistence")

	rescued := filepath.Join(d.TempDir(), "rescued")
	args := []string{"backup", "--addr", c.Addrs[lone], "--to", rescued}
	d.evald("!may lack acknowledged writes.*--allow-stale", args...)
	d.evald("!cannot be combined", append(args, "--allow-stale", "--keep", "1")...)
	d.evald("STALE backup", append(args, "--allow-stale")...)

	c.Start(d, other)
	whole := filepath.Join(d.TempDir(), "whole")
	proctest.Eventually(d, func() error { return d.try("", "", "backup", "--addr", c.Addrs[lone], "--to", whole) })
	for backup, values := range map[string]string{rescued: "1111", whole: "2222"} {
		dir := filepath.Join(d.TempDir(), "data")
		d.evald("restored", "restore", "--from", backup, "--dir", dir)
		addr := proctest.StartNode(d, d.bin, "--dir", dir).Addr
		d.holds(addr, values)
		d.fencesPass(addr, lost)
	}
}

func (d drill) majority() {
	c := proctest.StartCluster(d, d.bin, 3)
	d.fill(c.Addrs[0], "1")
	c.AwaitWhole(d)
	d.lose(c, 0)
	d.lose(c, 1)
	d.status("!no leader", c.Addrs[2])
	old := d.lose(c, 2)
	dryRun, report := "!are for shards", "recovered 8 keys.*may be missing"
	if d.withRestore {
		dryRun, report = `\(term \d+, index \d+\).*dry run`, "may be missing.*recovered 8 keys"
	}
	d.evald(dryRun, "cluster", "recover", "--from", old, "--dir", c.Dir(2), "--dry-run")
	d.recoverAlone(report, old, c.Dir(2))
	for i := range c.Nodes {
		c.Start(d, i)
	}
	c.AwaitWhole(d)
	d.status("", c.Addrs[0])
	d.holds(c.Addrs[0], "1111")
}
