package server

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/corpus"
)

// TestSessions runs the files of testdata/sessions, which are about connections and the server's own commands, over pipes and over TCP.
func TestSessions(t *testing.T) {
	files, err := corpus.Glob("testdata/sessions")
	if err != nil || len(files) == 0 {
		t.Fatal("no sessions", err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f.Path), ".txt"), func(t *testing.T) {
			f.Record(t, false, func(redis func() (net.Conn, error), _ bool) corpus.Target {
				if redis == nil {
					redis = pipes(startServer(t, likeRedis))
				}
				return remoteTarget(t, redis)
			})
			t.Run("pipe", func(t *testing.T) { f.Test(t, remoteTarget(t, pipes(startServer(t, likeRedis))), false) })
			t.Run("tcp", func(t *testing.T) {
				s := startServer(t, func(o *Options) {
					likeRedis(o)
					o.Addr = "127.0.0.1:0"
				})
				f.Test(t, remoteTarget(t, corpus.TCP(s.Addr())), false)
			})
		})
	}
}

// likeRedis lets no command run beside a long script: in the sessions, others get BUSY.
func likeRedis(o *Options) { o.Config["script-concurrency"], o.Config["script-rollback"] = "no", "no" }

// remoteTarget returns what runs a file over connections that dial makes.
func remoteTarget(t *testing.T, dial func() (net.Conn, error)) *corpus.Remote {
	r := &corpus.Remote{Dial: dial}
	t.Cleanup(r.Close)
	return r
}

// pipes returns a dial that connects within the process.
func pipes(s *Server) func() (net.Conn, error) {
	return func() (net.Conn, error) { return s.Dial(), nil }
}
