package server

import (
	"testing"

	"github.com/evald/evald/engine/namedrow"
)

// The registry of named rows must agree with the sources that a server registers.
func TestNamedRowsAreDeclared(t *testing.T) {
	s, err := New(Options{Addr: "none"})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	s.Do(func() {
		for prefix := byte('A'); prefix <= 'Z'; prefix++ {
			kind, source := namedrow.Of(string(prefix)), s.ks.Rows(prefix)
			_, lists := source.(namedrow.Lister)
			_, chooses := source.(namedrow.Chooser)
			switch {
			case (kind.Owner != "") != (source != nil):
				t.Errorf("prefix %c has the owner %q and the source %T", prefix, kind.Owner, source)
			case kind.Sharing != namedrow.PerShard && !lists:
				t.Errorf("shards share the rows %c, but %T is no namedrow.Lister", prefix, source)
			case (kind.Sharing == namedrow.Partly) != chooses:
				t.Errorf("%T must be a namedrow.Chooser if, and only if, the rows %c are partly shared", source, prefix)
			}
		}
	})
}
