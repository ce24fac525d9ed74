package diff

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/redistest"
)

// parseReply reads words. Brackets enclose an array, a first character of + - : or , gives the type, and ~ stands for a space.
func parseReply(text string) reply.Value {
	open := []reply.Value{{}}
	for word := range strings.FieldsSeq(strings.NewReplacer("[", " [ ", "]", " ] ").Replace(text)) {
		v := reply.Value{Kind: '$', Text: strings.ReplaceAll(word, "~", " ")}
		switch word[0] {
		case '[':
			open = append(open, reply.Value{Kind: '*'})
			continue
		case ']':
			v, open = open[len(open)-1], open[:len(open)-1]
		case '+', '-', ':', ',':
			v.Kind, v.Text = word[0], v.Text[1:]
		}
		open[len(open)-1].Elems = append(open[len(open)-1].Elems, v)
	}
	return open[0].Elems[0]
}

// accepts compares two replies to the last of some commands, which are separated by semicolons.
func accepts(t *testing.T, peer redistest.Peer, commands, want, got string) bool {
	c, status := newComparer(peer), parseReply("+OK")
	c.lag = 10 * time.Millisecond
	var args []string
	for line := range strings.SplitSeq(commands, "; ") {
		if args != nil {
			c.same(args, status, status)
			if args[0] == "MULTI" {
				status.Text = "QUEUED"
			}
		}
		var err error
		if args, err = reply.Words(line); err != nil {
			t.Fatal(err)
		}
	}
	return c.same(args, parseReply(want), parseReply(got))
}

func TestComparer(t *testing.T) {
	const (
		script     = `EVAL 'local r = {} r[1] = redis.call("smembers", "t)") r[2] = redis.pcall("lrange", "l", 0, -1) return `
		notInteger = "-ERR~value~is~not~an~integer~or~out~of~range"
		corrupt    = "-INVALIDOBJ~Corrupted~HLL~object~detected"
	)
	stream := func(length, keys, deleted string) string {
		return "[length " + length + " radix-tree-keys " + keys + " radix-tree-nodes :2 last 5-0 max-deleted-entry-id " + deleted + "]"
	}
	for _, c := range []struct {
		peer           string // empty: all
		commands, want string
		right, wrong   string // replies of evald, separated by |
	}{
		{"", "TTL k", ":100", ":99|:101", ":5000|:102|:98|:-1|100"},
		{"", "ZSCORE z a", ",-21.417407999999998", ",-21.417408", ",-21.417408000000002|,-21.4174080|,-21.41741"},
		{"", "TTL k", ":-1", "", ":-2|:0"},
		{"", "PTTL k", ":100", ":88|:112", ":5000|:87|:113"},
		{"", "PEXPIRETIME k", ":7000", ":7005", ":8000"},
		{"", "EXPIREAT k 7; PEXPIRETIME k", ":7000", "", ":7001"},
		{"", "XPENDING k g - + 9", "[[1-0 c :5 :1]]", "[[1-0 c :9 :1]]", "[[1-0 c :500 :1]]|[[1-0 c :5 :2]]|[]"},
		{"", "XPENDING k g - + 9", "[]", "", "-ERR|:0"},
		{"", "XREADGROUP CLAIM 1", "[[s [[1-0 [a b] :50 :1]]]]", "[[s [[1-0 [a b] :51 :1]]]]", "[[s [[1-0 [a b] :1 :1]]]]"},
		{"", "BITCOUNT k 0 1 BIT", ":0", "", "-ERR~anything|-ERR~syntax~error|" + notInteger},
		{"", "BITPOS k 1 x 1 y", notInteger, "", "-ERR~syntax~error"},
		{"redis70", "BITCOUNT k x 1", ":0", notInteger, "-ERR~anything|-ERR~syntax~error"},
		{"redis88", "BITCOUNT k x 1", ":0", "", notInteger},
		{"", "SORT k", "[1 2]", "", "[2 1]"},
		{"", "SORT k ALPHA", "[a a\x00b c]", "[a\x00b a c]", "[c a\x00b a]|[a a c]"},
		{"", "GEOSEARCH k ASC", "[a b]", "", "[b a]"},
		{"", "GEORADIUS k COUNT 2", "[a b]", "", "[b a]"},
		{"", "GEOSEARCH k", "[[a 1] [b 2]]", "[[b 2] [a 1]]", "[[a 2] [b 1]]|[[1 a] [2 b]]"},
		{"", "MULTI; GET a; GET b; EXEC", "[a b]", "", "[b a]|[[a b]]"},
		{"", "MULTI; KEYS *; SORT k; EXEC", "[[a b] [1 2]]", "[[b a] [1 2]]", "[[a b] [2 1]]|[[1 2] [a b]]"},
		{"", script + "r' 0", "[[a b] [c d]]", "[[b a] [c d]]", "[a b c d]|[[a b] [d c]]|[[a] [b c d]]"},
		{"", script + "{#r, r}' 0", "[:2 [[a b] []]]", "[:2 [[b a] []]]", "[:2 [a b] []]|[:1 [[a b] []]]|[:2 [[a b]]]"},
		{"", script + "r[1]' 0", "[a b]", "[b a]", "[[a b]]"},
		{"", "EVAL other 0", "[a [b]]", "", "[a b]|[[b] a]"},
		{"", "GET k", "1.0", "", "1|1.00|+1.0"},
		{"", "GET k", "0.10000000000000001", "", "0.1"},
		{"", "ZRANGE k 0 1", "[1.0]", "", "[1]"},
		{"", "ZSCORE k m", ",1", "", ",1.0|1"},
		{"redis70", "ZSCORE k m", "0.10000000000000001", "0.1", "0.10|0.10000000000000001"},
		{"redis88", "GEOPOS k m", "[0.123456789]", "[0.123456789]", "[0.12345679]"},
		{"", "GEODIST k a b", "1.5000", "", "1.5"},
		{"", "HGETALL k", "[a 1 b 2]", "[b 2 a 1]", "[a 2 b 1]|[a 1 b 2 c]"},
		{"", "SCAN 0", "[0 [a b]]", "[0 [b a]]", "[1 [a b]]|[0 [a a]]|[0]"},
		{"", "SCARD rnd", ":3", "", ":2"},
		{"", "SADD rnd a b c; SPOP rnd 2", "[a b]", "[c a]", "[a a]|[a x]|[a]"},
		{"", "ZADD rnd 1 a 2 b; ZRANDMEMBER rnd -2 WITHSCORES", "[a 1 b 2]", "[b 2 b 2]", "[a 2 b 1]"},
		{"", "HELLO 3", "[version 7 proto :3]", "[version 8 proto :3]", "[version 7 proto :2]|-ERR"},
		{"", "GET k", "-ERR~one", "", "-ERR~another|ERR~one"},
		{"", "XREAD", "-ERR~Unbalanced~one", "", "-ERR~Unbalanced~another"},
		{"", "OBJECT ENCODING k", "intset", "", "listpack|-ERR"},
		{"redis88", "OBJECT ENCODING k", "hashtable", "", "listpack"},
		{"", "DEBUG DIGEST", "+00", "", "+01"},
		{"", "PFDEBUG DECODE k", "Z:9~v:1,1", "", corrupt},
		{"", "PFDEBUG GETREG k", "[:0]", "", corrupt},
		{"redis88", "XINFO GROUPS k", "[[lag :1]]", "", "[[lag :2]]"},
		{"redis70", "XINFO GROUPS k", "[[pending :1 lag :1]]", "[[pending :1 lag :2]]", "[[pending :2 lag :1]]|[[pending :1]]"},
		{"", "XINFO STREAM k", stream(":1", ":2", "0-0"), "", stream(":1", ":1", "0-0")},
		{"", "XINFO STREAM k", stream(":1", ":2", "3-0"), stream(":1", ":1", "3-0"), stream(":2", ":2", "3-0")},
	} {
		if c.right == "" {
			c.right = c.want
		}
		for _, peer := range redistest.Peers {
			if c.peer != "" && c.peer != peer.Name {
				continue
			}
			for correct, replies := range map[bool]string{true: c.right, false: c.wrong} {
				for got := range strings.SplitSeq(replies, "|") {
					if accepts(t, peer, c.commands, c.want, got) != correct {
						t.Errorf("%s on %s: same(%q, %q) = %t, want %t", c.commands, peer.Name, c.want, got, !correct, correct)
					}
				}
			}
		}
	}
}

func TestOrderOfEvents(t *testing.T) {
	event := func(name string) string { return "__keyspace@0__:k " + name + "\n__keyevent@0__:" + name + " k\n" }
	for _, c := range []struct {
		command, first, second string
		maySwap                bool
	}{
		{"MSETEX 1 k v EX 9", "expire", "set", true},
		{"MSETEX 1 k v EX 9", "del", "set", false},
		{"MSETEX 1 other v EX 9", "expire", "set", false},
		{"SETEX k 9 v", "expire", "set", false},
	} {
		a, b := event(c.first), event(c.second)
		if got := sameEvents(redistest.Redis88, [][]string{strings.Fields(c.command)}, a+b, b+a); got != c.maySwap {
			t.Errorf("%s with %s and %s swapped: sameEvents = %t, want %t", c.command, c.first, c.second, got, c.maySwap)
		}
	}
}
