package engine

import (
	"errors"
	"testing"
)

// formatRows collects the values written to formatRow.
type formatRows struct {
	rowCounter
	values []byte
}

func (w *formatRows) Set(key, value []byte) {
	if string(key) == formatRow {
		w.values = append(w.values, value...)
	}
}

func TestFormatRisesOnceAndOnlyWhenAllowed(t *testing.T) {
	var w formatRows
	ks := &Keyspace{KeepFormat: true}
	for i, step := range []struct {
		keep bool
		err  error
		rows string
	}{{true, ErrOldFormat, ""}, {false, nil, "\x06"}, {true, nil, "\x06"}} {
		ks.KeepFormat = step.keep
		err := ks.RequireNewestFormat()
		ks.encodeFormat(&w)
		if !errors.Is(err, step.err) || string(w.values) != step.rows {
			t.Errorf("step %d: error %v, format rows %v", i, err, w.values)
		}
	}
}
