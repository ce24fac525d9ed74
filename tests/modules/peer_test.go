package modules

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

var module = flag.String("module", "", "the `path` of redisbloom.so")

func redisBloom(t *testing.T, args ...string) conn {
	if *module == "" {
		t.Skip("needs RedisBloom: make redisbloom")
	}
	return dial(t, redistest.Redis88.Start(t, append(args, "--loadmodule", *module)...))
}

// The replication link sends these commands as they are, so both sides must end with the same bytes.
func TestRedisBloomHasTheSameState(t *testing.T) {
	theirs, ours, r := redisBloom(t), serve(t), rand.New(rand.NewPCG(testseed.FirstOr(1), 2))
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
		proctest.Tool(t, bin, "", "import", "--to", ours.Addr, source)
		ours.agrees(theirs)
	}
	proctest.Tool(t, bin, "", "export", "--addr", ours.Addr, "--rdb", back+"/dump.rdb")
	redisBloom(t, "--dir", back).agrees(theirs)
	proctest.Tool(t, bin, "", "migrate", "--from", theirs.Addr, "--to", serve(t).Addr)
}
