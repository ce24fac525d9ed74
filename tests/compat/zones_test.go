package compat

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/zonetest"
)

// loadZones is a line that gives Tokyo an invented offset.
func loadZones() string {
	var quoted strings.Builder
	for _, b := range []byte(zonetest.Packed("2999a", map[string]time.Duration{"Asia/Tokyo": 10 * time.Hour})) {
		fmt.Fprintf(&quoted, `\x%02x`, b)
	}
	return `TZDATA LOAD "` + quoted.String() + `"`
}

// In the time zone data of 0.3.0, Vancouver is at UTC-8 in January. It is now at UTC-7.
func TestUpgradeMovesCronJobs(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	dir, f := t.TempDir(), fixture("store")
	awaitHour := func(c *proctest.Conn, hour int64) {
		proctest.Await(t, fmt.Sprintf("a job at %d:00 UTC", hour), func() bool {
			jobs := c.Do("TRIGGER JOBS c 0").Elems[1].Elems
			var due int64
			if len(jobs) == 1 {
				fmt.Sscan(jobs[0].Elems[3].Text, &due)
			}
			return due/3600_000%24 == hour
		})
	}
	p, c := f.open(t, buildCommit(t, "396e59e4").bin, dir, 0)
	c.Do(`FUNCTION LOAD "#!lua name=lib\n` +
		`redis.register_cron{name = 'c', schedule = '0 9 1 1 *', timezone = 'America/Vancouver', callback = function() end}"`)
	awaitHour(c, 17)
	p.Signal(syscall.SIGTERM)
	<-p.Done
	_, c = f.open(t, proctest.Build(t), dir, time.Hour)
	awaitHour(c, 16)
}
