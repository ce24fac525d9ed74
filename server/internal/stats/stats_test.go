package stats

import (
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
)

// TestErrorCodesTakeLittleMemory: a script may reply errors of any length, and its client needs no rights for that.
func TestErrorCodesTakeLittleMemory(t *testing.T) {
	st := &Counters{ErrorCodes: map[string]*uint64{}}
	before := testheap.Live()
	for i := range 2 * maxErrorCodes {
		code := string(rune('a' + i))
		st.CountError(strings.Repeat(code, 1_000_000)) // a long code
		st.CountError(code + " " + strings.Repeat("x", 1_000_000))
	}
	if grown := testheap.Live() - before; grown > 1_000_000 {
		t.Errorf("%d codes take %d bytes", len(st.ErrorCodes), grown)
	}
	if n := testing.AllocsPerRun(100, func() { st.CountError("a known one") }); n != 0 || *st.ErrorCodes["a"] != 102 {
		t.Errorf("%v allocations, counted %d", n, *st.ErrorCodes["a"])
	}
	runtime.KeepAlive(st)
}
