package modules

import (
	"encoding/base64"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const (
	seriesReplies  = "testdata/timeseries/replies.golden"
	seriesPayloads = "testdata/timeseries/payloads.golden"
)

var aggregators = strings.Fields("min max sum avg count first last range std.p std.s var.p var.s twa")

// shape shows a reply with its types. It rounds fractions, which RedisTimeSeries also spells differently.
func shape(v reply.Value) string {
	f, err := strconv.ParseFloat(v.Text, 64)
	switch {
	case v.IsNull():
		return "nil"
	case v.Kind != ':' && err == nil:
		return strconv.FormatFloat(f+0, 'g', 10, 64)
	case v.Kind == '$':
		return v.Text
	case !v.IsAggregate():
		return string(v.Kind) + v.Text
	}
	var list []string
	for _, e := range v.Elems {
		list = append(list, shape(e))
	}
	return strings.TrimPrefix(string(v.Kind), "*") + fmt.Sprint(list)
}

var storageFigures = regexp.MustCompile(`(memoryUsage|chunkCount) :\d+`)

func (c conn) shape(line string) string {
	c.Send(line)
	return storageFigures.ReplaceAllString(shape(c.Receive()), "$1")
}

// answers adds to each command of a text its reply in RESP2, and in RESP3 if that differs.
func (c conn) answers(text string) string { return c.answersAs(conn.shape, text) }

func (c conn) answersAs(ask func(conn, string) string, text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for _, protocol := range []string{"2", "3"} {
		c.play("FLUSHALL => OK\nHELLO " + protocol + " => ...")
		for i, line := range lines {
			command, second, _ := strings.Cut(line, " => ")
			if got := ask(c, command); protocol == "2" {
				lines[i] = command + " => " + got
			} else if got != second {
				lines[i] += " => " + got
			}
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

func readText(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// serve74 starts a server that replies as RedisTimeSeries 1.12 does.
func serve74(t testing.TB) conn {
	return dial(t, evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"redis-version": "7.4"}}).Addr())
}

func TestSeriesRecordedReplies(t *testing.T) {
	recorded := readText(t, seriesReplies)
	want := strings.Split(recorded, "\n")
	for i, got := range strings.Split(serve74(t).answers(recorded), "\n") {
		if got != want[i] {
			t.Errorf("\n got %s\nwant %s", got, want[i])
		}
	}
	for _, s := range server.Commands().All() {
		if s.Module == "timeseries" && !strings.Contains(recorded, strings.ToUpper(s.Name)+" ") {
			t.Errorf("nothing calls %s", s.Name)
		}
	}
}

// createSeries makes a series with a rule for each aggregator, and returns all keys.
func (c conn) createSeries() (keys []string) {
	c.play(`TS.CREATE raw CHUNK_SIZE 256 DUPLICATE_POLICY LAST IGNORE 1 0.5 LABELS group g => OK
		TS.CREATE plain ENCODING UNCOMPRESSED CHUNK_SIZE 104 RETENTION 5000000000000 LABELS group g => OK
		TS.CREATE empty => OK`)
	for _, name := range aggregators {
		keys = append(keys, "by:"+name)
		c.Want("OK", "TS.CREATE by:"+name+" CHUNK_SIZE 64 LABELS group g")
		c.Want("OK", "TS.CREATERULE raw by:"+name+" AGGREGATION "+name+" 100 7")
	}
	return append(keys, "raw", "plain", "empty")
}

// addSamples adds those of a fixed list that has every code of the compressed format.
func (c conn) addSamples(from, to int) {
	for i, at := 0, int64(0); i < to; i++ {
		at += []int64{10, 10, 10, 12, 3, 100, 900, 9, 15000, 4, 1 << 20, 5, 1 << 40, 2, 2}[i%15]
		value := []float64{1, 1, 2, 3, -3, float64(i) / 7, 0, 1e-9 * float64(i), 20.5, 20.5 + 1.0/(1<<40), 21}[i%11]
		if i >= from {
			c.Want(fmt.Sprint([]int64{at, at}), fmt.Sprint("TS.MADD raw ", at, " ", value, " plain ", at, " ", value))
		}
	}
}

func (c conn) sameSeries(other conn) {
	c.TB.Helper()
	for _, line := range []string{"TS.MRANGE - + LATEST WITHLABELS FILTER group=g", "TS.INFO raw", "TS.INFO plain",
		"TS.INFO by:twa", "TS.INFO empty"} {
		if a, b := c.shape(line), other.shape(line); a != b || len(a) < 100 {
			at := 0
			for at < min(len(a), len(b)) && a[at] == b[at] {
				at++
			}
			c.TB.Errorf("%s differs at %d:\n%.200s\n%.200s", line, at, a[max(0, at-80):], b[max(0, at-80):])
		}
	}
}

// The payloads are RedisTimeSeries's after 75 samples, with their rules.
func TestSeriesRecordedPayloads(t *testing.T) {
	restored, built := serve74(t), serve74(t)
	for line := range strings.Lines(readText(t, seriesPayloads)) {
		key, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		payload, err := base64.StdEncoding.DecodeString(text)
		check(t, err)
		restored.Want("OK", "RESTORE", key, "0", string(payload))
	}
	built.createSeries()
	built.addSamples(0, 75)
	restored.sameSeries(built)
	for _, c := range []conn{restored, built} {
		c.addSamples(75, 90)
	}
	restored.sameSeries(built)
}

func TestSeriesForgedPayloads(t *testing.T) {
	testtier.Slow(t)
	c, w := serve(t), rdb.Writer{}
	c.createSeries()
	c.addSamples(0, 15)
	for _, key := range []string{"raw", "plain"} {
		v, err := rdb.Decode([]byte(c.Try("DUMP", key)))
		check(t, err)
		if string(v.Module.Fields[0].String) != key {
			t.Errorf("the payload of %s names %q", key, v.Module.Fields[0].String)
		}
		for i, f := range v.Module.Fields {
			for _, forged := range []rdb.ModuleField{{}, {Int: math.MaxUint64, Float: math.NaN(), String: slices.Repeat([]byte{255}, 256)},
				{Int: math.MaxInt64, Float: math.Inf(1), String: []byte("x")}} {
				d := *v.Module
				d.Fields, forged.Tag = slices.Clone(d.Fields), f.Tag
				d.Fields[i] = forged
				got := c.Try("RESTORE", key, "0", string(w.Module(d)), "REPLACE")
				if got == "OK" {
					got += c.Try("TS.ADD", key, "4400000000000", "1") + c.Try("TS.RANGE", key, "-", "+") + fmt.Sprint(c.copyOf(key))
				}
				if !strings.HasPrefix(got, "ERR Bad data format") && (strings.Contains(got, "user_function") || !strings.HasSuffix(got, "<nil>")) {
					t.Errorf("%s, field %d: %.300s", key, i, got)
				}
			}
		}
	}
}

// Redis 8.6 adds a flag to each rule, and allows NaN.
func TestSeriesOfVersion9(t *testing.T) {
	c := serve(t)
	c.play("TS.ADD s 1 1 UNCOMPRESSED => 1\nTS.ADD s 2 3 => 2\nTS.CREATE d => OK")
	c.play("TS.CREATERULE s d AGGREGATION sum 10 => OK\nTS.ADD s 3 5 => 3")
	v, err := rdb.Decode([]byte(c.Try("DUMP s")))
	check(t, err)
	d := *v.Module
	d.Version, d.Fields = 9, slices.Insert(d.Fields, 18, rdb.ModuleField{Tag: rdb.IntField, Int: 1})
	copy(d.Fields[len(d.Fields)-1].String[8:], "\x00\x00\x00\x00\x00\x00\xf8\x7f")
	c.Want("OK", "RESTORE s 0", string(new(rdb.Writer).Module(d)), "REPLACE")
	c.play(`TS.RANGE s - + => [[1 NaN] [2 3] [3 5]]
		TS.RANGE s - + AGGREGATION avg 10 => [[0 4]]
		TS.GET d LATEST => [0 5]`)
	d.Version = 10
	c.Want("ERR ...", "RESTORE s 0", string(new(rdb.Writer).Module(d)), "REPLACE")
}

func TestGuideOfSeries(t *testing.T) { playExamples(t, "timeseries.md") }

// playExamples runs each example of a page on a new server.
func playExamples(t *testing.T, page string) {
	for _, block := range blocks(t, page) {
		c := serve(t)
		for _, step := range strings.Split("\n"+block, "\n> ")[1:] {
			line, want, _ := strings.Cut(strings.TrimSpace(step), "\n")
			if c.Send(line); strings.TrimSpace(c.Receive().String()) != want {
				t.Errorf("%s does not reply %s", line, want)
			}
		}
	}
}

func TestRulesFollowTheirKeys(t *testing.T) {
	serve(t).play(`TS.CREATE s => OK
		TS.CREATE d => OK
		TS.CREATERULE s d AGGREGATION sum 10 => OK
		TS.ADD s 1 1 => 1
		COPY s twin => 1
		TS.ADD twin 10 5 => 10
		TS.RANGE d - + => []
		TS.INFO twin => ...rules [] ...
		RENAME s s2 => OK
		RENAME d d2 => OK
		TS.INFO d2 => ...sourceKey s2 ...
		TS.INFO s2 => ...rules [[d2 10 SUM 0]] ...
		TS.ADD s2 10 2 => 10
		TS.RANGE d2 - + LATEST => [[0 1] [10 2]]
		DEL d2 => 1
		TS.CREATE d2 => OK
		TS.INFO s2 => ...rules [] ...
		TS.ADD s2 20 3 => 20
		TS.RANGE d2 - + LATEST => []
		TS.CREATERULE s2 d2 AGGREGATION max 10 => OK
		DEL s2 => 1
		TS.INFO d2 => ...sourceKey nil ...
		TS.CREATERULE twin d2 AGGREGATION max 10 => OK`)
}

func TestSeriesPermissions(t *testing.T) {
	serve(t).play(`TS.ADD mine 1 1 LABELS a b => 1
		TS.ADD other 1 1 LABELS a b => 1
		TS.CREATERULE mine other AGGREGATION sum 10 => OK
		ACL SETUSER ann on nopass +@timeseries ~mine* => OK
		AUTH ann x => OK
		TS.ADD mine2 * 1 => 1...
		TS.QUERYINDEX a=b => [mine]
		TS.MRANGE - + FILTER a=b GROUPBY a REDUCE count => [[a=b [] [[1 1]]]]
		TS.INFO mine => ...rules [[other 10 SUM 0]] ...
		TS.ADD mine 2 1 => 2
		TS.ADD mine 10 1 => NOPERM ...
		TS.GET mine => [2 1]`)
}

func TestSeriesRefuseMisreadOptions(t *testing.T) {
	c := serve(t)
	for line, want := range map[string]string{
		"TS.CREATE a RETENTON 30":                     "unknown option 'RETENTON'",
		"TS.CREATE a ON_DUPLICATE SUM":                "unknown option 'ON_DUPLICATE'",
		"TS.ADD a 1 1 TIMESTAMP 5":                    "unknown option 'TIMESTAMP'",
		"TS.CREATE a LABELS retention 30":             "would also be the option RETENTION",
		"TS.INCRBY a 1 LABELS timestamp 5":            "would also be the option TIMESTAMP",
		"TS.CREATE a LABELS room":                     "has no value",
		"TS.CREATE b RETENTION 0 LABELS retention 30": "OK",
		"TS.CREATE c LABELS kind compressed":          "OK",
		"TS.CREATE d LABELS room a IGNORE 1 2":        "OK",
	} {
		if got := c.shape(line); !strings.Contains(got, want) {
			t.Errorf("%s = %s, want %s", line, got, want)
		}
	}
	if got := c.shape("EXISTS a"); got != ":0" {
		t.Errorf("EXISTS a = %s after refused commands", got)
	}
	if got := c.shape("TS.ALTER b ENCODING UNCOMPRESSED"); !strings.Contains(got, "cannot change") {
		t.Errorf("TS.ALTER of the encoding = %s, want a refusal", got)
	}
}

func TestSeriesSettings(t *testing.T) {
	serve(t).play(`MODULE LIST => ...name timeseries ver 80800 ...
		CONFIG SET ts-chunk-size-bytes 50 => ERR ...multiple of 8...
		CONFIG SET ts-compaction-policy avg:0s:1d => ERR ...
		CONFIG SET ts-ignore-max-val-diff nan => ERR ...
		CONFIG SET ts-compaction-policy max:1M:2h;twa:10m:0:1s ts-retention-policy 99 ts-duplicate-policy LAST => OK
		CONFIG SET ts-chunk-size-bytes 48 ts-encoding uncompressed ts-ignore-max-time-diff 5 ts-ignore-max-val-diff 0.5 => OK
		TS.ADD s 1 1 LABELS a b => 1
		TS.ADD s 3 1.5 => 1
		TS.INFO s => ...retentionTime 99 ...chunkSize 48 chunkType uncompressed ...[[s_MAX_60000 60000 MAX 0] [s_TWA_10_1000 10 TWA 1000]]...
		TS.INFO s_MAX_60000 => ...retentionTime 7200000 ...[[a b] [aggregation MAX] [time_bucket 60000]] sourceKey s ...
		TS.INFO s DEBUG => ...keySelfName s Chunks [[startTimestamp 1 endTimestamp 1 samples 1 ...`)
}

func TestAddToManySeries(t *testing.T) {
	c := serve(t)
	var args []string
	for _, i := range items(0, 200) {
		c.Try("TS.CREATE", i[:1]+i[len(i)-1:])
		args = append(args, i[:1]+i[len(i)-1:], i, "1")
	}
	c.Want(fmt.Sprint(items(0, 200)), "TS.MADD", args...)
	c.Want("[[0 11]]", "TS.RANGE 12 - + AGGREGATION count 999")
}

func TestSeriesStayBounded(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	c.play(`TS.ADD gap 0 1 => 0
		TS.ADD gap 9000000000000000000 1 => 9000000000000000000
		TS.RANGE gap - + AGGREGATION sum 1 EMPTY => ERR ...query-max-memory...
		TS.REVRANGE gap - + COUNT 2 AGGREGATION sum 1 EMPTY => [[9000000000000000000 1] [8999999999999999999 0]]
		TS.RANGE gap - + AGREGATION sum 1 => ERR syntax error
		TS.CREATE short RETENTION 100 CHUNK_SIZE 64 => OK
		EVAL "for i = 1, 5000 do redis.call('TS.ADD', 'short', i, i / 7) end" 0 => nil
		TS.INFO short => [totalSamples 101 ...
		EVAL "for i = 1, 100000 do redis.call('TS.ADD', 'flat', i * 1000, 1) end" 0 => nil`)
	for key, most := range map[string]float64{"short": 8000, "flat": 36000} {
		if n := number(t, c.Try("MEMORY USAGE", key)); n > most {
			t.Errorf("%s takes %v bytes", key, n)
		}
	}
	check(t, c.copyOf("flat"))
	c.Want("[[0 100000]]", "TS.RANGE copy - + AGGREGATION sum 1000000000")
}

func replicateSeries(t *testing.T, primary, replica conn) {
	primary.play("FLUSHALL => OK\nCONFIG SET repl-diskless-sync-delay 0 => OK")
	primary.createSeries()
	primary.addSamples(0, 75)
	replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
	caughtUp := func() {
		n := primary.Try("INCR mark")
		proctest.Await(t, "the replica", func() bool { return replica.Try("GET mark") == n })
		replica.sameSeries(primary)
	}
	caughtUp()
	primary.addSamples(75, 120)
	primary.play(`TS.ADD raw 11 5 => 11
		TS.DEL raw 20 50 => 4
		TS.ADD clock * 1 ON_DUPLICATE SUM LABELS group g => ...
		TS.MADD clock 1 1 absent 1 1 clock 1 2 => [1 ERR...
		TS.DECRBY counter 2 TIMESTAMP 5 LABELS group g => 5
		TS.INCRBY counter 0.1 TIMESTAMP 5 => 5
		TS.ALTER by:min LABELS group g more labels => OK
		TS.DELETERULE raw by:max => OK
		TS.CREATERULE plain by:max AGGREGATION sum 10 => OK`)
	primary.Want("nil", "EVAL", "for i = 2, 900 do redis.call('TS.ADD', 'clock', i, i / 7) end", "0")
	caughtUp()
	before := primary.Number("master_repl_offset")
	primary.play(`TS.ADD clock * 2 ON_DUPLICATE LAST => ...
		TS.DECRBY clock 0.5 TIMESTAMP 9000000000000 => 9000000000000
		TS.MADD clock 1000 1 clock 1000 2 => [1000 ERR...`)
	caughtUp()
	if n := primary.Number("master_repl_offset") - before; n > 4000 || primary.Number("sync_full") != 1 {
		t.Errorf("small changes took %v bytes; %v full syncs", n, primary.Number("sync_full"))
	}
	for i, write := range []string{"TS.ADD @ 25 1", "TS.MADD @ 2 1 @ 25 1", "TS.INCRBY @ 1 TIMESTAMP 25", "TS.DEL @ 1 1",
		"TS.CREATERULE @ @:max AGGREGATION max 10", "TS.DELETERULE @ @:min"} {
		for _, renamed := range []string{"@", "@:sum"} {
			key := fmt.Sprintf("moved%d-%d", i, len(renamed))
			steps := "TS.CREATE @|TS.CREATE @:sum|TS.CREATE @:min|TS.CREATE @:max|RENAME # old|TS.CREATERULE " +
				map[string]string{"@": "old @:sum", "@:sum": "@ old"}[renamed] + " AGGREGATION sum 10|RENAME old #|" +
				"TS.ADD @ 1 1|" + write + "|TS.ADD @ 35 2|TS.ADD @ 45 3"
			if strings.Contains(write, "@:min") {
				steps = strings.Replace(steps, "RENAME old", "TS.CREATERULE "+map[string]string{"@": "old", "@:sum": "@"}[renamed]+
					" @:min AGGREGATION min 10|RENAME old", 1)
			}
			for step := range strings.SplitSeq(strings.ReplaceAll(strings.ReplaceAll(steps, "#", renamed), "@", key), "|") {
				if got := primary.Try(step); strings.Contains(got, "ERR") {
					t.Fatalf("%s: %s", step, got)
				}
			}
			caughtUp()
			if line := "TS.RANGE " + key + ":sum - +"; replica.shape(line) != primary.shape(line) || !strings.Contains(primary.shape(line), "30") {
				t.Errorf("RENAME %s, %s: the replica has %s, the primary %s", renamed, write, replica.shape(line), primary.shape(line))
			}
		}
	}
	replica.Want("OK", "REPLICAOF NO ONE")
}

func TestSeriesReplication(t *testing.T) {
	testtier.Slow(t)
	_, primary := serveOnDisk(t)
	replicateSeries(t, primary, serve(t))
}
