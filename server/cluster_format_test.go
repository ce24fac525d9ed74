package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/internal/base/storeformat"
)

// A leader must be able to serve and export every value, so a type needs the format of the release that first bundled it.
func TestBundledTypesHaveAFormat(t *testing.T) {
	since := map[string]byte{"ReJSON-RL": 6, "MBbloom--": 6, "MBbloomCF": 6, "CMSk-TYPE": 6, "TopK-TYPE": 6, "TDIS-TYPE": 6, "TSDB-TYPE": 7,
		"array": 8, "vectorset": 8, "trietype0": 8, "reroaring": 9, "roaring64": 9}
	for name := range Commands().Codecs() {
		if got := storeformat.OfType(name); got != since[name] {
			t.Errorf("type %s has format %d, want %d: a new type belongs in storeformat.OfType and in this test", name, got, since[name])
		}
	}
}

func TestTimeSeriesNeedAnUpgradedCluster(t *testing.T) {
	source := newFakeCluster(t, 1, nil)
	source.change(func() { source.format = storeformat.V7 })
	w := source.dial(0)
	w.until("1", "TS.ADD series 1 1")
	restore := "RESTORE copy 0 " + w.do("DUMP series")

	c := newFakeCluster(t, 2, nil)
	c.change(func() { c.format = storeformat.V6 })
	w = c.dial(0)
	w.until("1", "BF.ADD filter a")
	lines := []string{"TS.ADD a 1 1", "TS.CREATE b", "TS.INCRBY c 1", restore}
	for _, line := range lines {
		if got := w.do(line); !strings.Contains(got, "needs store format 7") {
			t.Errorf("%.20s with a member of 0.2.0: %s", line, got)
		}
	}
	w.expect("DBSIZE", "1")

	c.change(func() { c.format = storeformat.V7 })
	w.until("OK", "SET k v")
	c.change(func() { c.format = 0 }) // a member is down
	w.until("OK", "SET k v")
	for _, line := range lines {
		if got := w.do(line); strings.Contains(got, "ERR") {
			t.Errorf("%.20s after the upgrade: %s", line, got)
		}
	}
}

func TestModulesOfRedis8NeedAnUpgradedCluster(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.change(func() { c.format = storeformat.V7 })
	w := c.dial(0)
	for _, line := range []string{"TS.CREATE {t}a", "TS.CREATE {t}b", "TS.CREATE {t}c", "FT.CREATE i SCHEMA w TEXT"} {
		w.until("OK", line)
	}
	lines := []string{"FT.SUGADD s word 1", "FT.SYNUPDATE i g a b",
		"FT.ALTER i SCHEMA ADD v VECTOR SVS-VAMANA 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
		"FT.CONFIG SET MAXSEARCHRESULTS 9", "TS.CREATERULE {t}a {t}b AGGREGATION countNaN 9",
		`EVAL "return redis.call('TS.CREATERULE', KEYS[1], KEYS[2], 'AGGREGATION', 'countall', 9)" 2 {t}a {t}c`}
	for _, line := range lines {
		if got := w.do(line); !strings.Contains(got, "needs store format 8") {
			t.Errorf("%s with a member of 0.3.0: %s", line, got)
		}
	}
	c.change(func() { c.format = storeformat.V8 })
	w.until("1", lines[0])
	for _, line := range lines[1:] {
		w.until("OK", line)
	}
}

func TestArraysAndVectorSetsNeedAnUpgradedCluster(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.change(func() { c.format = storeformat.V7 })
	w := c.dial(0)
	w.until("1", "TS.ADD series 1 1")
	lines := []string{"ARSET a 0 x", "ARINSERT b x y", "VADD v VALUES 2 1 2 e"}
	for _, line := range lines {
		if got := w.do(line); !strings.Contains(got, "needs store format 8") {
			t.Errorf("%s with a member of 0.3.0: %s", line, got)
		}
	}
	w.expect("DBSIZE", "1")
	c.change(func() { c.format = storeformat.V8 })
	for _, line := range lines {
		w.until("1", line)
	}
}
