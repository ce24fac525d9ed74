package peer

import (
	"fmt"
	"sync"
	"time"
)

// limitedLog prints what strangers and broken networks may cause a million times: each line once a minute, and not more
// than maxLines in a minute.
type limitedLog struct {
	print func(format string, args ...any)

	mu    sync.Mutex
	since time.Time
	said  map[string]bool
}

const maxLines = 30

func (l *limitedLog) printf(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); l.print != nil && l.isNew(line) {
		l.print("%s", line)
	}
}

func (l *limitedLog) isNew(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.since) > time.Minute {
		l.since, l.said = now, map[string]bool{}
	}
	if l.said[line] || len(l.said) >= maxLines {
		return false
	}
	l.said[line] = true
	return true
}
