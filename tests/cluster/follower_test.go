package cluster

import (
	"os"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// newReader returns a client that reads from a follower.
func newReader(t testing.TB, addr string) *proctest.Conn {
	t.Helper()
	r := proctest.Dial(t, addr)
	r.Try("READONLY")
	return r
}

// TestFollowerServesClients: a client that reads from a follower finds there what others have loaded at the leader, and
// hears of what they write.
func TestFollowerServesClients(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "notify-keyspace-events=KA")
	follower := c.Addrs[(c.Leader(t)+1)%3]
	leader := c.DialLeader(t)
	leader.Do("SET tracked 1")
	leader.Do("RPUSH gone 1")
	leader.Do("XADD stream 1-1 f v")
	leader.Do("SCRIPT LOAD", "return redis.call('get', KEYS[1])")
	leader.Do("FUNCTION LOAD",
		"#!lua name=lib\nredis.register_function{function_name='seven', callback=function() return 7 end, flags={'no-writes'}}")
	leader.Do("ACL SETUSER ann on >secret ~* +@all")

	ann, events, tracks, blocked := newReader(t, follower), newReader(t, follower), newReader(t, follower), newReader(t, follower)
	ann.Await("OK", "AUTH ann secret") // the newest of all writes
	ann.Want("1", "EVALSHA_RO 4e6d8fc8bb01276962cce5371fa795a7763657ae 1 tracked")
	ann.Want("7", "FCALL_RO seven 0")
	tracks.Do("CLIENT TRACKING on REDIRECT", events.Do("CLIENT ID").Text)
	tracks.Do("GET tracked")
	events.Do("SUBSCRIBE __redis__:invalidate")
	events.Do("SUBSCRIBE __keyspace@0__:gone")
	id := blocked.Do("CLIENT ID").Text
	blocked.Send("XREAD BLOCK 0 STREAMS stream $")
	ann.Await("...flags=b...", "CLIENT LIST ID", id)

	leader.Do("SET tracked 2")
	leader.Do("DEL gone")
	leader.Do("XADD stream 2-1 f w")
	leader.Do("ACL DELUSER ann")
	events.WantNext("...invalidate...tracked...")
	events.WantNext("...__keyspace@0__:gone...del...")
	blocked.WantNext("...2-1...w...")
	if _, err := ann.Next(); err == nil || os.IsTimeout(err) {
		t.Error("the connection of a user who is gone is still open")
	}
}
