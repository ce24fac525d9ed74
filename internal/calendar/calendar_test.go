package calendar

import (
	"archive/zip"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func zone(t testing.TB, name string) *time.Location {
	z, err := Builtin().Zone(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

// The model walks back minute by minute, to the first one that shows a date of the period.
func TestStartOfAgainstModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	period := map[string]func(time.Time) int{
		"day":         func(at time.Time) int { return at.Year()*1000 + at.YearDay() },
		"week":        func(at time.Time) int { year, week := at.ISOWeek(); return year*100 + week },
		"sunday_week": func(at time.Time) int { year, week := at.AddDate(0, 0, 1).ISOWeek(); return year*100 + week },
		"month":       func(at time.Time) int { return at.Year()*100 + int(at.Month()) },
	}
	for _, c := range [][2]string{
		{"Australia/Lord_Howe", "2026-04-04"}, {"Australia/Lord_Howe", "2026-10-03"}, // by half an hour
		{"America/Sao_Paulo", "2017-10-15"}, {"America/Sao_Paulo", "2018-02-18"}, // no midnight; 23:00 twice
		{"America/Havana", "2026-11-01"}, {"America/Asuncion", "2023-10-01"}, // midnight twice; a month without one
		{"Pacific/Apia", "2011-12-30"},                                    // no such day
		{"America/St_Johns", "2006-10-29"},                                // back into the day before
		{"Europe/Berlin", "2040-12-31"}, {"Asia/Kathmandu", "1986-01-01"}, // the end of a leap year; by a quarter of an hour
	} {
		z := zone(t, c[0])
		day, _ := time.Parse(time.DateOnly, c[1])
		for unit, of := range period {
			shown := func(ms int64) int {
				at := time.UnixMilli(ms).In(z)
				return of(time.Date(at.Year(), at.Month(), at.Day(), 12, 0, 0, 0, time.UTC))
			}
			for range map[bool]int{true: 30, false: 1}[unit == "day"] {
				now := day.UnixMilli() + random.Int64N(60*3600_000) - 24*3600_000
				own, want := shown(now), int64(0)
				for at, misses := now/60_000*60_000, 0; misses < 180; at -= 60_000 {
					if misses++; shown(at) >= own {
						want, misses = at, 0
					}
				}
				next := want
				for shown(next) <= own {
					next += 60_000
				}
				got, _ := StartOf(now, unit, z, 0)
				if gotNext, _ := StartOf(now, unit, z, 1); got != want || gotNext != next {
					t.Fatalf("%s of %v: %d to %d, want %d to %d", unit, time.UnixMilli(now).In(z), got, gotNext, want, next)
				}
			}
		}
	}
}

// time.LoadLocation would take the zone from this file.
func TestZoneIgnoresTheMachine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "zones.zip")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	w := zip.NewWriter(f)
	entry, _ := w.CreateHeader(&zip.FileHeader{Name: "Asia/Almaty"})
	entry.Write(append(append([]byte("TZif"), make([]byte, 32)...), "\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00X\x00"...))
	w.Close()
	f.Close()
	t.Setenv("ZONEINFO", path)
	if offset, _ := Offset(1_800_000_000_000, zone(t, "Asia/Almaty")); offset != 5*3600_000 { // 6 h until 2024
		t.Errorf("the offset is %d ms", offset)
	}
	for _, name := range []string{"", "Local", "europe/berlin", "zone1970.tab", "../etc/localtime", "localtime"} {
		if _, err := Builtin().Zone(name); err == nil || !strings.Contains(err.Error(), "evald tzdata load") {
			t.Errorf("Zone(%q) = %v, want an error that says how to load a new zone", name, err)
		}
	}
}

func TestFormat(t *testing.T) {
	const format = "%Y %y %m %d|%e %H %I %M %S %L %p %b %B %a %A %z %:z %s %F %T %% %j %G %V %u %Z Jan 2006"
	const want = "2027 27 01 03| 3 13 01 04 05 006 PM Jan January Sun Sunday +0530 +05:30 " +
		"1798961645 2027-01-03 13:04:05 % 003 2026 53 7 IST Jan 2006"
	if got := AppendFormat(nil, 1798961645006, format, zone(t, "Asia/Kolkata")); string(got) != want || CheckFormat(format, false) != nil {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestParse(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	for _, c := range [][3]string{ // text, format, instant
		{"2026-07-01", "", "2026-06-30T22:00:00.000Z"},
		{"2026-03-29 02:30", "", "2026-03-29T01:00:00.000Z"},
		{"2026-10-25T02:30:00", "", "2026-10-25T00:30:00.000Z"},
		{"2026-10-25T02:30:00.123456+01:00", "", "2026-10-25T01:30:00.123Z"},
		{"1969-12-31t23:59:59.5z", "", "1969-12-31T23:59:59.500Z"},
		{"Sun, 3 jan 27 12:04 AM -0130", "%a, %e %b %y %I:%M %p %z", "2027-01-03T01:34:00.000Z"},
		{"202702", "%Y%m", "2027-01-31T23:00:00.000Z"},
		{"-1", "%s", "1969-12-31T23:59:59.000Z"},
		{"Mon 2027-01-03", "%a %F", ""}, {"2026-02-29", "", ""}, {"2026-01-01T24:00", "", ""}, {"2026-01-01 ", "", ""},
		{"2026-01-01T10:00+1", "", ""}, {"0000-01-01", "", ""}, {"", "", ""}, {"13 AM", "%H %p", ""},
	} {
		ms, ok := ParseISO(c[0], berlin)
		if c[1] != "" {
			ms, ok = Parse(c[0], c[1], berlin)
		}
		if got := string(AppendISO(nil, ms, time.UTC)); ok != (c[2] != "") || ok && got != c[2] {
			t.Errorf("%q: got %s, %v", c, got, ok)
		}
	}
}

func FuzzDates(f *testing.F) {
	f.Add("2026-10-25T02:30:00.1+01:00", "%F%:z%", int64(-3e12))
	f.Add("Sun 5", "%a %s\xff%e", int64(MaxTime-1e8))
	z := zone(f, "Australia/Lord_Howe")
	f.Fuzz(func(t *testing.T, text, format string, ms int64) {
		ParseISO(text, z)
		if CheckFormat(format, true) == nil {
			Parse(text, format, z)
		}
		if ms < MinTime || ms > MaxTime-1e8 {
			return
		}
		if CheckFormat(format, false) == nil {
			AppendFormat(nil, ms, format, z)
		}
		if back, ok := ParseISO(string(AppendISO(nil, ms, z)), time.UTC); !ok || back != ms {
			t.Errorf("%d came back as %d", ms, back)
		}
	})
}
