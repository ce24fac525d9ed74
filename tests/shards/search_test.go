package shards

// Search indexes when slots move and leaders change. The tags {b} and {c} are in slots 3300 and 7365 of shard 0.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestMoveResetsOnlyItsIndexes(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1, "--in-memory")
	read := map[string]string{}
	for _, name := range []string{"b", "c"} {
		doc := "{" + name + "}"
		p.want(0, "FT.CREATE "+name+" PREFIX 1 "+doc+" SCHEMA n NUMERIC", "OK")
		// A build forgets the failure, whose value is gone.
		p.session(0, "HSET "+doc+"1 n bad", "FT.SEARCH "+name+" *", "HSET "+doc+"1 n 1", "HSET "+doc+"2 n 2")
		page := p.do(0, "FT.AGGREGATE "+name+" * SORTBY 1 @n WITHCURSOR COUNT 1")
		read[name] = fmt.Sprint("FT.CURSOR READ ", name, " ", page.Array()[1])
	}
	p.move(0, "3300 3300", "success")
	p.want(0, "FT.INFO c", "hash_indexing_failures 1 .*global_total 1 ")
	p.move(1, "3300 3300", "success")
	p.want(0, "FT.INFO c", "hash_indexing_failures 1 ")
	p.want(0, read["c"], "n 2")
	p.want(0, read["b"], "Cursor not found")
	p.want(0, "FT.SEARCH b * LIMIT 0 0", `^\[2\]$`)
	p.want(0, "FT.INFO b", "hash_indexing_failures 0 ")
}

func TestPreferredNodeWaitsForStoppedIndex(t *testing.T) {
	t.Parallel()
	p := movePair{proctest.StartShards(t, proctest.Build(t), 1, 3), t}
	const query = "FT.SEARCH ix * LIMIT 0 0"
	p.Nodes[0].Kill()
	p.await(0, "EVAL", "^1$", `for i = 1, 100 do
		local words = {}
		for j = 1, 1000 do words[j] = i .. 'x' .. j end
		redis.call('HSET', '{b}' .. i, 't', table.concat(words, ' '))
	end return 1`, "0")
	// The index comes last, so that it needs a build. A node does not wait for the updates of a complete index.
	p.await(0, "FT.CREATE ix PREFIX 1 {b} SCHEMA t TEXT", "OK|already exists")

	p.Start(t, 0, "--set", "maxmemory=8mb")
	proctest.Await(t, "a stopped index", func() bool {
		info, _ := proctest.Do(p.Addr(0, 0), "INFO", "memory")
		return strings.Contains(info, "search_stopped_indexes:1")
	})
	poll := time.NewTicker(testwait.Workload(100 * time.Millisecond))
	defer poll.Stop()
	// A ready node asks to lead after 3 s.
	for end := time.Now().Add(testwait.Workload(5 * time.Second)); time.Now().Before(end); <-poll.C {
		if p.LeaderAddr(t, 0) == p.Addr(0, 0) {
			t.Fatal("a node without its index leads: ", p.do(0, query))
		}
	}
	p.await(0, "CONFIG SET maxmemory 1gb", "OK")
	proctest.Await(t, "the preferred leader", func() bool { return p.LeaderAddr(t, 0) == p.Addr(0, 0) })
	p.await(0, query, `^\[100\]$`)
}
