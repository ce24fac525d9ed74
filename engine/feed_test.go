package engine

import (
	"fmt"
	"strings"
	"testing"
)

func TestFeedReportsNetChanges(t *testing.T) {
	a, b, big, long := []byte("a"), []byte("b"), []byte("big"), []byte("long")
	hset := func(db *DB, key []byte, field, val string) {
		h, _ := db.HashForUpdate(key)
		h.Set([]byte(field), []byte(val))
	}
	for want, change := range map[string]func(db *DB){
		"":                      func(db *DB) { db.SetString(b, b, NoTTL); db.Delete(b) },
		"0/a old string whole;": func(db *DB) { db.Delete(a); db.SetString(a, b, NoTTL) },
		`0/big old hash f="\x001" g="";`: func(db *DB) {
			hset(db, big, "g", "2")
			hset(db, big, "f", "3")
			hset(db, big, "f", "4")
		},
		"0/big old none whole;0/b hash whole;": func(db *DB) { hset(db, big, "g", "2"); db.Rename(big, b) },
		"0/long old string [1 9] [9999 10000];": func(db *DB) {
			db.GrowString(long, 0, 4, 9)
			db.GrowString(long, 10000, 1, 5)
		},
		"[[0 1] [1 2]] [2];2/b string whole;": func(db *DB) {
			db.SetString(a, b, NoTTL)
			db.Flush()
			db.SetString(b, b, NoTTL)
			db.ks.Swap(0, 1)
			db.ks.Swap(1, 2)
		},
		"0/big old hash;": func(db *DB) {
			db.SetExpire(big, 99)
			save := db.ks.Savepoint()
			db.Delete(big)
			db.ks.RollbackTo(save)
		},
	} {
		ks := New(Options{Random: func() uint64 { return 0 }})
		ks.Limits.HashMaxListpackEntries = 0
		ks.Begin(true)
		ks.DB(0).SetString(a, a, NoTTL)
		ks.DB(0).SetString(long, make([]byte, 5000), NoTTL)
		hset(ks.DB(0), big, "f", "1")
		feed := ks.NewFeed()
		first := feed.Read(0)
		change(ks.DB(0))
		feed.Read(first)
		if got := describeFeed(feed); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func describeFeed(f *Feed) string {
	var b strings.Builder
	if len(f.Swaps)+len(f.Flushed) > 0 {
		fmt.Fprintf(&b, "%v %v;", f.Swaps, f.Flushed)
	}
	for _, c := range f.Keys {
		fmt.Fprintf(&b, "%d/%s%s %v%s", c.DB, c.Key, map[bool]string{true: " old"}[c.Existed], c.Type(),
			map[bool]string{true: " whole"}[c.Whole])
		for _, e := range c.Elements {
			fmt.Fprintf(&b, " %s=%q", e.Name, e.Old)
		}
		for _, r := range c.Ranges {
			fmt.Fprint(&b, " ", r)
		}
		b.WriteByte(';')
	}
	return b.String()
}

func TestFeedOfManyKeysDoesNotAllocate(t *testing.T) {
	ks := New(Options{Random: func() uint64 { return 0 }})
	ks.Begin(true)
	for i := range 300 {
		ks.DB(i%2).SetString(fmt.Append(nil, i%51), []byte("v"), NoTTL)
	}
	feed := ks.NewFeed()
	if n := testing.AllocsPerRun(10, func() { feed.Read(0) }); n != 0 || len(feed.Keys) != 102 {
		t.Errorf("%v allocations, %d keys", n, len(feed.Keys))
	}
}
