package rdb

import (
	"bytes"
	"errors"
	"testing"

	"github.com/evald/evald/engine/listpack"
	"github.com/evald/evald/engine/stream"
)

func streamWithField(size int) *stream.Stream {
	s := stream.New()
	s.Append(stream.ID{Ms: 1}, [][]byte{[]byte("a"), bytes.Repeat([]byte("x"), size)}, stream.Limits{})
	s.Append(stream.ID{Ms: 2}, [][]byte{[]byte("b"), []byte("7")}, stream.Limits{})
	return s
}

func TestBackLengthsOfAStream(t *testing.T) {
	for size, want := range map[int]listpack.BackLengths{122: 0, 16377: 0, 16378: listpack.Padded, 16379: 0, 2097146: listpack.Padded} {
		for _, w := range []*Writer{{}, {NoCompression: true}} {
			s := streamWithField(size)
			payload := w.Stream(s)
			_, err := new(Writer).ForAnyVersion(payload)
			if got := BackLengthsIn(payload); got != want || errors.Is(err, ErrBackLength) != (want != 0) {
				t.Errorf("a field of %d bytes has the back lengths %v and the error %v, want %v", size, got, err, want)
			}
			s.Delete(stream.ID{Ms: 1})
			payload = w.Stream(s)
			if v, err := Decode(payload); err != nil || BackLengthsIn(payload) != 0 || !v.Stream.Has(stream.ID{Ms: 2}) {
				t.Errorf("after deleting the field of %d bytes: back lengths %v, %v", size, BackLengthsIn(payload), err)
			}
		}
	}
}

func TestSmallValuesAvoidBackLengths(t *testing.T) {
	long := bytes.Repeat([]byte("x"), 16378)
	for name, payload := range map[string][]byte{
		"hash":       new(Writer).HashListpack(func(yield func(_, _ []byte) bool) { yield([]byte("f"), long) }),
		"sorted set": new(Writer).ZSetListpack(func(yield func([]byte, float64) bool) { yield(long, 1) }),
	} {
		if v, err := Decode(payload); err != nil || BackLengthsIn(payload) != 0 || len(v.Fields)+len(v.Members) != 1 {
			t.Errorf("%s: back lengths %v, %v", name, BackLengthsIn(payload), err)
		}
	}
}

func TestBackLengthsReadBy(t *testing.T) {
	for _, tt := range []struct {
		redis, valkey string
		want          listpack.BackLengths
	}{
		{"7.0.15", "", listpack.Padded}, {"8.6.2", "", listpack.Padded}, {"8.8.0", "", listpack.Short}, {"8.10.0", "", listpack.Short},
		{"7.2.4", "9.0.1", listpack.Padded}, {"7.2.4", "9.1.0", listpack.Short}, {"", "", 0},
	} {
		if got := BackLengthsReadBy(map[string]string{"redis_version": tt.redis, "valkey_version": tt.valkey}); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
