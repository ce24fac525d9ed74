package replica

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/evald/evald/engine"
)

// This file has the two scripts that the simulated clients run. Both touch all keys of a group:
//
//	n:<group>  how many writes the group has seen: its version
//	a:<group>  the version again, as text in front of a filling, so that some units are large
//	h:<group>  a hash with the number of each write under its version
//
// Whoever sees keys of one group that disagree has seen half a script.

const groups = 3

func groupKey(kind byte, group int) []byte { return []byte{kind, ':', byte('0' + group)} }

// writeGroup runs the writing script and returns the group's new version.
func writeGroup(db *engine.DB, o *operation, filling int) int {
	n, _, _ := db.StringInt(groupKey('n', o.group))
	n++
	version := strconv.AppendInt(nil, n, 10)
	db.SetInt(groupKey('n', o.group), n, engine.NoTTL)
	db.SetString(groupKey('a', o.group), append(append(version, ' '), bytes.Repeat([]byte{'.'}, filling)...), engine.NoTTL)
	h, err := db.HashForUpdate(groupKey('h', o.group))
	if err != nil {
		panic(err)
	}
	h.Set(version, strconv.AppendInt(nil, int64(o.id), 10))
	h.Finish(engine.EventHash, "hset", 1)
	return int(n)
}

// readGroup runs the reading script. It returns the group's version and the number of the write that made it.
func readGroup(db *engine.DB, group int) (version, id int, err error) {
	n, _, _ := db.StringInt(groupKey('n', group))
	text, _, _ := db.String(groupKey('a', group), nil)
	h, _ := db.Hash(groupKey('h', group))
	if n == 0 && len(text) == 0 && h.Len() == 0 {
		return 0, 0, nil
	}
	version = int(n)
	noted, ok := h.Get(strconv.AppendInt(nil, n, 10), nil)
	if !ok || h.Len() != version || !bytes.HasPrefix(text, fmt.Appendf(nil, "%d ", n)) {
		return 0, 0, fmt.Errorf("half a script in group %d: n is %d, a begins with %.8q, h has %d fields, and version %d: %v",
			group, n, text, h.Len(), n, ok)
	}
	id, err = strconv.Atoi(string(noted))
	return version, id, err
}

// groupOrder returns the numbers of all writes of a group by version. Index 0 is not used.
func groupOrder(db *engine.DB, group int) ([]int, error) {
	version, _, err := readGroup(db, group)
	order := make([]int, version+1)
	h, _ := db.Hash(groupKey('h', group))
	for v := 1; v <= version && err == nil; v++ {
		noted, _ := h.Get(strconv.AppendInt(nil, int64(v), 10), nil)
		order[v], err = strconv.Atoi(string(noted))
	}
	return order, err
}
