package engine

import "testing"

func TestLinkRowOfFormat6(t *testing.T) {
	ks := New(Options{Random: func() uint64 { return 0 }})
	err := ks.NewLoader().Load([]byte("!link"), []byte("\x02\x03\x00\x00\x00\x00\x00\x00\x01\x02a:1\nb:2\nid"))
	want := Link{Stage: LinkLoading, Primary: "a:1", Configured: "b:2", ID: "id", Offset: 258, DB: 3}
	ks.Begin(true)
	ks.SetLink(Link{})
	ks.Rollback()
	if err != nil || ks.Link() != want {
		t.Errorf("got %+v: %v", ks.Link(), err)
	}
}
