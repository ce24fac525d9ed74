package modules

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

var (
	module = flag.String("module", "", "the `path` of redisbloom.so")
	binary = flag.String("binary", "", "the evald `binary` to measure")
	only   = flag.String("commands", "", "a `regexp` that selects the commands to measure")
)

func measured(line string) bool { return regexp.MustCompile(*only).MatchString(line) }

func redisBloom(t *testing.T, args ...string) conn {
	if *module == "" {
		t.Skip("needs RedisBloom: make redisbloom")
	}
	return dial(t, redistest.Redis88.Start(t, append(args, "--loadmodule", *module)...))
}

// The replication link sends these commands as they are, so both sides must end with the same bytes.
func TestRedisBloomHasTheSameState(t *testing.T) {
	theirs, ours, r := redisBloom(t), serve(t), rand.New(rand.NewPCG(1, 2))
	both := func(format string, args ...any) {
		line := fmt.Sprintf(format, args...)
		ours.Want(theirs.Try(line), line)
	}
	for round := 0; round < 20 && !t.Failed(); round++ {
		both("FLUSHALL")
		both("BF.RESERVE bf %.4f %d EXPANSION %d", 0.001+r.Float64()/9, 1+r.IntN(99), r.IntN(4))
		both("CF.RESERVE cf %d BUCKETSIZE %d EXPANSION %d", 10+r.IntN(99), 1+r.IntN(4), r.IntN(4))
		both("CMS.INITBYPROB cms %v %v", r.Float64(), r.Float64())
		both("TOPK.RESERVE top %d 30 2 1", 1+r.IntN(20))
		for range 1500 {
			both([]string{"BF.ADD bf %d", "CF.ADD cf %d", "CF.DEL cf %d", "CMS.INCRBY cms %d 3", "TOPK.ADD top %d"}[r.IntN(5)], r.IntN(150))
		}
		for _, key := range []string{"bf", "cf", "cms"} {
			a, err := rdb.Decode([]byte(ours.Try("DUMP", key)))
			check(t, err)
			b, err := rdb.Decode([]byte(theirs.Try("DUMP", key)))
			check(t, err)
			double := func(f rdb.ModuleField) bool { return f.Tag == rdb.DoubleField } // logarithms differ in the last bit
			if !reflect.DeepEqual(slices.DeleteFunc(a.Module.Fields, double), slices.DeleteFunc(b.Module.Fields, double)) {
				t.Errorf("%s differs", key)
			}
		}
	}
}

func TestRedisBloomBothWays(t *testing.T) {
	theirs, ours := redisBloom(t), serve(t)
	for _, way := range [][2]conn{{theirs, ours}, {ours, theirs}} {
		from, to := way[0], way[1]
		replicate(t, from, to)
		to.Try("FLUSHALL")
		for _, s := range sketches {
			to.Want("OK", "RESTORE", s[0], "0", from.Try("DUMP", s[0]))
		}
		to.agrees(from)
		for _, key := range []string{"bf", "cf"} {
			to.Try("DEL", key)
			for at := "0"; ; {
				from.Send(key+".SCANDUMP", key, at)
				chunk := from.Receive().Elems
				if at = chunk[0].Text; at == "0" {
					break
				}
				to.Want("OK", key+".LOADCHUNK", key, at, chunk[1].Text)
			}
		}
		to.agrees(from)
	}
}

func TestRedisBloomFiles(t *testing.T) {
	dir, back := t.TempDir(), t.TempDir()
	theirs := redisBloom(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always")
	ours, bin := serve(t), proctest.Build(t)
	theirs.fill(0, 3000)
	theirs.play(`BF.INSERT full CAPACITY 1 NONSCALING ITEMS a b => [1 ERR...
		BF.ADD full c => ERR...
		SAVE => OK`)
	for _, source := range []string{dir + "/dump.rdb", dir + "/appendonlydir", "--from=" + theirs.Addr} {
		ours.Try("FLUSHALL")
		tool(t, bin, "import", "--to", ours.Addr, source)
		ours.agrees(theirs)
	}
	tool(t, bin, "export", "--addr", ours.Addr, "--rdb", back+"/dump.rdb")
	redisBloom(t, "--dir", back).agrees(theirs)
	tool(t, bin, "migrate", "--from", theirs.Addr, "--to", serve(t).Addr)
}

// TestCost prints the server's CPU time per call, as medians of alternating rounds, and the memory of each key.
func TestCost(t *testing.T) {
	if *binary == "" {
		t.Skip("measures: make bench-modules")
	}
	const rounds = 5
	both := [2]conn{dial(t, proctest.Start(t, *binary)), redisBloom(t)}
	for _, c := range both {
		c.play(`BF.RESERVE bf 0.01 1000000 => OK
			CF.RESERVE cf 1000000 => OK
			CMS.INITBYDIM cms 20000 5 => OK
			TOPK.RESERVE top 50 2000 5 0.9 => OK
			CMS.INITBYDIM sum 20000 5 => OK
			TDIGEST.CREATE td => OK`)
	}
	for _, w := range []struct {
		line  string
		calls int
	}{{"BF.ADD bf #", 128_000}, {"BF.EXISTS bf #", 128_000}, {"BF.EXISTS bf absent#", 128_000}, {"CF.ADD cf #", 32_000},
		{"CMS.INCRBY cms # 1", 32_000}, {"TOPK.ADD top #", 32_000}, {"TDIGEST.ADD td #", 32_000},
		{"TDIGEST.QUANTILE td 0.9", 32_000}, {"CMS.MERGE sum 2 cms cms", 800}} {
		if !measured(w.line) {
			continue
		}
		var micros [2][]float64
		var memory [2]float64
		for i := range 2 * rounds {
			micros[i%2] = append(micros[i%2], both[i%2].cpuPerCall(w.line, i/2*w.calls, w.calls))
		}
		for i, c := range both {
			slices.Sort(micros[i])
			memory[i] = number(t, c.Try("MEMORY USAGE", strings.Fields(w.line)[1]))
		}
		a, b := micros[0][rounds/2], micros[1][rounds/2]
		t.Logf("%-24s evald %6.2f µs, RedisBloom %5.2f µs: %5.2fx; memory %.2fx", w.line, a, b, a/b, memory[0]/memory[1])
	}
}

// TestCostOfExamples compares the example leaderboard with a sorted set in Redis, on 100,000 members.
func TestCostOfExamples(t *testing.T) {
	if *binary == "" {
		t.Skip("measures: make bench-modules")
	}
	const rounds, calls = 5, 100_000
	both := [2]conn{dial(t, proctest.Start(t, *binary)), redisBloom(t)}
	source, err := os.ReadFile("../../examples/modules/multiboard.lua")
	check(t, err)
	both[0].Want("multiboard", "FUNCTION LOAD", string(source))
	var micros [2][]float64
	for i := range 2 * rounds {
		score := strconv.Itoa(i/2*7%5) + "e-3"
		line := [2]string{"MB.ADD board member:# #" + score + " 1", "ZADD board #" + score + " member:#"}[i%2]
		micros[i%2] = append(micros[i%2], both[i%2].cpuPerCall(line, 0, calls))
	}
	slices.Sort(micros[0])
	slices.Sort(micros[1])
	a, b := micros[0][rounds/2], micros[1][rounds/2]
	t.Logf("MB.ADD: evald %.2f µs, ZADD in Redis %.2f µs: %.2fx", a, b, a/b)
}

// cpuPerCall returns µs with 50 clients and pipelines of 16. # becomes the numbers from first on.
func (c conn) cpuPerCall(line string, first, calls int) float64 {
	const pipeline = 16
	var clients [50]conn
	for i := range clients {
		clients[i] = dial(c.TB, c.Addr)
		defer clients[i].Close()
	}
	cpu := func() float64 { return c.Number("used_cpu_sys") + c.Number("used_cpu_user") }
	before := cpu()
	for n := first; n < first+calls; {
		var batches [len(clients)][]byte
		for i := range len(clients) * pipeline {
			words := strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(n)))
			batches[i/pipeline] = respclient.AppendCommand(batches[i/pipeline], words...)
			n++
		}
		for i, client := range clients {
			_, err := client.Write(batches[i])
			check(c.TB, err)
		}
		for i := range len(clients) * pipeline {
			if v := clients[i/pipeline].Receive(); v.Kind == '-' {
				c.TB.Fatal(v.Text)
			}
		}
	}
	return (cpu() - before) * 1e6 / float64(calls)
}
