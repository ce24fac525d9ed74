package compat

// The recorded calls of every release, on the other routes than a direct connection.

import (
	"crypto/tls"
	"maps"
	"net/http"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A route starts servers whose clock is stopped, and returns a function that runs a command there.
type route func(t *testing.T) func(line string) reply.Value

func overTLS(t *testing.T) func(string) reply.Value {
	ca, port := certtest.New(t), proctest.FreePort(t)
	args := []string{"--in-memory", "--dir", t.TempDir(), "--set", "tls-port=" + port}
	for name, value := range ca.Parameters() {
		args = append(args, "--set", name+"="+value)
	}
	stopClock(start(t, proctest.Build(t), args...).Dial(), 0)
	nc, err := tls.Dial("tcp", "127.0.0.1:"+port, ca.Client("client"))
	check(t, err)
	c := proctest.NewConn(t, "127.0.0.1:"+port, nc)
	return func(line string) reply.Value { return try(c, line) }
}

func overHTTP(t *testing.T) func(string) reply.Value {
	port := proctest.FreePort(t)
	c := start(t, proctest.Build(t), "--in-memory", "--dir", t.TempDir(), "--set", "rest-port="+port).Dial()
	stopClock(c, 0)
	c.Do("ACL SETUSER app on >pw ~* &* +@all")
	target := proctest.REST{Client: &http.Client{Timeout: testwait.Timeout}, URL: "http://127.0.0.1:" + port, Token: "app:pw"}
	return func(line string) reply.Value {
		words, err := reply.Words(line)
		check(t, err)
		got, err := target.Do(words...)
		check(t, err)
		return got
	}
}

// throughFollower connects to a node that never leads. With failovers, the other two swap their roles before each command.
func throughFollower(failovers bool) route {
	return func(t *testing.T) func(string) reply.Value {
		cluster := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "enable-debug-command=yes")
		first := cluster.Leader(t)
		leader, other, follower := cluster.Dial(t, first), cluster.Dial(t, (first+1)%3), cluster.Dial(t, (first+2)%3)
		for _, c := range []*proctest.Conn{follower, other, leader} {
			stopClock(c, 0)
		}
		return func(line string) reply.Value {
			if failovers {
				other.Await("OK", "CLUSTER FAILOVER") // it may not have the newest entry yet
				leader, other = other, leader
			}
			return try(follower, line)
		}
	}
}

func TestReleasesOnEveryRoute(t *testing.T) {
	promised := promises(t, "functions", append(releases(t), "corrections"))
	maps.DeleteFunc(promised, func(_, reply string) bool { return reply == "" }) // names of libraries
	for name, open := range map[string]route{"TLS": overTLS, "HTTP": overHTTP, "follower": throughFollower(false),
		"failover": throughFollower(true)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			do, got := open(t), facts{}
			for _, scenario := range recordedScenarios(promised) {
				do("FLUSHALL")
				maps.Copy(got, playWith(do, scenario))
			}
			compare(t, promised, got)
		})
	}
}
