package trigger

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/tests/testutil/testtier"
)

// The model watches the clocks minute by minute. It runs a daily job when they pass a time that they have never shown.
func TestScheduleAgainstModel(t *testing.T) {
	testtier.Slow(t)
	random := rand.New(rand.NewPCG(3, 4))
	some := func(from ...int) (list []int, field string) {
		for range 1 + random.IntN(3) {
			list = append(list, from[random.IntN(len(from))])
		}
		return list, strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ",")
	}
	for _, c := range [][2]string{
		{"Europe/Berlin", "2026-03-29"}, {"Europe/Berlin", "2026-10-25"}, {"Europe/Berlin", "2040-12-31"},
		{"Australia/Lord_Howe", "2026-04-04"}, {"Australia/Lord_Howe", "2026-10-03"}, {"Pacific/Apia", "2011-12-30"},
		{"America/Sao_Paulo", "2017-10-15"}, {"America/Sao_Paulo", "2018-02-18"}, {"America/St_Johns", "2006-10-29"},
		{"Antarctica/Troll", "2026-10-25"}, {"America/Asuncion", "2023-10-01"},
	} {
		day, _ := time.Parse(time.DateOnly, c[1])
		for range 40 {
			minutes, minuteField := some(0, 1, 15, 29, 30, 45, 59)
			hours, hourField := some(0, 1, 2, 3, 12, 23)
			hourly, days := random.IntN(3) == 0, []string{"* * *", "L * *", "* * 7", "L,30 * SAT-SUN"}[random.IntN(4)]
			if hourly {
				hourField = "*"
			}
			has := func(wall time.Time) bool {
				last, weekday := wall.Add(24*time.Hour).Month() != wall.Month(), wall.Weekday()
				return slices.Contains(minutes, wall.Minute()) && (hourly || slices.Contains(hours, wall.Hour())) &&
					(days == "* * *" || days[0] == 'L' && last || days == "* * 7" && weekday == time.Sunday ||
						len(days) > 5 && (wall.Day() == 30 || weekday == time.Saturday || weekday == time.Sunday))
			}
			s, err := ParseSchedule(minuteField + " " + hourField + " " + days)
			if err == nil {
				var zone *time.Location
				zone, err = calendar.Builtin().Zone(c[0])
				s = s.In(zone)
			}
			if err != nil {
				t.Fatal(err)
			}
			shown := func(at time.Time) time.Time {
				_, offset := at.In(s.zone).Zone()
				return at.Add(time.Duration(offset) * time.Second)
			}
			from, to := day.Add(-30*time.Hour), day.Add(50*time.Hour)
			var want []int64
			for at, highest := from.Add(time.Minute), shown(from); !at.After(to); at = at.Add(time.Minute) {
				runs := hourly && has(shown(at))
				for highest.Before(shown(at)) {
					highest = highest.Add(time.Minute)
					runs = runs || !hourly && has(highest)
				}
				if runs {
					want = append(want, at.UnixMilli())
				}
			}
			for now := from.UnixMilli(); now < to.UnixMilli(); now += random.Int64N(40) * 30_000 { // as after a restart at any time
				i, _ := slices.BinarySearch(want, now+1)
				if o := s.next(now); s.relocate(o, now) != o || s.relocate(occurrence{at: o.at}, now).at != o.at {
					t.Fatalf("%s: %v moves although the rules are the same", s.Text, time.UnixMilli(o.at).In(s.zone))
				}
				if got := s.after(now); i < len(want) && got != want[i] || i == len(want) && got <= to.UnixMilli() {
					t.Fatalf("%s after %v is %v", s.Text, time.UnixMilli(now).In(s.zone), time.UnixMilli(got).In(s.zone))
				}
			}
			if n := s.count(from.UnixMilli(), to.UnixMilli()); n != int64(len(want)) {
				t.Fatalf("%s has %d times, want %d", s.Text, n, len(want))
			}
		}
	}
}

// evald 0.2 took its times from the package cron.
func TestScheduleKeepsItsTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	pick := func(words string) string { list := strings.Fields(words); return list[random.IntN(len(list))] }
	for range 2000 {
		text := strings.Join([]string{pick("* 0 59 */7 5/20"), pick("* 23 */5 1-3"), pick("* ? 1 31 */2 */1 1-31 *,5"), pick("* feb 1,12"),
			pick("* ? 0 SUN sun-sun 0-SUN SUN/2 */2 MON-FRI 1/7")}, " ")
		old, err := cron.ParseStandard(text)
		if err != nil {
			t.Fatal(err)
		}
		now := random.Int64N(4e12)
		want := old.Next(time.UnixMilli(now).UTC())
		if s, err := ParseSchedule(text); err != nil && !want.IsZero() || err == nil && s.after(now) != want.UnixMilli() {
			t.Fatalf("%s after %d: %v, want %v", text, now, err, want)
		}
	}
}

func TestScheduleSyntax(t *testing.T) {
	for text, same := range map[string]string{
		"@daily": "0 0 * * *", "@HOURLY": "0 * * * *", "@weekly": "0 0 * * SUN", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
		"0 0 * * 7": "0 0 * * 0", "0 0 * * 5-7": "0 0 * * 0,5,6", "0 0 * * fri-sun": "0 0 * * 0,5,6", "0 0 * * 1-7/2": "0 0 * * 0,1,3,5",
		"0 0 * * 2-7/2": "0 0 * * 2,4,6", "0 0 L 4 *": "0 0 30 4 *", "0 0 1,l 1 *": "0 0 1,31 1 *",
		"@reboot": "", "@every 1h": "", "0 0 * * 8": "", "0 0 * * 5L": "", "0 0 L-2 * *": "", "0 0 * * 8-7": "", "0 0 * * 1-7/0": "",
	} {
		s, err := ParseSchedule(text)
		if (err != nil) != (same == "") {
			t.Fatalf("%s: %v", text, err)
		}
		want, _ := ParseSchedule(same)
		for at, i := int64(1.8e12), 0; err == nil && i < 10; at, i = s.after(at), i+1 {
			if s.after(at) != want.after(at) {
				t.Fatalf("%s differs from %s after %d", text, same, at)
			}
		}
	}
}

// 0.3.0 stored only the instant of a job, computed with rules in which Vancouver was at UTC-8 in winter.
func TestRelocateWithoutLocalTime(t *testing.T) {
	zone, _ := calendar.Builtin().Zone("America/Vancouver")
	at := func(hour int) int64 { return time.Date(2026, 12, 28, hour, 0, 0, 0, time.UTC).UnixMilli() }
	for _, c := range []struct {
		schedule     string
		stored, want int
	}{{"0 9 * * *", 17, 16}, {"0 9 * * *", 16, 16}, {"0 9 * * *", 15, 16}, {"0 9 * * *", 23, 23}, {"0 * * * *", 17, 17}} {
		s, _ := ParseSchedule(c.schedule)
		if got := s.In(zone).relocate(occurrence{at: at(c.stored)}, at(0)); got.at != at(c.want) {
			t.Errorf("%s at %d:00 UTC moves to %v, want %d:00", c.schedule, c.stored, time.UnixMilli(got.at).UTC(), c.want)
		}
	}
}
