package search

// The function timefmt has the conversions of strftime in the C locale, without flags and modifiers. It runs with its query.

import (
	"fmt"
	"strings"
	"time"
)

func (c *compiler) formatTime(a []value) value {
	t := utc(number(a[0]))
	return c.expandVerbs(optionalText(a, 1, "%FT%TZ"), 0, func(verb string) string {
		text := convertTime(t, verb)
		if text == "" {
			unsupported("time format", "%"+verb)
		}
		c.hold(valueSize)
		return text
	})
}

// convertTime returns the text of one conversion, or "" if there is no such conversion.
func convertTime(t time.Time, verb string) string {
	const verbs = "YymdejHIMSpaAbBFTRDzZhPcrxXnt"
	layouts := [len(verbs)]string{"2006", "06", "01", "02", "_2", "002", "15", "03", "04", "05", "PM", "Mon", "Monday",
		"Jan", "January", time.DateOnly, time.TimeOnly, "15:04", "01/02/06", "-0700", "MST",
		"Jan", "pm", time.ANSIC, "03:04:05 PM", "01/02/06", time.TimeOnly, "\n", "\t"}
	if i := strings.Index(verbs, verb); i >= 0 {
		return t.Format(layouts[i])
	}
	isoYear, isoWeek := t.ISOWeek()
	sinceSunday := int(t.Weekday())
	sinceMonday := (sinceSunday + 6) % 7
	for _, n := range [...]struct {
		verb, format string
		value        int
	}{
		{"G", "%d", isoYear}, {"g", "%02d", isoYear % 100}, {"V", "%02d", isoWeek}, {"C", "%02d", t.Year() / 100},
		{"u", "%d", sinceMonday + 1}, {"W", "%02d", (t.YearDay() + 6 - sinceMonday) / 7},
		{"w", "%d", sinceSunday}, {"U", "%02d", (t.YearDay() + 6 - sinceSunday) / 7},
		{"k", "%2d", t.Hour()}, {"l", "%2d", (t.Hour()+11)%12 + 1}, {"s", "%d", int(t.Unix())},
	} {
		if n.verb == verb {
			return fmt.Sprintf(n.format, n.value)
		}
	}
	return ""
}
