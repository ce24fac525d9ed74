package verify

import (
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/bench/monitorlog"
)

func keysNamed(names ...string) (keys []monitorlog.Key) {
	for _, name := range names {
		keys = append(keys, monitorlog.Key{Name: name})
	}
	return keys
}

func waitingPop(client string, from, until int64, keys ...string) *unit {
	return &unit{calls: []Call{{Request: &monitorlog.Request{Client: client, Micros: from, WaitsUntil: until}}}, keys: keysNamed(keys...)}
}

func TestWaitersAreFoundByKey(t *testing.T) {
	var ws waiters
	for _, u := range []*unit{waitingPop("first", 0, 9, "b"), waitingPop("other key", 0, 9, "c"), waitingPop("both", 0, 9, "a", "b"),
		waitingPop("timed out", 0, 4, "a"), waitingPop("ended", 0, 9, "b"), waitingPop("unix:s", 0, 9, "a")} {
		ws.add(u, "")
	}
	ws.endOf("ended")
	ws.endOf("unix:s")
	var got []string
	for w := range ws.on(keysNamed("a", "b"), 5) {
		got = append(got, w.calls[0].Client)
	}
	if want := []string{"first", "both", "unix:s"}; !slices.Equal(got, want) {
		t.Errorf("the pops on a and b are those of %q, want %q", got, want)
	}
}

func TestWaitersThatTimeOutAreDropped(t *testing.T) {
	var ws waiters
	for i := range int64(10_000) {
		ws.add(waitingPop(fmt.Sprint(i), i, i+1, fmt.Sprint(i)), "")
	}
	if kept := max(len(ws.byClient), len(ws.byKey)); kept > 200 {
		t.Errorf("%d pops are kept, though only two wait", kept)
	}
}
