package peer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// nodeWith returns a node with a secret and an alternate. All share one salt, so that a listener derives no key.
func nodeWith(t *testing.T, id uint64, secrets [2]string) *node {
	n := newNode(t, id, freePort(t), func(o *Options) {
		o.Secret, o.AlternateSecret, o.Salt = secrets[0], secrets[1], testKey().salt
		if o.Secret != "s" {
			o.keys = nil
		}
	})
	n.AcceptShards(echo)
	return n
}

// Two nodes connect in both directions if they share any secret. Each reports the other if it needs its alternate for that.
func TestAlternateSecret(t *testing.T) {
	testtier.Slow(t)
	for _, tt := range []struct {
		name               string
		a, b               [2]string
		refused            bool
		aReports, bReports bool
	}{
		{name: "first restart", a: [2]string{"new", "s"}, b: [2]string{"s"}, aReports: true},
		{name: "both restarted", a: [2]string{"s", "old"}, b: [2]string{"s", "old"}},
		{name: "second restart", a: [2]string{"s"}, b: [2]string{"s", "old"}},
		{name: "mistyped new secret", a: [2]string{"new", "s"}, b: [2]string{"nwe", "s"}, aReports: true, bReports: true},
		{name: "from no secret", a: [2]string{"", "s"}, b: [2]string{"s"}, aReports: true},
		{name: "alternate equals secret", a: [2]string{"s", "s"}, b: [2]string{"s"}},
		{name: "old secret dropped", a: [2]string{"s"}, b: [2]string{"old"}, refused: true},
		{name: "empty alternate is none", a: [2]string{"s"}, b: [2]string{""}, refused: true},
		{name: "nothing shared", a: [2]string{"s", "old"}, b: [2]string{"x", "y"}, refused: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, b := nodeWith(t, 1, tt.a), nodeWith(t, 2, tt.b)
			for _, ends := range [][2]*node{{a, b}, {b, a}} {
				c, _, err := ends[0].greet(t.Context(), t.Context(), ends[1].member(), hello{Want: wantShard})
				if tt.refused {
					if !IsWrongSecret(err) {
						t.Fatalf("dial by node %d: %v, want %v", ends[0].ID, err, errSecret)
					}
					continue
				}
				if err != nil {
					t.Fatalf("dial by node %d: %v", ends[0].ID, err)
				}
				checkReport(t, a, b, tt.aReports)
				checkReport(t, b, a, tt.bReports)
				c.Close()
				proctest.Await(t, "the reports to end with the connection", func() bool {
					return len(a.AlternatePeers())+len(b.AlternatePeers()) == 0
				})
			}
		})
	}
}

func checkReport(t *testing.T, n, other *node, reports bool) {
	t.Helper()
	var want []string
	if reports {
		want = []string{fmt.Sprint("127.0.0.1:", other.Port)}
	}
	if got := n.AlternatePeers(); !slices.Equal(got, want) {
		t.Errorf("AlternatePeers of node %d = %q, want %q", n.ID, got, want)
	}
}

// A node dials several connections, so a listener must not derive a key each time. Strangers get no cache entry.
func TestBothKeysAreCached(t *testing.T) {
	testtier.Slow(t)
	listener := patientHandshaker(t, Options{Secret: "new", AlternateSecret: "s"})
	for secret, want := range map[string]error{"s": nil, "wrong": errSecret} {
		dialer := key(t, secret)
		x, y := net.Pipe()
		if _, _, _, err := meet(x, y, dialer, listener); !errors.Is(err, want) {
			t.Fatalf("dial with %q: %v, want %v", secret, err, want)
		}
		for _, k := range listener.accepted() {
			if cached := k.cached(dialer.keys.salt) != nil; cached != (want == nil) {
				t.Errorf("after a dial with %q, key of %q cached = %v", secret, k.secret, cached)
			}
		}
	}
}
