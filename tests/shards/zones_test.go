package shards

import (
	"os"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/zonetest"
)

func TestLoadedZonesReachEveryNode(t *testing.T) {
	t.Parallel()
	bin, dir := proctest.Build(t), t.TempDir()
	if err := os.CopyFS(dir, zonetest.Dir("2999a", map[string]time.Duration{"Asia/Tokyo": 10 * time.Hour})); err != nil {
		t.Fatal(err)
	}
	s := proctest.StartShards(t, bin, 2, 3)
	first := s.DialLeader(t, 0)
	first.WantMatch("^lib$", "FUNCTION LOAD", "#!lua name=lib\n"+
		"redis.register_cron{name = 'c', key = '{a}', schedule = '0 12 29 2 *', timezone = 'Asia/Tokyo', callback = function() end}")
	const noonAtPlus9, noonAtPlus10 = 3 * time.Hour, 2 * time.Hour
	awaitDue := func(want time.Duration) {
		t.Helper()
		leader := s.DialLeader(t, 1)
		proctest.Await(t, "the time of the cron job", func() bool {
			leader.Send("TRIGGER JOBS c 0")
			page := leader.Receive().Elems
			if len(page) != 2 || len(page[1].Elems) != 1 {
				return false
			}
			due, _ := time.ParseDuration(page[1].Elems[0].Elems[3].Text + "ms")
			return due%(24*time.Hour) == want
		})
	}
	awaitDue(noonAtPlus9)
	proctest.Eventually(t, func() error { // until shard 1 has reported its format
		return proctest.Command(bin, "tzdata", "load", "--addr", s.Addr(1, 2), dir).Run()
	})
	awaitDue(noonAtPlus10)
	for shard := range 2 {
		for machine := range 3 {
			s.DialShard(t, shard, machine).AwaitMatch("tzdata_version:2999a", "INFO server")
		}
	}
	s.KillShard(t, s.LeaderAddr(t, 1))
	s.AwaitWhole(t)
	s.DialLeader(t, 1).WantMatch(`^\+1000$`, "EVAL", "return redis.date.format(0, '%z', 'Asia/Tokyo')", "0")
	s.DialShard(t, 1, 1).WantMatch("OK", "TZDATA RESET")
	awaitDue(noonAtPlus9)
	proctest.Tool(t, bin, "!not the zoneinfo directory", "tzdata", "load", "--addr", first.Addr, t.TempDir())
}
