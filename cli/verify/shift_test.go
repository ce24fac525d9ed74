package verify

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
)

func TestShift(t *testing.T) {
	s := Shift{Millis: 5000}
	shifted := func(payload []byte) rdb.Value {
		t.Helper()
		at, got, err := s.Key([]byte("k"), 70, payload)
		if err != nil || at != 5070 || rdb.PayloadVersion(got) != rdb.PayloadVersion(payload) {
			t.Fatalf("expiry %d, version %d, %v; want 5070, version %d", at, rdb.PayloadVersion(got), err, rdb.PayloadVersion(payload))
		}
		v, err := engine.ModuleCodecs(nil).Decode(slices.Clone(got))
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	hash := new(rdb.Writer).HashExpiring(2, slices.Values([]rdb.Field{{Name: []byte("a"), ExpireAt: 100}, {Name: []byte("b")}}))
	for _, dialect := range []rdb.Dialect{rdb.Redis, rdb.Valkey} {
		payload, _ := new(rdb.Writer).Convert(hash, dialect)
		if f := shifted(payload).Fields; f[0].ExpireAt != 5100 || f[1].ExpireAt != 0 {
			t.Errorf("the fields of %v expire at %v, want 5100 and never", dialect, f)
		}
	}

	log := stream.New()
	g, _ := log.CreateGroup([]byte("g"), stream.ID{}, 0)
	c, _ := g.CreateConsumer([]byte("c"), 300)
	c.ActiveTime = 200
	g.CreateConsumer([]byte("never active"), 400)
	g.SetPending(stream.Pending{ID: stream.ID{Ms: 1}, Consumer: c, Time: 100, Count: 1})
	g.SetPending(stream.Pending{ID: stream.ID{Ms: 2}, Count: 1}) // released
	g = shifted(new(rdb.Writer).Stream(log)).Stream.Groups()[0]
	held, _ := g.Pending(stream.ID{Ms: 1})
	released, _ := g.Pending(stream.ID{Ms: 2})
	got := fmt.Sprint(held.Time, released.Time, held.Consumer.SeenTime, held.Consumer.ActiveTime, g.Consumers()[1].ActiveTime)
	if want := "5100 0 5300 5200 -1"; got != want || s.Note() != "" {
		t.Errorf("the stream's times are %s, want %s; note %q", got, want, s.Note())
	}

	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	m := engine.NewModuleValue(engine.ModuleType{Name: "recent", Version: 1, PageSize: 64})
	m.Set(1, []byte("content"))
	m.SetDeadline(100)
	ks.Begin(false)
	ks.DB(0).SetModule([]byte("k"), m)
	payload, _ := ks.DB(0).Dump([]byte("k"))
	if m = shifted(payload).Loaded.(*engine.ModuleValue); m.Deadline() != 5100 || string(m.Buffer(1)) != "content" {
		t.Errorf("the module's value has %q and the deadline %d, want 5100", m.Buffer(1), m.Deadline())
	}
	if !strings.Contains(s.Note(), `keys: 1, such as "k"`) {
		t.Errorf("the note %q does not name the module's value", s.Note())
	}
}
