package replication

import (
	"testing"

	"github.com/evald/evald/internal/testutil/redistest"
)

// A retry after a cutover finds the message, whether a snapshot, a command or a whole key has carried it.
func TestProducersCrossTheLink(t *testing.T) {
	old, own := startPeer(t, redistest.Redis88), startEvald(t)
	ids := map[string]string{}
	produce := func(n *node, message string) {
		for line, id := range ids {
			n.expect(line, id)
		}
		for _, line := range []string{"XADD s IDMP p " + message + " * a b", "XADD s IDMPAUTO q * a b a b c " + message,
			"XADD " + message + " IDMP p i MAXLEN 0 * a b"} {
			ids[line] = n.do(line).String()
		}
	}
	produce(old, "snapshot")
	mustMigrate(t, old.addr, own.addr)
	produce(old, "inbound")
	mustMigrate(t, old.addr, own.addr, "--cutover")
	fresh, older := startPeer(t, redistest.Redis88), startPeer(t, redistest.Valkey91)
	for _, replica := range []*node{fresh, older} {
		replica.replicaOf(own.addr)
		verify(own, replica)
	}
	produce(own, "outbound")
	verify(own, older)
	for _, replica := range []*node{old, fresh} {
		verify(own, replica)
		replica.expectInfo("unexpected_error_replies", "0")
		replica.do("REPLICAOF NO ONE")
		for line, id := range ids {
			replica.expect(line, id)
		}
	}
}
