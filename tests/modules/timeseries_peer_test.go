package modules

import (
	"encoding/base64"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

var (
	seriesModule = flag.String("timeseries", "", "the `path` of redistimeseries.so, version 1.12")
	recordSeries = flag.Bool("record-timeseries", false, "rewrite testdata/timeseries from RedisTimeSeries")
)

// redisTimeSeries starts a Redis whose DUMP includes rules, as its files do.
func redisTimeSeries(t *testing.T, args ...string) conn {
	if *seriesModule == "" {
		t.Skip("needs RedisTimeSeries: make redistimeseries")
	}
	return dial(t, redistest.Redis88.Start(t, append(args, "--loadmodule", *seriesModule, "DEUBG_FORCE_RULE_DUMP", "enable")...))
}

func TestRedisTimeSeriesGivesTheRecordedReplies(t *testing.T) {
	theirs, recorded := redisTimeSeries(t), readText(t, seriesReplies)
	replies := theirs.answers(recorded)
	if !*recordSeries {
		if replies != recorded {
			t.Error("the replies differ: record them with -record-timeseries")
		}
		return
	}
	check(t, os.WriteFile(seriesReplies, []byte(replies), 0o644))
	theirs.Try("FLUSHALL")
	keys, payloads := theirs.createSeries(), ""
	theirs.addSamples(0, 75)
	for _, key := range keys {
		payloads += key + " " + base64.StdEncoding.EncodeToString([]byte(theirs.Try("DUMP", key))) + "\n"
	}
	check(t, os.WriteFile(seriesPayloads, []byte(payloads), 0o644))
}

// The replication link sends commands, so both sides must derive the same compactions from them.
func TestRedisTimeSeriesHasTheSameState(t *testing.T) {
	theirs, ours := redisTimeSeries(t), serve74(t)
	both := func(words ...any) {
		line := strings.TrimSpace(fmt.Sprintln(words...))
		if a, b := ours.shape(line), theirs.shape(line); a != b {
			t.Fatalf("%s\n got %.400s\nwant %.400s", line, a, b)
		}
	}
	for seed := range testseed.Range(uint64(10)) {
		r, last := rand.New(rand.NewPCG(seed, 52)), 0
		for _, c := range []conn{ours, theirs} {
			c.Try("FLUSHALL")
			c.createSeries()
		}
		for range 1000 {
			switch n, value := r.IntN(100), float64(r.IntN(80)-40)/4; {
			case n < 2 && last > 900: // RedisTimeSeries may reopen the wrong bucket after the newest is deleted
				from := 200 + r.IntN(last-700)
				both("TS.DEL raw", from, from+r.IntN(250))
			case n < 10:
				both("TS.ADD raw", r.IntN(last+1), value, "ON_DUPLICATE", strings.Fields("BLOCK FIRST LAST MIN MAX SUM")[r.IntN(6)])
			case n < 15:
				both("TS.INCRBY raw", value, "TIMESTAMP", last)
			case n < 50:
				q := randomQuery(r, last+9, aggregators)
				// In reverse, RedisTimeSeries 1.12 swaps first and last, and has other bounds for twa.
				q.reverse = q.reverse && !slices.Contains([]string{"first", "last", "twa"}, q.aggregator)
				if q.empty = q.empty && !q.reverse; q.aggregator == "twa" { // with filters, its result can overflow
					q.only, q.small = nil, false
					if q.empty && q.from < q.align%q.bucket { // 1.12 can omit an empty bucket after one that starts before time 0
						q.align = 0
					}
				} else if q.empty { // 1.12 omits the empty buckets at the ends of a range
					q.from, q.to = 0, last
				}
				ours.wantSamples(theirs.samples(q.line("raw")), q.line("raw"))
			case n < 60:
				line := "TS.RANGE by:" + aggregators[r.IntN(len(aggregators))] + " - +"
				ours.wantSamples(theirs.samples(line), line)
			default:
				last += r.IntN(1 + r.IntN(60))
				both("TS.ADD raw", last, value)
			}
		}
	}
}

func TestRedisTimeSeriesBothWays(t *testing.T) {
	theirs, ours := redisTimeSeries(t), serve74(t)
	for _, way := range [][2]conn{{theirs, ours}, {ours, theirs}} {
		from, to := way[0], way[1]
		replicateSeries(t, from, to)
		from.Try("FLUSHALL")
		to.Try("FLUSHALL")
		keys := from.createSeries()
		from.addSamples(0, 300)
		for _, key := range keys {
			to.Want("OK", "RESTORE", key, "0", from.Try("DUMP", key))
		}
		from.addSamples(300, 330)
		to.addSamples(300, 330)
		to.sameSeries(from)
	}
}

func TestRedisTimeSeriesFiles(t *testing.T) {
	dir, back := t.TempDir(), t.TempDir()
	theirs := redisTimeSeries(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always")
	ours, bin := serve74(t), proctest.Build(t)
	theirs.createSeries()
	theirs.addSamples(0, 300)
	theirs.Want("OK", "SAVE")
	for _, source := range []string{dir + "/dump.rdb", dir + "/appendonlydir", "--from=" + theirs.Addr} {
		ours.Try("FLUSHALL")
		proctest.Tool(t, bin, "", "import", "--to", ours.Addr, source)
		ours.sameSeries(theirs)
	}
	proctest.Tool(t, bin, "", "export", "--addr", ours.Addr, "--rdb", back+"/dump.rdb")
	redisTimeSeries(t, "--dir", back).sameSeries(theirs)
	proctest.Tool(t, bin, "", "migrate", "--from", theirs.Addr, "--to", serve74(t).Addr)
}
