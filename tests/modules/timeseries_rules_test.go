package modules

// Compaction rules under the commands that move and duplicate keys, and samples that must stay expired.

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/server/logs"
)

// steps runs commands that are separated by '|'. RESTORE gets the payload of the last DUMP.
func (c conn) steps(text string) {
	c.TB.Helper()
	payload := ""
	for step := range strings.SplitSeq(text, "|") {
		switch name, key, _ := strings.Cut(step, " "); name {
		case "DUMP":
			payload = c.Try(step)
		case "RESTORE":
			c.Want("OK", "RESTORE", key, "0", payload, "REPLACE")
		default:
			if got := c.Try(step); strings.HasPrefix(got, "ERR") {
				c.TB.Fatalf("%s: %s", step, got)
			}
		}
	}
}

const newRule = "TS.CREATE src|TS.CREATE dst|TS.CREATERULE src dst AGGREGATION sum 10"

func TestRuleFollowsItsOwnSeries(t *testing.T) {
	c := serve(t)
	for _, test := range []struct{ steps, source, destination string }{ // both are empty if no rule is left
		{"COPY src backup|RENAME src src2", "src2", "dst"},
		{"COPY dst backup|RENAME dst dst2", "src", "dst2"},
		{"COPY src a|COPY dst b|RENAME src src2|RENAME dst dst2|RENAME a src|RENAME b dst", "src2", "dst2"},
		{"RENAME src src2|COPY src2 src", "src2", "dst"},
		{"RENAME src x|RENAME dst src|RENAME x dst", "dst", "src"},
		{"COPY src backup|DEL src", "", ""},
		{"COPY dst backup|DEL dst", "", ""},
		{"COPY dst backup|COPY backup dst REPLACE", "", ""},
		{"DEL src|TS.CREATE src", "", ""},
		{"DEL dst|TS.CREATE dst", "", ""},
		{"RENAME dst a|DEL src|" + newRule + "|TS.ADD src 1 1|RENAME dst dst2", "src", "dst2"},
		{"RENAME dst a|DEL src|" + newRule + "|TS.ADD src 1 1|DEL dst", "", ""},
		{"RENAME src src2|RENAME dst dst2|" + newRule + "|DEL src", "src2", "dst2"},
		{"DUMP src|RESTORE src", "src", "dst"},
		{"DUMP dst|RESTORE dst|RENAME dst dst2", "src", "dst2"},
		{"DUMP src|RESTORE src|DUMP dst|RESTORE dst|COPY src a|RENAME src src2", "src2", "dst"},
		{"DUMP src|RESTORE backup|RENAME src src2", "src2", "dst"},
		{"DUMP dst|RESTORE backup|RENAME dst dst2", "src", "dst2"},
		{"DUMP src|RENAME src src2|RESTORE src", "src2", "dst"},
		{"DUMP dst|RENAME dst dst2|RESTORE dst", "src", "dst2"},
		{"DUMP dst|RESTORE backup|DEL dst", "", ""},
		{"RENAME src src2|DUMP src2|RESTORE src2", "src2", "dst"},
		{"RENAME src src2|DUMP src2|RESTORE src2|DUMP dst|RESTORE dst", "src2", "dst"},
		{"RENAME dst dst2|DUMP src|RESTORE src|DUMP dst2|RESTORE dst2", "src", "dst2"},
		{"RENAME src src2|TS.CREATE src|DUMP src2|RESTORE src2|RESTORE a|COPY src2 b|DUMP dst|RESTORE dst", "src2", "dst"},
		{"RENAME dst dst2|TS.CREATE dst|DUMP src|RESTORE src|DUMP dst2|RESTORE dst2|RESTORE a|COPY dst2 b", "src", "dst2"},
		{"RENAME src a|DUMP a|RENAME a src2|RESTORE a", "src2", "dst"},
		{"RENAME dst a|DUMP src|RESTORE src|DUMP a|RENAME a dst2|RESTORE a", "src", "dst2"},
		{"RENAME src src2|DUMP src2|RESTORE src|DEL src2", "", ""},
		{"RENAME dst dst2|DUMP dst2|RESTORE dst|DEL dst2|DUMP src|RESTORE src", "", ""},
		{"MOVE src 5|MOVE dst 5|SELECT 5", "src", "dst"},
		{"MOVE dst 5|TS.CREATE dst", "", ""},
		{"MOVE dst 5|SELECT 5|RENAME dst a|" + newRule + "|DEL dst|RENAME a dst", "", ""},
		{"SELECT 5|" + newRule + "|DEL src|SELECT #|MOVE src 5|SELECT 5", "", ""},
		{"COPY src src DB 5|COPY dst dst DB 5|SELECT 5", "", ""},
		{"RENAME dst dst2|SWAPDB # 5|" + newRule + "|SELECT 5", "src", "dst2"},
	} {
		for _, db := range []string{"0", "3"} {
			t.Run(test.steps+" in "+db, func(t *testing.T) {
				c := c
				c.TB = t
				c.steps("FLUSHALL|SELECT " + db + "|" + newRule + "|TS.ADD src 1 1|" + strings.ReplaceAll(test.steps, "#", db))
				keys := strings.Fields(strings.Trim(c.Try("KEYS *"), "[]"))
				for _, key := range keys { // the others close their buckets first
					if key != test.source && key != test.destination {
						c.steps("TS.ADD " + key + " 100 7|TS.ADD " + key + " 200 7")
						c.Want("...sourceKey nil rules [] ...", "TS.INFO", key)
					}
				}
				if test.source != "" {
					c.Want("...sourceKey "+test.source+" ...", "TS.INFO", test.destination)
					c.steps(fmt.Sprintf("TS.ADD %s 10 2|TS.ADD %[1]s 20 3", test.source))
					c.Want("[[0 1] [10 2] [20 3]]", "TS.RANGE "+test.destination+" - + LATEST")
				}
				for _, key := range keys {
					if key != test.source && key != test.destination {
						c.Want("[[100 7] [200 7]]", "TS.RANGE "+key+" 2 + LATEST")
						c.Want("[]", "TS.RANGE "+key+" 0 0")
					}
				}
			})
		}
	}
}

func TestRulesFollowSwappedDestinations(t *testing.T) {
	for _, first := range []string{"PING", "DUMP src|RESTORE src|DUMP dst|RESTORE dst|DUMP max|RESTORE max"} {
		c := serve(t)
		c.steps(newRule + "|TS.CREATE max|TS.CREATERULE src max AGGREGATION max 10|TS.MADD src 1 1 src 2 2|" + first +
			"|RENAME dst x|RENAME max dst|RENAME x max|TS.ADD src 10 5")
		c.play("TS.RANGE max - + LATEST => [[0 3] [10 5]]\nTS.RANGE dst - + LATEST => [[0 2] [10 5]]")
	}
}

func TestCopyOfSeriesKeepsAllButRules(t *testing.T) {
	s, c := serveOnDisk(t)
	c.steps(newRule + "|TS.ALTER src LABELS k v|TS.ADD src 1 1|PEXPIREAT src 9000000000000|SET b x|COPY src b REPLACE|RENAME src src2")
	s.Restart()
	dial(t, s.Addr()).play(`PEXPIRETIME b => 9000000000000
		TS.MRANGE - + FILTER k=v => [[b [] [[1 1]]] [src2 [] [[1 1]]]]
		TS.INFO b => ...rules [] ...
		TS.ADD src2 10 1 => 10
		TS.GET dst => [0 1]`)
}

func TestExpiredSamplesStayExpired(t *testing.T) {
	serve(t).play(`TS.CREATE a RETENTION 100 => OK
		TS.MADD a 1 1 a 2 2 a 1000 3 => [1 2 1000]
		COPY a longer => 1
		COPY a forever => 1
		TS.DEL a 1000 1000 => 1
		TS.RANGE a - + => []
		TS.GET a => []
		TS.INFO a => [totalSamples 0 ...
		TS.ALTER longer RETENTION 5000 => OK
		TS.RANGE longer - + => [[1000 3]]
		TS.ALTER forever RETENTION 0 => OK
		TS.RANGE forever - + => [[1000 3]]
		TS.CREATE b RETENTION 100 CHUNK_SIZE 48 => OK
		TS.CREATE sums => OK
		TS.CREATERULE b sums AGGREGATION sum 10 => OK
		TS.MADD b 880 1 b 890 1 b 899 1 b 900 2 b 950 3 b 1000 4 => [...]
		TS.DEL b 1000 + => 1
		TS.RANGE b - + => [[900 2] [950 3]]
		TS.DEL b 900 + => 2
		TS.RANGE sums - + LATEST => [[880 1] [890 2]]
		TS.CREATE src => OK
		TS.CREATE dst RETENTION 100 => OK
		TS.CREATERULE src dst AGGREGATION sum 10 => OK
		TS.MADD src 1 1 src 11 1 src 1000 1 src 1010 1 => [...]
		TS.RANGE dst - + => [[1000 1]]
		TS.DEL src 1010 1010 => 1
		TS.RANGE dst - + => []`)
}

func TestRestoredRulesAfterRename(t *testing.T) {
	for _, test := range []struct{ steps, source, fed, lost string }{
		{"RENAME src s", "s", "dst=3 max=2", ""},
		{"RENAME max m", "src", "dst=3 m=2", ""},
		{"RENAME src s|RENAME max m", "s", "dst=3 m=", "max"},
		{"RENAME dst d|RENAME max m", "src", "d= m=", "dst max"},
		{"DEL dst|RENAME max m", "src", "m=", "dst max"},
	} {
		var log bytes.Buffer
		c := dial(t, evaldtest.StartWith(t, evaldtest.Options{Log: logs.New(&log)}).Addr())
		c.steps(newRule + "|TS.CREATE max|TS.CREATERULE src max AGGREGATION max 10|TS.MADD src 1 1 src 2 2|" + test.steps)
		for key := range strings.FieldsSeq(strings.Trim(c.Try("KEYS *"), "[]")) {
			c.steps("DUMP " + key + "|RESTORE " + key)
		}
		c.steps("TS.ADD " + test.source + " 10 5")
		for pair := range strings.FieldsSeq(test.fed) {
			key, value, _ := strings.Cut(pair, "=")
			want := "[]"
			if value != "" {
				want = "[[0 " + value + "]]"
			}
			if got := c.Try("TS.RANGE " + key + " - +"); got != want {
				t.Errorf("%s: %s has %s, want %s", test.steps, key, got, want)
			}
		}
		for _, key := range []string{"dst", "max"} {
			logged := strings.Contains(log.String(), "compaction rule from '"+test.source+"' to '"+key+"'")
			if want := strings.Contains(test.lost, key); logged != want {
				t.Errorf("%s: the end of the rule to %s is logged: %t, want %t", test.steps, key, logged, want)
			}
		}
	}
}
