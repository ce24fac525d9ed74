package compat

// Data that moves between the last release and this one. tests/moves has the routes between two current servers.

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

const ownedLibrary = `#!lua name=shop
local module = redis.register_module{name = 'shop'}
local Item = module.type{name = 'item', fields = {'price'},
  tables = {bids = {columns = {'who:string', 'bid:number'}, key = 'who', indexes = {best = {'-bid'}}}}}
module.command{syntax = 'ITEM.SET key', callback = function(key)
  local item = Item.create(key)
  item.price = 100 item.bids:set('ann', 1) item.bids:set('bob', 2)
  return redis.protect(key)
end}
module.command{syntax = 'ITEM.GET key', flags = {'no-writes'}, callback = function(key)
  local item = Item.open(key)
  return {item.price, (item.bids.best:at(1))}
end}
redis.register_trigger{name = 'spy', prefix = 'watched', callback = function() redis.call('GET', 'secret') end}`

func TestUpgradeMovesData(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	old, current := buildCommit(t, lastRelease(t)).bin, proctest.Build(t)
	start := func(bin string) (*proctest.Node, *proctest.Conn) {
		n := proctest.StartNode(t, bin)
		c := n.Dial()
		c.Do("ACL SETUSER clerk on nopass +@all ~watched*")
		return n, c
	}
	filled := func(bin string) (*proctest.Node, *proctest.Conn) {
		n, c := start(bin)
		c.DoAll([]string{"FUNCTION", "LOAD", ownedLibrary}, []string{"TRIGGER", "OWNER", "shop", "clerk"}, []string{"ITEM.SET", "k"})
		return n, c
	}
	// arrived checks the value, and that the trigger cannot read the secret.
	arrived := func(c *proctest.Conn, refusal string) {
		t.Helper()
		c.Want("[100 bob]", "ITEM.GET k")
		c.WantMatch(refusal, "SET watched 1")
	}
	const waits, restricted = "has no owner yet", "NOPERM|ACL failure"
	// upgradedReplica has followed a primary with the last release, and resumes with this one.
	upgradedReplica := func(primary *proctest.Node) (*proctest.Node, *proctest.Conn) {
		installed := filepath.Join(t.TempDir(), "evald")
		check(t, os.Symlink(old, installed))
		n, c := start(installed)
		host, port, _ := net.SplitHostPort(primary.Addr)
		c.Do("REPLICAOF", host, port)
		c.AwaitMatch("link_state:up", "INFO replication")
		check(t, os.Remove(installed))
		check(t, os.Symlink(current, installed))
		n.Restart()
		c = n.Dial()
		c.AwaitMatch("link_state:up", "INFO replication")
		return n, c
	}

	source, from := filled(old)
	_, to := start(current)
	to.Do("FUNCTION RESTORE", from.Do("FUNCTION DUMP").Text)
	to.Do("RESTORE k 0", from.Do("DUMP k").Text)
	arrived(to, waits)

	file := filepath.Join(t.TempDir(), "dump.rdb")
	proctest.Tool(t, old, "1 keys", "export", "--addr", source.Addr, "--rdb", file)
	for _, input := range [][]string{{file}, {"--from", source.Addr}} {
		target, to := start(current)
		proctest.Tool(t, current, "shop has no owner", append([]string{"import", "--to", target.Addr}, input...)...)
		arrived(to, waits)
	}

	_, to = upgradedReplica(source)
	to.Do("REPLICAOF NO ONE")
	arrived(to, waits)

	target, to := upgradedReplica(source)
	proctest.Tool(t, current, "not moved: protection from eviction", "migrate", "--from", source.Addr, "--to", target.Addr, "--cutover")
	arrived(to, restricted)

	source, from = filled(current)
	_, to = upgradedReplica(source)
	to.Do("REPLICAOF NO ONE")
	arrived(to, restricted)
	to.WantMatch("protected_keys:1\r", "INFO memory")

	target, to = start(old)
	proctest.Tool(t, current, "!too old to keep that", "import", "--from", source.Addr, "--to", target.Addr)
	to.Do("FUNCTION LOAD", ownedLibrary)
	to.Do("RESTORE k 0", from.Do("DUMP k").Text)
	to.Want("[100 bob]", "ITEM.GET k")
}
