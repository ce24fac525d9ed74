package documents

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/testutil/proctest"
)

func (c conn) info(field string) int {
	n, _ := strconv.Atoi(regexp.MustCompile(field + `:(\d+)`).FindStringSubmatch(c.do("INFO"))[1])
	return n
}

// testReplica checks that each small update of a large document reaches a replica, in few bytes.
func testReplica(primary, replica conn) {
	primary.want("OK", "JSON.SET", "k", "$", catalog(200))
	replica.want("OK", "REPLICAOF", "127.0.0.1", strconv.Itoa(primary.info("tcp_port")))
	proctest.Await(primary.t, "the full sync", func() bool { return replica.do("EXISTS", "k") == "1" })
	run := func(line string) (sent int) {
		before := primary.info("master_repl_offset")
		if reply := primary.do(strings.Fields(line)...); reply[0] == '-' {
			primary.t.Fatal(line, reply)
		}
		primary.want("1", "WAIT", "1", "30000")
		if replica.do("JSON.GET", "k") != primary.do("JSON.GET", "k") {
			primary.t.Fatalf("the replica differs after %s", line)
		}
		return primary.info("master_repl_offset") - before
	}
	for line := range strings.SplitSeq(`JSON.NUMMULTBY k $.items[?@.id<2].price 1.1
		JSON.TOGGLE k $.items[-1]..open
		JSON.CLEAR k $.items[2].*
		JSON.MERGE k $.items[3] {"stock":{"open":null,"\u0020é.a-b:$@#%^+\u0020":[1]},"id":"x","7":1}
		JSON.MERGE k $.items[4] null
		JSON.MSET k $.a [] other $ 1 k $.b "s"
		JSON.STRAPPEND k b "\n"
		JSON.ARRINSERT k a 0 1 {}
		JSON.ARRINSERT k items -2 1 {}
		JSON.ARRPOP k items 7
		JSON.ARRTRIM k items 1 -2
		JSON.ARRTRIM k a 5 1
		JSON.DEL k $.items[10].stock.*
		EVAL return(redis.json.arrappend('k','items',('x'):rep(200))) 0`, "\n") {
		if sent := run(line); sent == 0 || sent > 1000 {
			primary.t.Errorf("%s sends %d bytes", line, sent)
		}
	}
	run(`JSON.MSET k $.b 1 k $['"]'] 2 k $.a 3`)
	run(`JSON.MERGE k $ {"a/b~0":1}`)
	run("JSON.CLEAR k")
}
