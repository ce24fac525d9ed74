package simulation

import (
	"testing"
	"time"
)

// With a long election timeout, a follower has reset its connections to a silent leader before the election, and dials it again.
func TestDialOfAFormerLeaderIsAbandoned(t *testing.T) {
	for name, command := range map[string]string{
		"proxied": "SET k v", "asked of the leader": "CONFIG SET maxmemory-samples 7",
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(w *world) {
				w.want(0, "OK", "CONFIG", "SET", "cluster-election-timeout", "3000")
				sleep(time.Second)
				former := w.leader()
				a, b := (former+1)%machines, (former+2)%machines
				w.net.mu.Lock()
				w.net.dialTime = 7 * time.Second // to connect, and for the handshake
				w.net.mu.Unlock()
				defer all(w.net.cut(former, a), w.net.cut(a, former), w.net.cut(former, b), w.net.cut(b, former))()
				sleep(silenceLimit + 100*time.Millisecond)
				replied := make(chan time.Time, machines)
				for _, node := range []int{a, b} { // one of them will be the leader
					c := w.newClient("client", uint64(node))
					c.connectTo(node)
					go func() {
						defer c.close()
						if got := c.do(words(command)); c.outcome(got, 0, "+:") != ran {
							w.failf("%s has not run on node %d", command, node)
						}
						replied <- time.Now()
					}()
				}
				w.within(time.Minute, "an election", func() bool { return w.leader() == a || w.leader() == b })
				elected := time.Now()
				defer sleep(w.net.dialTime) // the abandoned dials end
				for range 2 {
					if late := (<-replied).Sub(elected); late > 500*time.Millisecond {
						w.failf("%s was answered %v after the election", command, late)
					}
				}
			})
		})
	}
}
