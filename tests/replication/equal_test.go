package replication

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/diff"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testseed"
)

// irreproducible are the commands with different results in docs/operate/replication.md, and one that stops the link: LSET with an
// index that the newer peers truncate to 32 bits.
var irreproducible = regexp.MustCompile(`(?is)^(geo.* storedist|sort .* (by .*store|store .* by )|bitfield .* fail|` +
	`x.* (delref|acked) .*minid ~|x.* minid ~.* (delref|acked)|lset \S+ -?\d{10})`)

// generated returns random commands and transactions that the peer has.
func generated(seed uint64, known func([]string) bool) [][]string {
	g := diff.NewCommands(seed)
	list := g.Setup()
	for range 60 {
		list = append(list, g.Next(), g.Next(), []string{"MULTI"}, g.NextInScript(), g.NextInScript(), []string{"EXEC"})
	}
	return slices.DeleteFunc(list, func(args []string) bool { return !known(args) })
}

// dense returns transactions that change a few large values many times. # stands for a random number, and @ for a stream ID.
func dense(seed uint64) (list [][]string) {
	rng := rand.New(rand.NewPCG(seed, 0))
	families := []string{
		"RPUSH L # # #,LPUSH L # # #,LPOP L,RPOP L 2,LSET L # #,LINSERT L BEFORE # #,LINSERT L AFTER # #,LREM L 0 #," +
			"LTRIM L 1 -2,LMOVE L L LEFT RIGHT,EXPIRE L 1000#,PERSIST L",
		"XADD X + f #,XADD X + f # g #,XADD X MAXLEN 1# + f #,XDEL X @,XGROUP CREATE X g 0,XGROUP CREATE X g# $," +
			"XGROUP DESTROY X g#,XREADGROUP GROUP g c# COUNT 2 STREAMS X >,XACK X g @,XCLAIM X g c# 0 @," +
			"XGROUP DELCONSUMER X g c#,XAUTOCLAIM X g c# 0 @ COUNT 2,XGROUP SETID X g @,XSETID X +," +
			"XTRIM X MAXLEN ~ 1# LIMIT 100,XADD X MAXLEN ~ 2# LIMIT 100 + f #",
		"SETRANGE S 5##0 #,SETBIT S #### 1,APPEND S #,BITFIELD S INCRBY u8 ### 3,EXPIRE S 1000#,SET S #,COPY S T REPLACE",
		"HSET H # # # #,HDEL H # #,ZADD Z #.# # # #,ZPOPMIN Z 2,SADD E # # #,SPOP E 2,EXPIRE Z 1000#,RENAME H H2,RENAME H2 H",
	}
	id := 10
	for range 60 {
		list = append(list, []string{"MULTI"})
		lines := strings.Split(families[rng.IntN(6)%4], ",")
		for range 1 + rng.IntN(10) {
			line := lines[rng.IntN(len(lines))]
			id += strings.Count(line, "+")
			line = strings.NewReplacer("+", fmt.Sprint(id, "-1"), "@", fmt.Sprint(id-rng.IntN(8), "-1")).Replace(line)
			list = append(list, strings.Fields(strings.Map(func(r rune) rune {
				if r == '#' {
					return '1' + rng.Int32N(9)
				}
				return r
			}, line)))
		}
		list = append(list, []string{"EXEC"})
	}
	return list
}

// At equal offsets both sides hold the same data, after a full sync and after the stream, in both directions.
func TestEqualData(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startPeerWithAOF(t, peer), startEvald(t)
		names := map[string]bool{}
		for _, name := range old.Do("COMMAND LIST").Elems {
			names[name.Text] = true
		}
		inbound := true
		known := func(args []string) bool {
			return names[strings.ToLower(args[0])] && !(inbound && irreproducible.MatchString(strings.Join(args, " ")))
		}
		next := testseed.FirstOr(1)
		t.Cleanup(func() { t.Log("last seed:", next) })
		rounds := func(from, to *node, n int) {
			inbound = to == own
			for range n {
				next++
				from.pipeline(generated(next, known))
				verify(from, to)
				from.pipeline(dense(next))
				verify(from, to)
				for _, read := range []string{"LRANGE L 0 -1", "XRANGE X - +", "XPENDING X g", "GET S", "PEXPIRETIME Z"} {
					to.Want(from.Try(read), read) // independent of the verifier
				}
			}
		}
		old.Do("FUNCTION LOAD", library("before", ""))
		old.pipeline(slices.Concat(generated(next, known), dense(next)))
		mustMigrate(t, old.Addr, own.Addr)
		rounds(old, own, scale(4, 300))
		startEvald(t, "--in-memory").importAOF(old)

		mustMigrate(t, old.Addr, own.Addr, "--cutover")
		own.Do("FUNCTION LOAD", library("after", ""))
		rounds(own, old, scale(8, 300))
		old.expectInfo("unexpected_error_replies", "0")

		fresh, stop := startPeer(t, peer), count(t, own)
		fresh.replicaOf(own.Addr)
		verify(own, fresh)
		stop()
		rounds(own, fresh, 1)

		mustMigrate(t, old.Addr, own.Addr, "--back", "--force")
		rounds(old, own, 1)
		old.expectInfo("sync_full", "1")
		own.expectInfo("sync_full", "1")
	}, redistest.Peers...)
}

func library(name, body string) string {
	return fmt.Sprintf("#!lua name=%s\n%s redis.register_function('%[1]s', function() return 1 end)", name, body)
}

// A link that lags for longer than a TTL ends with the same data.
func TestLateCommandsSeeExpiredKeys(t *testing.T) {
	withPeers(t, func(t *testing.T, peer redistest.Peer) {
		old, own := startPeer(t, peer), startEvald(t, "--in-memory")
		link := tcpproxy.Start(t, old.Addr, tcpproxy.Options{})
		own.replicaOf(link.Addr)
		catchUp(old, own)
		send := func(lines string) {
			for line := range strings.SplitSeq(lines, ",") {
				old.Try(line) // not every peer has every command
			}
		}
		send("SET counter 5 PX 600,HSET h a 5 b 5,HPEXPIRE h 600 FIELDS 1 a,SET gone 1 PX 600")
		catchUp(old, own)
		link.Pause()
		send("INCR counter,PERSIST counter,SET lock me PX 200,PEXPIRE lock 300,GETEX lock PX 200,PERSIST lock," +
			"MSETEX 1 m 1 PX 200,INCREX m PX 200,PERSIST m,HINCRBY h a 1,HPEXPIRE h 200 FIELDS 1 b,HSETEX h PX 200 FIELDS 1 c 1," +
			"HPERSIST h FIELDS 3 a b c,HEXPIREAT h 33177117421000 FIELDS 1 c")
		proctest.Await(t, "readers miss the expired key", func() bool { return own.Try("EXISTS gone counter") == "0" })
		link.Resume()
		verify(old, own)
		own.Want(old.Try("MGET counter lock"), "MGET counter lock")
	}, redistest.Redis88, redistest.Valkey91)
}
