// Package logs writes a server's log with log/slog: as lines of text, as logfmt or as JSON, to standard error, to a file
// or to syslog.
package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/evald/evald/internal/files"
)

// The levels of Redis. An error is a warning there.
const (
	Debug   = slog.LevelDebug
	Verbose = slog.LevelInfo - 2
	Notice  = slog.LevelInfo
	Warning = slog.LevelWarn
	Nothing = slog.Level(math.MaxInt)
)

// Level returns the level that the parameter loglevel names.
func Level(name string) slog.Level {
	return map[string]slog.Level{"debug": Debug, "verbose": Verbose, "notice": Notice, "warning": Warning, "nothing": Nothing}[name]
}

// levelName returns a level's word in the log. These words are those of syslog too, but for verbose.
func levelName(l slog.Level) string {
	switch {
	case l >= Warning:
		return "warning"
	case l >= Notice:
		return "notice"
	case l >= Verbose:
		return "verbose"
	}
	return "debug"
}

// Options say where a log goes, and in which form.
type Options struct {
	File     string // "" for standard error
	Format   string // text, logfmt or json
	Facility string // of syslog, "" for no syslog
	Ident    string // the program's name in syslog
}

// Log is an open log.
type Log struct {
	*slog.Logger
	Level slog.LevelVar // what is below is not written
	out   output
}

// Open opens a log. It writes nothing below notice until Level is set.
func Open(o Options, stderr io.Writer) (*Log, error) {
	l := &Log{out: output{file: o.File, w: stderr}}
	if l.InFile() {
		if err := l.out.reopen(); err != nil {
			return nil, err
		}
	}
	handlers := []slog.Handler{newHandler(o.Format, &l.out, &l.Level)}
	if o.Facility != "" {
		h, err := newSyslog(o.Facility, o.Ident, &l.Level)
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		handlers = append(handlers, h)
	}
	l.Logger = slog.New(slog.NewMultiHandler(handlers...))
	return l, nil
}

// New returns a logger that writes lines of text to w, from notice on.
func New(w io.Writer) *slog.Logger { return slog.New(newHandler("text", &output{w: w}, Notice)) }

// From returns a handler that passes on what is at least as important as level.
func From(level slog.Leveler, h slog.Handler) slog.Handler { return leveled{h, level} }

type leveled struct {
	slog.Handler
	level slog.Leveler
}

func (l leveled) Enabled(ctx context.Context, r slog.Level) bool {
	return r >= l.level.Level() && l.Handler.Enabled(ctx, r)
}
func (l leveled) WithAttrs(list []slog.Attr) slog.Handler {
	return leveled{l.Handler.WithAttrs(list), l.level}
}
func (l leveled) WithGroup(name string) slog.Handler {
	return leveled{l.Handler.WithGroup(name), l.level}
}

func newHandler(format string, w io.Writer, level slog.Leveler) slog.Handler {
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		if l, ok := a.Value.Any().(slog.Level); ok && len(groups) == 0 && a.Key == slog.LevelKey {
			a.Value = slog.StringValue(levelName(l))
		}
		return a
	}}
	switch format {
	case "json":
		return slog.NewJSONHandler(escaped{w}, o)
	case "logfmt":
		return slog.NewTextHandler(escaped{w}, o)
	}
	write := func(_ slog.Level, line []byte) error {
		_, err := w.Write(line)
		return err
	}
	return &text{write: write, level: level}
}

// escaped takes whole records from slog's handlers, and writes as \uXXXX what is still not printable. They leave DEL as it is, and the
// one for JSON also C1 controls, which terminals obey, and bidirectional overrides.
type escaped struct{ w io.Writer }

// Write implements io.Writer.
func (e escaped) Write(record []byte) (int, error) {
	line := make([]byte, 0, len(record))
	for _, r := range string(record) {
		if r == '\n' || unicode.IsPrint(r) {
			line = utf8.AppendRune(line, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			line = fmt.Appendf(line, `\u%04x`, unit)
		}
	}
	_, err := e.w.Write(line)
	return len(record), err
}

// InFile reports whether the log goes to a file and not to standard error.
func (l *Log) InFile() bool { return l.out.file != "" }

// Reopen opens the log's file anew by its name: a tool such as logrotate has renamed the old one. If that fails, the log goes
// on in the old file.
func (l *Log) Reopen() {
	if !l.InFile() {
		return
	}
	if err := l.out.reopen(); err != nil {
		l.Warn("cannot reopen the log file, continuing with the old one", "error", err)
		return
	}
	l.Info("reopened the log file")
}

// Close closes the log's file.
func (l *Log) Close() error {
	if l.out.own == nil {
		return nil
	}
	return l.out.own.Close()
}

// output is where lines go. A file can be opened anew while others write.
type output struct {
	file string // its name, or ""
	mu   sync.Mutex
	w    io.Writer
	own  io.Closer // what is to be closed
}

func (o *output) reopen() error {
	f, err := os.OpenFile(o.file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, files.PrivateFile)
	if err != nil {
		return fmt.Errorf("logfile: %w", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.own != nil {
		o.own.Close()
	}
	o.w, o.own = f, f
	return nil
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.w.Write(p)
}
