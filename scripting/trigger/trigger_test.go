package trigger

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

type fakeCode map[string][]*Registration

func (c fakeCode) Registrations(library string) []*Registration { return c[library] }
func (fakeCode) RunsAsOwner(string) bool                        { return false }
func (fakeCode) Wakes(string) bool                              { return false }
func (fakeCode) FromFile(string) bool                           { return false }
func (fakeCode) Waiting([]string) []string                      { return nil }
func (fakeCode) Version(string) int                             { return 1 }

// setUp returns a dispatcher, and a function that writes a key in a unit of its own.
func setUp(code fakeCode) (*Dispatcher, func(key []byte) error) {
	ks, d, client := engine.New(engine.Options{Random: rand.Uint64}), new(Dispatcher), &struct{ command.Client }{}
	d.Init(ks, &command.Env{}, code, Host{Deployer: func() Deployer { return Deployer{User: "default", Permitted: true} },
		Yield: func() bool { return true }, Client: func(string) command.Client { return client }})
	return d, func(key []byte) error {
		d.Refresh()
		ks.Begin(true)
		defer ks.EncodeTurn(nil)
		defer ks.End()
		ks.DB(0).SetString(key, key, engine.NoTTL)
		return d.Fire(0, 0)
	}
}

func deploy(d *Dispatcher) error {
	d.ks.Begin(true)
	defer d.ks.End()
	return d.Deploy([]string{"lib"}, []string{"lib"})
}

func oneTrigger() fakeCode {
	return fakeCode{"lib": {{Kind: Trigger, Name: "t", Prefix: "k", Call: func(e *Event) error { e.New.Text(); return nil }}}}
}

func TestQuarantineFailsClosed(t *testing.T) {
	before, _ := setUp(oneTrigger())
	if err := deploy(before); err != nil {
		t.Fatal(err)
	}
	row, _ := before.catalog.Row([]byte("Tlib"))
	d, write := setUp(nil)
	d.catalog.SetRow([]byte("Tlib"), row)
	if err := write([]byte("k")); err == nil || !strings.Contains(err.Error(), "quarantined") || write([]byte("x")) != nil {
		t.Errorf("got %v, want only the prefix refused", err)
	}
	d.catalog.rows["lib"].Entries[0].Paused = true
	d.Invalidate()
	if err := write([]byte("k")); err != nil {
		t.Errorf("paused: %v", err)
	}
}

func TestFiringDoesNotAllocate(t *testing.T) {
	d, write := setUp(oneTrigger())
	if err := deploy(d); err != nil {
		t.Fatal(err)
	}
	key := []byte("k")
	if n := testing.AllocsPerRun(100, func() { _ = write(key) }); n != 0 || d.all[0].calls != 101 {
		t.Errorf("%v allocations in each of %d calls", n, d.all[0].calls)
	}
}

func TestPrefixTree(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	word := func() (w string) {
		for range rng.IntN(5) {
			w += string("ab"[rng.IntN(2)])
		}
		return w
	}
	for range 2000 {
		var all, want []*binding
		key := word()
		for i := range rng.Int64N(9) {
			b := &binding{Registration: Registration{Kind: Trigger, Name: itoa(i), Prefix: word(), DB: rng.IntN(2)}}
			all = append(all, b)
			if b.DB == 1 && strings.HasPrefix(key, b.Prefix) {
				want = append(want, b)
			}
		}
		tree := newPrefixTree(2, all)
		if got := tree.groups[tree.match(1, []byte(key))]; !slices.Equal(got, want) {
			t.Fatalf("%q matches %d prefixes, want %d", key, len(got), len(want))
		}
	}
}

func FuzzSchedule(f *testing.F) {
	for _, text := range []string{"*/5 1-3 * JAN MON", "0 0 29 2 *", "TZ=UTC", ", * * * *", "@every 1 2 3 4", "0 0 L,1 2 5-7/2", "@daily"} {
		f.Add(text, uint32(4_000_000_000)) // eight years to the next leap day
	}
	f.Fuzz(func(t *testing.T, text string, seconds uint32) {
		if s, err := ParseSchedule(text); err == nil {
			now := int64(seconds) * 1000
			if next := s.after(now); next <= now || next == MaxTime || s.count(now, next) != 1 {
				t.Errorf("%q after %d is %d", text, now, next)
			}
		}
	})
}

func FuzzJob(f *testing.F) {
	f.Add([]byte("\x02\x04\x02a\x00\xff"))
	f.Fuzz(func(t *testing.T, value []byte) {
		var j, again job
		j.decode(engine.Record{Key: []byte("k"), Value: value, Time: 5})
		d, _ := setUp(nil)
		q := d.ks.Queue(timerClass, 0, "t")
		d.ks.Begin(true)
		d.put(q, j)
		again.decode(q.At(0))
		if again.due != j.due || again.failures != j.failures || !reflect.DeepEqual(again.args, j.args) {
			t.Errorf("%+v became %+v", j, again)
		}
	})
}
