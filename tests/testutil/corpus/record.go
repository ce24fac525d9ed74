package corpus

// This file records replies anew.

import (
	"flag"
	"net"
	"testing"

	"github.com/evald/evald/tests/testutil/redistest"
)

var (
	record  = flag.Bool("record", false, "record the replies of the test files anew, from a real Redis")
	against = flag.String("against", "", "with -record: host:port of that Redis, which is emptied; default: one is started. "+
		"self: record from evald, for review, the files that Redis 7.0 cannot give")
)

// Redis returns a way to connect to the Redis that replies are recorded from, or nil if the tests only compare.
func Redis(t testing.TB) func() (net.Conn, error) {
	switch {
	case !*record || *against == "self":
		return nil
	case *against == "":
		return TCP(redistest.Start(t, "--enable-debug-command", "yes"))
	}
	return TCP(*against)
}

// Record records the file's replies anew if -record was given. target returns the Target that runs the
// file: on the Redis to which redis connects or, if redis is nil, on evald. With resp3 the replies to RESP3
// clients are recorded, too.
func (f *File) Record(t testing.TB, resp3 bool, target func(redis func() (net.Conn, error), resp3 bool) Target) {
	t.Helper()
	if !*record || f.Marked("since") != (*against == "self") {
		return
	}
	two := f.replies(t, false, target)
	for i := range f.Blocks {
		f.Blocks[i].Want, f.Blocks[i].Want3 = two[i].Text, nil
	}
	if resp3 {
		for i, got := range f.replies(t, true, target) {
			if b := &f.Blocks[i]; Compare(b.Want, got) != "" {
				b.Want3 = got.Text
			}
		}
	}
	if err := f.Write(); err != nil {
		t.Fatal(err)
	}
}

func (f *File) replies(t testing.TB, resp3 bool, target func(redis func() (net.Conn, error), resp3 bool) Target) []Output {
	t.Helper()
	redis := Redis(t)
	if redis != nil {
		r := &Remote{Dial: redis}
		defer r.Close()
		if err := r.Reset(); err != nil {
			t.Fatal(err)
		}
	}
	got, err := f.Run(target(redis, resp3))
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// Test runs the file and reports every block whose replies differ from the recorded ones.
func (f *File) Test(t testing.TB, target Target, resp3 bool) {
	t.Helper()
	got, err := f.Run(target)
	if err != nil {
		t.Error(err)
	}
	for i := range got {
		want := f.Blocks[i].Want
		if resp3 && f.Blocks[i].Want3 != nil {
			want = f.Blocks[i].Want3
		}
		if d := Compare(want, got[i]); d != "" {
			t.Errorf("%s:%d: %s", f.Path, f.Blocks[i].Number, d)
		}
	}
}
