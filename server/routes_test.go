package server

// The recorded sessions on every route, apart from the differences that docs/reference/routes.md lists.

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/corpus"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

type testRoute struct {
	rows  []string // of the manual's table that apply
	start func(t *testing.T) corpus.Target
}

func testRoutes() map[string]testRoute {
	threaded := func(o *Options) { likeRedis(o); withThreads(o) }
	return map[string]testRoute{
		"TLS": {nil, func(t *testing.T) corpus.Target { return tlsTarget(t, likeRedis) }},
		"threads": {nil, func(t *testing.T) corpus.Target {
			return remoteTarget(t, corpus.TCP(startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0"; threaded(o) }).Addr()))
		}},
		"threads-TLS": {nil, func(t *testing.T) corpus.Target { return tlsTarget(t, threaded) }},
		"HTTP": {[]string{"HTTP"}, func(t *testing.T) corpus.Target {
			c, w, _ := startREST(t, map[string]string{"script-concurrency": "no"})
			w.steps("ACL DELUSER app; ACL SETUSER default >pw; CONFIG RESETSTAT")
			return overREST{remoteTarget(t, nil), proctest.REST{Client: c.http, URL: c.url, Token: "pw"}}
		}},
		"leader":   {[]string{"cluster"}, func(t *testing.T) corpus.Target { return clusterTarget(t, 0) }},
		"follower": {[]string{"cluster", "follower"}, func(t *testing.T) corpus.Target { return clusterTarget(t, 2) }},
		"failover": {[]string{"cluster", "follower"}, func(t *testing.T) corpus.Target { return failingOver{clusterTarget(t, 2)} }},
	}
}

func tlsTarget(t *testing.T, change func(*Options)) corpus.Target {
	ca := certtest.New(t)
	_, addr := startTLS(t, ca, change)
	config := ca.Client("client")
	return remoteTarget(t, func() (net.Conn, error) { return tls.Dial("tcp", addr, config) })
}

// overREST sends each command as a request.
type overREST struct {
	*corpus.Remote // has no clients
	rest           proctest.REST
}

func (r overREST) Do(_ string, args []string) ([]reply.Value, error) {
	v, err := r.rest.Do(args...)
	return []reply.Value{v}, err
}

type inCluster struct {
	*corpus.Remote
	cluster *fakeCluster
}

// clusterTarget connects to one node of a cluster, which node 0 leads.
func clusterTarget(t *testing.T, node int) inCluster {
	c := newFakeCluster(t, 3, likeRedis)
	for i := range c.nodes {
		w := c.dial(i)
		w.until("0", "DBSIZE")
		w.conn.Close()
	}
	remote := remoteTarget(t, corpus.TCP(c.nodes[node].options.Addr))
	remote.Control = func() (net.Conn, error) { return c.running(c.leading()).Dial(), nil }
	return inCluster{remote, c}
}

func (c *fakeCluster) leading() int { return int(c.nodes[0].View().Leader - 1) }

// Do repeats on every node the commands by which a recording prepares its server.
func (r inCluster) Do(client string, args []string) ([]reply.Value, error) {
	got, err := r.Remote.Do(client, args)
	if line := strings.ToUpper(strings.Join(args, " ")); strings.HasPrefix(line, "DEBUG SET-") || strings.HasPrefix(line, "DEBUG CLOCK") {
		for step := range r.cluster.nodes { // the leader last, or the others would take over a later time from it
			w := r.cluster.dial((r.cluster.leading() + 1 + step) % len(r.cluster.nodes))
			w.call(args...)
			w.conn.Close()
		}
	}
	return got, err
}

// failingOver passes the leadership between nodes 0 and 1 after each command, unless the manual says that a client would notice.
type failingOver struct{ inCluster }

func (f failingOver) Between() {
	c, from := f.cluster, f.cluster.leading()
	f.CloseControl()
	s, done, waiting := c.running(from), make(chan error, 1), 0
	s.Do(func() {
		exists := func(key string) bool { return s.ks.DB(int(key[0])).Alive([]byte(key[1:])) }
		stays := func(c *conn) bool {
			return c.peer.origin.node != 0 && (!c.portable() || c.wait.postponed() ||
				c.wait.block != nil && slices.ContainsFunc(c.wait.block.keys, exists))
		}
		if waiting = s.waits.count; waiting > 1 || s.busy.depth > 0 || s.paused.until != 0 || slices.ContainsFunc(s.clients.all, stays) {
			done <- errors.ErrUnsupported
			return
		}
		s.leadership.transfer(c.nodes[1-from].id, func(err error) { done <- err })
	})
	switch err := <-done; err {
	case errors.ErrUnsupported:
	case nil:
		next, follower := c.running(1-from), c.running(2)
		testwait.For(c.t, "the clients to reach the next leader", func() (arrived bool) {
			next.Do(func() {
				proxied := slices.DeleteFunc(slices.Clone(next.clients.all), func(c *conn) bool { return c.kind != relayedClient })
				arrived = next.member.leads && next.waits.count <= waiting && len(proxied) >= follower.member.relays.Len() &&
					!slices.ContainsFunc(proxied, func(c *conn) bool { return c.wait.postponed() || c.in.Pending() > 0 })
			})
			return arrived
		})
	default:
		c.t.Fatal(err)
	}
}

// routeDifferences returns the commands in each route's rows of the manual's table.
func routeDifferences(t *testing.T) map[string][]string {
	page, err := os.ReadFile("../docs/reference/routes.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (\\w+) \\| `(.*?)` \\|").FindAllStringSubmatch(string(page), -1) {
		rows[row[1]] = append(rows[row[1]], strings.Split(row[2], "`, `")...)
	}
	return rows
}

// differing returns the first of the commands that a block has, or "".
func differing(b corpus.Block, commands []string) string {
	for _, l := range b.Lines {
		for _, command := range commands {
			if strings.HasPrefix(strings.ToUpper(strings.Join(l.Args, " ")+" "), strings.ToUpper(command+" ")) {
				return command
			}
		}
	}
	return ""
}

// applicable returns the blocks of a file that can run on a route. Where later blocks depend on one that cannot, the file ends.
func applicable(f corpus.File, differences map[string][]string) *corpus.File {
	all := f.Blocks
	f.Blocks = nil
	for _, b := range all {
		inCluster := differing(b, differences["cluster"])
		waits := slices.ContainsFunc(b.Lines, func(l corpus.Line) bool { return l.Waits() })
		switch overHTTP := differences["HTTP"]; {
		case overHTTP != nil && (waits || differing(b, append(overHTTP, "ACL LIST")) != ""): // the test's token needs a password
			return &f
		case strings.HasPrefix(inCluster, "CONFIG SET"), differing(b, differences["follower"]) == "MONITOR":
			return &f
		case inCluster == "":
			f.Blocks = append(f.Blocks, b)
		}
	}
	return &f
}

func TestSessionsOnEveryRoute(t *testing.T) {
	testtier.Slow(t)
	files, err := corpus.Glob("testdata/sessions")
	if err != nil || len(files) == 0 {
		t.Fatal("no sessions", err)
	}
	table := routeDifferences(t)
	for name, route := range testRoutes() {
		differences := map[string][]string{}
		for _, row := range route.rows {
			differences[row] = slices.Clip(table[row])
		}
		for _, whole := range files {
			f := applicable(*whole, differences)
			if len(f.Blocks) == 0 {
				continue
			}
			t.Run(name+"/"+strings.TrimSuffix(filepath.Base(f.Path), ".txt"), func(t *testing.T) {
				t.Parallel()
				got, err := f.Run(route.start(t))
				if err != nil {
					t.Fatal(err)
				}
				for i, b := range f.Blocks {
					if d := corpus.Compare(b.Want, got[i]); d != "" && differing(b, differences["follower"]) == "" {
						t.Errorf("%s:%d: %s", f.Path, b.Number, d)
					}
				}
			})
		}
	}
}

// The table must not excuse a command that no recording has.
func TestRouteDifferencesAreRecorded(t *testing.T) {
	files, _ := corpus.Glob("testdata/sessions")
	table := routeDifferences(t)
	if len(table) != 3 {
		t.Errorf("the table has rows for %d routes, want 3", len(table))
	}
	for route, commands := range table {
		for _, command := range commands {
			has := func(b corpus.Block) bool { return differing(b, []string{command}) != "" }
			if !slices.ContainsFunc(files, func(f *corpus.File) bool { return slices.ContainsFunc(f.Blocks, has) }) {
				t.Errorf("the manual lists %s for the route %s, but no recording has it", command, route)
			}
		}
	}
}
