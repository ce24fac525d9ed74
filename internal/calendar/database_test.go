package calendar_test

import (
	"bytes"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/tests/testutil/zonetest"
)

var (
	zoneinfo = flag.String("zoneinfo", "", "compare the built-in data with this zoneinfo `directory`")
	write    = flag.Bool("write", false, "with -zoneinfo: replace the built-in data")
)

// TestSystemData is `make tzdata` and `make tzdata-check`. CI does not run it: new data on its machine is no fault of a commit.
func TestSystemData(t *testing.T) {
	if *zoneinfo == "" {
		t.Skip("run by make tzdata-check")
	}
	system, err := calendar.Pack(os.DirFS(*zoneinfo))
	if err != nil {
		t.Fatal(err)
	}
	builtin := calendar.Builtin()
	if !*write {
		if builtin.OlderThan(system) {
			t.Fatalf("%s has time zone data %s, and evald %s: run make tzdata", *zoneinfo, system.Version(), builtin.Version())
		}
		return
	}
	if system.OlderThan(builtin) {
		t.Fatalf("%s has %s, and evald already %s: update the tzdata package", *zoneinfo, system.Version(), builtin.Version())
	}
	for _, name := range builtin.Names() {
		if _, err := system.Zone(name); err != nil {
			t.Fatalf("%s lacks %s, which released programs may use", *zoneinfo, name)
		}
	}
	if err := os.WriteFile("tzdata.tar.gz", system.Packed(), 0o644); err != nil {
		t.Fatal(err)
	}
}

func hours(t *testing.T, db *calendar.Database, name string, at int64) int64 {
	t.Helper()
	zone, err := db.Zone(name)
	if err != nil {
		t.Fatal(err)
	}
	offset, _ := calendar.Offset(at, zone)
	return offset / 3600_000
}

func TestBuiltinData(t *testing.T) {
	db := calendar.Builtin()
	if err := db.Check(); err != nil || len(db.Names()) < 590 {
		t.Fatalf("%d zones, error %v", len(db.Names()), err)
	}
	const december2026, july2100 = 1798286400000, 4118083200000
	for _, c := range []struct {
		zone     string
		at, want int64
	}{{"America/Vancouver", december2026, -7}, {"Canada/Pacific", december2026, -7}, {"US/Pacific", december2026, -8},
		{"Europe/Berlin", july2100, 2}} {
		if got := hours(t, db, c.zone, c.at); got != c.want {
			t.Errorf("%s at %d: offset %d h, want %d", c.zone, c.at, got, c.want)
		}
	}
}

func smallDir() fstest.MapFS {
	return fstest.MapFS{
		"tzdata.zi": {Data: []byte("# version 2031c-rearguard\nZ A/One 1 - X 1990\n1 - Y\rZ Two -2 - X\nL Alias Second\nL A/One Alias\n")},
		"A/One":     {Data: zonetest.Fixed(time.Hour)}, "Two": {Data: zonetest.Fixed(-2 * time.Hour)}, "localtime": {},
	}
}

func TestPack(t *testing.T) {
	db, err := calendar.Pack(smallDir())
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"A/One", "Alias", "Second", "Two"}; db.Version() != "2031c" || !slices.Equal(db.Names(), want) {
		t.Errorf("version %s with %v, want 2031c with %v", db.Version(), db.Names(), want)
	}
	if second, two := hours(t, db, "Second", 0), hours(t, db, "Two", 0); second != 1 || two != -2 {
		t.Errorf("offsets %d and %d, want 1 and -2", second, two)
	}
	if again, _ := calendar.Pack(smallDir()); !bytes.Equal(again.Packed(), db.Packed()) {
		t.Error("the same directory gives other bytes")
	}
	two := zonetest.Fixed(time.Hour)
	for _, c := range []struct{ file, data, want string }{
		{"tzdata.zi", "", "not the zoneinfo directory"},
		{"tzdata.zi", "# version unknown\n", "its version"},
		{"tzdata.zi", "# version 2031c\nL X Y\nL Y X\n", "not a complete"},
		{"Two", "", "is missing"},
		{"Two", "text\n", "malformed"},
		{"Two", string(two[:len(two)-2]), "not a complete"},
		{"Two", string(zonetest.Fixed(25 * time.Hour)), "impossible"},
	} {
		dir := smallDir()
		if dir[c.file].Data = []byte(c.data); c.data == "" {
			delete(dir, c.file)
		}
		if _, err := calendar.Pack(dir); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s = %.30q: got %v, want %q", c.file, c.data, err, c.want)
		}
	}
}

func valid(packed []byte) (*calendar.Database, bool) {
	db, err := calendar.Open(packed)
	return db, err == nil && db.Check() == nil
}

func TestCorruptDataIsRefused(t *testing.T) {
	good, _ := calendar.Pack(smallDir())
	const gzipHeader = 10 // has no checksum
	for i := gzipHeader; i < len(good.Packed()); i++ {
		if _, ok := valid(good.Packed()[:i]); ok {
			t.Errorf("the first %d bytes are accepted", i)
		}
		flipped := bytes.Clone(good.Packed())
		flipped[i] ^= 1
		if db, ok := valid(flipped); ok && (!slices.Equal(db.Names(), good.Names()) || hours(t, db, "Two", 0) != -2) {
			t.Errorf("a flipped bit in byte %d changes the data", i)
		}
	}
	if _, err := calendar.PackZones("2031c", map[string][]byte{"Big": bytes.Repeat([]byte("\n"), 9<<20)}); err == nil {
		t.Error("9 MB are accepted")
	}
}

// Whatever passes Check must be safe for the calendar's arithmetic.
func FuzzZone(f *testing.F) {
	f.Add(zonetest.Fixed(time.Hour), int64(0))
	f.Add(zonetest.Dir("2031c", nil)["Europe/Berlin"].Data, int64(1798286400000))
	f.Fuzz(func(t *testing.T, data []byte, at int64) {
		valid(data)
		if db, err := calendar.PackZones("2031c", map[string][]byte{"Z": data}); err == nil {
			zone, _ := db.Zone("Z")
			calendar.StartOf(at%calendar.MaxTime, "day", zone, 0)
		}
	})
}
