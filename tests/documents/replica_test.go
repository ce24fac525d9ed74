package documents

import "strings"

// testReplica checks that each small update of a large document reaches a replica, in few bytes.
func testReplica(primary, replica conn) {
	primary.Want("OK", "JSON.SET k $", catalog(200))
	replica.Want("OK", "REPLICAOF 127.0.0.1", primary.Info("tcp_port"))
	replica.Await("1", "EXISTS k")
	run := func(line string) (sent float64) {
		before := primary.Number("master_repl_offset")
		primary.Do("", strings.Fields(line)...)
		primary.Want("1", "WAIT 1 30000")
		if replica.Try("JSON.GET k") != primary.Try("JSON.GET k") {
			primary.TB.Fatalf("the replica differs after %s", line)
		}
		return primary.Number("master_repl_offset") - before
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
			primary.TB.Errorf("%s sends %v bytes", line, sent)
		}
	}
	run(`JSON.MSET k $.b 1 k $['"]'] 2 k $.a 3`)
	run(`JSON.MERGE k $ {"a/b~0":1}`)
	run("JSON.CLEAR k")
}
