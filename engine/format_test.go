package engine

import (
	"testing"

	"github.com/evald/evald/engine/storeformat"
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
	ks := &Keyspace{format: 4}
	for i, step := range []struct {
		members byte
		refused bool
		rows    string
	}{
		{storeformat.V10, true, "\x0a"}, {storeformat.V10, true, "\x0a"},
		{storeformat.V11, false, "\x0a\x0b"}, {storeformat.V10, false, "\x0a\x0b"},
	} {
		ks.MaxFormat = step.members
		err := ks.RequireFormat(storeformat.V11)
		ks.encodeFormat(&w)
		if (err != nil) != step.refused || string(w.values) != step.rows {
			t.Errorf("step %d: error %v, format rows %v", i, err, w.values)
		}
	}
}
