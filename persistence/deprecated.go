package persistence

// Names of earlier releases.

import "bytes"

// ResetMetrics resets Metrics.MaxCommit.
//
// Deprecated: evald no longer uses it.
func (s *Store) ResetMetrics() { s.counters.maxCommit.Store(0) }

// logfWriter passes log records to Options.Logf.
type logfWriter func(format string, args ...any)

func (logf logfWriter) Write(line []byte) (int, error) {
	logf("%s", bytes.TrimSpace(line))
	return len(line), nil
}
