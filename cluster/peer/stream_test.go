package peer

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testwait"
)

// The server and its proxy look for these methods.
var _ interface {
	StreamID() uint32
	RoundTrip() time.Duration
	Abort()
	OnReset(func())
	Unread() int
} = timelyStream{}

// bothEnds opens a stream from a to b.
func bothEnds(t *testing.T) (near, far *stream) {
	a, b := pair(t)
	accepted := make(chan *stream)
	b.Accept(func(c net.Conn) { accepted <- c.(timelyStream).stream })
	a.Members([]cluster.Node{{ID: 2, Host: "127.0.0.1", Port: b.Port}})
	c, err := a.Dial(2)
	if err != nil {
		t.Fatal(err)
	}
	near, far = c.(*stream), <-accepted
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func TestEndOfStream(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		end     func(*stream)
		state   streamState
		data    string
		failure error
	}{
		{"closed", func(s *stream) { s.Close() }, streamDraining, "last words", nil},
		{"aborted", (*stream).Abort, streamReset, "", errReset},
		{"broken", func(s *stream) { s.channel.abort() }, streamReset, "", errReset},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			near, far := bothEnds(t)
			written := make(chan error)
			go func() { _, err := far.Write(make([]byte, 4*clientWindow)); written <- err }()
			_, _ = near.Read(make([]byte, 1))
			_, _ = io.WriteString(near, "last words")
			c.end(near)
			if err := <-written; err == nil {
				t.Error("a write that nobody reads has succeeded")
			}
			testwait.For(t, "the end to arrive", func() bool { return far.state.Load() == c.state })
			near.channel.abort() // as when a node stops after its last reply
			<-far.channel.done
			if data, err := io.ReadAll(far); string(data) != c.data || err != c.failure {
				t.Errorf("read %q, %v; want %q, %v", data, err, c.data, c.failure)
			}
			far.Close()
			testwait.For(t, "the session to be closed", far.channel.mux.session.IsClosed)
		})
	}
}
