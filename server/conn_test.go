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
		Session transport socket s id index flags
		kind peer proxied login request replica live
		shared unix remote laddr
		in received confirmed stamped gaveUp inputDone inputPaused
		wait out usage
		created active last slot userTime delays`)
	typ := reflect.TypeFor[conn]()
	for i := range typ.NumField() {
		if name := typ.Field(i).Name; !slices.Contains(known, name) {
			t.Errorf("conn.%s is new. If a command sets it for later ones, move it to session.Session. Otherwise list it here", name)
		}
	}
	if last := connFlags(1) << 11; isMuted != last {
		t.Errorf("the last flag of conn is %#x, want %#x. A mode that a client sets belongs in session.Session", isMuted, last)
	}
}
