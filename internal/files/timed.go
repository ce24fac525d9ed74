package files

import "time"

// timed is the form of a time in a name. Names in this form are in the order of their age.
const timed = "20060102-150405.000"

// IsTimed reports whether name is one that TimedName has given.
func IsTimed(name string) bool {
	_, err := time.Parse(timed, name)
	return err == nil
}

// TimedName returns now as a name. It comes after all others among names, even if the clock was set back. Otherwise whoever removes
// the oldest copies would remove the new one.
func TimedName(now time.Time, names []string) string {
	now = now.UTC().Truncate(time.Millisecond)
	for _, name := range names {
		if other, err := time.Parse(timed, name); err == nil && !now.After(other) {
			now = other.Add(time.Millisecond)
		}
	}
	return now.Format(timed)
}
