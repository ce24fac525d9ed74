package engine

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/storeformat"
)

// recognizing returns a keyspace whose Recognizer protects the keys that begin with "seq".
func recognizing(t *testing.T) *Keyspace {
	ks := newTest(t)
	ks.Recognizer = func(p Probe) {
		if bytes.HasPrefix(p.Key(), []byte("seq")) {
			p.Protect()
		}
	}
	return ks
}

func setKeys(ks *Keyspace, keys ...string) {
	ks.Begin(false)
	for _, key := range keys {
		ks.DB(0).SetInt([]byte(key), 1, NoTTL)
	}
	ks.End()
}

func finishRecognition(ks *Keyspace) (steps int) {
	for ; ks.Recognizing(); steps++ {
		ks.Begin(true)
		ks.RecognizeStored()
		ks.End()
	}
	return steps
}

func wantAfterEviction(t *testing.T, ks *Keyspace, want string) {
	t.Helper()
	ks.Begin(false)
	for n := 1; n > 0 || ks.EvictMissed(); {
		n, _ = ks.Evict(AllKeysLRU, 5, 0, 100)
	}
	var left []string
	ks.DB(0).Keys(func(key []byte) bool { left = append(left, string(key)); return true })
	ks.End()
	if slices.Sort(left); strings.Join(left, " ") != want {
		t.Errorf("eviction leaves %q, want %q", left, want)
	}
	for _, err := range ks.Check() {
		t.Error(err)
	}
}

func TestEvictionRecognizesUntilThePassIsComplete(t *testing.T) {
	ks := recognizing(t)
	ks.MaxFormat = storeformat.V13
	setKeys(ks, "seq1", "other")
	if ks.Recognizing() {
		t.Error("the pass runs although a member can write unmarked keys")
	}
	wantAfterEviction(t, ks, "seq1")
	setKeys(ks, "seq2")
	ks.MaxFormat = storeformat.V14
	finishRecognition(ks)
	setKeys(ks, "seq3")
	wantAfterEviction(t, ks, "seq1 seq2")
	if ks.Recognized() != 2 {
		t.Errorf("%d keys are counted, want 2", ks.Recognized())
	}
}

func TestRecognitionReplacesPinsInSteps(t *testing.T) {
	ks, store := recognizing(t), rows{}
	ks.MaxFormat = storeformat.V13
	ks.Begin(false)
	for i := range 3 * recognizeWork {
		key := fmt.Append(nil, "k", i)
		ks.DB(i%2).SetInt(key, 1, NoTTL)
		if i%3 == 0 {
			ks.DB(i % 2).Protect(key)
		}
	}
	ks.DB(0).changePin([]byte("gone"), true)
	ks.End()
	ks.EncodeTurn(store)
	isPin := func(row string) bool { return strings.HasPrefix(row, pinRow) }
	if ks.Format() >= storeformat.V14 || !slices.ContainsFunc(slices.Collect(maps.Keys(store)), isPin) {
		t.Fatalf("a group with an older member has format %d, or no pins", ks.Format())
	}
	ks.MaxFormat = storeformat.V14
	if steps := finishRecognition(ks); steps < 3 {
		t.Errorf("the pass took %d steps, want at least 3", steps)
	}
	ks.EncodeTurn(store)

	loaded := recognizing(t)
	l := loaded.NewLoader()
	for _, row := range slices.Sorted(maps.Keys(store)) {
		if err := l.Load([]byte(row), []byte(store[row])); err != nil || isPin(row) {
			t.Fatalf("row %q: %v", row, err)
		}
	}
	if err := l.Finish(); err != nil {
		t.Fatal(err)
	}
	if keys, _ := loaded.Protected(); keys != recognizeWork || loaded.Recognizing() || loaded.Format() != storeformat.V14 {
		t.Errorf("%d keys are protected, want %d; the pass is due: %v; format %d", keys, recognizeWork, loaded.Recognizing(), loaded.Format())
	}
}

func TestRecognitionRestartsAfterAStepDown(t *testing.T) {
	ks := recognizing(t)
	finishRecognition(ks)
	if ks.RestartRecognition(); !ks.Recognizing() {
		t.Error("a pass that no commit has recorded counts as complete")
	}
	finishRecognition(ks)
	setKeys(ks, "k")
	ks.EncodeTurn(rows{})
	if ks.RestartRecognition(); ks.Recognizing() {
		t.Error("a pass that is stored runs again")
	}
}

func TestMovedKeysAreRecognizedUnlessTheSourceHasDoneSo(t *testing.T) {
	for sourceIsDone, want := range map[bool]string{false: "seq", true: ""} {
		source, target := recognizing(t), recognizing(t)
		if sourceIsDone {
			finishRecognition(source)
		}
		finishRecognition(target)
		setKeys(source, "seq", "other")
		all := slots.All()
		for _, ks := range []*Keyspace{source, target} {
			ks.Begin(false)
			ks.SetOwnership(&Ownership{Slots: all})
			ks.End()
		}
		records := source.Export(&all).Next(1 << 20)
		target.Begin(false)
		if err := target.Import(&all).Apply(records); err != nil || target.DB(0).Len() != 2 {
			t.Fatalf("%d keys have moved: %v", target.DB(0).Len(), err)
		}
		target.End()
		finishRecognition(target)
		wantAfterEviction(t, target, want)
	}
}

func TestProtectAllocatesNothing(t *testing.T) {
	ks, key := newTest(t), []byte("once")
	db := ks.DB(0)
	if n := testing.AllocsPerRun(100, func() {
		ks.Begin(true)
		db.SetInt(key, 1, NoTTL)
		if ok, _ := db.Protect(key); !ok {
			t.Error("a key that was written is not protected")
		}
		db.Delete(key)
		ks.End()
		ks.EncodeTurn(nil)
	}); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}
