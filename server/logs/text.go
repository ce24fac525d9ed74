package logs

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"

	"github.com/evald/evald/internal/printable"
)

// text is a slog.Handler that writes lines for people:
//
//	2026-12-17 14:56:21.123 notice  loaded the store keys=12 took=3ms
//
// Scripts and clients choose parts of the log. So every control character is escaped, and what follows a line break is
// indented: nobody can forge a line.
type text struct {
	write  func(slog.Level, []byte) error
	level  slog.Leveler
	syslog bool   // a record is one line, without time and level
	groups string // prefix of the names that follow
	given  string // attributes of With
}

// lineBuffers are for lines that are being written.
var lineBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Enabled implements slog.Handler.
func (t *text) Enabled(_ context.Context, l slog.Level) bool { return l >= t.level.Level() }

// Handle implements slog.Handler.
func (t *text) Handle(_ context.Context, r slog.Record) error {
	buf := lineBuffers.Get().(*[]byte)
	defer lineBuffers.Put(buf)
	b := (*buf)[:0]
	if !t.syslog {
		b = r.Time.AppendFormat(b, "2006-01-02 15:04:05.000 ")
		name := levelName(r.Level)
		b = append(b, name...)
		b = append(b, "        "[len(name):]...)
	}
	b = appendLines(b, r.Message)
	b = append(b, t.given...)
	r.Attrs(func(a slog.Attr) bool {
		b = appendAttr(b, t.groups, a)
		return true
	})
	if t.syslog { // a daemon may take each line for a record
		b = bytes.ReplaceAll(b, []byte("\n\t"), []byte(`\n`))
	}
	b = append(b, '\n')
	*buf = b
	return t.write(r.Level, b)
}

// WithAttrs implements slog.Handler.
func (t *text) WithAttrs(list []slog.Attr) slog.Handler {
	next := *t
	b := []byte(t.given)
	for _, a := range list {
		b = appendAttr(b, t.groups, a)
	}
	next.given = string(b)
	return &next
}

// WithGroup implements slog.Handler.
func (t *text) WithGroup(name string) slog.Handler {
	next := *t
	if name != "" {
		next.groups += name + "."
	}
	return &next
}

func appendAttr(b []byte, groups string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			groups += a.Key + "."
		}
		for _, inner := range v.Group() {
			b = appendAttr(b, groups, inner)
		}
		return b
	}
	if a.Equal(slog.Attr{}) {
		return b
	}
	b = append(b, ' ')
	b = append(b, groups...)
	b = append(b, a.Key...)
	b = append(b, '=')
	s := v.String()
	switch {
	case strings.ContainsRune(s, '\n'):
		return appendLines(append(b, '\n'), strings.TrimRight(s, "\n"))
	case s == "" || strings.ContainsAny(s, ` "=`) || !printable.Is(s):
		return strconv.AppendQuote(b, s)
	}
	return append(b, s...)
}

// appendLines appends a text of one line or more.
func appendLines(b []byte, s string) []byte {
	if len(b) > 0 && b[len(b)-1] == '\n' {
		b = append(b, '\t')
	}
	for {
		end := strings.IndexAny(s, "\n\t")
		if end < 0 {
			return append(b, printable.Escape(s)...)
		}
		b = append(b, printable.Escape(s[:end])...)
		if s[end] == '\n' {
			b = append(b, '\n')
		}
		b, s = append(b, '\t'), s[end+1:]
	}
}
