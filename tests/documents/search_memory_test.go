package documents

// Indexes under maxmemory. An index of the 2,000 documents here takes 4 MB, four times as much as they do.

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const fillTagged = `for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
	local tags = {}
	for j = 1, 20 do tags[j] = i .. '-' .. j end
	redis.call('HSET', 'd:' .. i, 'tags', table.concat(tags, ','), 'n', i)
end`

func (c conn) createTagIndexes(n int) {
	for i := range n {
		c.Want("OK", fmt.Sprintf("FT.CREATE tags%d PREFIX 1 d: SCHEMA tags TAG", i))
	}
}

// awaitIndexes waits until so many of the first n tag indexes answer, and the others are stopped. -1 is any number.
func (c conn) awaitIndexes(t *testing.T, answering, n int) (stopped []string) {
	t.Helper()
	proctest.Await(t, fmt.Sprintf("%d complete indexes", answering), func() bool {
		stopped = nil
		for i := range n {
			name := fmt.Sprint("tags", i)
			switch info := c.Try("FT.INFO", name); {
			case strings.Contains(info, "OOM failure"):
				stopped = append(stopped, name)
			case !strings.Contains(info, "indexing 0"):
				return false
			}
		}
		return (answering < 0 || len(stopped) == n-answering) && c.Number("search_stopped_indexes") == float64(len(stopped))
	})
	return stopped
}

func (c conn) peakBelow(t *testing.T, mb float64) {
	t.Helper()
	if peak := c.Number("used_memory_peak"); peak > mb*(1<<20) {
		t.Errorf("used_memory has reached %.0f", peak)
	}
}

func TestIndexBuildsStopAtMaxMemory(t *testing.T) {
	testtier.Slow(t)
	bin, args := proctest.Build(t), []string{"--dir", t.TempDir(), "--set", "maxmemory=12mb"}
	c, p := serve(t, bin, args...)
	c.Try("EVAL", fillTagged, "0", "1", "2000")
	c.createTagIndexes(8)
	c.Want("OK", "FT.CREATE small PREFIX 1 d: SCHEMA n NUMERIC")
	for start := range 2 {
		if start > 0 {
			p.Kill()
			c, p = serve(t, bin, args...)
		}
		name := c.awaitIndexes(t, 1, 8)[0]
		for _, query := range [][]string{{"FT.SEARCH", name, "*"}, {"FT.AGGREGATE", name, "*"}, {"FT.TAGVALS", name, "tags"},
			{"EVAL", "return redis.call('FT.SEARCH', ARGV[1], '*')", "0", name}} {
			c.Want("...OOM the index does not fit into maxmemory...", "", query...)
		}
		c.Want("[2000]", "FT.SEARCH small * LIMIT 0 0")
		c.peakBelow(t, 13)
		p.AwaitLog(t, "Stopped building a search index")
	}
	c.Want("OK", "CONFIG SET maxmemory 17mb")
	c.awaitIndexes(t, 2, 8)
	c.Try("EVAL", "for i = 101, 2000 do redis.call('DEL', 'd:' .. i) end", "0")
	c.awaitIndexes(t, 8, 8)
	c.Want("[100]", "FT.SEARCH tags7 * LIMIT 0 0")

	c.Try("EVAL", fillTagged, "0", "101", "4000") // admitted as a whole
	proctest.Await(t, "a stopped index", func() bool { return c.Number("search_stopped_indexes") > 0 })
	name := c.awaitIndexes(t, 1, 8)[0]
	c.peakBelow(t, 22)
	c.Want("OK", "FT.DROPINDEX "+name+" DD")
	c.Want("0", "DBSIZE")
}

func TestRestartWithStoppedIndexesStaysWritable(t *testing.T) {
	bin, args := proctest.Build(t), []string{"--dir", t.TempDir(), "--set", "maxmemory=12mb"}
	c, p := serve(t, bin, args...)
	c.Try("EVAL", fillTagged, "0", "1", "300")
	c.Want("OK", "CONFIG SET maxmemory 0")
	c.createTagIndexes(60)
	p.Kill()
	c, _ = serve(t, bin, args...)
	if stopped := c.awaitIndexes(t, -1, 60); len(stopped) == 0 || len(stopped) == 60 {
		t.Fatalf("%d indexes are stopped", len(stopped))
	}
	c.Want("OK", "SET k v")
}

func TestIndexBuildsAndEviction(t *testing.T) {
	c, _ := serve(t, proctest.Build(t), "--in-memory", "--set", "maxmemory=8mb", "--set", "maxmemory-policy=volatile-lru")
	c.Try("EVAL", fillTagged, "0", "1", "2000")
	c.createTagIndexes(2)
	c.awaitIndexes(t, 0, 2) // no key has a TTL
	c.Want("2000", "DBSIZE")
	c.Want("OK", "CONFIG SET maxmemory-policy allkeys-lru")
	c.awaitIndexes(t, 2, 2)
	c.peakBelow(t, 9)
}

func TestFullServerGetsItsIndexBack(t *testing.T) {
	bin, args := proctest.Build(t), []string{"--dir", t.TempDir(), "--set", "maxmemory=7mb"}
	c, p := serve(t, bin, args...)
	c.createTagIndexes(1)
	n := 0
	for ; !strings.Contains(c.Try("EVAL", fillTagged, "0", strconv.Itoa(n+1), strconv.Itoa(n+50)), "OOM"); n += 50 {
		c.Try("FT.INFO tags0")
	}
	p.Kill()
	c, _ = serve(t, bin, args...)
	c.Want(fmt.Sprintf("[%d]", n), "FT.SEARCH tags0 * LIMIT 0 0")
}

func TestIndexBuildsStopOnFollowers(t *testing.T) {
	testtier.Slow(t)
	// The data with one index takes about 9 MB, and with two about 13 MB. A follower's limit is 1/16 above maxmemory.
	cluster := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "maxmemory=11mb")
	c := conn{cluster.DialLeader(t)}
	c.Try("EVAL", fillTagged, "0", "1", "2000")
	c.createTagIndexes(4)
	for _, addr := range cluster.Addrs {
		node := dial(t, addr)
		proctest.Await(t, "three stopped indexes", func() bool { return node.Number("search_stopped_indexes") == 3 })
		node.peakBelow(t, 12)
	}
}
