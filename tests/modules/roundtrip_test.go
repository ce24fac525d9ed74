package modules

// What evald writes, evald loads: DUMP and RESTORE of every type, and RDB files.

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts/modules"
	"github.com/evald/evald/tests/diff"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A family has the commands for one type. A word that begins with % is drawn from that pool, and KEY is one of two keys.
type family struct {
	typeName string
	writes   string   // one per line
	reads    []string // must agree on a value and its copy
}

var pools = map[string][]string{
	"%n":    strings.Fields("1 1 2 3 4 7 40"),
	"%int":  strings.Fields("0 1 -1 2 5 100000 4294967295 9007199254740992 9223372036854775807 -9223372036854775808"),
	"%p":    strings.Fields("0.5 0.25 0.01 0.001 0.999 1e-30"),
	"%f":    strings.Fields("0 -0 1 2 0.1 -3.5 1e15 5e-324 1e308 -1e308 1.7976931348623157e308 -1.7976931348623157e308"),
	"%id":   strings.Fields("0-0 0-1 1-0 2-0 3-0 3-1 5-0 9-0 18446744073709551615-0 18446744073709551615-18446744073709551615"),
	"%agg":  aggregators,
	"%who":  {"a", "b", ""},
	"%path": strings.Fields("$ $ $.a $.b $.a.a $..a $.* $..* $[0] $[-1] $.a[0] $[*]"),
	"%json": {"null", "true", "-0", "-0.0", "1", "0.1", "1e308", "5e-324", "18446744073709551615", "-9223372036854775808", `""`,
		`"\u0000\"é\ud83d\ude00\u2028"`, `"` + strings.Repeat("long", 2000) + `"`, "[]", "{}", `[1,[2.5,"x"],{"a":null}]`,
		`{"a":{"a":[1e2],"":2},"b":"s","\n":[]}`, strings.Repeat(`{"a":`, 127) + "1" + strings.Repeat("}", 127)},

	"%index": strings.Fields(`0 0 0 1 1 2 2 3 3 4 4 5 5 6 6 7 8 9 12 20 40 -1 +3 03 -03 4294967295 1125899906842622 1125899906842624
		9007199254740993 9223372036854775806 9223372036854775808 18446744073709551611 18446744073709551614 18446744073709551615`),
	"%value":   {"a", "B", "ab", "Abé", "a\nb", "a longer value", "", " 1", "1", "-7", "2.5", "1.0", "0x10", "inf", "nan", "1e3", "-.25"},
	"%reduce":  strings.Fields("SUM MIN MAX AND OR XOR USED"),
	"%test":    strings.Fields("EXACT MATCH GLOB RE"),
	"%pattern": strings.Fields(`a b AB 1 a* [a-b]* 1? ^.$ a.b é$ \d\d (a|1)+. [^0-9]{2} \.`),
	"%grep":    strings.Fields("AND OR NOCASE WITHVALUES"),
}

var families = []family{
	arrayFamily,
	{"vectorset", `VADD KEY VALUES 3 %n %p %int %item
		VADD KEY VALUES 3 %n %p %int %item NOQUANT SETATTR %json
		VADD KEY VALUES 3 %n %p %int %item BIN
		VADD KEY REDUCE 2 VALUES 3 %n %p %n %who
		VSETATTR KEY %who %json
		VREM KEY %item`, []string{"VRANGE KEY - +", "VDIM KEY", "VEMB KEY a", "VGETATTR KEY a"}},
	{"reroaring", `R.SETBIT KEY %int 1
		R.APPENDINTARRAY KEY %items
		R.SETRANGE KEY %n 100000
		R.BITOP XOR KEY KEY KEY
		R.OPTIMIZE KEY`, []string{"R.BITCOUNT KEY", "R.RANGEINTARRAY KEY 0 99", "R.MAX KEY"}},
	{"roaring64", `R64.SETBIT KEY %index 1
		R64.DELETEINTARRAY KEY %index %index
		R64.SETRANGE KEY %n 100000`, []string{"R64.BITCOUNT KEY", "R64.RANGEINTARRAY KEY 0 99", "R64.MAX KEY"}},
	{"trietype0", `FT.SUGADD KEY %value %f INCR
		FT.SUGADD KEY %item %p PAYLOAD %value
		FT.SUGDEL KEY %value`, []string{"FT.SUGLEN KEY", "FT.SUGGET KEY a FUZZY WITHSCORES WITHPAYLOADS"}},
	{"MBbloom--", `BF.RESERVE KEY %p %n EXPANSION %n
		BF.RESERVE KEY %p %n NONSCALING
		BF.INSERT KEY CAPACITY %n ERROR %p EXPANSION %int ITEMS %items
		BF.MADD KEY %items
		BF.ADD KEY %item`, []string{"BF.DEBUG KEY", "BF.INFO KEY", "BF.MEXISTS KEY 1 2 3 4 5 6 7 8 9"}},
	{"MBbloomCF", `CF.RESERVE KEY 16 BUCKETSIZE %n MAXITERATIONS %n EXPANSION %n
		CF.RESERVE KEY 4 EXPANSION 0
		CF.INSERT KEY CAPACITY 4 ITEMS %items
		CF.INSERTNX KEY ITEMS %items
		CF.DEL KEY %item
		CF.DEL KEY %item
		CF.COMPACT KEY`, []string{"CF.INFO KEY", "CF.MEXISTS KEY 1 2 3 4 5 6 7 8 9"}},
	{"CMSk-TYPE", `CMS.INITBYDIM KEY 7 2
		CMS.INITBYPROB KEY 0.3 %p
		CMS.INCRBY KEY %item %int %item %n
		CMS.MERGE KEY 2 KEY KEY WEIGHTS %int %n
		CMS.MERGE KEY 1 KEY`, []string{"CMS.INFO KEY", "CMS.QUERY KEY 1 2 3 4 5"}},
	{"TopK-TYPE", `TOPK.RESERVE KEY %n %n %n %p
		TOPK.RESERVE KEY %n
		TOPK.ADD KEY %items
		TOPK.INCRBY KEY %item %int %item %n`, []string{"TOPK.INFO KEY", "TOPK.LIST KEY WITHCOUNT", "TOPK.COUNT KEY 1 2 3"}},
	{"TDIS-TYPE", `TDIGEST.CREATE KEY COMPRESSION %n
		TDIGEST.ADD KEY %f %f %f
		TDIGEST.ADD KEY %f
		TDIGEST.MERGE KEY 1 KEY
		TDIGEST.MERGE KEY 6 KEY KEY KEY KEY KEY KEY
		TDIGEST.MERGE KEY 4 KEY KEY KEY KEY COMPRESSION %n
		TDIGEST.MERGE KEY 2 KEY KEY COMPRESSION %n OVERRIDE`,
		[]string{"TDIGEST.QUANTILE KEY 0 0.01 0.5 0.99 1", "TDIGEST.REVRANK KEY -1e308 0 1", "TDIGEST.MIN KEY", "TDIGEST.MAX KEY"}},
	{"TSDB-TYPE", `TS.CREATE KEY CHUNK_SIZE 48 DUPLICATE_POLICY SUM LABELS %who %item
		TS.ADD KEY %item %f ON_DUPLICATE LAST ENCODING UNCOMPRESSED CHUNK_SIZE 56
		TS.ADD KEY %int %f CHUNK_SIZE 64
		TS.MADD KEY %item %f KEY %item %p KEY %item %n
		TS.INCRBY KEY %f TIMESTAMP %item
		TS.ALTER KEY RETENTION %int IGNORE %int %f
		TS.DEL KEY %item %int
		TS.CREATERULE KEY KEY AGGREGATION %agg %int %n
		TS.DELETERULE KEY KEY`, []string{"TS.RANGE KEY - +", "TS.GET KEY"}},
	{"ReJSON-RL", `JSON.SET KEY %path %json
		JSON.SET KEY %path %json
		JSON.MERGE KEY %path %json
		JSON.ARRAPPEND KEY %path %json %json
		JSON.ARRINSERT KEY %path 0 %json
		JSON.ARRPOP KEY %path
		JSON.ARRTRIM KEY %path 1 %n
		JSON.STRAPPEND KEY %path %json
		JSON.NUMINCRBY KEY %path %f
		JSON.NUMMULTBY KEY %path %int
		JSON.NUMPOWBY KEY %path %f
		JSON.TOGGLE KEY %path
		JSON.CLEAR KEY %path
		JSON.DEL KEY %path`, []string{"JSON.GET KEY", "JSON.TYPE KEY $.*"}},
	{"stream", `XADD KEY %id f %item
		XADD KEY 3-* %item v
		XADD KEY MAXLEN %n * f v
		XDEL KEY %id %id
		XTRIM KEY MINID %id
		XSETID KEY %id ENTRIESADDED %int MAXDELETEDID %id
		XSETID KEY %id
		XGROUP CREATE KEY %who %id MKSTREAM ENTRIESREAD %int
		XGROUP CREATE KEY %who 0 MKSTREAM
		XGROUP SETID KEY %who %id ENTRIESREAD %int
		XGROUP DELCONSUMER KEY %who %who
		XREADGROUP GROUP %who %who COUNT %n STREAMS KEY >
		XREADGROUP GROUP %who %who STREAMS KEY 0
		XCLAIM KEY %who %who 0 %id %id TIME %int RETRYCOUNT %int FORCE LASTID %id
		XAUTOCLAIM KEY %who %who 0 0
		XNACK KEY %who FATAL IDS 1 %id
		XACK KEY %who %id`, []string{"XRANGE KEY - +", "XINFO GROUPS KEY", "XPENDING KEY a - + 100", "XPENDING KEY b - + 100"}},
}

func (f *family) key(rng *rand.Rand) string { return f.typeName + strconv.Itoa(rng.IntN(2)) }

func (f *family) command(rng *rand.Rand) (args []string) {
	if rng.IntN(150) == 0 {
		return []string{"DEL", f.key(rng)}
	}
	item := func() string {
		if n := rng.IntN(200); n >= 10 {
			return strconv.Itoa(n - 10)
		}
		return []string{"", "\x00", "a\x00", strings.Repeat("x", 2000)}[rng.IntN(4)]
	}
	lines := strings.Split(f.writes, "\n")
	for _, word := range strings.Fields(lines[rng.IntN(len(lines))]) {
		switch pool := pools[word]; {
		case pool != nil:
			word = pool[rng.IntN(len(pool))]
		case word == "KEY":
			word = f.key(rng)
		case word == "%items":
			for range rng.IntN(20) {
				args = append(args, item())
			}
			fallthrough
		case word == "%item":
			word = item()
		}
		args = append(args, word)
	}
	return args
}

// copyOf restores a key's DUMP as the key "copy".
func (c conn) copyOf(key string) error {
	payload := c.Try("DUMP", key)
	if got := c.Try("RESTORE copy 0", payload, "REPLACE"); got != "OK" || engine.OnlyEvaldReads([]byte(payload)) {
		return fmt.Errorf("RESTORE of %q: %s, payload %.200q", key, got, payload)
	}
	return nil
}

// roundTrip compares a key with its copy, and returns its type.
func (c conn) roundTrip(key string) (string, error) {
	typeName := c.Try("TYPE", key)
	if typeName == "none" {
		return typeName, nil
	}
	if err := c.copyOf(key); err != nil {
		return typeName, err
	}
	c.Try("PERSIST", key)
	reads := []string{"DEBUG DIGEST-VALUE KEY"}
	if i := slices.IndexFunc(families, func(f family) bool { return f.typeName == typeName }); i >= 0 {
		// The payloads of these have the key's name, a graph, or containers that RESTORE may make smaller.
		if reads = families[i].reads; !slices.Contains([]string{"TSDB-TYPE", "vectorset", "reroaring", "roaring64"}, typeName) {
			reads = append([]string{"DUMP KEY"}, reads...)
		}
	} else if typeName == "hash" {
		reads = append(reads, "HPEXPIRETIME KEY FIELDS 3 a b c")
	}
	for _, read := range reads {
		words := strings.Fields(read)
		at := slices.Index(words, "KEY")
		ask := func(key string) string { return c.Try("", slices.Concat(words[:at], []string{key}, words[at+1:])...) }
		if a, b := ask(key), ask("copy"); a != strings.Replace(b, "'copy'", "'"+key+"'", 1) || strings.HasPrefix(a, "ERR") {
			return typeName, fmt.Errorf("%s of %q is\n%.600q, and of its copy\n%.600q", read, key, a, b)
		}
	}
	return typeName, nil
}

// randomly runs the commands of next, and after each compares the keys that next names with their copies.
func randomly(t *testing.T, steps int, wantTypes []string, start func(seed uint64) (next func() (args, keys []string))) {
	s := evaldtest.StartWith(t, evaldtest.Options{Log: slog.New(slog.DiscardHandler), Time: time.Unix(2e9, 0), // nothing expires
		Config: map[string]string{"enable-debug-command": "yes"}})
	c := dial(t, s.Addr())
	for seed := range testseed.Range(uint64(2)) {
		c.Try("FLUSHALL")
		next := start(seed)
		for range steps {
			args, keys := next()
			c.Try("", args...)
			for _, key := range keys {
				typeName, err := c.roundTrip(key)
				if err != nil {
					t.Fatalf("seed %d, after %.100q: %v", seed, args, err)
				}
				wantTypes = slices.DeleteFunc(wantTypes, func(name string) bool { return name == typeName })
			}
		}
	}
	if len(wantTypes) > 0 && testseed.AtLeast(2) {
		t.Errorf("the test has seen no value of %v", wantTypes)
	}
}

func TestDumpAndRestoreAfterRandomCommands(t *testing.T) {
	testtier.Slow(t)
	t.Run("core", func(t *testing.T) {
		randomly(t, 500, strings.Fields("string list set zset hash stream"), func(seed uint64) func() (args, keys []string) {
			commands := diff.NewCommands(seed)
			setup := commands.Setup()
			return func() (args, keys []string) {
				if len(setup) > 0 {
					args, setup = setup[0], setup[1:]
				} else {
					args = commands.Next()
				}
				return args, []string{commands.Key(), args[min(1, len(args)-1)]}
			}
		})
	})
	for _, f := range families {
		t.Run(f.typeName, func(t *testing.T) {
			randomly(t, 200, []string{f.typeName}, func(seed uint64) func() (args, keys []string) {
				rng := rand.New(rand.NewPCG(seed, 47))
				return func() (args, keys []string) { return f.command(rng), []string{f.key(rng)} }
			})
		})
	}
}

func TestGroupThatHasReadTheMostEntries(t *testing.T) {
	c := serve(t)
	c.play(`XADD s 1 f v => 1-0
		XADD s 2 f v => 2-0
		XSETID s 2 ENTRIESADDED 9223372036854775807 => OK
		XGROUP CREATE s g 1 ENTRIESREAD 9223372036854775807 => OK
		XREADGROUP GROUP g a STREAMS s > => ...2-0...`)
	check(t, c.copyOf("s"))
	c.Want("...entries-read 9223372036854775807 ...", "XINFO GROUPS copy")
}

func TestDigestMergedIntoItself(t *testing.T) {
	c := serve(t)
	for _, compression := range []string{"1", "2", "100"} {
		c.Try("DEL t")
		c.Want("OK", "TDIGEST.CREATE t COMPRESSION", compression)
		for round := range 70 { // the last rounds overflow
			c.Try("TDIGEST.ADD t", items(round*20, 20)...)
			c.Try("TDIGEST.MERGE t 1 t")
			_, err := c.roundTrip("t")
			check(t, err)
			if info := strings.Fields(c.Try("TDIGEST.INFO t")); number(t, info[6]) > number(t, info[3]) {
				t.Fatal("more centroids than the capacity:", info)
			}
		}
	}
}

// evald 0.2.0 has stored and dumped digests with more centroids than their capacity.
func TestDigestOverItsCapacity(t *testing.T) {
	const centroids = 100
	c, w := serve(t), rdb.Writer{}
	double := func(f float64) rdb.ModuleField { return rdb.ModuleField{Tag: rdb.DoubleField, Float: f} }
	integer := func(n uint64) rdb.ModuleField { return rdb.ModuleField{Tag: rdb.IntField, Int: n} }
	dumped := []rdb.ModuleField{double(1), double(1), double(centroids), integer(16), integer(centroids), integer(0), integer(1),
		double(centroids << 54), double(0)}
	for i := range centroids {
		dumped = append(dumped, double(float64(i+1)))
	}
	dumped = append(dumped, slices.Repeat([]rdb.ModuleField{double(1 << 54)}, centroids)...)
	c.Want("OK", "RESTORE dumped 0", string(w.Module(rdb.ModuleData{Name: "TDIS-TYPE", Fields: dumped})))

	c.Want("old", "FUNCTION LOAD", `#!lua name=old
		local module = redis.register_module{}
		local Digest = module.type{name = 'TDIS-TYPE', fields = {'compression', 'min', 'max', 'weight', 'compressions'}}
		module.command{syntax = 'OLD.STORE key', callback = function(key)
			local d, parts = Digest.create(key), {}
			d.compression, d.min, d.max, d.weight, d.compressions = 1, 1, 100, 100 * 2 ^ 54, 1
			for i = 1, 100 do parts[i] = struct.pack('<dd', i, 2 ^ 54) end
			d:buffer(1):set(table.concat(parts))
		end}`)
	c.play("OLD.STORE stored => nil\nFUNCTION FLUSH => OK\nTDIGEST.INFO stored => ...Merged nodes 100 ...")
	for _, key := range []string{"dumped", "stored"} {
		check(t, c.copyOf(key))
		c.play("TDIGEST.QUANTILE copy 0 0.5 1 => [1 5... 100]\nTDIGEST.INFO copy => ...Observations 1801439850948198400 ...")
		if v, err := rdb.Decode([]byte(c.Try("DUMP", key))); err != nil || v.Module.Fields[4].Int > 16 {
			t.Errorf("%s: RedisBloom and evald 0.2.0 would refuse the DUMP: %v", key, err)
		}
	}
}

// LOADCHUNK can set a filter's counters to the most that RESTORE accepts.
func TestCountersAtTheirLimit(t *testing.T) {
	c := serve(t)
	c.play("BF.ADD bf a => 1\nCF.INSERT cf ITEMS a => [1]")
	for _, prefix := range []string{"bf", "cf"} {
		c.Send(prefix+".SCANDUMP", prefix, "0")
		header := "\xff\xff\xff\xff\xff\xff\x03\x00" + c.Receive().Elems[1].Text[8:]
		c.Want("OK", prefix+".LOADCHUNK", "full"+prefix, "1", header)
		c.Want("[1 1 1]", prefix+".INSERT", "full"+prefix, "ITEMS", "x", "y", "z")
		check(t, c.copyOf("full"+prefix))
	}
}

func TestFilesThatCannotBeLoadedAreNotWritten(t *testing.T) {
	testtier.Slow(t)
	bin, dir := proctest.Build(t), t.TempDir()
	c := dial(t, redistest.StartServer(t, bin, "--dir", dir))
	c.Want("picky", "FUNCTION LOAD", strings.NewReplacer("name=lab", "name=picky",
		"while v.n == 13 do end", "module.check(v.n ~= 13, 'unlucky')").Replace(lab))
	c.play("LAB k 'v.n = 5' => nil\nSAVE => OK")
	good, err := os.ReadFile(dir + "/dump.rdb")
	check(t, err)
	c.play(`LAB k 'v.n = 13' => nil
		SAVE => ERR ..."k"...unlucky...`)
	for _, more := range [][]string{{c.Addr}, {"redis://" + c.Addr + "/0"}, {c.Addr, "--for", "redis"}} {
		out, err := proctest.Command(bin, append([]string{"export", "--replace", "--rdb", dir + "/dump.rdb", "--addr"}, more...)...).
			CombinedOutput()
		if err == nil || !strings.Contains(string(out), `"k"`) || !strings.Contains(string(out), "unlucky") {
			t.Errorf("export %v: %v: %s", more, err, out)
		}
	}
	if now, _ := os.ReadFile(dir + "/dump.rdb"); string(now) != string(good) {
		t.Error("the last good file was replaced")
	}
	c.play("DEL k => 1\nSAVE => OK")
}

// The export loads the libraries without a server, to check the values of their types.
func TestExportWithEveryKindOfLibrary(t *testing.T) {
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	c.Want("shop", "FUNCTION LOAD", blocks(t, "triggers.md")[0])
	c.Want("all", "FUNCTION LOAD", `#!lua name=all
		redis.require('lock') redis.require('lab')
		redis.register_command{name = 'bf.card', callback = function() end}`)
	c.Want("tdigest", "FUNCTION LOAD", modules.Source("tdigest"))
	c.play("LAB k 'v.n = 5' => nil\nTDIGEST.CREATE t => OK\nJSON.SET j $ [] => OK\nBF.ADD b x => 1")
	proctest.Tool(t, proctest.Build(t), "", "export", "--addr", c.Addr, "--rdb", t.TempDir()+"/dump.rdb")
}
