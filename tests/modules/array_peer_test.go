package modules

import (
	"encoding/hex"
	"flag"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

var recordArrays = flag.Bool("record-arrays", false, "rewrite testdata/array from Redis 8.8")

var arrayFamily = family{"array", `ARSET KEY %index %value
	ARSET KEY %index %value %value %value %value
	ARSET KEY %n %items
	ARMSET KEY %index %value %index %value
	ARINSERT KEY %value
	ARINSERT KEY %value %value %value
	ARRING KEY %int %value
	ARRING KEY %n %value %value %value %value %value
	ARSEEK KEY %index
	ARDEL KEY %index %index
	ARDELRANGE KEY %index %index %n %n`, []string{"ARSCAN KEY" + allIndexes, "ARNEXT KEY"}}

const arrayReads = `
	ARGET KEY %index
	ARMGET KEY %index %index %index
	ARGETRANGE KEY %index %index
	ARSCAN KEY %index %index
	ARSCAN KEY %index %index LIMIT %int
	ARLASTITEMS KEY %int
	ARLASTITEMS KEY %n REV
	ARLEN KEY
	ARCOUNT KEY
	AROP KEY %index %index %reduce
	AROP KEY 0 40 %reduce
	AROP KEY %index %index MATCH %value
	ARGREP KEY - + %test %pattern %grep
	ARGREP KEY + %index %grep %test %pattern %test %pattern %grep LIMIT %n`

func TestArraysAgainstRedis(t *testing.T) {
	testtier.Slow(t)
	dir := t.TempDir()
	addr := redistest.Redis88.Start(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "no")
	run := func(name string, test func(t *testing.T, theirs, ours conn)) {
		t.Run(name, func(t *testing.T) {
			theirs := dial(t, addr)
			theirs.Want("OK", "FLUSHALL")
			test(t, theirs, serve(t))
		})
	}
	run("recorded", recordedArrays)
	run("random", randomArrays)
	run("fractions", arrayFractions)
	run("events", func(_ *testing.T, theirs, _ conn) { arrayEvents(theirs) })
	run("files", func(t *testing.T, theirs, ours conn) { arrayFiles(t, theirs, ours, dir) })
	run("replication", func(t *testing.T, theirs, ours conn) {
		replicateArrays(t, theirs, ours)
		replicateArrays(t, ours, theirs)
	})
}

func recordedArrays(t *testing.T, theirs, _ conn) {
	recorded := readText(t, arrayReplies)
	replies := theirs.answersAs(conn.typed, recorded)
	if *recordArrays {
		theirs.fillArray("made")
		check(t, os.WriteFile(arrayPayload, []byte(hex.EncodeToString([]byte(theirs.Try("DUMP made")))+"\n"), 0o644))
		check(t, os.WriteFile(arrayReplies, []byte(replies), 0o644))
	} else if replies != recorded {
		t.Error("the replies differ: record them with -record-arrays")
	}
}

func randomArrays(t *testing.T, theirs, ours conn) {
	f := family{typeName: "array", writes: arrayFamily.writes + arrayReads}
	for seed := range testseed.Range(uint64(2)) {
		r := rand.New(rand.NewPCG(seed, 88))
		for _, c := range []conn{theirs, ours} {
			c.play("FLUSHALL => OK\nHELLO " + strconv.Itoa(2+int(seed%2)) + " => ...")
		}
		for step := range 500 {
			args := f.command(r)
			key := args[1]
			if slices.Contains(args, "RE") && slices.Contains(args, "^.$") && strings.Contains(theirs.arrayState(key), `\x00`) {
				continue // in Redis, this $ also matches before a NUL
			}
			ours.Send("", args...)
			theirs.Send("", args...)
			if got, want := typed(ours.Receive())+ours.arrayState(key), typed(theirs.Receive())+theirs.arrayState(key); got != want {
				t.Fatalf("seed %d, step %d: the reply and state after %.40q are\n%.900s, want\n%.900s", seed, step, args, got, want)
			}
			if step%20 == 0 && ours.Try("EXISTS", key) == "1" { // each continues with the other's value
				a, b := ours.Try("DUMP", key), theirs.Try("DUMP", key)
				theirs.Want("OK", "RESTORE", key, "0", a, "REPLACE")
				ours.Want("OK", "RESTORE", key, "0", b, "REPLACE")
				ours.sameArray(theirs, key)
			}
		}
	}
}

// Redis's payloads have some fractions in binary, and they must get their text back.
func arrayFractions(t *testing.T, theirs, ours conn) {
	r, values := rand.New(rand.NewPCG(testseed.FirstOr(1), 88)), make([]string, 1000*testseed.Count(2))
	for i := range values {
		values[i] = strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(30)-9), 'f', max(-1, r.IntN(24)-6), 64)
	}
	values[0] = "-1.8282029138566669" // Redis prints this, although 16 digits give the same double
	theirs.Try("ARSET a 0", values...)
	ours.Want("OK", "RESTORE a 0", theirs.Try("DUMP a"))
	ours.Send("ARLASTITEMS a", strconv.Itoa(len(values)))
	for i, got := range ours.Receive().Elems {
		if got.Text != values[i] {
			t.Errorf("%s arrives as %s", values[i], got.Text)
		}
	}
}

// arrayFiles also replays the append-only file of the tests before it.
func arrayFiles(t *testing.T, theirs, ours conn, dir string) {
	bin, back := proctest.Build(t), t.TempDir()
	theirs.fillArray("a")
	theirs.Want("OK", "SAVE")
	for _, source := range []string{dir + "/dump.rdb", dir + "/appendonlydir", "--from=" + theirs.Addr} {
		ours.Try("FLUSHALL")
		proctest.Tool(t, bin, "", "import", "--to", ours.Addr, source)
		ours.sameArray(theirs, "a")
	}
	export := []string{"export", "--addr", ours.Addr, "--rdb", back + "/dump.rdb", "--for"}
	for _, args := range [][]string{append(export, "valkey"), {"import", "--to", redistest.Valkey91.Start(t), dir + "/dump.rdb"}} {
		proctest.Tool(t, bin, "!an array", args...)
	}
	proctest.Tool(t, bin, "", append(export, "redis")...)
	dial(t, redistest.Redis88.Start(t, "--dir", back)).sameArray(theirs, "a")
}
