package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// TestFollowingHides: while another node leads, expired keys and fields are absent for readers, and stay until that node
// deletes them.
func TestFollowingHides(t *testing.T) {
	ks := enginetest.New(1)
	db := ks.DB(0)
	unit := func(now int64, f func()) bool {
		ks.BeginTurn(now * 1000)
		ks.Begin(true)
		f()
		touched := ks.UnitTouched()
		ks.End()
		return touched
	}
	hash := func(name string, fields ...string) {
		h, _ := db.HashForUpdate([]byte(name))
		for _, f := range fields {
			h.Set([]byte(f), []byte("v"))
			if f != "stays" {
				h.SetExpire([]byte(f), 2000)
			}
		}
	}
	unit(1000, func() {
		db.SetString([]byte("gone"), []byte("v"), 2000)
		db.SetString([]byte("stays"), []byte("v"), 9000)
		hash("all", "a", "b")
		hash("some", "a", "stays", "b")
	})
	ks.EncodeTurn(nil)
	before := ks.Digest()
	ks.Following = true
	var keys, fields, scanned []string
	touched := unit(3000, func() {
		db.Keys(func(k []byte) bool { keys = append(keys, string(k)); return true })
		for _, k := range []string{"gone", "all"} {
			if db.Exists([]byte(k)) || db.Has([]byte(k)) || db.Type([]byte(k)) != engine.TypeNone {
				t.Errorf("%s can be seen", k)
			}
		}
		h, _ := db.Hash([]byte("some"))
		h.Each(func(f, _ []byte) bool { fields = append(fields, string(f)); return true })
		h.Scan(0, func(f, _ []byte) { scanned = append(scanned, string(f)) })
		for range 20 {
			h.Random(func(f, _ []byte) { fields = append(fields, string(f)) })
		}
		if _, ok := h.Get([]byte("a"), nil); ok {
			t.Error("an expired field can be read")
		}
		if _, ok := h.Expire([]byte("a")); ok {
			t.Error("an expired field has an expiry")
		}
		if n := ks.ExpireDue(100); n != 0 {
			t.Errorf("%d keys and fields were expired", n)
		}
	})
	slices.Sort(keys)
	if got := fmt.Sprint(keys, slices.Compact(fields), scanned); got != "[some stays] [stays] [stays]" {
		t.Errorf("keys, fields and scanned fields: %s", got)
	}
	if touched || ks.Digest() != before {
		t.Error("reading has changed the keyspace")
	}
	ks.Following = false
	if unit(3000, func() { ks.ExpireDue(100) }); db.Len() != 2 || !ks.TurnTouched() {
		t.Errorf("%d keys are left when this node leads", db.Len())
	}
}

// A follower's payload has the expired fields too, with their times: the leader may still make them persistent.
func TestFollowingWithMostFieldsExpired(t *testing.T) {
	ks := enginetest.New(1)
	db, key := ks.DB(0), []byte("h")
	ks.BeginTurn(1_000_000)
	ks.Begin(true)
	h, _ := db.HashForUpdate(key)
	h.Set([]byte("stays"), []byte("v"))
	for i := range 1000 {
		h.Set(fmt.Append(nil, i), []byte("v"))
		h.SetExpire(fmt.Append(nil, i), 2000)
	}
	ks.End()
	ks.EncodeTurn(nil)
	ks.Following = true
	ks.BeginTurn(3_000_000)
	ks.Begin(true)
	defer ks.End()
	payload, _ := db.Dump(key)
	if v, err := rdb.Decode(payload); err != nil || len(v.Fields) != 1001 {
		t.Errorf("the payload has %d fields: %v", len(v.Fields), err)
	}
	h, _ = db.Hash(key)
	for range 20 {
		h.Random(func(field, _ []byte) {
			if string(field) != "stays" {
				t.Fatalf("the expired field %s was drawn", field)
			}
		})
	}
}

// TestFollowingStoresNothing: what a unit of a follower changes, such as a user, concerns this node alone.
func TestFollowingStoresNothing(t *testing.T) {
	ks := enginetest.New(1)
	ks.Following = true
	ks.BeginTurn(1e15)
	ks.Begin(true)
	ks.TouchRow([]byte("Uname"), nil)
	if o := ks.End(); o.Touched || ks.TurnTouched() {
		t.Error("a follower wants to store a row")
	}
}
