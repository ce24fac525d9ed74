package server

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// commands of every type that changes data. A letter stands for a random word: K a key, F a field or member, N a small
// number, T some ms.
const randomCommands = `SET K F|SET K F PX T|SET K N|APPEND K F|INCRBY K N|DEL K|UNLINK K|SETRANGE K N F|SETBIT K N 1|GETEX K PX T|PFADD K F F
HSET K F F F F|HSET K F F|HDEL K F F|HPEXPIRE K T FIELDS 2 F F|HPERSIST K FIELDS 1 F|HINCRBY K F N|HGETDEL K FIELDS 1 F
SADD K F F F|SADD K N N N|SREM K F F|SPOP K N|SMOVE K K F|SUNIONSTORE K K K|SDIFFSTORE K K K
ZADD K N F N F|ZINCRBY K N F|ZREM K F F|ZPOPMIN K N|ZREMRANGEBYRANK K 0 N|ZUNIONSTORE K 2 K K|ZRANGESTORE K K 0 N
RPUSH K F F F|LPUSH K F F|LPOP K N|RPOP K|LSET K N F|LREM K N F|LTRIM K N -N|LINSERT K BEFORE F F|LMOVE K K LEFT RIGHT
XADD K * F F|XADD K MAXLEN N * F F|XDEL K 1-1|XTRIM K MAXLEN N|XGROUP CREATE K g 0 MKSTREAM|XGROUP DESTROY K g|XGROUP SETID K g 0
XREADGROUP GROUP g F COUNT N STREAMS K >|XAUTOCLAIM K g F 0 0|XGROUP DELCONSUMER K g F|XACK K g 1-1|XSETID K 9999999999999-N
RENAME K K|COPY K K REPLACE|COPY K K DB 1 REPLACE|MOVE K 1|PEXPIRE K T|PERSIST K|SORT K ALPHA STORE K|GEOADD K 1 N F|BITOP NOT K K
EVAL "redis.call('incr','n') redis.call('rename',KEYS[1],ARGV[1]) redis.call('sadd',KEYS[1],ARGV[2]) redis.rollback('no')" 1 K K F
EVAL "redis.call('set',KEYS[1],ARGV[1]) redis.call('del',KEYS[1]) return redis.call('rpush',KEYS[1],'a','b','c','d','e')" 1 K F
FLUSHDB|SWAPDB 0 1|FLUSHALL|SELECT 1|SELECT 0`

// randomCommand returns a command line.
func randomCommand(rng *rand.Rand, lines []string) string {
	line := lines[rng.IntN(len(lines))]
	for (strings.HasPrefix(line, "FLUSH") || strings.HasPrefix(line, "SWAP")) && rng.IntN(5) > 0 {
		line = lines[rng.IntN(len(lines))]
	}
	words := strings.Split(line, " ")
	for i, word := range words {
		switch word {
		case "K":
			words[i] = "key" + strconv.Itoa(rng.IntN(12))
		case "F":
			words[i] = "f" + strconv.Itoa(rng.IntN(15)) + strings.Repeat("x", rng.IntN(9)/8*100)
		case "N":
			words[i] = strconv.Itoa(rng.IntN(9))
		case "-N":
			words[i] = strconv.Itoa(-1 - rng.IntN(3))
		case "T":
			words[i] = strconv.Itoa(1 + rng.IntN(60))
		}
	}
	return strings.Join(words, " ")
}

// TestFollowCommands runs random commands on the leader. After each, the follower has the same data. Now and then the other
// node leads.
func TestFollowCommands(t *testing.T) {
	testtier.Slow(t)
	lines := strings.FieldsFunc(randomCommands, func(r rune) bool { return r == '|' || r == '\n' })
	c := newFakeCluster(t, 2, func(o *Options) {
		for _, limit := range []string{"hash-max-listpack-entries", "set-max-listpack-entries", "set-max-intset-entries", "zset-max-listpack-entries", "list-max-listpack-size"} {
			o.Config[limit] = "4"
		}
	})
	last := ""
	defer func() {
		if t.Failed() {
			t.Log(last)
		}
	}()
	for seed := range testseed.Range(10) {
		rng := rand.New(rand.NewPCG(uint64(seed), 5))
		c.elect(seed % 2)
		w := c.dial(seed % 2)
		w.until("OK", "FLUSHALL")
		for i := range 300 {
			line := randomCommand(rng, lines)
			w.do(line)
			last = fmt.Sprintf("seed %d, command %d: %s", seed, i, line)
			c.agree()
		}
	}
}
