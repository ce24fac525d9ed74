package session

import (
	"reflect"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
)

// world has what sessions refer to.
type world struct {
	ks    *engine.Keyspace
	users map[string]*acl.User
}

func newWorld() world {
	parser := acl.Parser{Table: command.NewTable()}
	open, other := parser.NewDefaultUser(""), parser.NewUser("ann")
	return world{engine.New(engine.Options{Random: func() uint64 { return 0 }}), map[string]*acl.User{open.Name: open, other.Name: other}}
}

func (w world) fresh() *Session {
	s := new(Session)
	s.Reset(w.users["default"], w.ks.DB(0))
	return s
}

// samples returns values of a type that no new session has.
func (w world) samples(t *testing.T, typ reflect.Type) (values []any) {
	for _, v := range []any{true, "x", w.users["ann"], w.ks.DB(3), RepliesOff, SkipThis, SkipNext, []*Watch{{}}, &Tracking{},
		Transaction{Open: true}, Transaction{Conflict: true}, &Subscriptions{Channels: map[string]struct{}{"c": {}}},
		&Subscriptions{Patterns: map[string]struct{}{"c": {}}}, &Subscriptions{Shards: map[string]struct{}{"c": {}}}} {
		if reflect.TypeOf(v) == typ {
			values = append(values, v)
		}
	}
	if one := reflect.ValueOf(1); values == nil && typ.Kind() != reflect.String && one.CanConvert(typ) {
		values = append(values, one.Convert(typ).Interface())
	}
	if values == nil {
		t.Fatalf("add a sample of the type %v", typ)
	}
	return values
}

func TestDeclarations(t *testing.T) {
	w := newWorld()
	if !w.fresh().Portable() {
		t.Fatal("a new session is not portable")
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Session]()) {
		t.Run(field.Name, func(t *testing.T) {
			for _, value := range w.samples(t, field.Type) {
				set := w.fresh()
				reflect.ValueOf(set).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(value))
				if got, want := w.atReset(*set), field.Tag.Get("reset"); got != want {
					t.Errorf("RESET %s the value %v, but the tag says %q", got, value, want)
				}
				if got, want := w.atFailover(t, set), field.Tag.Get("failover"); got != want {
					t.Errorf("a change of leader %s the value %v, but the tag says %q", got, value, want)
				}
			}
		})
	}
}

func (w world) atReset(before Session) string {
	after := before
	after.Reset(w.users["default"], w.ks.DB(0))
	return w.outcome(&before, &after, "keeps", "clears")
}

func (w world) atFailover(t *testing.T, before *Session) string {
	if !before.Portable() {
		return "closes"
	}
	after := w.fresh()
	if !after.Restore(before.Introduce(), w.users, w.ks) {
		t.Fatalf("Restore refuses %q", before.Introduce())
	}
	return w.outcome(before, after, "moves", "drops")
}

func (w world) outcome(before, after *Session, same, gone string) string {
	switch {
	case reflect.DeepEqual(after, w.fresh()):
		return gone
	case reflect.DeepEqual(after, before):
		return same
	}
	return "garbles"
}

// Nodes of earlier releases send and read these words.
func TestIntroductionFormat(t *testing.T) {
	w := newWorld()
	s := &Session{User: w.users["ann"], DB: w.ks.DB(3), RESP3: true, Name: "n", LibName: "lib", LibVer: "1.0", Addr: "h:1", TLS: true,
		NoTouch: true, Trace: "00-ab"}
	var got []string
	for _, word := range s.Introduce() {
		got = append(got, string(word))
	}
	want := []string{"CLIENT", "ann", "3", "3", "n", "lib", "1.0 no-touch=on traceparent=00-ab", "h:1", "TLS"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Introduce() = %q, want %q", got, want)
	}
}

func TestRestoreRefuses(t *testing.T) {
	w := newWorld()
	for what, change := range map[string]func(words [][]byte) [][]byte{
		"an unknown user":     func(words [][]byte) [][]byte { words[1] = []byte("bob"); return words },
		"a missing database":  func(words [][]byte) [][]byte { words[2] = []byte("999"); return words },
		"a negative database": func(words [][]byte) [][]byte { words[2] = []byte("-1"); return words },
		"too few words":       func(words [][]byte) [][]byte { return words[:7] },
	} {
		s := w.fresh()
		s.Name = "n"
		after := w.fresh()
		if after.Restore(change(s.Introduce()), w.users, w.ks) || !reflect.DeepEqual(after, w.fresh()) {
			t.Errorf("Restore of %s has succeeded, or changed the session to %+v", what, after)
		}
	}
}
