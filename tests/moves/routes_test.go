package moves

// Every way in which data gets from one server to another.

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A route fills a source with trip.fill, and returns the server that has got its data.
type route struct {
	name   string
	medium attribute.Medium
	move   func(t *trip) *proctest.Conn
	tool   bool           // it has printed trip.said
	except []attribute.ID // that the route treats otherwise than its medium
	files  []string       // that implement it: see TestEveryRouteIsKnown
}

// A trip is one run of a route.
type trip struct {
	*testing.T
	before view
	said   string
}

func (t *trip) start(args ...string) *proctest.Node {
	return proctest.StartNode(t, evald(t.T), args...)
}

func (t *trip) run(args ...string) { t.said += proctest.Tool(t, evald(t.T), "", args...) }

// fill seeds a server, and notes what it then shows.
func (t *trip) fill(c *proctest.Conn) *proctest.Conn {
	seed(c)
	t.before = look(c)
	return c
}

// two returns a filled server and an empty one.
func (t *trip) two() (from, to *proctest.Node) {
	from, to = t.start(), t.start()
	t.fill(from.Dial())
	return from, to
}

func (t *trip) follow(replica *proctest.Conn, primary string) {
	host, port, _ := net.SplitHostPort(primary)
	replica.Do("REPLICAOF", host, port)
	proctest.Await(t, "the link", func() bool { return replica.Info("link_state") == "up" })
}

// failOver makes the replica the primary.
func (t *trip) failOver(primary, replica *proctest.Conn) *proctest.Conn {
	primary.Do("FAILOVER")
	proctest.Await(t, "the failover", func() bool { return replica.Info("role") == "master" })
	return replica
}

// byKey copies the libraries with FUNCTION DUMP, and then each key.
func byKey(send func(from, to *proctest.Conn, addr, key string)) func(*trip) *proctest.Conn {
	return func(t *trip) *proctest.Conn {
		from, to := t.two()
		a, b := from.Dial(), to.Dial()
		b.Do("FUNCTION RESTORE", a.Do("FUNCTION DUMP").Text)
		for _, key := range a.Do("KEYS *").Elems {
			send(a, b, to.Addr, key.Text)
		}
		return b
	}
}

func importFrom(options ...string) func(*trip) *proctest.Conn {
	return func(t *trip) *proctest.Conn {
		from, to := t.two()
		t.run(append([]string{"import", "--from", from.Addr, "--to", to.Addr}, options...)...)
		return to.Dial()
	}
}

func (t *trip) export(from string, options ...string) (file string) {
	file = filepath.Join(t.TempDir(), "dump.rdb")
	t.run(append([]string{"export", "--addr", from, "--rdb", file}, options...)...)
	return file
}

func exportAndImport(options ...string) func(*trip) *proctest.Conn {
	return func(t *trip) *proctest.Conn {
		from, to := t.two()
		t.run("import", t.export(from.Addr, options...), "--to", to.Addr)
		return to.Dial()
	}
}

func (t *trip) backUp(addr string) (dir string) {
	dir = filepath.Join(t.TempDir(), "backup")
	t.run("backup", "--addr", addr, "--to", dir)
	return dir
}

func (t *trip) restore(from ...string) (dir string) {
	dir = filepath.Join(t.TempDir(), "data")
	t.run(append([]string{"restore", "--dir", dir, "--from"}, from...)...)
	return dir
}

// shards starts two, of which shard 0 has the slot of the keys.
func (t *trip) shards() (first, second *proctest.Conn) {
	s := proctest.StartShards(t, evald(t.T), 2, 1)
	first, second = s.DialLeader(t, 0), s.DialLeader(t, 1)
	if strings.HasPrefix(first.Try("EXISTS {m}"), "-") || second.Try("EXISTS {m}") == "0" {
		t.moveSlot(second, first)
	}
	return first, second
}

func (t *trip) moveSlot(from, to *proctest.Conn) {
	slot := from.Try("CLUSTER KEYSLOT {m}")
	from.Do("CLUSTER MIGRATESLOTS SLOTSRANGE", slot, slot, "NODE", to.Do("CLUSTER MYID").Text)
	to.Await("0", "EXISTS {m}")
	from.AwaitMatch("MOVED", "EXISTS {m}")
}

var withoutStore = []string{"--set", "appendonly=no", "--set", "save="}

func routes() []route {
	return []route{
		{name: "export for redis", medium: attribute.Redis, tool: true, move: func(t *trip) *proctest.Conn {
			from, to := t.two()
			file := t.export(from.Addr, "--for", "redis", "--skip-unsupported")
			c := to.Dial()
			c.Do("FUNCTION LOAD", shop)
			t.run("import", file, "--to", to.Addr)
			return c
		}},
		{name: "DUMP and RESTORE", medium: attribute.Payload, files: []string{"engine/command/dump.go", "scripting/function_dump.go"},
			move: byKey(func(from, to *proctest.Conn, _, key string) {
				to.Do("RESTORE", key, strconv.Itoa(max(0, from.Int("PEXPIRETIME", key))), from.Do("DUMP", key).Text, "ABSTTL")
			})},
		{name: "MIGRATE", medium: attribute.Payload, files: []string{"server/cmd_migrate.go"},
			except: []attribute.ID{attribute.Expiry}, // it sends the remaining time
			move: byKey(func(from, _ *proctest.Conn, addr, key string) {
				host, port, _ := net.SplitHostPort(addr)
				from.Do("MIGRATE", host, port, key, "0", "60000")
			})},
		{name: "import by SCAN", medium: attribute.Payload, tool: true, move: importFrom("--scan"), files: []string{"cli/transfer/source.go"}},
		{name: "export by SCAN", medium: attribute.Payload, tool: true, move: exportAndImport("--scan")},
		{name: "import of a backup", medium: attribute.Payload, files: []string{"cli/pitr/keys.go"}, move: func(t *trip) *proctest.Conn {
			from, to := t.two()
			c := to.Dial()
			c.Do("FUNCTION RESTORE", from.Dial().Do("FUNCTION DUMP").Text)
			t.run("import", t.restore(t.backUp(from.Addr)), "--to", to.Addr, "--missing")
			return c
		}},
		{name: "import from a server", medium: attribute.File, tool: true, move: importFrom(),
			files: []string{"cli/app/app.go", "cli/transfer/target.go", "cli/transfer/attributes.go", "scripting/trigger/command.go"}},
		{name: "export and import", medium: attribute.File, tool: true, move: exportAndImport()},
		{name: "import from shards", medium: attribute.File, tool: true, move: func(t *trip) *proctest.Conn {
			first, _ := t.shards()
			to := t.start()
			t.run("import", "--from", t.fill(first).Addr, "--to", to.Addr)
			return to.Dial()
		}},
		{name: "import into shards", medium: attribute.File, tool: true, except: []attribute.ID{attribute.Layout},
			move: func(t *trip) *proctest.Conn {
				from := t.start()
				t.fill(from.Dial()).Do("DEL stranded{m}") // see TestShardsRefuseAnUndeclaredType
				first, second := t.shards()
				t.moveSlot(first, second)
				t.run("import", "--from", from.Addr, "--to", first.Addr)
				return second
			}},
		{name: "SAVE and a start", medium: attribute.File, files: []string{"server/save.go", "server/internal/rdbfile/rdbfile.go"},
			move: func(t *trip) *proctest.Conn {
				n := t.start(withoutStore...)
				t.fill(n.Dial()).Do("SAVE")
				n.Restart()
				return n.Dial()
			}},
		{name: "a start on an export", medium: attribute.File, move: func(t *trip) *proctest.Conn {
			from := t.start()
			t.fill(from.Dial())
			return t.start("--dir", filepath.Dir(t.export(from.Addr))).Dial()
		}},
		{name: "full sync", medium: attribute.Link, move: func(t *trip) *proctest.Conn {
			from, to := t.two()
			t.follow(to.Dial(), from.Addr)
			return t.failOver(from.Dial(), to.Dial())
		}, files: []string{"server/internal/replication/snapshot.go", "server/redisrepl/fullsync.go", "server/replication.go"}},
		{name: "stream", medium: attribute.Link, move: func(t *trip) *proctest.Conn {
			from, to := t.start(), t.start()
			t.follow(to.Dial(), from.Addr)
			return t.failOver(t.fill(from.Dial()), to.Dial())
		}, files: []string{"server/internal/replication/replay.go", "server/redisrepl/encode.go", "server/redisrepl/patch.go",
			"server/redisrepl/attributes.go", "server/internal/replication/downstream.go"}},
		{name: "stream that Redis shares", medium: attribute.Link, move: func(t *trip) *proctest.Conn {
			from, to := t.start(), t.start()
			t.follow(to.Dial(), from.Addr)
			other := from.Dial()
			other.Send("SYNC") // like Redis, it takes no patches
			c := from.Dial()
			proctest.Await(t, "the other replica", func() bool { return c.Info("sync_full") == "2" })
			other.Close()
			return t.failOver(t.fill(c), to.Dial())
		}},
		{name: "migrate", medium: attribute.Link, tool: true, except: []attribute.ID{attribute.Users}, // it copies them itself
			move: func(t *trip) *proctest.Conn {
				from, to := t.two()
				t.run("migrate", "--from", from.Addr, "--to", to.Addr, "--cutover")
				return to.Dial()
			}},
		{name: "restart", medium: attribute.Store, move: func(t *trip) *proctest.Conn {
			n := t.start()
			t.fill(n.Dial())
			n.Restart()
			return n.Dial()
		}},
		{name: "backup", medium: attribute.Store, move: func(t *trip) *proctest.Conn {
			n := t.start()
			t.fill(n.Dial())
			return t.start("--dir", t.restore(t.backUp(n.Addr))).Dial()
		}},
		{name: "archive", medium: attribute.Store, move: func(t *trip) *proctest.Conn {
			url := "file://" + t.TempDir()
			n := t.start("--set", "archive-url="+url)
			c := n.Dial()
			proctest.Await(t, "a checkpoint", func() bool { return c.Number("archive_last_checkpoint_time") > 0 })
			t.fill(c).Send("SHUTDOWN")
			<-n.Done
			return t.start("--dir", t.restore(url)).Dial()
		}},
		{name: "Raft", medium: attribute.Store, except: []attribute.ID{attribute.Membership}, move: func(t *trip) *proctest.Conn {
			cluster := proctest.StartCluster(t, evald(t.T), 3)
			t.fill(cluster.DialLeader(t))
			cluster.Nodes[cluster.Leader(t)].Kill()
			return cluster.DialLeader(t)
		}},
		{name: "slot move", medium: attribute.Store,
			files:  []string{"cluster/shard/move/source.go", "cluster/shard/move/target.go", "server/internal/sharding/move.go"},
			except: []attribute.ID{attribute.Membership, attribute.Layout, attribute.EarlierLayouts}, // shard 0 keeps them for all
			move: func(t *trip) *proctest.Conn {
				first, second := t.shards()
				t.moveSlot(t.fill(first), second)
				return second
			}},
		{name: "restart of shards", medium: attribute.Store, move: func(t *trip) *proctest.Conn {
			s := proctest.StartShards(t, evald(t.T), 1, 1)
			t.fill(s.DialLeader(t, 0))
			s.Nodes[0].Signal(os.Interrupt)
			<-s.Nodes[0].Done
			s.Start(t, 0)
			s.AwaitWhole(t)
			return s.DialLeader(t, 0)
		}},
	}
}
