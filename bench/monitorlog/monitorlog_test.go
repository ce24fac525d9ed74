package monitorlog

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/engine/command"
)

func table() *command.Table {
	return command.NewTable(command.Families()...)
}

// open surveys a log, and names its scripts after files.
func open(t testing.TB, log string, files ...Script) *Stream {
	t.Helper()
	c, err := Survey(strings.NewReader(log), table(), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	c.Identify(files, nil)
	return c.Stream(strings.NewReader(log))
}

// replayed returns the requests of a benchmark, in which edits replace the scripts of their names.
func replayed(t testing.TB, log *Stream, edits map[string]string) (w *Workload, o bench.Options, text string) {
	w = &Workload{Log: log}
	for unit, err := log.Next(); err == nil; unit, err = log.Next() {
		for _, r := range unit {
			if r.WaitsUntil != 0 {
				w.Waits()
			} else {
				w.Add(r, [2]string{r.Script.Source, cmp.Or(edits[r.Script.Name], r.Script.Source)})
			}
		}
	}
	if err := w.Fill(&o, 1); (err == nil) != (w.Len() > 0) || len(o.Replay) != w.Len() {
		t.Fatalf("%d of %d requests: %v", len(o.Replay), w.Len(), err)
	}
	for _, r := range o.Replay {
		text += fmt.Sprintf("%s: %q\n", o.Calls[r.Call].Name, r.Args)
	}
	return w, o, text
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
	w, o, got := replayed(t, open(t, log, Script{"add", file}), nil)
	want := fmt.Sprintf(`SET: ["SET" "k] \"" "\x00\xff\n%%{now}"]
add: ["evalsha" %q "0"]
%.8s: ["eval" "return 2" "0" "x"]
XREAD: ["xread" "streams" "block" "0"]
f: ["fcall" "f" "0"]
`, sha1Of(sent), sha1Of("return 2"))
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if want := `5 commands to replay, 7 skipped
        1 EVALSHA of an unknown script
        1 EVALSHA that got NOSCRIPT
        1 administrative
        2 blocking, with nothing to pop
        1 incomplete first or last line
        1 issued by scripts`; w.Summary() != want {
		t.Errorf("summary = %s, want %s", w.Summary(), want)
	}
	if at := o.Replay[4].At; at != time.Second {
		t.Errorf("the last request is at %v, want 1s", at)
	}
	_, _, got = replayed(t, open(t, log, Script{"add", file}), map[string]string{"add": "return 9"})
	if !strings.Contains(got, `add: ["evalsha" "`+sha1Of("return 9")) {
		t.Errorf("the other version is not called:\n%s", got)
	}
}

func TestRareScriptsShareARow(t *testing.T) {
	var log strings.Builder
	for i := range 2 * maxRows {
		fmt.Fprintf(&log, "1.0 [0 a:1] \"script\" \"load\" \"return %d\"\n1.0 [0 a:1] \"evalsha\" %q \"0\"\n",
			i, sha1Of(fmt.Sprint("return ", i)))
	}
	_, o, text := replayed(t, open(t, log.String()), nil)
	if len(o.Calls) != maxRows+1 || !strings.HasSuffix(text, `(all others): ["eval" "return 399" "0"]`+"\n") {
		t.Errorf("%d rows, and the last request is %v", len(o.Calls), o.Replay[len(o.Replay)-1])
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	for log, want := range map[string]string{
		"(error) NOPERM\n": "line 1", "1.0 [0 a:1] \"get\" \"a\"\n\nnonsense\n1.0 [0 a:1] \"get\" \"a\"\n": "line 3",
	} {
		if _, err := Survey(strings.NewReader(log), table(), 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", log, err, want)
		}
	}
}

func TestTextAroundTheLog(t *testing.T) {
	const get = "1.0 [0 a:1] \"get\" \"a\"\n"
	for _, log := range []string{"et\" \"a\"\n" + get + "1.0 [0",
		"nohup: ignoring input\nWarning: Using a password is unsafe.\nOK\n" + get} {
		if w, _, _ := replayed(t, open(t, log), nil); w.Len() != 1 || w.Log.Skipped[incomplete] != 2 {
			t.Errorf("%q: %s", log, w.Summary())
		}
	}
}

func TestEvalshaThatGotNoscript(t *testing.T) {
	lines := map[rune]string{'a': `[0 a:1] "evalsha" "SHA" "0"`, 'b': `[0 b:1] "evalsha" "SHA" "0"`, '.': `[0 lua] "get" "k"`,
		'A': `[0 a:1] "script" "load" "return 1"`, 'B': `[0 b:1] "script" "load" "return 1"`, 'E': `[0 b:1] "eval" "return 1" "0"`,
		'F': `[0 c:1] "script" "flush"`}
	for log, want := range map[string]int{"aAa.": 1, "aBa.": 1, "abAa.Bb.": 2, "a.aEa.": 4, "a.FaBa.": 2, "a.aAa.": 2, "aE": 2} {
		text := ""
		for _, line := range log {
			text += "1.0 " + strings.Replace(lines[line], "SHA", sha1Of("return 1"), 1) + "\n"
		}
		if w, _, _ := replayed(t, open(t, text), nil); w.Len() != want {
			t.Errorf("%s: %d calls, want %d", log, w.Len(), want)
		}
	}
}

func TestBlockingCommands(t *testing.T) {
	for command, want := range map[string]string{
		"BLPOP a 2": "[lpop a] 2", "brpop a b 0.5": "[lmpop 2 a b RIGHT] 0.5", "blmove a b left right 1": "[lmove a b left right] 1",
		"blmpop 3 1 a left": "[lmpop 1 a left] 3", "blmovem a b left left 4 count 2 obo": "[lmovem a b left left count 2 obo] 4",
		"xreadgroup group block c block 7 streams s >": "[xreadgroup group block c streams s >] 7e-3",
		"xread streams block 0":                        "[xread streams block 0] ",
	} {
		args, timeout := (&Request{Args: strings.Fields(command)}).withoutTimeout(table())
		if got := fmt.Sprint(args, " ", timeout); got != want {
			t.Errorf("%s = %s, want %s", command, got, want)
		}
	}
}

func TestEditedScriptsAreFound(t *testing.T) {
	const release = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
	extend := strings.Replace(release, "'DEL', KEYS[1]", "'PEXPIRE', KEYS[1], ARGV[2]", 1)
	log := fmt.Sprintf("1.0 [0 a:1] \"eval\" %q \"0\"\n1.0 [0 a:1] \"eval\" %q \"0\"\n", release, extend)
	for file, want := range map[string]string{release: "f ", "-- Releases.\n" + release: "f ", release + " + 1": "f ", extend + " + 1": " f",
		"return redis.call('INCR', 'n')": " "} {
		c, _ := Survey(strings.NewReader(log), table(), 1<<20)
		used := c.Identify([]Script{{"f", file}}, nil)
		c.FindEdited([]Script{{"f", file}}, used)
		name := func(source string) string { return strings.TrimPrefix(used[sha1Of(source)].Name, sha1Of(source)[:8]) }
		if got := name(release) + " " + name(extend); got != want {
			t.Errorf("with the file %q, the names are %q, want %q", file, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("1.0 [0 a:1] \"evalsha\" \"x\" \"0\"\n1.0 [0 a:1] \"eval\" \"\" \"0\"\n1.0 [0 a:1] \"fcall\"\n1.0 [0 a:1] \"xread\"")
	f.Add("1.0 [0 a:1] \"blmovem\" \"a\" \"b\"\n1.0 [0 a:1] \"script\" \"load\"\n1.0 [0 lua] \"\"\n")
	commands := table()
	f.Fuzz(func(t *testing.T, log string) {
		if c, err := Survey(strings.NewReader(log), commands, 1<<20); err == nil {
			c.Identify(nil, nil)
			replayed(t, c.Stream(strings.NewReader(log)), nil)
		}
	})
}
