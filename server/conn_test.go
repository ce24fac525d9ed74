package server

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// State that a client sets up belongs in session.Session, where it must declare what RESET and a change of leader do to it. A field of conn
// has no such declaration, so the list of them is closed.
func TestConnHasNoSessionState(t *testing.T) {
	known := strings.Fields(`
		Session transport socket s id index
		unix remote laddr shared forwarded origin actsFor proxied request login replica merging
		in out received inputDone inputPaused queued softSince counted awaited charged names
		settings confirmed
		flags wait gaveUp delays slot
		created active last userTime live`)
	typ := reflect.TypeFor[conn]()
	for i := range typ.NumField() {
		if name := typ.Field(i).Name; !slices.Contains(known, name) {
			t.Errorf("conn.%s is new. If a command sets it for later ones, move it to session.Session. Otherwise list it here", name)
		}
	}
	if last := connFlags(1) << 16; runsLive != last {
		t.Errorf("the last flag of conn is %#x, want %#x. A mode that a client sets belongs in session.Session", runsLive, last)
	}
}
