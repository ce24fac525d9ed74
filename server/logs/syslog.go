package logs

import (
	"fmt"
	"log/slog"
	"log/syslog"
	"strings"
)

// newSyslog connects with the machine's syslog. Its lines have neither time nor level: syslog adds both.
func newSyslog(facility, ident string, level slog.Leveler) (slog.Handler, error) {
	priority := syslog.LOG_USER
	if number, ok := strings.CutPrefix(facility, "local"); ok {
		priority = syslog.LOG_LOCAL0 + syslog.Priority(number[0]-'0')<<3
	}
	w, err := syslog.New(priority|syslog.LOG_NOTICE, ident)
	if err != nil {
		return nil, fmt.Errorf("syslog-enabled: %w", err)
	}
	write := func(l slog.Level, line []byte) error {
		switch s := string(line); {
		case l >= Warning:
			return w.Warning(s)
		case l >= Notice:
			return w.Notice(s)
		case l >= Verbose:
			return w.Info(s)
		default:
			return w.Debug(s)
		}
	}
	return &text{write: write, level: level, syslog: true}, nil
}
