package rowbatch

import (
	"errors"
	"testing"
)

// transcript records the rows that it receives.
type transcript []byte

func (t *transcript) Set(key, value []byte) { *t = append(append(append(*t, '='), key...), value...) }
func (t *transcript) Delete(key []byte)     { *t = append(append(*t, '-'), key...) }
func (t *transcript) DeleteRange(from, to []byte) {
	*t = append(append(append(*t, '~'), from...), to...)
}

func TestApply(t *testing.T) {
	batch := append(make([]byte, 12), byte(Set), 1, 'a', 1, 'b', byte(Delete), 1, 'c', byte(DeleteRange), 1, 'd', 1, 'e')
	got := new(transcript)
	var err error
	allocs := testing.AllocsPerRun(10, func() { *got = (*got)[:0]; err = Apply(got, batch) })
	if err != nil || string(*got) != "=ab-c~de" || allocs != 0 {
		t.Errorf("Apply gave %q, %v with %v allocations, want =ab-c~de with none", *got, err, allocs)
	}
	if err := Apply(got, batch[:len(batch)-1]); err == nil {
		t.Error("Apply accepted a truncated batch")
	}
	if err := Apply(got, append(batch, byte(Delta), 1, 'f', 0)); !errors.Is(err, ErrUnknownKind) {
		t.Errorf("Apply of a delta = %v, want ErrUnknownKind", err)
	}
}
