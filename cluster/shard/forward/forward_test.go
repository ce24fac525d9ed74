package forward

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
)

// pipes is shard 0 of three.
type pipes struct {
	shard.Network
	serve func(to int, c net.Conn)
}

func (pipes) RoundTrip() time.Duration { return 0 }

func (pipes) Self() int { return 0 }

func (pipes) Topology() *shard.Topology {
	one := shard.Shard{Nodes: []cluster.Node{{ID: 1}}}
	return &shard.Topology{Shards: []shard.Shard{one, one, one}}
}

func (p pipes) Dial(_ context.Context, to int, _ uint64, _ string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		theirs.Read(make([]byte, 1)) // the handshake
		p.serve(to, theirs)
	}()
	return ours, nil
}

func TestOnlyReadsAreRepeatedAfterALostReply(t *testing.T) {
	for readOnly, want := range map[bool]string{true: ":1", false: "UNCONFIRMED"} {
		var attempts atomic.Int32
		f := Forwarder{Network: pipes{serve: func(_ int, c net.Conn) {
			c.Read(make([]byte, 1))
			io.WriteString(c, []string{"-" + Misdirected + "\r\n", "*2\r\n:0\r\n", ":1\r\n"}[attempts.Add(1)-1])
			c.Close()
		}}}
		got, err := f.Do(t.Context(), Call{func() int { return 1 }, "h", []byte("c"), readOnly, time.Minute, time.Minute})
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.HasPrefix(string(got), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStalledReceiverIsBoundedAndDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var received atomic.Int64
		b := Broadcaster{Handshake: "h", Network: pipes{serve: func(to int, c net.Conn) {
			if to == 1 {
				n, _ := io.Copy(io.Discard, c)
				received.Add(n)
			}
		}}}
		ctx, stop := context.WithCancel(t.Context())
		for range 40 {
			b.Send(ctx, make([]byte, 1<<20))
			synctest.Wait()
		}
		dropped := b.Dropped.Load()
		stop()
		<-time.After(time.Minute)
		if dropped != 7<<20 || received.Load() != 40<<20 {
			t.Errorf("dropped %d bytes, delivered %d", dropped, received.Load())
		}
	})
}
