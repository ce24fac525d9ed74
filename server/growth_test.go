package server

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

// TestFunctionLoadIsLinear compares allocated bytes, which unlike time do not depend on the machine.
func TestFunctionLoadIsLinear(t *testing.T) {
	testtier.Slow(t)
	w := newWire(t, startServer(t, func(o *Options) { o.Guest = true }).Dial())
	next := 0
	load := func(n int) (bytesEach uint64) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range n {
			next++
			got := w.do(fmt.Sprintf(`FUNCTION LOAD "#!lua name=l%d\nredis.register_function('f%[1]d', function() end) `+
				`redis.register_command{name='c.%[1]d', callback=function() end}"`, next))
			if got != fmt.Sprintf(`"l%d"`, next) {
				t.Fatal(got)
			}
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(n)
	}
	if few, many := load(200), load(1800); many > 2*few {
		t.Errorf("a load allocates %d bytes among 200 libraries, and %d among 2,000", few, many)
	}
	w.do("FUNCTION FLUSH")
	if got := w.do("COMMAND"); !strings.Contains(got, `"get"`) || strings.Contains(got, `"c.1"`) {
		t.Errorf("COMMAND after the commands were removed: %.100s", got)
	}
}
