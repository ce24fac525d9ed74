package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
)

// reader is a client that reads from a follower.
type reader struct {
	t testing.TB
	*respclient.Client
}

func newReader(t testing.TB, addr string) reader {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	c, err := respclient.Dial(ctx, addr)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { c.Close() }) // nothing waits longer
	r := reader{t, c}
	r.do("READONLY")
	return r
}

func (r reader) do(args ...string) string {
	r.t.Helper()
	v, err := r.Do(args...)
	if _, refused := err.(respclient.Error); err != nil && !refused {
		r.t.Fatalf("%q: %v", args, err)
	} else if refused {
		return err.Error()
	}
	return v.String()
}

// until repeats a command until its reply contains want: a follower is a few ms behind.
func (r reader) until(want string, args ...string) {
	r.t.Helper()
	for !strings.Contains(r.do(args...), want) {
	}
}

// hears waits for a message or a late reply.
func (r reader) hears(want ...string) {
	r.t.Helper()
	v, err := r.Receive()
	for _, w := range want {
		if err != nil || !strings.Contains(v.String(), w) {
			r.t.Errorf("got %q and %v, want %q", v.String(), err, want)
		}
	}
}

// TestFollowerServesClients: a client that reads from a follower finds there what others have loaded at the leader, and
// hears of what they write.
func TestFollowerServesClients(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "notify-keyspace-events=KA")
	follower := c.Addrs[(c.Leader(t)+1)%3]
	write := func(args ...string) {
		t.Helper()
		if _, err := c.Do(c.Leader(t), args...); err != nil {
			t.Fatalf("%q: %v", args, err)
		}
	}
	write("SET", "tracked", "1")
	write("RPUSH", "gone", "1")
	write("XADD", "stream", "1-1", "f", "v")
	write("SCRIPT", "LOAD", "return redis.call('get', KEYS[1])")
	write("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function{function_name='seven', callback=function() return 7 end, flags={'no-writes'}}")
	write("ACL", "SETUSER", "ann", "on", ">secret", "~*", "+@all")

	ann, events, tracks, blocked := newReader(t, follower), newReader(t, follower), newReader(t, follower), newReader(t, follower)
	ann.until("OK", "AUTH", "ann", "secret") // the newest of all writes
	for want, args := range map[string][]string{
		"1": {"EVALSHA_RO", "4e6d8fc8bb01276962cce5371fa795a7763657ae", "1", "tracked"},
		"7": {"FCALL_RO", "seven", "0"},
	} {
		if got := ann.do(args...); got != want {
			t.Errorf("%q: %q, want %q", args, got, want)
		}
	}
	tracks.do("CLIENT", "TRACKING", "on", "REDIRECT", events.do("CLIENT", "ID"))
	tracks.do("GET", "tracked")
	events.do("SUBSCRIBE", "__redis__:invalidate")
	events.do("SUBSCRIBE", "__keyspace@0__:gone")
	id := blocked.do("CLIENT", "ID")
	blocked.Send("XREAD", "BLOCK", "0", "STREAMS", "stream", "$")
	if err := blocked.Flush(); err != nil {
		t.Fatal(err)
	}
	ann.until("flags=b", "CLIENT", "LIST", "ID", id)

	write("SET", "tracked", "2")
	write("DEL", "gone")
	write("XADD", "stream", "2-1", "f", "w")
	write("ACL", "DELUSER", "ann")
	events.hears("invalidate", "tracked")
	events.hears("__keyspace@0__:gone", "del")
	blocked.hears("2-1", "w")
	if _, err := ann.Receive(); err == nil {
		t.Error("the connection of a user who is gone is still open")
	}
}
