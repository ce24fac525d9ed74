package lua

import (
	"strings"
	"testing"
)

// The first write to a value may move the bytes of other views.
func TestFieldWriteMovesTheBytes(t *testing.T) {
	const source = "local v, a = value(8, {x = 0}), array(5, 1) a[1] = 1 local before = v.x + a[1] v.x = 2 return before + v.x + a[1]"
	if got, want := newLoopHost(CompileNothing, false).run(source, 1000), evalText(New(), "return 4"); !strings.HasPrefix(got, want) {
		t.Errorf("field plus element = %s, want %s", got, want)
	}
}

func TestOpenViewsAreBounded(t *testing.T) {
	h, most := newLoopHost(CompileNothing, false), 0
	h.Register("", []Function{{"count", func(*Call) int { most = max(most, len(h.views)); return 0 }}})
	h.Global("count").native().keepsViews = true
	log := h.run("local list = {} for i = 1, 100 do list[i] = buffer(8) end for i = 1, 100 do list[i]:set_u8(0, i) count() end", 1000)
	if most != maxViews || strings.Contains(log, unrecorded) {
		t.Errorf("%d views were open: %s", most, log)
	}
}
