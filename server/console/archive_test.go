package console

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestArchiveFindings(t *testing.T) {
	for want, info := range map[string]map[string]string{
		"":                           {"archive_status": "ok", "archive_lag_ms": "900", "archive_last_gap_time": "0"},
		"is 70 s behind":             {"archive_status": "ok", "archive_lag_ms": "70000"},
		"Archiving fails: no bucket": {"archive_status": "err", "archive_last_error": "no bucket"},
		"has a gap":                  {"archive_last_gap_time": fmt.Sprint(time.Now().Unix())},
	} {
		var f findings
		f.archive(&reading{info: info})
		if len(f.list) != min(len(want), 1) || want != "" && !strings.Contains(f.list[0].Text, want) {
			t.Errorf("%v: %+v", info, f.list)
		}
	}
}
