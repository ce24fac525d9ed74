package cluster

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const ledgerModule = `#!lua name=ledger
local module = redis.register_module{name = 'ledger'}
module.command{syntax = 'LEDGER.ADD key entry', callback = function(key, entry) return redis.call('RPUSH', key, entry) end}`

// TestModuleCommandAppliesOnceThroughFailovers resends each write through the next node until it has a reply, which is the entry's
// position in the ledger.
func TestModuleCommandAppliesOnceThroughFailovers(t *testing.T) {
	t.Parallel()
	const writers, failovers, writesPerTerm = 8, 3, 100
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	c.Want(t, c.Leader(t), "ledger", "FUNCTION", "LOAD", ledgerModule)
	var positions sync.Map // by entry
	var written, resent atomic.Int64
	var stop atomic.Bool
	write := func(entry string, node int) {
		retry := time.NewTicker(testwait.Workload(20 * time.Millisecond))
		defer retry.Stop()
		for stamp, end := 0, time.Now().Add(testwait.Timeout); time.Now().Before(end); stamp++ {
			name := "LEDGER.ADD@" + entry
			if stamp > 0 {
				name += "@" + strconv.Itoa(stamp)
				resent.Add(1)
			}
			if position, err := c.Do((node+stamp)%3, name, "ledger", entry); err == nil {
				positions.Store(entry, position)
				written.Add(1)
				return
			}
			<-retry.C
		}
		t.Errorf("%s got no reply", entry)
		stop.Store(true)
	}
	var all sync.WaitGroup
	finish := func() {
		stop.Store(true)
		all.Wait()
	}
	defer finish()
	for w := range writers {
		all.Go(func() {
			for i := 0; !stop.Load(); i++ {
				write(fmt.Sprint(w, "-", i), w+i)
			}
		})
	}
	progress := func() {
		goal := written.Load() + writesPerTerm
		proctest.Await(t, "more writes", func() bool { return written.Load() >= goal })
	}
	for range failovers {
		progress()
		old := c.Leader(t)
		c.Nodes[old].Kill()
		progress()
		c.Start(t, old)
	}
	finish()

	leader := c.DialLeader(t)
	positions.Range(func(entry, position any) bool {
		leader.Want(position.(string), fmt.Sprint("LEDGER.ADD@", entry, " ledger ", entry))
		n, _ := strconv.Atoi(position.(string))
		leader.Want(entry.(string), fmt.Sprint("LINDEX ledger ", n-1))
		return !t.Failed()
	})
	leader.Want(fmt.Sprint(written.Load()), "LLEN ledger")
	if resent.Load() == 0 {
		t.Error("no write was resent")
	}
}
