package trigger

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// A lab is a dispatcher with one library, a keyspace and a clock that only the test moves.
type lab struct {
	*Dispatcher
	letterLimit int64
	writable    bool
}

func newLab(t *testing.T, now int64, registrations ...*Registration) *lab {
	t.Helper()
	l := &lab{Dispatcher: new(Dispatcher), letterLimit: 1 << 30, writable: true}
	ks, client := engine.New(engine.Options{Databases: 2, Random: func() uint64 { return 0 }}), &struct{ command.Client }{}
	ks.BeginTurn(now * 1000)
	l.Init(ks, &command.Env{Nanotime: func() int64 { return 1 }}, fakeCode{"lib": registrations}, Host{
		Client:          func(string) command.Client { return client },
		HasUser:         func(string) bool { return true },
		Deployer:        func() Deployer { return Deployer{User: "default", Permitted: true} },
		Unit:            func(f func()) bool { l.unit(f); return true },
		Writable:        func() bool { return l.writable },
		Yield:           func() bool { return true },
		Mark:            func() int { return 0 },
		Unwind:          func(int) {},
		MaxRuntime:      func() int64 { return 100 },
		MaxLetterMemory: func() int64 { return l.letterLimit },
	})
	if err := deploy(l.Dispatcher); err != nil {
		t.Fatal(err)
	}
	l.Refresh()
	return l
}

func (l *lab) unit(f func()) {
	l.ks.Begin(true)
	f()
	l.ks.End()
	l.ks.EncodeTurn(nil)
}

// runAt moves the clock to now, in unix ms, and runs the jobs that are due.
func (l *lab) runAt(now int64) {
	l.ks.BeginTurn(now * 1000)
	l.RunDue(time.Second)
}

func (l *lab) deadLetters(name string) (list []letter) {
	l.unit(func() {
		for _, ref := range l.letters(name, 0, 1<<40) {
			list = append(list, ref.read())
		}
	})
	return list
}

func TestWhichRegistrationsMatch(t *testing.T) {
	set := func(db int, key string) func(*lab) {
		return func(l *lab) { l.ks.DB(db).SetString([]byte(key), []byte("new"), engine.NoTTL) }
	}
	remove := func(key string) func(*lab) { return func(l *lab) { l.ks.DB(0).Delete([]byte(key)) } }
	expire := func(l *lab) { l.ks.DB(0).Has([]byte("user:expired")) }
	for _, c := range []struct {
		name   string
		change func(*lab)
		mode   Mode
		paused string
		want   string
	}{
		{name: "nested prefixes, by name", change: set(0, "user:admin:1"), want: "admins create, all create, users create"},
		{name: "key equals the prefix", change: set(0, "user:"), want: "all create, users create"},
		{name: "key shorter than the prefix", change: set(0, "user"), want: "all create"},
		{name: "case matters", change: set(0, "USER:1"), want: "all create"},
		{name: "other database", change: set(1, "user:1"), want: "db1 create"},
		{name: "no match", change: set(1, "order:1")},
		{name: "update", change: set(0, "user:old"), want: "all update, users update"},
		{name: "delete", change: remove("user:old"), want: "all delete, removals delete, users delete"},
		{name: "delete of a missing key", change: remove("user:missing")},
		{name: "expiry", change: expire, want: "all expire, removals expire, users expire"},
		{name: "paused", change: set(0, "user:1"), paused: "users", want: "all create"},
		{name: "removals only: write", change: remove("user:old"), mode: RemovalsOnly},
		{name: "removals only: expiry", change: expire, mode: RemovalsOnly, want: "all expire, removals expire, users expire"},
		{name: "replica", change: func(l *lab) { set(0, "user:1")(l); l.ks.Following = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			var fired []string
			list := []*Registration{
				{Kind: Trigger, Name: "users", Prefix: "user:"},
				{Kind: Trigger, Name: "admins", Prefix: "user:admin:"},
				{Kind: Trigger, Name: "all"},
				{Kind: Trigger, Name: "removals", Prefix: "user:", Ignores: [Changes]bool{Create: true, Update: true}},
				{Kind: Trigger, Name: "db1", Prefix: "user:", DB: 1},
				{Kind: Timer, Name: "timer"},
			}
			for _, r := range list {
				r.Call = func(e *Event) error { fired = append(fired, r.Name+" "+e.Change.String()); return nil }
			}
			l := newLab(t, 1000, list...)
			l.unit(func() {
				l.ks.DB(0).SetString([]byte("user:old"), []byte("old"), engine.NoTTL)
				l.ks.DB(0).SetString([]byte("user:expired"), []byte("old"), 1500)
			})
			if c.paused != "" {
				l.byName[c.paused].paused = true
			}
			l.ks.BeginTurn(2000 * 1000)
			l.unit(func() {
				c.change(l)
				if err := l.Fire(0, c.mode); err != nil {
					t.Error(err)
				}
			})
			if got := strings.Join(fired, ", "); got != c.want {
				t.Errorf("fired %q, want %q", got, c.want)
			}
		})
	}
}

func TestRetriesAndBackoff(t *testing.T) {
	const due = 5000
	for _, c := range []struct {
		name              string
		retries, failures int
		delays            []int64 // s between the attempts
		dead              bool
	}{
		{name: "success", retries: 3},
		{name: "no retries", failures: 9, dead: true},
		{name: "the last retry succeeds", retries: 2, failures: 2, delays: []int64{1, 2}},
		{name: "the last retry fails", retries: 2, failures: 9, delays: []int64{1, 2}, dead: true},
		{name: "at most an hour, without overflow", retries: 80, failures: 80,
			delays: append([]int64{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048}, slices.Repeat([]int64{3600}, 68)...)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, attempts := &Registration{Kind: Timer, Name: "t", Retries: c.retries}, 0
			l := newLab(t, 1000, r)
			l.byName["t"].Call = func(e *Event) error {
				attempts++
				if e.Attempt != attempts || e.Due != due || fmt.Sprintf("%s %s", e.Key, e.Args) != "k [arg]" {
					t.Errorf("attempt %d got %+v", attempts, e)
				}
				l.ks.DB(0).SetString([]byte("effect"), e.Key, engine.NoTTL)
				if attempts <= c.failures {
					return errors.New("ERR broken")
				}
				return nil
			}
			l.unit(func() { l.SetTimer(r, 0, []byte("k"), due, [][]byte{[]byte("arg")}) })
			at := int64(due)
			for i, delay := range append([]int64{0}, c.delays...) {
				at += delay * 1000
				l.runAt(at - 1)
				if next := l.NextDue(); attempts != i || next != at {
					t.Fatalf("%d attempts and the next at %d, want %d and %d", attempts, next, i, at)
				}
				l.runAt(at)
			}
			if attempts != len(c.delays)+1 || l.NextDue() != 0 {
				t.Errorf("%d attempts, and another at %d", attempts, l.NextDue())
			}
			letters := l.deadLetters("t")
			if c.dead != (len(letters) == 1) || c.dead && (letters[0].Attempts != attempts || letters[0].Error != "ERR broken (timer t)") {
				t.Errorf("dead letters: %+v", letters)
			}
			l.unit(func() {
				if kept := l.ks.DB(0).Has([]byte("effect")); kept == c.dead {
					t.Errorf("the callback's write was kept: %v", kept)
				}
			})
		})
	}
}

func TestWhenJobsWait(t *testing.T) {
	for name, hold := range map[string]func(l *lab, on bool){
		"writes are paused": func(l *lab, on bool) { l.writable = !on },
		"follower":          func(l *lab, on bool) { l.ks.Following = on },
		"loading":           func(l *lab, on bool) { l.env.Loading = on },
		"registration is paused": func(l *lab, on bool) {
			l.catalog.rows["lib"].Entries[0].Paused = on
			l.Invalidate()
			l.Refresh()
		},
	} {
		calls := 0
		r := &Registration{Kind: Timer, Name: "t", Call: func(*Event) error { calls++; return nil }}
		l := newLab(t, 1000, r)
		l.unit(func() { l.SetTimer(r, 0, []byte("k"), 2000, nil) })
		hold(l, true)
		l.runAt(3000)
		during := calls
		hold(l, false)
		l.runAt(4000)
		if during != 0 || calls != 1 {
			t.Errorf("%s: %d calls during that time, and %d in all", name, during, calls)
		}
	}
}

func TestDeadLetterTrimming(t *testing.T) {
	for _, c := range []struct {
		name    string
		a, b    int // letters of two registrations; b's are older
		fitting int // letters that the memory limit holds; 0: all
		wantA   int
		wantB   int
	}{
		{name: "within the limits", a: 5, b: 2, wantA: 5, wantB: 2},
		{name: "their number has no limit", a: 10_003, b: 1, wantA: 10_003, wantB: 1},
		{name: "the largest queue loses, not the oldest", a: 20, b: 2, fitting: 10, wantA: 8, wantB: 2},
		{name: "two large queues share the memory", a: 20, b: 14, fitting: 10, wantA: 5, wantB: 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab(t, 1000, &Registration{Kind: Timer, Name: "a"}, &Registration{Kind: Timer, Name: "b"})
			queues := []struct {
				name       string
				made, want int
			}{{"b", c.b, c.wantB}, {"a", c.a, c.wantA}}
			text := "ERR"
			if c.fitting > 0 { // so large that the overhead of a queue does not matter
				text = strings.Repeat("x", 100_000)
			}
			for _, q := range queues {
				l.unit(func() {
					for i := range q.made {
						l.bury(l.byName[q.name], &Event{Key: []byte("k"), Due: int64(i)}, errors.New(text))
					}
				})
			}
			if c.fitting > 0 {
				size := l.LetterMemory() / int64(c.a+c.b)
				l.letterLimit = size*int64(c.fitting) + size/2
			}
			unchecked := l.LettersUnchecked()
			l.TrimLetters()
			if !unchecked || l.LettersUnchecked() {
				t.Errorf("unchecked before trimming: %v, afterwards: %v", unchecked, l.LettersUnchecked())
			}
			for _, q := range queues {
				kept, lost := l.deadLetters(q.name), int64(q.made-q.want)
				if len(kept) != q.want || kept[0].Due != lost || l.dropped[q.name] != lost {
					t.Errorf("%s keeps %d and has dropped %d, want the newest %d of %d", q.name, len(kept), l.dropped[q.name], q.want, q.made)
				}
			}
		})
	}
}

func TestOversizedLetterDisplacesNoOther(t *testing.T) {
	l := newLab(t, 1000, &Registration{Kind: Timer, Name: "t"})
	l.letterLimit = 10_000
	for _, text := range []string{"ERR small", strings.Repeat("x", 10_000)} {
		l.unit(func() { l.bury(l.byName["t"], &Event{Key: []byte("k")}, errors.New(text)) })
	}
	l.TrimLetters()
	if kept := l.deadLetters("t"); len(kept) != 1 || kept[0].Error != "ERR small" || l.dropped["t"] != 1 {
		t.Errorf("%d letters kept, %d dropped", len(kept), l.dropped["t"])
	}
}

func TestCronDueTimes(t *testing.T) {
	ms := func(text string) int64 {
		at, err := time.Parse(time.DateTime, text)
		if err != nil {
			t.Fatal(err)
		}
		return at.UnixMilli()
	}
	// The job is deployed at start and due at due. The server runs it at ran.
	for _, c := range []struct {
		schedule, start, due, ran, next string
		missed                          int64
	}{
		{"*/15 * * * *", "2030-01-01 10:07:30", "2030-01-01 10:15:00", "2030-01-01 10:15:00", "2030-01-01 10:30:00", 0},
		{"*/15 * * * *", "2030-01-01 10:15:00", "2030-01-01 10:30:00", "2030-01-01 11:15:00", "2030-01-01 11:30:00", 3},
		{"0 9 * * MON-FRI", "2030-01-04 09:00:01", "2030-01-07 09:00:00", "2030-01-14 08:59:59", "2030-01-14 09:00:00", 4},
		{"0 0 31 * *", "2030-01-31 00:00:00", "2030-03-31 00:00:00", "2030-03-31 00:00:01", "2030-05-31 00:00:00", 0},
		{"0 0 13 * FRI", "2030-01-11 12:00:00", "2030-01-13 00:00:00", "2030-01-13 00:00:00", "2030-01-18 00:00:00", 0},
		{"0 0 29 2 *", "2096-03-01 00:00:00", "2104-02-29 00:00:00", "2104-02-29 00:00:00", "2108-02-29 00:00:00", 0},
		{"every minute", "2030-01-01 10:00:20", "2030-01-01 10:01:00", "2030-01-01 10:01:59", "2030-01-01 10:02:00", 0},
		{"every minute", "2030-01-01 10:00:00", "2030-01-01 10:01:00", "2030-01-01 11:01:00", "2030-01-01 11:02:00", 60},
	} {
		schedule, err := Every(60_000), error(nil)
		if c.schedule != "every minute" {
			schedule, err = ParseSchedule(c.schedule)
		}
		if err != nil {
			t.Fatal(err)
		}
		var runs [][2]int64
		l := newLab(t, ms(c.start), &Registration{Kind: Cron, Name: "c", Key: "c", Schedule: schedule,
			Call: func(e *Event) error { runs = append(runs, [2]int64{e.Due, e.Missed}); return nil }})
		l.runAt(ms(c.start))
		due := l.NextDue()
		l.runAt(ms(c.ran))
		if due != ms(c.due) || !slices.Equal(runs, [][2]int64{{due, c.missed}}) || l.NextDue() != ms(c.next) {
			t.Errorf("%+v: due at %v, runs %v, next at %v", c, time.UnixMilli(due).UTC(), runs, time.UnixMilli(l.NextDue()).UTC())
		}
	}
}
