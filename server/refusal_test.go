package server

import (
	"bytes"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

const clusterDown = "-CLUSTERDOWN The cluster is down"

// pipeline sends commands, separated by semicolons, in one write.
func (w *wire) pipeline(lines string) {
	w.t.Helper()
	if _, err := w.conn.Write([]byte(strings.ReplaceAll(lines, "; ", "\r\n") + "\r\n")); err != nil {
		w.t.Fatal(err)
	}
}

// reads checks the next replies.
func (w *wire) reads(want ...string) {
	w.t.Helper()
	for i := range want {
		if got := w.read(); got != want[i] {
			w.t.Fatalf("reply %d = %s, want %s", i, got, want[i])
		}
	}
}

// leaderless returns a cluster of two nodes that has lost its leader, with k set to 1.
func leaderless(t *testing.T) *fakeCluster {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k 1")
	c.agree()
	c.depose()
	for i := range c.nodes {
		s := c.running(i)
		s.await(t, "the loss of the leader", func() bool { return !s.member.leads && s.member.leader() == nil })
	}
	return c
}

// timeOutParked ends the wait for a leader of one command, as soon as there is one.
func (s *Server) timeOutParked(t *testing.T) {
	t.Helper()
	s.await(t, "a command that waits for a leader", func() bool {
		for _, c := range s.clients.all {
			if c.wait.postponed() {
				c.wait.deadline -= s.member.parkLimit()
				s.router.endParking()
			}
			if c.gaveUp > 0 && c.gaveUp == c.received {
				return true
			}
		}
		return false
	})
}

func TestRefusedMultiRunsNothing(t *testing.T) {
	const aborted = "-EXECABORT Transaction discarded because of previous errors."
	for leader, rest := range [][]string{{clusterDown, clusterDown}, {"QUEUED", aborted}} {
		c := leaderless(t)
		w := c.dial(1)
		w.pipeline("MULTI; DECRBY alice 10")
		c.running(1).timeOutParked(t)
		w.reads("OK", clusterDown)
		c.elect(leader)
		c.dial(1).until("OK", "SET k 2")
		w.pipeline("INCRBY bob 10; EXEC; MGET alice bob")
		w.reads(append(rest, "[(nil) (nil)]")...)
	}
}

func TestRefusedWatchGuardsItsTransaction(t *testing.T) {
	c := leaderless(t)
	guarded, proxied, pooled := c.dial(0), c.dial(1), c.dial(1)
	for i, w := range []*wire{guarded, proxied, pooled} {
		w.send("WATCH k")
		if i < 2 {
			c.running(i).timeOutParked(t)
		}
		w.reads(clusterDown)
	}
	pooled.expect("UNWATCH", "OK")
	c.elect(0)
	c.dial(1).until("OK", "SET k 2")
	guarded.pipeline("MULTI; SET k unguarded; EXEC")
	guarded.reads("OK", "QUEUED", "(nil array)")
	proxied.pipeline("MULTI; SET k unguarded; EXEC")
	proxied.ended()
	pooled.pipeline("MULTI; INCR k; EXEC")
	pooled.reads("OK", "QUEUED", "[3]")
}

func TestDiscardNeedsNoLeader(t *testing.T) {
	c := leaderless(t)
	w := c.dial(1)
	w.pipeline("MULTI; SET k 2; DISCARD; PING")
	c.running(1).timeOutParked(t)
	w.reads("OK", clusterDown, "OK", "PONG")
}

func TestRefusedModeClosesTheConnection(t *testing.T) {
	c := leaderless(t)
	for _, mode := range []string{"SCRIPT DEBUG YES", "CLIENT TRIGGERS OFF", "CLIENT TRACKING ON", "CLIENT REPLY OFF"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			w := c.dial(1)
			w.t = t
			w.pipeline(mode + "; PING")
			w.reads(clusterDown)
			w.ended()
		})
	}
}

// After the first command of a pipeline has given up, no other one waits. A later command does.
func TestPipelineWaitsOnceForALeader(t *testing.T) {
	c := leaderless(t)
	w, s := c.dial(1), c.running(1)
	s.Do(func() { s.config.ElectionTimeout = 3_600_000 })
	w.pipeline("INCR k; INCR k; INCR k")
	s.timeOutParked(t)
	w.reads(clusterDown, clusterDown, clusterDown)
	w.send("INCR k")
	s.await(t, "the next wait", func() bool { return len(s.router.parked) == 1 })
	c.elect(0)
	w.reads("2")
}

func TestUnconfirmedExecEndsItsTransaction(t *testing.T) {
	c := unconfirmedCluster(t)
	w := c.dial(1)
	w.expect("READONLY", "OK")
	w.queue("GET k")
	w.expect("EXEC", clusterDown)
	w.expect("PING", "PONG")
}

// Each case is a pipeline whose first commands meet a busy script or a load, and whose other commands follow after it.
func TestRefusalsOfOneServerKeepTheMeaning(t *testing.T) {
	for _, tc := range []struct{ refusal, during, after, want string }{
		{"busy", "SELECT 1", "CLIENT INFO", " db=1 "},
		{"busy", "CLIENT TRIGGERS OFF", "", ""},
		{"busy", "CLIENT NO-TOUCH ON", "", ""},
		{"busy", "SCRIPT DEBUG YES", "", ""},
		{"no store", "MULTI", "SET k v", "QUEUED"},
		{"no store", "MULTI; DISCARD", "SET k v", "OK"},
		{"no store", "WATCH k", "MULTI; SET k v; EXEC", "(nil array)"},
		{"no store", "WATCH k; UNWATCH", "MULTI; SET k v; EXEC", "[OK]"},
	} {
		s := startServer(t, nil)
		w := newWire(t, s.Dial())
		w.expect("PING", "PONG")
		s.Do(func() {
			c := s.clients.all[0]
			if tc.refusal == "busy" {
				s.busy.depth, s.busy.refusal = 1, s.scripts.BusyError()
			} else {
				s.env.Redirect = refuseWithoutStore
			}
			for line := range strings.SplitSeq(tc.during, "; ") {
				s.execute(c, bytes.Fields([]byte(line)))
			}
			s.busy.depth, s.env.Redirect = 0, nil
		})
		for range strings.SplitSeq(tc.during, "; ") {
			w.read()
		}
		if tc.after == "" {
			w.ended()
			continue
		}
		got := ""
		for line := range strings.SplitSeq(tc.after, "; ") {
			got = w.do(line)
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s with %s, then %s = %s, want %s", tc.during, tc.refusal, tc.after, got, tc.want)
		}
	}
}

func TestLoginThatGotLoadingLeavesNoUser(t *testing.T) {
	c := newFakeCluster(t, 1, nil)
	w, s := c.dial(0), c.running(0)
	w.until("OK", "SET k v")
	s.Do(func() {
		s.env.Loading = true
		s.execute(s.clients.all[0], bytes.Fields([]byte("AUTH ann pw")))
		s.env.Loading = false
		s.acl.loaded()
	})
	w.reads("-LOADING Redis is loading the dataset in memory")
	w.expect("DEL k", "-NOAUTH Authentication required.")
}

func TestRefusedCommandEndsClientCaching(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.do("HELLO 3")
	w.expect("CLIENT TRACKING ON OPTOUT", "OK")
	w.expect("CLIENT CACHING NO", "OK")
	w.do("GET")
	if got := w.do("CLIENT TRACKINGINFO"); strings.Contains(got, "caching-no") {
		t.Errorf("the next read would not be tracked: %s", got)
	}
}

func TestHTTPPipelineWaitsOnceForALeader(t *testing.T) {
	port := proctest.FreePort(t)
	c := newFakeCluster(t, 1, func(o *Options) {
		o.Config["rest-port"], o.Config["user"], o.Config["cluster-election-timeout"] = port, "ann on >pw ~* +@all", "60000"
		o.Config["rest-max-requests"] = fewRequests
	})
	c.dial(0).until("OK", "SET k 1")
	c.depose()
	s, response := c.running(0), make(chan string)
	s.await(t, "the step-down", func() bool { return !s.member.leads })
	client := newRESTClient(t, port).as("ann:pw")
	go func() { response <- client.post("/pipeline", `[["INCR","k"],["INCR","k"],["INCR","k"]]`) }()
	s.timeOutParked(t)
	if got := <-response; strings.Count(got, "CLUSTERDOWN") != 3 {
		t.Errorf("the response = %s, want three refusals", got)
	}
}
