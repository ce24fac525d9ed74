package command_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/inprocess"
)

// TestReleasedEntriesNeedNewestFormat: a node of an earlier release cannot read a pending entry without a consumer.
func TestReleasedEntriesNeedNewestFormat(t *testing.T) {
	var payload []byte
	for _, mixedCluster := range []bool{false, true} {
		s := inprocess.New(func(what string) { t.Error(what) })
		s.KS.KeepFormat = mixedCluster
		c := s.NewClient()
		for _, line := range []string{"XADD s 1 a b", "XGROUP CREATE s g 0", "XNACK s g FAIL IDS 1 1 FORCE"} {
			c.Do(bytes.Fields([]byte(line)))
		}
		want := 2
		if !mixedCluster {
			payload, _ = s.KS.DB(0).Dump([]byte("s"))
			want = 0
		}
		c.Do(append(bytes.Fields([]byte("RESTORE copy 0")), payload))
		if got := string(c.Take()); strings.Count(got, "needs store format") != want || strings.Count(got, "-ERR") != want {
			t.Errorf("mixed cluster %v: %q", mixedCluster, got)
		}
	}
}

func TestProducersNeedFormat8(t *testing.T) {
	var payload []byte
	for _, tt := range []struct{ format, refusals int }{{8, 0}, {7, 4}} {
		s := inprocess.New(func(what string) { t.Error(what) })
		s.KS.MaxFormat = byte(tt.format)
		c := s.NewClient()
		for _, line := range []string{"XADD s 1 a b", "XCFGSET s IDMP-MAXSIZE 1", "XIDMPRECORD s p i 1", "XADD s IDMPAUTO p * a b"} {
			c.Do(bytes.Fields([]byte(line)))
		}
		if payload == nil {
			payload, _ = s.KS.DB(0).Dump([]byte("s"))
		}
		c.Do(append(bytes.Fields([]byte("RESTORE copy 0")), payload))
		if got := string(c.Take()); strings.Count(got, "needs store format 8") != tt.refusals || strings.Count(got, "-ERR") != tt.refusals {
			t.Errorf("format %d: %q, want %d refusals", tt.format, got, tt.refusals)
		}
	}
}

// TestStreamInfoKeepsItsShape: go-redis before its support of producers fails on their fields, so other streams must not have them.
func TestStreamInfoKeepsItsShape(t *testing.T) {
	c := inprocess.New(func(what string) { t.Error(what) }).NewClient()
	for _, step := range []struct {
		line string
		want bool
	}{{"XADD s 1 a b", false}, {"XGROUP CREATE s g 0", false}, {"XADD s IDMP p 1 * a b", true}} {
		for _, line := range []string{step.line, "XINFO STREAM s FULL"} {
			c.Do(bytes.Fields([]byte(line)))
		}
		got := string(c.Take())
		if strings.Contains(got, "idmp-duration") != step.want || strings.Contains(got, "nacked-count") != step.want {
			t.Errorf("after %s: %q, want the newer fields: %v", step.line, got, step.want)
		}
	}
}
