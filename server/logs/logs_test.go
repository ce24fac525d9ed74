package logs

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// untimed returns a logger that drops the time of its lines.
func untimed(w *bytes.Buffer, level slog.Leveler) *slog.Logger {
	return slog.New(&text{level: level, write: func(l slog.Level, line []byte) error {
		w.WriteString(levelName(l) + " ")
		w.Write(line[len("2026-12-17 14:56:21.123 warning "):])
		return nil
	}})
}

func TestText(t *testing.T) {
	var b bytes.Buffer
	l := untimed(&b, Notice)
	for _, tt := range []struct {
		log  func()
		want string
	}{
		{func() { l.Info("plain", "n", 1, "s", "word", "empty", "", "spaces", "a b", "quote", `"`) }, `notice plain n=1 s=word empty="" spaces="a b" quote="\""`},
		{func() { l.Debug("hidden") }, ""},
		{func() { l.Log(t.Context(), Verbose, "hidden") }, ""},
		{func() { l.Error("bad", "error", errors.New("no such file")) }, `warning bad error="no such file"`},
		{func() {
			l.With("a", 1).WithGroup("g").With("b", 2).Info("m", slog.Group("h", "c", 3), slog.Group("", "d", 4))
		}, "notice m a=1 g.b=2 g.h.c=3 g.d=4"},
		{func() { l.Info("script: x\n2026-12-17 14:56:21.123 notice  forged\x1b[2J\r\xff\u202e") },
			"notice script: x\n\t2026-12-17 14:56:21.123 notice  forged" + `\x1b[2J\r\xff\u202e`},
		{func() { l.Info("m", "name", "x\x1by=1") }, `notice m name="x\x1by=1"`},
		{func() { l.Info("m", "stack", "one\n\ttwo\n") }, "notice m stack=\n\tone\n\t\ttwo"},
	} {
		b.Reset()
		tt.log()
		if got := strings.TrimSuffix(b.String(), "\n"); got != tt.want {
			t.Errorf("got  %q\nwant %q", got, tt.want)
		}
	}
}

func TestFormats(t *testing.T) {
	for format, want := range map[string]string{
		"text":   " warning m n=1\n",
		"logfmt": " level=warning msg=m n=1\n",
		"json":   `,"level":"warning","msg":"m","n":1}` + "\n",
	} {
		var b bytes.Buffer
		l, err := Open(Options{Format: format}, &b)
		if err != nil {
			t.Fatal(err)
		}
		l.Warn("m", "n", 1)
		l.Level.Set(Level("nothing"))
		l.Error("m")
		if got := b.String(); !strings.HasSuffix(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("%s: %s", format, got)
		}
	}
}

func TestFormatsEscape(t *testing.T) {
	const message = "a\nb\r\x1b\x7f\u009b\u202e\U000e0001é"
	for format, want := range map[string]string{
		"text":   "a\n\tb" + `\r\x1b\x7f\u009b\u202e\U000e0001é del="\x7f"`,
		"logfmt": `msg="a\nb\r\x1b\x7f\u009b\u202e\U000e0001é" del=\u007f`,
		"json":   `"msg":"a\nb\r\u001b\u007f\u009b\u202e\udb40\udc01é","del":"\u007f"}`,
	} {
		var b bytes.Buffer
		slog.New(newHandler(format, &b, Notice)).Info(message, "del", "\x7f")
		if got := b.String(); !strings.HasSuffix(got, want+"\n") {
			t.Errorf("%s: got %q, want it to end with %q", format, got, want)
		}
	}
}

func TestSyslogRecordIsOneLine(t *testing.T) {
	var got string
	write := func(_ slog.Level, line []byte) error { got = string(line); return nil }
	slog.New(&text{write: write, level: Notice, syslog: true}).Info("a\n<0>b", "stack", "c\nd")
	if want := `a\n<0>b stack=\nc\nd` + "\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestReopen renames the log's file, as logrotate does, and then takes its folder away.
func TestReopen(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "evald.log")
	l, err := Open(Options{File: name}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	has := func(name string, want ...string) {
		t.Helper()
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range want {
			if !strings.Contains(string(text), w) {
				t.Errorf("%s has no %q:\n%s", name, w, text)
			}
		}
	}
	l.Info("first")
	if err := os.Rename(name, name+".1"); err != nil {
		t.Fatal(err)
	}
	l.Info("second")
	l.Reopen()
	l.Info("third")
	has(name+".1", "first", "second")
	has(name, "third")
	moved := dir + ".moved"
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	l.Reopen()
	has(filepath.Join(moved, "evald.log"), "cannot reopen the log file, continuing with the old one", "no such file")
	if _, err := Open(Options{File: name}, nil); err == nil {
		t.Error("a log in a folder that does not exist was opened")
	}
}
