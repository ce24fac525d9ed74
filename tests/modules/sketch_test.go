package modules

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/corpus"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// To record the files, add: -args -record -against HOST:PORT, a Redis with RedisBloom.
func TestRecordedReplies(t *testing.T) {
	files, err := corpus.Glob("testdata")
	check(t, err)
	target := func(dial func() (net.Conn, error), resp3 bool) corpus.Target {
		r := &corpus.Remote{Dial: dial, RESP3: resp3}
		t.Cleanup(r.Close)
		return r
	}
	called := map[string]bool{}
	for _, f := range files {
		f.Record(t, true, target)
		for _, resp3 := range []bool{false, true} {
			f.Test(t, target(corpus.TCP(serve(t).Addr), resp3), resp3)
		}
		for _, b := range f.Blocks {
			for _, l := range b.Lines {
				called[strings.ToLower(l.Args[0])] = true
			}
		}
	}
	for _, s := range server.Commands().All() {
		if s.Module == "bf" && !called[s.Name] {
			t.Errorf("no file calls %s", s.Name)
		}
	}
}

func TestErrorRates(t *testing.T) {
	testtier.Slow(t)
	const n, trials = 4000, 30_000
	c := serve(t)
	for create, rate := range map[string]float64{"BF.RESERVE k 0.01 4000": 0.01, "BF.RESERVE k 0.001 4000": 0.001,
		"BF.RESERVE k 0.01 500": 0.01, "CF.RESERVE k 8000": 4.0 / 255} {
		c.play("DEL k => ...\n" + create + " => OK")
		c.Try(create[:2]+".INSERT k ITEMS", items(0, n)...)
		hits := func(from, n int) int { return strings.Count(c.Try(create[:2]+".MEXISTS k", items(from, n)...), "1") }
		found, measured := hits(0, n), float64(hits(n, trials))/trials
		if found != n || measured > rate {
			t.Errorf("%s: %d found, false positives %v", create, found, measured)
		}
	}
	c.play("CMS.INITBYPROB cms 0.01 0.01 => OK\nTOPK.RESERVE top 3 100 4 0.9 => OK\nTDIGEST.CREATE td => OK")
	random := rand.New(rand.NewPCG(1, 2))
	zipf, counts := rand.NewZipf(random, 1.2, 1, 999), make([]float64, 1000)
	var stream, pairs, shuffled []string
	for _, i := range random.Perm(n) {
		item := zipf.Uint64()
		counts[item]++
		stream, pairs = append(stream, fmt.Sprint(item)), append(pairs, fmt.Sprint(item), "1")
		shuffled = append(shuffled, fmt.Sprint(i))
	}
	c.Try("CMS.INCRBY cms", pairs...)
	c.Try("TOPK.ADD top", stream...)
	c.Try("TDIGEST.ADD td", shuffled...)
	c.Want("[0 1 2]", "TOPK.LIST top")
	for i, text := range strings.Fields(c.Try("CMS.QUERY cms", items(0, len(counts))...)) {
		if excess := number(t, text) - counts[i]; excess < 0 || excess > 0.01*n {
			t.Errorf("item %d is counted %v too often", i, excess)
		}
	}
	for _, q := range []float64{0.001, 0.1, 0.5, 0.99} {
		if got := number(t, c.Try("TDIGEST.QUANTILE td", fmt.Sprint(q))) / n; math.Abs(got-q) > 0.04*q*(1-q)+1.0/n {
			t.Errorf("quantile %v is at %v", q, got)
		}
	}
}

func TestAddLogsLittle(t *testing.T) {
	_, c := serveOnDisk(t)
	for _, capacity := range []int{600, 10_000, 1_000_000} {
		key, most := strconv.Itoa(capacity), 0.0
		c.Want("OK", "BF.RESERVE", key, "0.01", key)
		c.Try("BF.MADD "+key, items(0, min(capacity/2, 20_000))...)
		for _, item := range items(-20, 20) {
			before := c.Number("store_commit_bytes")
			c.Try("BF.ADD", key, item)
			most = max(most, c.Number("store_commit_bytes")-before)
		}
		t.Logf("capacity %d: BF.ADD logs up to %v bytes", capacity, most)
		if most == 0 || most > 2048 {
			t.Fail()
		}
	}
}

// sketches has a key of each type, with the commands that create, change and query it.
var sketches = [][4]string{
	{"bf", "BF.RESERVE bf 0.01 1000", "BF.MADD bf", "BF.MEXISTS bf"},
	{"cf", "CF.RESERVE cf 1000", "CF.INSERT cf ITEMS", "CF.MEXISTS cf"},
	{"cms", "CMS.INITBYDIM cms 500 3", "CMS.INCRBY cms", "CMS.QUERY cms"},
	{"top", "TOPK.RESERVE top 5 100 3 1", "TOPK.INCRBY top", "TOPK.COUNT top"},
	{"td", "TDIGEST.CREATE td COMPRESSION 5", "TDIGEST.ADD td", "TDIGEST.BYRANK td"},
}

func (c conn) fill(from, n int) {
	for _, s := range sketches {
		c.Try(s[1])
		c.Try(s[2], items(from, n)...)
	}
}

// agrees compares the answers of two servers.
func (c conn) agrees(other conn) {
	c.TB.Helper()
	for _, s := range sketches {
		asked := items(0, 5000)
		if s[0] == "td" {
			s[3], asked = "TDIGEST.RANK td", []string{"-1", "0", "1e9"} // in between, replicas may differ
		}
		if a, b := c.Try(s[3], asked...), other.Try(s[3], asked...); a != b || a[0] != '[' {
			c.TB.Errorf("%s: %.100s and %.100s", s[3], a, b)
		}
	}
}

// Each field of a payload is forged in turn. RESTORE must refuse it, or give a value that works.
func TestForgedPayloads(t *testing.T) {
	c, w := serve(t), rdb.Writer{}
	c.fill(0, 10)
	for _, s := range sketches {
		v, err := rdb.Decode([]byte(c.Try("DUMP", s[0])))
		check(t, err)
		for i, f := range v.Module.Fields {
			for _, forged := range []rdb.ModuleField{{}, {Int: 1 << 40, Float: math.Inf(1), String: []byte("x")},
				{Int: math.MaxUint64, Float: math.NaN()}, {Int: f.Int + 1, Float: -1, String: append([]byte{1}, f.String...)}} {
				d := *v.Module
				d.Fields, forged.Tag = slices.Clone(d.Fields), f.Tag
				d.Fields[i] = forged
				before := c.Try("DUMP", s[0])
				got := c.Try("RESTORE", s[0], "0", string(w.Module(d)), "REPLACE")
				if got != "OK" && (!strings.HasPrefix(got, "ERR Bad data format") || c.Try("DUMP", s[0]) != before) {
					t.Errorf("%s, field %d: %s", s[0], i, got)
				}
				if got += c.Try(s[2], "1", "2") + c.Try(s[3], "1"); strings.Contains(got, "user_function") {
					t.Errorf("%s, field %d: %s", s[0], i, got)
				}
				c.Want("OK", "RESTORE", s[0], "0", c.Try("DUMP", s[0]), "REPLACE")
			}
		}
	}
}

func replicate(t *testing.T, primary, replica conn) {
	primary.play("FLUSHALL => OK\nCONFIG SET repl-diskless-sync-delay 0 => OK")
	primary.fill(0, 600)
	replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
	caughtUp := func() float64 {
		n := primary.Try("INCR mark")
		proctest.Await(t, "the replica", func() bool { return replica.Try("GET mark") == n })
		replica.agrees(primary)
		return primary.Number("master_repl_offset")
	}
	caughtUp()
	primary.fill(600, 2000)
	primary.play(`BF.INSERT full CAPACITY 1 NONSCALING ITEMS a b => [1 ERR...
		BF.ADD full c => ERR...
		CF.RESERVE tiny 2 BUCKETSIZE 1 EXPANSION 0 => OK
		CF.INSERT tiny ITEMS a b c d => ...-1]
		CF.ADD tiny e => Filter is full
		CF.COMPACT cf => OK
		TDIGEST.MERGE td 1 td => OK
		EVAL "for _, c in ipairs{{'CMS.INCRBY', 1, 1}, {'CMS.MERGE', 2, 'cms', 'cms'}} do redis.call(c[1], 'cms', unpack(c, 2)) end" 0 => nil`)
	before := caughtUp()
	primary.play(`BF.ADD bf 4000 => 1
		CF.DEL cf 7 => 1
		EVAL "redis.call('CMS.INCRBY', 'cms', 2, 1) redis.pcall('CMS.INCRBY', 'cms', 2, 1, 3, -1)" 0 => nil`)
	// An evald replica gets the three changes as EVALD-PATCH commands, which take about 640 bytes here, more than the commands
	// themselves. A whole value would exceed the bound: the smallest, the cuckoo filter, has at least 1,024 bytes.
	if n := caughtUp() - before; n > 1000 || primary.Number("sync_full") != 1 {
		t.Errorf("small changes took %v bytes; %v full syncs", n, primary.Number("sync_full"))
	}
	replica.Want("OK", "REPLICAOF NO ONE")
}

func TestReplication(t *testing.T) {
	_, primary := serveOnDisk(t) // its snapshot runs the RDB callbacks in the background
	replicate(t, primary, serve(t))
}
