package persistence

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
)

// scanOrder opens a store, adds keys without committing them, and returns the first page of their scan with its cursor.
func scanOrder(t *testing.T, o Options) (page []string) {
	s := mustOpen(t, o)
	defer mustClose(t, s)
	ks := mustLoad(t, s)
	ks.Begin(true)
	for i := range 1000 {
		ks.DB(0).SetString(fmt.Append(nil, i), nil, engine.NoTTL)
	}
	ks.End()
	cursor := ks.ScanPage(0, func(position uint64) (uint64, bool) {
		position = ks.DB(0).Scan(position, func(key []byte, _ engine.Type) { page = append(page, string(key)) })
		return position, len(page) >= 20
	})
	slices.Sort(page)
	return append(page, fmt.Sprint("cursor ", cursor))
}

func TestScanOrderBelongsToTheStore(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	first := scanOrder(t, o)
	if again := scanOrder(t, o); !slices.Equal(again, first) {
		t.Errorf("first page after a restart = %v, want %v", again, first)
	}
	if other := scanOrder(t, testOptions(t, vfs.NewMem())); slices.Equal(other[:20], first[:20]) {
		t.Errorf("another store has the same first page: %v", other)
	}
}
