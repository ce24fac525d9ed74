package record

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
)

// spooled returns a recording whose spool has these lines, which are "microseconds client word...". A client #n sends the marker n.
func spooled(t *testing.T, lines string) *Recording {
	r := &Recording{Options: Options{Dir: t.TempDir(), Commands: command.NewTable(command.Families()...)}, token: "token:",
		Manifest: Manifest{Format: format, Snapshot: true}, seam: seam{from: beforeSnapshot, to: afterSnapshot, share: 1}}
	var err error
	if r.spool, err = create(filepath.Join(r.Dir, "spool")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	for line := range strings.SplitSeq(lines, ",") {
		words := strings.Fields(line)
		if marker, ok := strings.CutPrefix(words[1], "#"); ok {
			words = append(words, "ECHO", r.token+marker)
		}
		fmt.Fprintf(r.spool, "1.%06s [0 %s] \"%s\"\n", words[0], words[1], strings.Join(words[2:], `" "`))
	}
	return r
}

// keys returns the second word of each command in the log that a recording writes.
func keys(t *testing.T, r *Recording) (text string) {
	if err := r.findSeam(); err != nil {
		t.Fatal(err)
	} else if err := r.Write(nil); err != nil {
		t.Fatal(err)
	}
	log, _ := os.ReadFile(filepath.Join(r.Dir, LogFile))
	for line := range strings.Lines(string(log)) {
		text += strings.Split(line, `"`)[3]
	}
	return text
}

func TestSeam(t *testing.T) {
	const log = "0 #before,1 #0,2 c incr a,3 #1,%d c incr b,%d c eval c 0,%d lua incr c,2000 c incr d,2001 #2,2002 c incr e,2003 #after"
	for _, c := range []struct {
		times    [3]any
		offset   int64 // of the snapshot; the samples have 10, 20 and 50
		counting bool
		want     string
		exact    bool
	}{
		{[3]any{4, 5, 1999}, 20, true, "bccde", true},    // nothing was written between a sample and the snapshot
		{[3]any{4, 1998, 1999}, 30, true, "ccde", true},  // one pause
		{[3]any{4, 1998, 1999}, 20, false, "ccde", true}, // the sample's offset says nothing
		{[3]any{4, 900, 1999}, 40, true, "ccde", true},   // no snapshot is taken within a script
		{[3]any{4, 900, 901}, 30, true, "ccde", false},   // two pauses
		{[3]any{4, 900, 901}, 40, true, "de", false},     // and the other share of the writes
		{[3]any{4, 1998, 1999}, 5, true, "", false},      // the snapshot is older than the log
		{[3]any{4, 1998, 1999}, 50, true, "e", true},     // at the last sample
	} {
		r := spooled(t, fmt.Sprintf(log, c.times[:]...))
		r.seam.narrow([]sample{{10, c.counting}, {20, c.counting}, {50, true}}, c.offset, 500)
		if got := keys(t, r); got != c.want || r.Exact != c.exact {
			t.Errorf("%+v: the log has %q, and %s", c, got, r.Seam)
		}
	}
}

func TestWaitingPopsBeginTheLog(t *testing.T) {
	r := spooled(t, "0 #before,1 w1 blpop a 0,2 w2 blpop served 0,3 w2 get k,4 w3 blpop expired 0.000001,5 w4 brpop b 9,"+
		"10 r psync ?,11 #after,12 c get c,13 w5 blpop d 0")
	r.blocked = map[string]string{"w5": "blpop", "w2": "blpop"}
	if got := keys(t, r); got != "dab?cd" || !r.Exact {
		t.Errorf("the log has %q, want dab?cd; %s", got, r.Seam)
	}
}

func TestOnlyTheRecordersCommandsAreDropped(t *testing.T) {
	r := spooled(t, "0 me ECHO token:before,1 me ECHO token:after,2 c RPUSH a INFO replication,3 me INFO replication,4 c EVAL b 0,"+
		"5 lua INFO replication,6 me RPUSH c INFO replication")
	if got, want := keys(t, r), "abreplicationc"; got != want {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
