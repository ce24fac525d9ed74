package trigger

// The times of cron jobs.

import (
	"errors"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/evald/evald/internal/calendar"
)

// A Schedule gives the times of a cron job, in unix ms.
type Schedule struct {
	Text string // identifies it, with its time zone

	every   int64
	fields  *cron.SpecSchedule // a bit for each value; only the parser of that package is used
	lastDay bool               // the day of month has L
	zone    *time.Location
}

// wildcard is the bit of a field that was written as * or ?.
const wildcard = 1 << 63

// Every returns the schedule of all multiples of ms.
func Every(ms int64) Schedule {
	return Schedule{Text: "every " + itoa(ms) + " ms", every: ms}
}

// ParseSchedule reads a cron expression of five fields, or a name such as @daily. It is in UTC.
func ParseSchedule(text string) (s Schedule, err error) {
	fields := strings.Fields(text)
	s.Text, s.zone = strings.Join(fields, " "), time.UTC
	if strings.HasPrefix(s.Text, "@") {
		fields = strings.Fields(map[string]string{"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *",
			"@weekly": "0 0 * * 0", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *"}[strings.ToLower(s.Text)])
		if len(fields) == 0 {
			return s, errors.New("expected @hourly, @daily, @weekly, @monthly or @yearly")
		}
	}
	if len(fields) != 5 || strings.Contains(text, "=") { // the parser would take a time zone
		return s, errors.New("expected five fields: minute, hour, day of month, month, day of week")
	}
	for _, f := range fields {
		if strings.Contains(","+f+",", ",,") {
			return s, errors.New("a list has an empty item")
		}
	}
	days := strings.Split(fields[2], ",")
	others := slices.DeleteFunc(slices.Clone(days), func(day string) bool { return strings.EqualFold(day, "L") })
	s.lastDay, fields[2], fields[4] = len(others) < len(days), strings.Join(others, ","), withoutDay7(fields[4])
	if len(others) == 0 {
		fields[2] = "1" // the parser needs one
	}
	parsed, err := cron.ParseStandard(strings.Join(fields, " "))
	if err != nil {
		return s, err
	}
	s.fields = parsed.(*cron.SpecSchedule)
	if len(others) == 0 {
		s.fields.Dom = 0
	}
	if s.after(0) == MaxTime {
		return s, errors.New("no date matches it")
	}
	return s, nil
}

var untilSunday = regexp.MustCompile(`^(?:(\w+)-)?(7|SUN)(?:/([1-9]\d?))?$`)

// withoutDay7 rewrites the days of the week that end with Sunday as 7, such as 5-7 and FRI-SUN, to those from 0 to 6.
func withoutDay7(field string) string {
	items := strings.Split(field, ",")
	for i, item := range items {
		m := untilSunday.FindStringSubmatch(strings.ToUpper(item))
		if m == nil {
			continue
		}
		first, err := strconv.Atoi(m[1])
		if err != nil {
			first = slices.Index(strings.Fields("SUN MON TUE WED THU FRI SAT"), m[1])
		}
		if m[1] == "" && m[2] == "7" {
			first = 7
		}
		if first < 0 || first > 7 || first == 0 && m[2] == "SUN" {
			continue
		}
		step, _ := strconv.Atoi(m[3])
		var days []string
		for day := first; day <= 7; day += max(step, 1) {
			days = append(days, strconv.Itoa(day%7))
		}
		items[i] = strings.Join(days, ",")
	}
	return strings.Join(items, ",")
}

// In returns a parsed schedule in a time zone.
func (s Schedule) In(zone *time.Location) Schedule {
	if zone != time.UTC {
		s.Text += " " + zone.String()
	}
	s.zone = zone
	return s
}

// matches reports whether the schedule has a date. If both day fields are restricted, either may match.
func (s Schedule) matches(date time.Time) bool {
	f := s.fields
	if f.Month>>date.Month()&1 == 0 {
		return false
	}
	ofMonth := f.Dom>>date.Day()&1 != 0 || s.lastDay && date.AddDate(0, 0, 1).Day() == 1
	ofWeek := f.Dow>>date.Weekday()&1 != 0
	if (f.Dom|f.Dow)&wildcard != 0 {
		return ofMonth && ofWeek
	}
	return ofMonth || ofWeek
}

// nextWall returns the first wall time after wall that the fields have.
func (s Schedule) nextWall(wall time.Time) (next time.Time, ok bool) {
	const day, mostDays = 24 * time.Hour, 9 * 366 // leap days can be eight years apart
	wall = wall.Truncate(time.Minute).Add(time.Minute)
	date, hour, minute := wall.Truncate(day), wall.Hour(), wall.Minute()
	for range mostDays {
		for match := s.matches(date); match && hour < 24; hour, minute = hour+1, 0 {
			minute += bits.TrailingZeros64(s.fields.Minute >> minute)
			if s.fields.Hour>>hour&1 != 0 && minute < 60 {
				return date.Add(time.Duration(hour*60+minute) * time.Minute), true
			}
		}
		date, hour, minute = date.Add(day), 0, 0
	}
	return next, false
}

// An occurrence is one time of a schedule.
type occurrence struct {
	at   int64 // unix ms
	wall int64 // the local time that it stands for, as the unix ms of the same time in UTC; 0 without a time zone, or if unknown
}

// everyHour reports whether the schedule has all 24 hours.
func (s Schedule) everyHour() bool {
	const allHours = 1<<24 - 1
	return s.fields.Hour&allHours == allHours
}

func (s Schedule) after(t int64) int64 { return s.next(t).at }

// next returns the first time later than t. When the clocks change, a schedule with every hour follows them. Any other runs each
// of its wall times once, as soon as the clocks have reached it.
func (s Schedule) next(t int64) occurrence {
	if s.every != 0 {
		return occurrence{at: (t/s.every + 1) * s.every}
	}
	if s.everyHour() {
		at := s.nextShown(t + 1)
		return s.occurrence(at, calendar.Wall(at, s.zone))
	}
	for wall, ok := s.nextWall(calendar.Wall(t, s.zone)); ok; wall, ok = s.nextWall(wall) {
		if at := calendar.Reach(wall, s.zone); at > t {
			return s.occurrence(min(at, MaxTime), wall)
		}
	}
	return occurrence{at: MaxTime}
}

func (s Schedule) occurrence(at int64, wall time.Time) occurrence {
	if s.zone == time.UTC {
		return occurrence{at: at}
	}
	return occurrence{at, wall.UnixMilli()}
}

// relocate returns o under the present rules of the time zone. o may have been computed under other rules, and is returned as it
// is if they agree. It keeps its local time, so a run is neither skipped nor repeated, even if its instant is now in the past.
// A schedule with every hour instead continues from now, as it does when the clocks change.
func (s Schedule) relocate(o occurrence, now int64) occurrence {
	switch {
	case s.every != 0 || s.zone == time.UTC || o.at == MaxTime:
		return o
	case s.everyHour():
		if current := s.next(o.at - 1); current.at == o.at && (o.wall == 0 || o.wall == current.wall) {
			return current
		}
		if o.at <= now {
			return o
		}
		return s.next(now)
	case o.wall != 0:
		return occurrence{min(calendar.Reach(time.UnixMilli(o.wall).UTC(), s.zone), MaxTime), o.wall}
	}
	// A retry, or a job that 0.3.0 has stored, lacks its local time. The nearest time of the schedule stands in for it.
	const farthest = 3 * 3_600_000
	nearest, distance := o, int64(farthest)
	for c := s.next(o.at - farthest); c.at < min(o.at+distance, MaxTime); c = s.next(c.at) {
		nearest, distance = c, max(c.at-o.at, o.at-c.at)
	}
	return nearest
}

// nextShown returns the first instant from t on at which the clocks show a time of the schedule.
func (s Schedule) nextShown(t int64) int64 {
	for t < MaxTime {
		offset, until := calendar.Offset(t, s.zone)
		wall, ok := s.nextWall(time.UnixMilli(t + offset - 1).UTC())
		if !ok {
			break
		}
		if at := wall.UnixMilli() - offset; at < until {
			return min(at, MaxTime)
		}
		t = until
	}
	return MaxTime
}

// maxMissed bounds the work of counting.
const maxMissed = 100_000

// count returns the number of times with from < t <= to.
func (s Schedule) count(from, to int64) (n int64) {
	if s.every != 0 {
		return max(0, to/s.every-from/s.every)
	}
	for t := s.after(from); t <= to && n < maxMissed; t = s.after(t) {
		n++
	}
	return n
}
