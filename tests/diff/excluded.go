package diff

// This file lists the calls that the generator avoids, because their effects differ between two correct servers. The oldest peer is
// Redis 7.0.15, and evald follows 7.4.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
)

// leftOut are commands that are not generated.
func leftOut(s *command.Spec) bool {
	switch s.FullName() {
	case "spop", "srandmember", "hrandfield", "zrandmember", "randomkey": // random: see generator.random
		return true
	case "object|idletime", "object|freq", "object|refcount", "object|help", "xgroup|help", "xinfo|help":
		return true // these depend on the clock, chance, shared integers or the version
	case "dump", "restore", "restore-asking": // the payload's encoding follows the version
		return true
	case "pfselftest": // takes seconds
		return true
	case "xinfo|consumers": // fields differ by version; the corpus has them
		return true
	case "pfdebug", "xinfo|stream", "xinfo|groups", "xpending", "xclaim", "xautoclaim", "xreadgroup", "xgroup|create", "xgroup|destroy",
		"xgroup|createconsumer", "xgroup|delconsumer": // see generator.groups and generator.registers
		return true
	}
	if p := s.Parent(); p != nil && (p.Name == "memory" || p.Name == "debug") { // about the server's own inside
		return true
	}
	return s.Since > "7.0.99" || s.Flags&command.Internal != 0
}

// newWord tells options that 7.0.15 does not know.
func newWord(token string) bool {
	switch token {
	case "IFEQ", "IFNE", "IFDEQ", "IFDNE", "WITHSCORE", "NOVALUES", "NOSCORES", "BYPOLYGON", "CLAIM", "IDMP", "IDMPAUTO":
		return true
	}
	return false
}

// fit tells whether a call can be compared.
func fit(args []string) bool {
	name := strings.ToLower(args[0])
	for i, a := range args {
		low := strings.ToLower(a)
		n, err := strconv.ParseInt(a, 10, 64)
		switch {
		case low == "withscore" || low == "novalues" || strings.HasPrefix(low, "if") && newWord(strings.ToUpper(low)):
			return false
		case name == "xadd" && a == "*":
			return false // the clock
		case strings.HasPrefix(name, "xread") && a == "+":
			return false // the last entry, since 7.4
		case strings.HasPrefix(name, "sort") && low == "by" && hasWord(args, "ALPHA"):
			return false // equal weights are left in the order of the table
		case (low == "bylex" || strings.HasSuffix(name, "bylex") || name == "zlexcount") && !slices.Contains(args[:min(3, len(args))], "y1"):
			return false // with scores that differ the result depends on the encoding and on dice
		case strings.HasPrefix(name, "sort") && i == 1 && strings.ContainsAny(a[:min(1, len(a))], "zg"):
			return false // 7.0 turns a small sorted set into a big one
		case (name == "zrank" || name == "zrevrank") && i == 3:
			return false // WITHSCORE is new, and with it the arity
		case strings.HasPrefix(name, "sort") && low == "by" && i+1 < len(args) && !strings.Contains(args[i+1], "*"):
			return false // leaves sets in the order of the table
		case name == "hscan" || name == "sscan" || name == "zscan" || name == "scan":
			if low == "count" && i+1 < len(args) {
				args[i+1] = "100000" // in one step, order apart
			}
			if low == "count" && (i+1 == len(args) || strings.EqualFold(args[i-1], "match") || strings.EqualFold(args[i-1], "type")) {
				return false // no count
			}
			if i == len(name)/5+1 && a != "0" && a != "x" && a != "1.5" {
				return false // a cursor means another place; and 7.0 takes "" for 0 and -1 for 2^64-1
			}
		case name == "set" && low == "pxat" && i+1 < len(args) && len(args[i+1]) < 14:
			return false // is in the past, and the key counts until it is found
		case expires(name) && err == nil && n > 0 && n < 90000:
			return false // could expire between the two servers
		case (name == "setrange" || name == "setbit" || name == "bitfield") && err == nil && n > 100000:
			return false // strings of half a gigabyte
		case name == "lpos" && low == "rank" && i+1 < len(args) && args[i+1] == "-9223372036854775808":
			return false // refused since 7.2
		case low == "storedist":
			return false // sines and cosines of Go and C differ in the last bits
		case (name == "expire" || name == "pexpire") && (low == "gt" || low == "lt"):
			return false // from now: a millisecond decides
		case name == "xsetid":
			return false // minds the greatest deleted ID since 7.2
		case (name[0] == 'b' || strings.HasPrefix(name, "xread")) &&
			(low == "inf" || low == "+inf" || low == "1e300" || len(a) >= 18 && a[0] == '9'):
			return false // a timeout out of range has another text since 7.2
		}
	}
	// Without COUNT the steps of a scan differ.
	return !strings.HasSuffix(name, "scan") || slices.ContainsFunc(args, func(a string) bool { return strings.EqualFold(a, "count") })
}

// expires tells commands whose numbers may be times to live.
func expires(name string) bool {
	switch name {
	case "expire", "pexpire", "setex", "psetex", "set", "getex":
		return true
	}
	return false
}

// loose reports whether the reply depends on the clock or the peer's version. Scripts and transactions leave such commands out.
func loose(args []string) bool {
	switch strings.ToLower(args[0]) {
	case "ttl", "pttl", "expiretime", "pexpiretime", "bitcount", "bitpos":
		return true
	}
	return false
}

// blocks tells commands that scripts do without, because 7.0 refuses them there.
func blocks(args []string) bool {
	switch strings.ToLower(args[0]) {
	case "blpop", "brpop", "blmove", "blmovem", "blmpop", "brpoplpush", "bzpopmin", "bzpopmax", "bzmpop":
		return true
	}
	return slices.ContainsFunc(args, func(a string) bool { return strings.EqualFold(a, "block") })
}

// fitAfterSort keeps the score -0 out of a key that SORT has read. The peers' SORT makes a small sorted set a skip list. In evald it stays
// a listpack, which keeps no sign of zero.
func (g *generator) fitAfterSort(args []string) bool {
	if len(args) < 2 {
		return true
	}
	if !slices.Contains(g.sorted, args[1]) {
		if hasWord(args[:1], "SORT", "SORT_RO") {
			g.sorted = append(g.sorted, args[1])
		}
		return true
	}
	return !hasWord(args[:1], "ZADD", "ZINCRBY") || !slices.Contains(args[2:], "-0")
}
