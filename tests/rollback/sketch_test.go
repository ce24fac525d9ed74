package rollback

import (
	"strconv"
	"strings"
	"time"
)

// sketch returns a command that creates or changes a filter or sketch, inline or paged, or a ledger.Shelf.
func (m *maker) sketch() []string {
	line := m.pick("BF.INSERT bf CAPACITY @ ITEMS # a# b#", "BF.ADD bf #", "CF.INSERT cf CAPACITY @ ITEMS # a# b#", "CF.DEL cf #",
		"CMS.INITBYDIM cms @ 2", "CMS.INCRBY cms # 1", "CMS.MERGE cms 2 cms cms", "TOPK.RESERVE topk 3 @ 2 1", "TOPK.ADD topk # a#",
		"TDIGEST.CREATE td COMPRESSION 2", "TDIGEST.ADD td # 1# 2# 3# 4#", "TDIGEST.MERGE td 1 td", "TDIGEST.RESET td",
		"SHELF.ADD shelf", "SHELF.ADD shelf", "SHELF.ADD shelf", "COPY shelf shelf2 REPLACE", "RENAME shelf2 shelf")
	return strings.Fields(strings.NewReplacer("#", strconv.Itoa(m.rng.IntN(30)), "@", m.pick("4", "2000")).Replace(line))
}

// checkShelves waits until the deadlines that are due have fired, and checks them and the vectors.
func (w *world) checkShelves() {
	w.caller.do("TIME") // commits a timestamp now; otherwise module.now() would, even in a script that fails
	for _, key := range []string{"shelf", "shelf2"} {
		state := "overdue"
		for end := time.Now().Add(patience); state == "overdue" && time.Now().Before(end); {
			state = w.caller.do("SHELF.STATE", key).Text
		}
		if state != "idle" && state != "waiting" {
			w.t.Fatalf("SHELF.STATE %s = %s, want idle or waiting", key, state)
		}
	}
}
