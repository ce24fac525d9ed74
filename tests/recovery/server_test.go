package recovery

// The drills without shards.

import "github.com/evald/evald/internal/testutil/proctest"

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
	backup := d.backup(addr)
	d.await("OK", addr, "FLUSHALL")
	d.lose(s.Cluster, 0)
	d.evald("restored", "restore", "--from", backup, "--dir", s.Dir(0))
	s.Start(d, 0)
	d.holds(addr, "1111")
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

func (d drill) majority() {
	c := proctest.StartCluster(d, d.bin, 3)
	d.fill(c.Addrs[0], "1")
	c.AwaitWhole(d)
	d.lose(c, 0)
	d.lose(c, 1)
	d.status("!no leader", c.Addrs[2])
	old := d.lose(c, 2)
	d.evald("!are for shards", "cluster", "recover", "--from", old, "--dir", c.Dir(2), "--dry-run")
	d.evald("recovered 8 keys.*may be missing", "cluster", "recover", "--from", old, "--dir", c.Dir(2))
	for i := range c.Nodes {
		c.Start(d, i)
	}
	c.AwaitWhole(d)
	d.status("", c.Addrs[0])
	d.holds(c.Addrs[0], "1111")
}
