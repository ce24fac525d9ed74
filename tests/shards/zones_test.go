package shards

import (
	"os"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/zonetest"
)

func TestLoadedZonesReachEveryNode(t *testing.T) {
	t.Parallel()
	bin, dir := proctest.Build(t), t.TempDir()
	if err := os.CopyFS(dir, zonetest.Dir("2999a", map[string]time.Duration{"Asia/Tokyo": 10 * time.Hour})); err != nil {
		t.Fatal(err)
	}
	s := proctest.StartShards(t, bin, 2, 3)
	first := talkTo(t, s.LeaderAddr(t, 0))
	first.want("^lib$", "FUNCTION LOAD", "#!lua name=lib\n"+
		"redis.register_cron{name = 'c', key = '{a}', schedule = '0 12 29 2 *', timezone = 'Asia/Tokyo', callback = function() end}")
	const noonAtPlus9, noonAtPlus10 = 3 * time.Hour, 2 * time.Hour
	awaitDue := func(want time.Duration) {
		t.Helper()
		leader := talkTo(t, s.LeaderAddr(t, 1))
		proctest.Await(t, "the time of the cron job", func() bool {
			v, _ := leader.Do("TRIGGER", "JOBS", "c", "0")
			page := v.Array()
			return len(page) == 2 && len(page[1].Array()) == 1 &&
				time.Duration(page[1].Array()[0].Array()[3].Integer())*time.Millisecond%(24*time.Hour) == want
		})
	}
	awaitDue(noonAtPlus9)
	proctest.Eventually(t, func() error { // until shard 1 has reported its format
		return proctest.Command(bin, "tzdata", "load", "--addr", s.Addr(1, 2), dir).Run()
	})
	awaitDue(noonAtPlus10)
	for shard := range 2 {
		for machine := range 3 {
			talkTo(t, s.Addr(shard, machine)).await("tzdata_version:2999a", "INFO server")
		}
	}
	s.KillShard(t, s.LeaderAddr(t, 1))
	s.AwaitWhole(t)
	talkTo(t, s.LeaderAddr(t, 1)).want(`^\+1000$`, "EVAL", "return redis.date.format(0, '%z', 'Asia/Tokyo')", "0")
	talkTo(t, s.Addr(1, 1)).want("OK", "TZDATA RESET")
	awaitDue(noonAtPlus9)
	wantOutput(t, bin, false, "not the zoneinfo directory", "tzdata", "load", "--addr", first.addr, t.TempDir())
}
