package peer

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

func TestLocate(t *testing.T) {
	for _, tt := range []struct {
		list     string
		peerPort int
		want     string
	}{
		{"a:6379, b:6379@16379,[::1]:7000@7001", 0, "[a:6379 b:6379 [::1]:7000@7001] 16379"},
		{"a:6379,b:6379,c:6380", 7000, "[a:6379@7000 b:6379@7000 c:6380@7001] 7000"},
		{"a:6379@7000,b:6379", 0, "[a:6379@7000 b:6379] 7000"},
		{"a:6379@7000,b:60000@80", 7000, "[a:6379@7000 b:60000@80] 7000"},
		{"a:6379@7000", 7001, "peer port 7000, and cluster-port is 7001"},
		{"a:6379,b:60000", 0, "write b:60000@PEERPORT"},
		{"a:6379,b:1000", 80, "would be -5299"},
		{"a:6379", 6379, "must differ"},
		{"a:6379@1,a:6379@2", 0, "a:6379 twice"},
		{"", 0, "HOST:PORT"},
		{"a", 0, "HOST:PORT"},
		{":6379", 0, "HOST:PORT"},
		{"a:0", 0, "HOST:PORT"},
		{"a:6379@", 0, "is not HOST:PORT"},
		{"a:6379@65536", 0, "is not HOST:PORT"},
	} {
		members, self, err := Locate(t.Context(), tt.list, "a:6379", tt.peerPort)
		var list []string
		for _, n := range members {
			list = append(list, n.FullAddr())
		}
		if got := fmt.Sprint(list, self.Peer(), err); !strings.Contains(got, tt.want) {
			t.Errorf("%s with cluster-port %d: %s, want %s", tt.list, tt.peerPort, got, tt.want)
		}
	}
}

func TestOwn(t *testing.T) {
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	const far = "192.0.2.1:6379" // an address for documentation only
	for _, tt := range []struct{ list, addr, want, err string }{
		{far + ",127.0.0.1:6379", "", "127.0.0.1:6379", ""},
		{far + "," + name + ":6379", "", name + ":6379", ""},
		{far + "," + name + ".evald.invalid:6379", "", name + ".evald.invalid:6379", ""},
		{far + "," + name + "x.evald.invalid:6379", "", "", "--addr"},
		{"127.0.0.1:1,127.0.0.1:2", "127.0.0.1:2", "127.0.0.1:2", ""},
		{"127.0.0.1:1,127.0.0.1:2", ":2", "127.0.0.1:2", ""},
		{"127.0.0.1:1,127.0.0.1:2", "", "", "127.0.0.1:1 and 127.0.0.1:2 are all addresses of this machine"},
		{far, "", "", "--addr"},
		{far, far, far, ""},
	} {
		got, err := Own(t.Context(), strings.Split(tt.list, ","), tt.addr)
		if got != tt.want || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%s, %q: %q, %v", tt.list, tt.addr, got, err)
		}
	}
	if !OnlyLoopback([]string{"localhost:1", "127.0.0.2:1", "[::1]:1"}) || OnlyLoopback([]string{"localhost:1", far}) {
		t.Error("OnlyLoopback")
	}
}

// TestOwnEndsWithItsContext: a node that is stopped while DNS does not answer does not wait for it.
func TestOwnEndsWithItsContext(t *testing.T) {
	defer func(r *net.Resolver) { net.DefaultResolver = r }(net.DefaultResolver)
	asked := make(chan struct{}, 100)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		asked <- struct{}{}
		<-t.Context().Done() // beyond the resolver's own timeouts
		return nil, net.ErrClosed
	}}
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		<-asked
		stop()
	}()
	ended := make(chan error, 1)
	go func() {
		_, err := Own(ctx, []string{"node.evald.invalid:6379"}, "")
		ended <- err
	}()
	testwait.For(t, "Own to return", func() bool { return len(ended) > 0 })
	if <-ended == nil {
		t.Error("a node of that name was found")
	}
}
