package calendar_test

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/zonetest"
)

func TestBadFootersAreRefused(t *testing.T) {
	berlin := zonetest.Dir("2031c", nil)["Europe/Berlin"].Data
	for footer, want := range map[string]string{"": "without -r", "CET": "invalid rule", "CET-1CEST": "invalid rule",
		"CET-1CEST,M13.5.0,M10.5.0/3": "invalid rule", "MSK-3": "contradicts"} {
		data := bytes.Replace(berlin, []byte("CET-1CEST,M3.5.0,M10.5.0/3"), []byte(footer), 1)
		if _, err := calendar.PackZones("2031c", map[string][]byte{"Z": data}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("footer %q: got %v, want %q", footer, err, want)
		}
	}
}

func TestOptionsOfZic(t *testing.T) {
	testtier.Slow(t)
	const zic = "/usr/sbin/zic"
	const source = "# version 2031c\nR E 1981 ma - Mar lastSu 1u 1 S\nR E 1981 ma - O lastSu 1u 0 -\n" +
		"Z Town 0:53:28 - LMT 1893\n1 E CE%sT\nZ Port -0:16:8 - LMT 1912\n3 - MSK\n"
	if _, err := os.Stat(zic); err != nil {
		t.Skip("needs zic")
	}
	for options, want := range map[string]string{
		"-b fat tzdata.zi": "", "-b slim tzdata.zi": "",
		"-r /@1800000000 tzdata.zi":            "without -r",
		"-r @1700000000 tzdata.zi":             "without -r",
		"-r @1700000000/@1700000001 tzdata.zi": "without -r",
		"-L leaps tzdata.zi":                   "leap seconds",
		"stale.zi":                             "ends with the offset 4h",
	} {
		cmd := exec.Command(zic, strings.Fields("-d . "+options)...)
		cmd.Dir = t.TempDir()
		for name, text := range map[string]string{"tzdata.zi": source, "stale.zi": strings.Replace(source, "3 - MSK", "4 - MSK", 1),
			"leaps": "Leap 1972 Jun 30 23:59:60 + S\n"} {
			os.WriteFile(cmd.Dir+"/"+name, []byte(text), 0o600)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("zic %s: %v\n%s", options, err, out)
		}
		if _, err := calendar.Pack(os.DirFS(cmd.Dir)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("zic %s: got %v, want %q", options, err, want)
		}
	}
}
