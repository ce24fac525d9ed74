package monitorlog

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/command"
)

func table() *command.Table {
	return command.NewTable(command.Strings(), command.Lists(), command.Streams())
}

func replayed(t *testing.T, l *Log, dir, versions []Script) (o bench.Options, text string) {
	t.Helper()
	scripts, _ := l.Identify(dir)
	if err := l.Fill(&o, scripts, versions); err != nil {
		t.Fatal(err)
	}
	for _, r := range o.Replay {
		text += fmt.Sprintf("%s: %q\n", o.Calls[r.Call].Name, r.Args)
	}
	return o, text
}

func TestReplay(t *testing.T) {
	const file, sent = "-- Adds.\n\n--#line 1 a.lua\nreturn 1\n", "-- Adds.\nreturn 1\n"
	log := strings.NewReplacer("ADD", sha1Of(sent), "TWO", sha1Of("return 2"), "\n", "\r\n").Replace(`OK
1.5 [0 [::1]:5] "SET" "k] \"" "\x00\xff\n%{now}"
1.6 [0 unix:/tmp/s] "evalsha" "ADD" "0"
1.7 [0 lua] "get" "k"
1.8 [0 a:1] "EVALSHA" "TWO" "0" "x"
1.8 [0 b:1] "blpop" "q" "0"
1.9 [0 a:1] "eval" "return 2" "0" "x"
2.0 [0 a:1] "evalsha" "0000000000000000000000000000000000000000" "0"
2.1 [3 a:1] "xread" "streams" "block" "0"
2.2 [0 a:1] "xread" "BLOCK" "0" "streams" "s" "$"
2.3 [0 a:1] "multi"
2.4 [0 a:1] "FLUSHALL"
2.5 [0 a:1] "fcall" "f@id" "0"
2.6 [0 a:1] "get" "cut of`)
	l, err := Read(strings.NewReader(log), table())
	if err != nil {
		t.Fatal(err)
	}
	dir := []Script{{"add", file}}
	_, got := replayed(t, l, dir, nil)
	want := fmt.Sprintf(`SET: ["SET" "k] \"" "\x00\xff\n%%{now}"]
add: ["evalsha" %q "0"]
%.8s: ["eval" "return 2" "0" "x"]
XREAD: ["xread" "streams" "block" "0"]
f: ["fcall" "f@id" "0"]
`, sha1Of(sent), sha1Of("return 2"))
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	skipped := map[string]int{byScript: 1, blocking: 2, repeatedAsEval: 1, unknownScript: 1, ofConnection: 1, administrative: 1, incomplete: 1}
	if !maps.Equal(l.Skipped, skipped) || len(l.Databases) != 2 {
		t.Errorf("skipped %v in the databases %v", l.Skipped, l.Databases)
	}
	if _, got := replayed(t, l, dir, []Script{{"add", "return 9"}}); !strings.Contains(got, `add: ["evalsha" "`+sha1Of("return 9")) {
		t.Errorf("the other version is not called:\n%s", got)
	}
}

func TestRareScriptsShareARow(t *testing.T) {
	var log strings.Builder
	for i := range 2 * maxRows {
		fmt.Fprintf(&log, "1.0 [0 a:1] \"script\" \"load\" \"return %d\"\n1.0 [0 a:1] \"evalsha\" %q \"0\"\n",
			i, sha1Of(fmt.Sprint("return ", i)))
	}
	l, _ := Read(strings.NewReader(log.String()), table())
	o, text := replayed(t, l, nil, nil)
	if len(o.Calls) != maxRows+1 || !strings.HasSuffix(text, `(all others): ["eval" "return 399" "0"]`+"\n") {
		t.Errorf("%d rows, and the last request is %v", len(o.Calls), o.Replay[len(o.Replay)-1])
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	for log, want := range map[string]string{
		"(error) NOPERM\n": "line 1", "1.0 [0 a:1] \"get\" \"a\"\n\nnonsense\n1.0 [0 a:1] \"get\" \"a\"\n": "line 3",
	} {
		if _, err := Read(strings.NewReader(log), table()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", log, err, want)
		}
	}
}

func TestLogCutAtBothEnds(t *testing.T) {
	l, err := Read(strings.NewReader("et\" \"a\"\n1.0 [0 a:1] \"get\" \"a\"\n1.0 [0"), table())
	if err != nil || len(l.requests) != 1 || l.Skipped[incomplete] != 2 {
		t.Errorf("%+v, %v", l, err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add("1.0 [0 a:1] \"evalsha\" \"x\" \"0\"\n1.0 [0 a:1] \"eval\" \"\" \"0\"\n1.0 [0 a:1] \"fcall\"\n1.0 [0 a:1] \"xread\"")
	commands := table()
	f.Fuzz(func(t *testing.T, log string) {
		l, err := Read(strings.NewReader(log), commands)
		if err != nil {
			return
		}
		var o bench.Options
		scripts, _ := l.Identify(nil)
		if l.Fill(&o, scripts, nil) == nil && len(o.Replay) != len(l.requests) {
			t.Errorf("%d of %d requests", len(o.Replay), len(l.requests))
		}
	})
}
