package server

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
)

// repairingNode is a fakeNode that needs no reload.
type repairingNode struct{ *fakeNode }

func (n repairingNode) Repair(a *engine.Applier) (err error) {
	var d engine.Divergence
	rows := &memoryStore{rows: map[string]string{}}
	n.c.change(func() {
		for _, e := range n.c.open {
			for _, f := range e.rows {
				f(&d)
			}
			n.durable = e.seq
		}
		d.Committed()
		for i, e := range n.c.log {
			for _, f := range e.rows {
				if f(rows); i >= n.applied {
					f(&d)
				}
			}
		}
		n.c.open, n.applied = nil, len(n.c.log)
	})
	for _, f := range rows.open {
		f(rows.rows)
	}
	return a.Repair(&d, func(from, to []byte, f func(key, value []byte) error) error {
		for _, key := range slices.Sorted(maps.Keys(rows.rows)) {
			if k := []byte(key); bytes.Compare(from, k) <= 0 && bytes.Compare(k, to) < 0 {
				if err := f(k, []byte(rows.rows[key])); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func repairingCluster(t *testing.T) *fakeCluster {
	return newFakeCluster(t, 3, func(o *Options) {
		open := o.OpenStore
		o.OpenStore = func(dir, fsync string) (Store, error) {
			node, err := open(dir, fsync)
			return repairingNode{node.(*fakeNode)}, err
		}
	})
}

// Everything that uncommitted writes have changed is as before, on the same server and for the same connections.
func TestRepairAfterSteppingDown(t *testing.T) {
	c := repairingCluster(t)
	c.change(func() { c.format = storeformat.Current })
	library := func(name, reply string) string {
		return `FUNCTION LOAD REPLACE "#!lua name=` + name + `\nredis.register_function{function_name='` + name +
			`', flags={'no-writes'}, callback=function() return ` + reply + ` end}"`
	}
	w, reader := c.dial(0), c.dial(0)
	w.until("OK", "SET k v")
	for _, line := range []string{library("kept", "1"), "ACL SETUSER ann on nopass +get", "CONFIG SET slowlog-max-len 77", "SET ttl v EX 9000",
		"FT.CREATE i PREFIX 1 doc: SCHEMA n NUMERIC", "HSET doc:1 n 1", "XADD s 1-1 f v", "BF.ADD seen a"} {
		if got := w.do(line); strings.HasPrefix(got, "-") {
			t.Fatalf("%s: %s", line, got)
		}
	}
	reader.expect("READONLY", "OK")
	state := func() (replies []string) {
		for _, line := range []string{"GET k", "EXPIRETIME ttl", "FCALL_RO kept 0", "FCALL_RO added 0", "ACL LIST", "CONFIG GET slowlog-max-len",
			"CONFIG GET maxmemory", `FT.SEARCH i "@n:[1 1]" NOCONTENT`, `FT.SEARCH i "@n:[2 2]" NOCONTENT`, "FT._LIST", "XRANGE s - +",
			"BF.MEXISTS seen a b", "DBSIZE", "DEBUG DIGEST"} {
			replies = append(replies, reader.do(line))
		}
		return replies
	}
	reader.until(`[1 "doc:1"]`, `FT.SEARCH i "@n:[1 1]" NOCONTENT`)
	before, server := state(), c.running(0)

	c.hold()
	var writers []*wire
	for _, line := range []string{"SET k lost", "PERSIST ttl", library("kept", "2"), library("added", "3"), "ACL DELUSER ann",
		"ACL SETUSER bob on", "CONFIG SET slowlog-max-len 5 maxmemory 1gb", "HSET doc:1 n 2", "HSET doc:2 n 1", "XADD s 2-1 f v",
		"BF.ADD seen b", "FT.CREATE j SCHEMA n NUMERIC"} {
		writers = append(writers, c.dial(0))
		c.waits(writers[len(writers)-1], line)
	}
	c.elect(1)
	for _, w := range writers {
		w.ended()
	}
	server.Do(func() {}) // the repair has ended
	c.release()
	if after := state(); !slices.Equal(before, after) {
		t.Errorf("before the writes:\n%q\nafter the repair:\n%q", before, after)
	}
	c.dial(1).until("OK", "SET other v")
	c.agree()
	c.elect(0)
	w.until("OK", "SET k again")
	if c.agree(); c.running(0) != server {
		t.Error("the keyspace was loaded again")
	}
}
