package diff

// Where one peer differs from the others, beyond what normal.go allows for all.

import (
	"crypto/sha1"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/redistest"
)

var (
	shortTTL     = regexp.MustCompile(` [EP]X [1-9]\d{0,4} `)
	pastDeadline = regexp.MustCompile(` (EXAT [1-9]\d{0,8}|PXAT [1-9]\d{0,11}) `)
)

// fitPeer tells whether a call can be compared with the peer.
func fitPeer(peer redistest.Peer, args []string) bool {
	line := strings.ToUpper(strings.Join(args, " ")) + " "
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(" "+line, " "+w+" ") })
	}
	switch {
	case peer != redistest.Redis88 && has("KEEPREF", "DELREF", "ACKED", "DIFF", "DIFF1", "ANDOR", "ONE", "AGGREGATE COUNT"):
		return false
	case !peer.Valkey && has("BITCOUNT") && len(args) == 3: // Redis needs an end
		return false
	case peer == redistest.Redis70:
		return true
	case has("ENCODING"): // pair.contents asks for the encodings
		return false
	case has("SORT", "SORT_RO") && !has("ALPHA"): // they do not take "" for 0
		return false
	case has("LSET") && len(args) > 2 && len(args[2]) > 9: // they cut the index of a small list to 32 bits
		return false
	case peer.Valkey && (has("ENTRIESREAD") || has("GETEX") && len(args) > 3 || strings.Contains(line, " LIMIT -")):
		return false // it does not cap the count, checks the time before the key, and takes some negative offsets
	case peer.Valkey && slices.Contains(args, " 1"), has("LREM") && has("-9223372036854775808"): // they refuse these
		return false
	case peer.Valkey && has("ZADD") && has("-0") && slices.ContainsFunc(args, func(a string) bool { return len(a) > 64 }):
		return false // it creates a skip list at once, which keeps the sign of zero. Redis and evald begin with a listpack, which does not
	case has("INCREX", "MSETEX") && shortTTL.MatchString(line): // could expire between the two servers
		return false
	case has("MSETEX") && !peer.Valkey && pastDeadline.MatchString(line): // Redis keeps the keys until its timer finds them
		return false
	case peer.Valkey: // it refuses hexadecimal floats and unknown types
		return !strings.Contains(line, "0X") && !(has("SCAN") && has("TYPE"))
	}
	return true
}

// translate rewrites the peer's reply in the format that evald follows.
func (c *comparer) translate(name string, want reply.Value) reply.Value {
	switch hasScores := name[0] == 'z' || strings.HasPrefix(name, "bz"); {
	case c.peer == redistest.Redis70 && hasScores:
		return mapTexts(want, shortScore)
	case name == "zscan": // later versions still print 17 digits when they scan a large sorted set
		return mapTexts(mapTexts(want, shortScore), shortGrisu)
	case hasScores:
		return mapTexts(want, shortGrisu)
	case c.peer == redistest.Redis88 && strings.HasPrefix(name, "geo"):
		return mapTexts(want, fixedCoordinate)
	case name == "increx": // evald rounds a RESP3 reply to a double, and Redis prints a long double
		want.Elems = slices.Clone(want.Elems)
		for i, e := range want.Elems {
			if f, err := strconv.ParseFloat(e.Text, 64); err == nil && e.Kind == ',' {
				want.Elems[i].Text = string(double.Append(nil, f))
			}
		}
	}
	return want
}

func mapTexts(v reply.Value, f func(string) string) reply.Value {
	if v.Kind == '$' || v.Kind == ',' {
		v.Text = f(v.Text)
	}
	v.Elems = slices.Clone(v.Elems)
	for i, e := range v.Elems {
		v.Elems[i] = mapTexts(e, f)
	}
	return v
}

// shortScore rewrites a number that was printed with %.17g in its shortest form.
func shortScore(s string) string {
	if f, err := strconv.ParseFloat(s, 64); err == nil && strconv.FormatFloat(f, 'g', 17, 64) == s {
		return string(double.Append(nil, f))
	}
	return s
}

// shortGrisu rewrites a fraction with 16 or 17 digits in its shortest form. Redis 7.2 and later print with Grisu2, which misses that
// form for about one number in a thousand. The value stays the same.
func shortGrisu(s string) string {
	mantissa, _, _ := strings.Cut(s, "e")
	whole, decimals, isFraction := strings.Cut(mantissa, ".")
	digits := len(strings.TrimLeft(whole+decimals, "-0"))
	if f, err := strconv.ParseFloat(s, 64); err == nil && isFraction && (digits == 16 || digits == 17) {
		return string(double.Append(nil, f))
	}
	return s
}

// fixedCoordinate rewrites a coordinate with the 17 decimals of Redis 7. Redis 8.8 prints the shortest form. Distances have 4 decimals.
func fixedCoordinate(s string) string {
	_, decimals, _ := strings.Cut(s, ".")
	if f, err := strconv.ParseFloat(s, 64); err == nil && len(decimals) > 4 {
		return strings.TrimRight(strconv.FormatFloat(f, 'f', 17, 64), "0")
	}
	return s
}

// knownDifference reports whether two replies that describe a server's internals differ in an expected way.
func (c *comparer) knownDifference(name string, want, got reply.Value) bool {
	switch name {
	case "xinfo|stream":
		return sameStream(want, got)
	case "xinfo|groups": // Redis 7.0 and Valkey count trimmed entries as lag, and do not cap ENTRIESREAD
		sameGroup := func(a, b reply.Value) bool { return sameExcept(a, b, "lag", "entries-read") }
		return (c.peer == redistest.Redis70 || c.peer.Valkey) && slices.EqualFunc(want.Elems, got.Elems, sameGroup)
	case "object|encoding":
		switch want.Text + " " + got.Text {
		case "skiplist listpack": // the peers' SORT converts a small sorted set
			return true
		case "quicklist listpack": // Redis 7.0 has no small lists, and later versions convert them at other moments
			return true
		case "hashtable listpack": // small sets are listpacks since Redis 7.2
			return c.peer == redistest.Redis70
		case "listpack quicklist": // in evald, a list that shrinks keeps its encoding
			return c.peer != redistest.Redis70
		case "embstr int": // Valkey embeds some numbers too
			return c.peer.Valkey
		case "raw embstr", "embstr raw": // the newer peers embed a string depending on the size of its key
			return c.peer != redistest.Redis70
		}
	}
	return false
}

// unusedProducers are the fields of XINFO STREAM in Redis 8.8 that evald shows only once a stream has idempotent producers.
const unusedProducers = "idmp-duration 100 idmp-maxsize 100 pids-tracked 0 iids-tracked 0 iids-added 0 iids-duplicates 0"

// sameStream compares replies of XINFO STREAM. If a node ends with deleted entries, and trimming by MINID deletes the others, Redis
// keeps the node and evald frees it. Redis then has more keys and nodes. If it adds entries to that node, all later nodes begin at
// other entries than in evald, so it may also have fewer. Both take a deletion, which max-deleted-entry-id shows.
func sameStream(want, got reply.Value) bool {
	const deleted, from, to = 9, 14, 26 // the positions of max-deleted-entry-id and of the producers' fields
	if e := want.Elems; len(e) > to && strings.Join(texts(reply.Value{Kind: '*', Elems: e[from:to]}), " ") == unusedProducers {
		want.Elems = slices.Concat(e[:from], e[to:])
	}
	return equal(want, got) ||
		want.Elems[deleted].Text != "0-0" && sameShape(want, got) && sameExcept(want, got, "radix-tree-keys", "radix-tree-nodes")
}

// sameError compares replies of which at least one is an error.
func (c *comparer) sameError(args []string, want, got reply.Value) bool {
	if got.Kind != '-' {
		return false
	}
	switch name := commandName(args); {
	case equal(want, got):
		return true
	case (name == "bitcount" || name == "bitpos") && c.peer == redistest.Redis70:
		// Redis 7.0 answers for a missing key or a wrong type before it checks the range. Later versions check the range first.
		early := want.Text == "0" || want.Text == "-1" || strings.HasPrefix(want.Text, "WRONGTYPE ")
		return early && slices.Contains(bitRangeErrors(name, args), got.Text)
	case name == "bitcount" && c.peer.Valkey && len(args) == 5: // it checks the unit before the end
		return slices.Equal(bitRangeErrors(name, args), []string{got.Text, want.Text})
	case name == "pfdebug|decode": // if a corrupt value ends within a two-byte opcode, which is printed as Z:, Redis reads past its end
		last := want.Text[strings.LastIndex(want.Text, " ")+1:]
		return strings.HasPrefix(last, "Z:") && got.Text == "INVALIDOBJ Corrupted HLL object detected"
	}
	return want.Kind == '-' && c.reword(want.Text) == got.Text
}

// bitRangeErrors returns an error text for each mistake in the range of a BITCOUNT or BITPOS.
func bitRangeErrors(name string, args []string) (list []string) {
	start := 2
	if name == "bitpos" {
		start = 3
	}
	for i := start; i < len(args); i++ {
		switch _, err := strconv.ParseInt(args[i], 10, 64); {
		case i < start+2 && err != nil:
			list = append(list, "ERR value is not an integer or out of range")
		case i > start+2, i == start+2 && !hasWord(args[i:i+1], "BIT", "BYTE"):
			list = append(list, "ERR syntax error")
		}
	}
	return list
}

var (
	missingMember     = regexp.MustCompile(`^ERR member .* does not exist`)
	unknownSubcommand = regexp.MustCompile(`^ERR unknown subcommand '.*'\. Try \w+ HELP\.`)
)

// reword returns a peer's error in the words of Redis 7.4.
func (c *comparer) reword(text string) string {
	text = strings.Replace(text, "Unbalanced XREAD list", "Unbalanced 'xread' list", 1)
	text = strings.Replace(text, "stream key an ID or '$'", "stream key an ID, '+', or '$'", 1)
	if !c.peer.Valkey {
		return text
	}
	text = missingMember.ReplaceAllString(text, "ERR could not decode requested zset member")
	text = strings.Replace(text, "calling command from script", "calling Redis command from script", 1)
	if c.script != "" {
		text = unknownSubcommand.ReplaceAllString(text, "ERR Unknown Redis command called from script")
		text = strings.Replace(text, " script: on @", fmt.Sprintf(" script: %x, on @", sha1.Sum([]byte(c.script))), 1)
	}
	return text
}

var expireThenSet = regexp.MustCompile(`(__keyspace@\d+__:(.*) expire\n.*:expire .*\n)(__keyspace@\d+__:(.*) set\n.*:set .*\n)`)

// sameEvents compares the keyspace events of a batch of commands. Each line is a channel and a message.
func sameEvents(peer redistest.Peer, commands [][]string, want, got string) bool {
	if peer.Valkey { // its name for a deletion by an expiry in the past
		want = strings.NewReplacer(" expired\n", " del\n", "__:expired ", "__:del ").Replace(want)
	}
	if want == got || peer != redistest.Redis88 || len(want) != len(got) {
		return want == got
	}
	// The MSETEX of Redis 8.8 sends "expire" before "set".
	for _, m := range expireThenSet.FindAllStringSubmatchIndex(want, -1) {
		group := func(n int) string { return want[m[2*n]:m[2*n+1]] }
		expire, key, set, setKey := group(1), group(2), group(3), group(4)
		setsKey := func(args []string) bool {
			return commandName(args) == "msetex" && slices.ContainsFunc(args, func(arg string) bool { return oneLine(arg) == key })
		}
		if key == setKey && got[m[0]:m[1]] == set+expire && slices.ContainsFunc(commands, setsKey) {
			want = want[:m[0]] + set + expire + want[m[1]:]
		}
	}
	return want == got
}
