package modules

import (
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

var tairString = flag.String("tairstring", "", "the `path` of the C module TairString")

func serveTairString(t *testing.T) conn {
	source, err := os.ReadFile("../../examples/modules/tairstring.lua")
	check(t, err)
	c := serve(t)
	c.Want("tairstring", "FUNCTION LOAD", string(source))
	return c
}

func TestTairStringNeedsOnlyItsOwnCommands(t *testing.T) {
	serveTairString(t).play(`SET s a => OK
		ACL SETUSER ann on nopass +@tairstring +ttl ~k ~s => OK
		AUTH ann x => OK
		EXSET k v EX 100 => OK
		CAS s a b EX 100 => 1
		CAS k a b => WRONGTYPE...
		CAD other a => NOPERM...
		CAD s b => 1
		EXSET other v EX 100 => NOPERM...`)
}

// randomTairCall returns a call with at most one invalid word. Of several faults, the port may report another than the original.
// Times are absolute, so that both servers choose the same.
func randomTairCall(r *rand.Rand) []string {
	pick := func(list string) string { return strings.Split(list, " ")[r.IntN(1+strings.Count(list, " "))] }
	const integers = "0 1 -1 5 -7 100 9007199254740993 9223372036854775807 -9223372036854775808"
	const floats = "0 1 -1 0.1 0.2 0.3 -2.5 1e3 1e-5 12345678901234567890.5 1e300 inf"
	const versions = "0 1 2 3 4 9007199254740993 9223372036854775807"
	text := pick(integers + " 0.5 text 007 +1 0x10 " + strings.Repeat("long", 500))
	expiry := [][]string{{"EXAT", pick("4000000000 4000000001")}, {"PXAT", pick("4000000000123 9007199254740993")}, {"KEEPTTL"}}[r.IntN(3)]
	conditions := [][]string{{pick("NX XX XX xx")}, {pick("VER ABS"), pick(versions)}}
	var words []string
	var options [][]string
	switch name := pick("EXSET EXSET EXGET EXGAE EXINCRBY EXINCRBY EXINCRBYFLOAT EXAPPEND EXPREPEND EXSETVER EXCAS EXCAD CAS CAD SET"); name {
	case "EXSET":
		words, options = []string{name, text}, append(conditions, expiry, []string{"FLAGS", pick("0 7 4294967295")}, []string{"WITHVERSION"})
	case "EXGET":
		words, options = []string{name}, [][]string{{"WITHFLAGS"}}
	case "EXGAE":
		words = []string{name, "PXAT", pick("4000000000001 4000000000002")}
	case "EXINCRBY":
		words, options = []string{name, pick(integers)}, append(conditions, expiry, []string{"DEF", pick(integers)},
			[]string{"MIN", pick(integers)}, []string{"MAX", pick(integers)}, []string{"NONEGATIVE"}, []string{"WITHVERSION"})
	case "EXINCRBYFLOAT":
		words, options = []string{name, pick(floats)}, append(conditions, expiry, []string{"MIN", pick(floats)}, []string{"MAX", pick(floats)})
	case "EXAPPEND", "EXPREPEND":
		words, options = []string{name, text}, conditions
	case "EXSETVER", "EXCAD":
		words = []string{name, pick(versions)}
	case "EXCAS":
		words, options = []string{name, text, pick(versions)}, [][]string{expiry}
	case "CAS":
		words, options = []string{name, pick("a b"), pick("a b")}, [][]string{expiry}
	default:
		words = []string{name, pick("a b")}
	}
	key := pick("k1 k2 k3")
	if !strings.HasPrefix(words[0], "EX") {
		key = "plain"
	} else if r.IntN(30) == 0 {
		return []string{pick("DEL EXGET"), pick("k1 k2 k3 plain")}
	}
	words = slices.Insert(words, 1, key)
	for _, i := range r.Perm(len(options)) {
		if r.IntN(3) == 0 {
			words = append(words, options[i]...)
		}
	}
	if r.IntN(15) == 0 && words[0] != "SET" {
		words = append(words, pick("EX VER FLAGS bogus NX XX KEEPTTL"))
	}
	return words
}

// The C module and its port get the same calls. A second Redis with the C module is a replica of the port.
func TestTairStringAgainstC(t *testing.T) {
	if *tairString == "" {
		t.Skip("needs TairString: make tairstring")
	}
	start := func() conn { return dial(t, redistest.Redis88.Start(t, "--loadmodule", *tairString)) }
	theirs, replica, ours, r := start(), start(), serveTairString(t), rand.New(rand.NewPCG(testseed.FirstOr(1), 2))
	ours.play("CONFIG SET repl-diskless-sync-delay 0 => OK")
	replica.Want("OK", "REPLICAOF "+strings.Replace(ours.Addr, ":", " ", 1))
	proctest.Await(t, "the first sync", func() bool { return replica.Info("master_link_status") == "up" })
	state := func(c conn, key string) string { return c.Try("EXGET", key, "WITHFLAGS") + c.Try("PEXPIRETIME", key) }
	for i := 0; i < 50_000 && !t.Failed(); i++ {
		call := randomTairCall(r)
		key, want, got := call[1], theirs.Try(call[0], call[1:]...), ours.Try(call[0], call[1:]...)
		if got != want {
			t.Fatalf("%.60q = %.100s, want %.100s", call, got, want)
		}
		// The C module converts an absolute time to a relative one and back, and may lose a millisecond.
		if at := ours.Try("PEXPIRETIME", key); at[0] != '-' && theirs.Try("PEXPIRETIME", key) == "-1" {
			t.Fatalf("after %.60q only the port has a TTL", call)
		} else if at[0] != '-' && slices.ContainsFunc(call, func(w string) bool { return strings.HasSuffix(w, "XAT") }) {
			theirs.Do("PEXPIREAT", key, at)
		}
		if want, got := state(theirs, key), state(ours, key); got != want {
			t.Fatalf("after %.60q the port has %.100s, want %.100s", call, got, want)
		}
		if i%20 == 0 {
			ours.Want("1", "WAIT 1 0")
			for _, key := range []string{"k1", "k2", "k3", "plain"} {
				if want, got := state(ours, key), state(replica, key); got != want {
					t.Fatalf("%s on the replica is %.100s, want %.100s", key, got, want)
				}
			}
		}
		if i%20 == 0 && ours.Try("TYPE", key) == "exstrtype" {
			for _, way := range [][2]conn{{ours, theirs}, {theirs, ours}} {
				way[1].Want("OK", "RESTORE restored 0", way[0].Try("DUMP", key), "REPLACE")
				way[1].Want(way[0].Try("EXGET", key, "WITHFLAGS"), "EXGET restored WITHFLAGS")
			}
		}
	}
}
