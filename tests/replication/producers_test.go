package replication

import (
	"testing"

	"github.com/evald/evald/tests/testutil/redistest"
)

// A retry after a cutover finds the message, whether a snapshot, a command or a whole key has carried it.
func TestProducersCrossTheLink(t *testing.T) {
	old, own := startPeer(t, redistest.Redis88), startEvald(t)
	ids := map[string]string{}
	produce := func(n *node, message string) {
		for line, id := range ids {
			n.Want(id, line)
		}
		for _, line := range []string{"XADD s IDMP p " + message + " * a b", "XADD s IDMPAUTO q * a b a b c " + message,
			"XADD " + message + " IDMP p i MAXLEN 0 * a b"} {
			ids[line] = n.Do(line).Text
		}
	}
	produce(old, "snapshot")
	mustMigrate(t, old.Addr, own.Addr)
	produce(old, "inbound")
	mustMigrate(t, old.Addr, own.Addr, "--cutover")
	fresh, older := startPeer(t, redistest.Redis88), startPeer(t, redistest.Valkey91)
	for _, replica := range []*node{fresh, older} {
		replica.replicaOf(own.Addr)
		verify(own, replica)
	}
	produce(own, "outbound")
	verify(own, older)
	for _, replica := range []*node{old, fresh} {
		verify(own, replica)
		replica.expectInfo("unexpected_error_replies", "0")
		replica.Do("REPLICAOF NO ONE")
		for line, id := range ids {
			replica.Want(id, line)
		}
	}
}

// An RDB payload does not say when a message was recorded.
func TestRestoredMessagesExpire(t *testing.T) {
	own := startEvald(t, "--set", "enable-debug-command=yes")
	own.Do("XADD s 99999999999999-0 a b")
	own.Do("XADD s IDMP p 1 * a b")
	own.Do("XADD s IDMP p 2 * a b")
	payload := own.Do("DUMP s").Text
	own.Do("RESTORE early 0", payload)
	own.Do("RESTORE late 0", payload)
	own.restart()
	own.Want("99999999999999-2", "XADD early IDMP p 2 * a b")
	own.Do("DEBUG CLOCK 4000000000000000")
	own.Want("99999999999999-3", "XADD late IDMP p 2 * a b")
}
