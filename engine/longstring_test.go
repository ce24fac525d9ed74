package engine_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// replicated is a leader with its store and a follower.
type replicated struct {
	t                *testing.T
	leader, follower *engine.Keyspace
	stored           enginetest.Rows
}

func newReplicated(t *testing.T) *replicated {
	return &replicated{t: t, leader: enginetest.New(1), follower: enginetest.New(2)}
}

// turn runs f as one unit, verifies store and follower, and returns the bytes of the values written.
func (r *replicated) turn(f func(db *engine.DB)) (size int) {
	r.t.Helper()
	r.leader.BeginTurn(1e15)
	r.leader.Begin(true)
	f(r.leader.DB(0))
	r.leader.End()
	var e entry
	var written valueBytes
	r.leader.EncodeTurn(both{&e, both{&r.stored, &written}})
	if err := errors.Join(append(r.leader.Check(), e.apply(r.follower.NewApplier()), r.stored.Verify(r.leader))...); err != nil {
		r.t.Fatal(err)
	}
	if r.leader.Digest() != r.follower.Digest() {
		r.t.Fatal("the follower differs: ", enginetest.Diff(r.leader, r.follower))
	}
	return int(written)
}

// valueBytes counts the bytes of values and patches.
type valueBytes int

func (n *valueBytes) Set(_, value []byte)   { *n += valueBytes(len(value)) }
func (n *valueBytes) Patch(_, patch []byte) { *n += valueBytes(len(patch)) }
func (*valueBytes) Delete([]byte)           {}
func (*valueBytes) DeleteRange(_, _ []byte) {}

var longKey, longValue = []byte("long"), bytes.Repeat([]byte("0123456789"), 10_000)

func TestPagesFollowTheirBase(t *testing.T) {
	newReplicated(t).turn(func(db *engine.DB) {
		db.SetString([]byte("old"), longValue, engine.NoTTL)
		db.Rename([]byte("old"), longKey)
		db.GrowString(longKey, 200_000, 199_999, 200_000)[199_999] = 1
	})
}

func TestInlineStringsAreConvertedOnce(t *testing.T) {
	for name, change := range map[string]func(*engine.DB){
		"patch":  func(db *engine.DB) { db.GrowString(longKey, len(longValue), 7, 8)[7]++ },
		"expire": func(db *engine.DB) { db.SetExpire(longKey, 1e14) },
		"rename": func(db *engine.DB) { db.Rename(longKey, []byte("x")); db.Rename([]byte("x"), longKey) },
	} {
		r := newReplicated(t)
		r.turn(func(db *engine.DB) {
			r.leader.Following = true // it then keeps the string inline, as store format 4 did
			db.SetString(longKey, longValue, engine.NoTTL)
			r.leader.Following = false
		})
		if n := r.stored.Len(); n != 3 {
			t.Errorf("%s: %d rows before the conversion, want the format, the state and a header", name, n)
		}
		r.turn(change)
		if n := r.turn(change); n > 1000 {
			t.Errorf("%s: %d bytes written after the conversion", name, n)
		}
		r.leader, r.follower = r.follower, r.leader
		if n := r.turn(func(db *engine.DB) { db.GrowString([]byte("new"), 1e5, 0, 1)[0] = 1 }); n > 1000 {
			t.Errorf("%s: the next leader wrote %d bytes", name, n)
		}
	}
}

func TestSmallChangesOfLongStringsHoldLittle(t *testing.T) {
	r := newReplicated(t)
	r.turn(func(db *engine.DB) { db.SetString(longKey, longValue, engine.NoTTL) })
	r.turn(func(db *engine.DB) {
		db.GrowString(longKey, len(longValue), 7, 8)[7]++
		db.SetExpire(longKey, 1e14)
		db.Rename(longKey, []byte("x"))
		if n := r.leader.Held(); n > 4096 {
			t.Errorf("the unit holds %d bytes", n)
		}
		if in, _ := db.Inspect([]byte("x")); in.Encoding != "raw" || in.Len != 100_000 || in.Size < 100_000 || in.Size > 115_000 {
			t.Errorf("Inspect: %+v", in)
		}
	})
}

func TestOverwritingLongStringsAllocatesNothing(t *testing.T) {
	ks := enginetest.New(1)
	set := func() {
		ks.Begin(true)
		ks.DB(0).SetString(longKey, longValue, engine.NoTTL)
		ks.End()
		ks.EncodeTurn(nil)
	}
	set()
	if n := testing.AllocsPerRun(20, set); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
