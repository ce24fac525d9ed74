package diff

// This file compares replies. They must be identical, except for what Redis leaves unspecified: the time, random choices and the order
// of a hash table. peers.go adds the known differences of each peer. Throughout, want is the peer's reply and got is evald's.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/redistest"
)

// A comparer compares the replies of one round. It must see all of them, in order.
type comparer struct {
	peer redistest.Peer
	// lag is the longest time that both servers together took for one batch. They ran no command further apart than that.
	lag      time.Duration
	queued   [][]string        // the commands of the open transaction
	script   string            // the source of the EVAL that is being compared
	absolute map[string]bool   // the arguments of the commands that set a deadline without reading the clock
	members  map[string]string // what evald holds in randomKey, with values or scores
}

// randomKey is the only key from which the generator draws random members.
const randomKey = "rnd"

func newComparer(peer redistest.Peer) *comparer {
	return &comparer{peer: peer, absolute: map[string]bool{}, members: map[string]string{}}
}

// same reports whether got is a correct reply to the command.
func (c *comparer) same(args []string, want, got reply.Value) bool {
	if want.Kind == '+' && want.Text == "QUEUED" {
		c.queued = append(c.queued, args)
		return equal(want, got)
	}
	name := commandName(args)
	if name == "eval" {
		c.script = args[1]
		defer func() { c.script = "" }()
	}
	if want.Kind == '-' || got.Kind == '-' {
		return c.sameError(args, want, got)
	}
	c.observe(name, args)
	if want.Kind != got.Kind || want.Null != got.Null {
		return false
	}
	want = c.translate(name, want)
	switch name {
	case "exec":
		return c.sameEach(c.queued, want, got)
	case "eval":
		return c.sameScript(args[1], want, got)
	case "hello":
		return sameExcept(want, got, "server", "version", "id", "modules")
	case "ttl", "expiretime", "pttl", "pexpiretime":
		return c.sameExpiry(name, want, got)
	case "xpending":
		if len(args) > 3 {
			return slices.EqualFunc(want.Elems, got.Elems, c.samePending)
		}
	case "xreadgroup":
		if hasWord(args, "CLAIM") {
			return c.samePending(want, got)
		}
	case "spop", "srandmember", "hrandfield", "zrandmember":
		return sameShape(want, got) && c.validDraw(name, args, got)
	case "hkeys", "hvals", "smembers", "sinter", "sunion", "sdiff", "keys":
		return sameUnordered(want, got, 1)
	case "hgetall":
		return sameUnordered(want, got, 2)
	case "scan", "sscan", "hscan", "zscan":
		size := 1
		if name == "hscan" || name == "zscan" && !hasWord(args, "NOSCORES") {
			size = 2
		}
		return len(got.Elems) == 2 && equal(want.Elems[0], got.Elems[0]) && sameUnordered(want.Elems[1], got.Elems[1], size)
	case "geosearch", "georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro":
		if sorted := hasWord(args, "ASC", "DESC") || hasWord(args, "COUNT") && !hasWord(args, "ANY"); !sorted {
			return sameUnordered(want, got, 1)
		}
	case "sort", "sort_ro":
		if hasWord(args, "ALPHA") && want.IsAggregate() { // LIMIT may cut between two elements that are tied
			return slices.EqualFunc(want.Elems, got.Elems, sameBeforeNUL) && (hasWord(args, "LIMIT") || sameUnordered(want, got, 1))
		}
	}
	return equal(want, got) || c.knownDifference(name, want, got)
}

// observe records the effects of a successful command on which later comparisons depend.
func (c *comparer) observe(name string, args []string) {
	switch {
	case name == "multi":
		c.queued = nil
	case hasWord(args, "EXPIREAT", "PEXPIREAT", "EXAT", "PXAT"):
		for _, arg := range args {
			c.absolute[arg], c.absolute[arg+"000"] = true, true
		}
	case len(args) < 2 || args[1] != randomKey:
	case name == "del":
		clear(c.members)
	case name == "sadd":
		for _, member := range args[2:] {
			c.members[member] = ""
		}
	case name == "hset":
		for pair := range slices.Chunk(args[2:], 2) {
			c.members[pair[0]] = pair[1]
		}
	case name == "zadd":
		for pair := range slices.Chunk(args[2:], 2) {
			c.members[pair[1]] = pair[0]
		}
	}
}

// commandName returns the name in lower case, with the subcommand where the comparison depends on it.
func commandName(args []string) string {
	if len(args) > 1 && hasWord(args[:1], "OBJECT", "XINFO", "PFDEBUG") {
		return strings.ToLower(args[0] + "|" + args[1])
	}
	return strings.ToLower(args[0])
}

func hasWord(args []string, upperCase ...string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(upperCase, strings.ToUpper(arg)) })
}

// equal reports whether two replies are the same on the wire.
func equal(a, b reply.Value) bool { return sameHead(a, b) && slices.EqualFunc(a.Elems, b.Elems, equal) }

// sameHead compares everything but the contents of the elements.
func sameHead(a, b reply.Value) bool {
	return a.Kind == b.Kind && a.Null == b.Null && a.Text == b.Text && len(a.Elems) == len(b.Elems)
}

// sameShape compares types and lengths.
func sameShape(a, b reply.Value) bool {
	return a.Kind == b.Kind && a.Null == b.Null && slices.EqualFunc(a.Elems, b.Elems, sameShape)
}

// sameEach compares arrays that hold one reply for each command.
func (c *comparer) sameEach(commands [][]string, want, got reply.Value) bool {
	if !sameHead(want, got) || len(want.Elems) != len(commands) {
		return equal(want, got)
	}
	for i, args := range commands {
		if !c.same(args, want.Elems[i], got.Elems[i]) {
			return false
		}
	}
	return true
}

// sameScript compares the replies to a script of generator.script call by call. Any other script has no exceptions.
func (c *comparer) sameScript(script string, want, got reply.Value) bool {
	switch calls := scriptCalls(script); {
	case len(calls) == 0:
		return equal(want, got)
	case strings.HasSuffix(script, "return r[1]"):
		return c.same(calls[0], want, got)
	case strings.HasSuffix(script, "return {#r, r}"):
		return len(got.Elems) == 2 && equal(want.Elems[0], got.Elems[0]) && c.sameEach(calls, want.Elems[1], got.Elems[1])
	default:
		return c.sameEach(calls, want, got)
	}
}

var (
	luaCall    = regexp.MustCompile(`r\[\d\] = redis\.p?call\(((?:"[^"]*"|[^")])*)\)`)
	luaLiteral = regexp.MustCompile(`"[^"]*"|-?\d+`)
)

// scriptCalls returns the commands of a generated script. It leaves escapes as they are, because no keyword has one.
func scriptCalls(script string) (calls [][]string) {
	for _, call := range luaCall.FindAllStringSubmatch(script, -1) {
		args := luaLiteral.FindAllString(call[1], -1)
		for i := range args {
			args[i] = strings.Trim(args[i], `"`)
		}
		calls = append(calls, args)
	}
	return calls
}

// sameExcept compares lists of names and values, without the values of the given names.
func sameExcept(want, got reply.Value, names ...string) bool {
	if !sameHead(want, got) {
		return false
	}
	for i, e := range want.Elems {
		if ignored := i%2 == 1 && slices.Contains(names, want.Elems[i-1].Text); !ignored && !equal(e, got.Elems[i]) {
			return false
		}
	}
	return true
}

// sameUnordered compares aggregates in which groups of size elements may come in any order.
func sameUnordered(want, got reply.Value, size int) bool {
	sorted := func(v reply.Value) []reply.Value {
		byFirst := func(a, b []reply.Value) int { return strings.Compare(a[0].String(), b[0].String()) }
		return slices.Concat(slices.SortedFunc(slices.Chunk(v.Elems, size), byFirst)...)
	}
	return sameHead(want, got) && slices.EqualFunc(sorted(want), sorted(got), equal)
}

// sameBeforeNUL reports whether two elements are tied in Redis's SORT ALPHA, which compares them with strcoll.
func sameBeforeNUL(a, b reply.Value) bool {
	a.Text, _, _ = strings.Cut(a.Text, "\x00")
	b.Text, _, _ = strings.Cut(b.Text, "\x00")
	return equal(a, b)
}

func (c *comparer) sameExpiry(name string, want, got reply.Value) bool {
	switch {
	case strings.HasSuffix(name, "expiretime") && c.absolute[want.Text]:
		return equal(want, got)
	case name[0] == 'p':
		return c.sameTime(want, got, time.Millisecond)
	}
	return c.sameTime(want, got, time.Second)
}

// sameTime compares integers that depend on when the servers ran their commands. They may differ by the lag, and by one rounding of
// each of two clock readings to milliseconds. Negative numbers are codes, not times.
func (c *comparer) sameTime(want, got reply.Value, unit time.Duration) bool {
	x, err1 := strconv.ParseInt(want.Text, 10, 64)
	y, err2 := strconv.ParseInt(got.Text, 10, 64)
	if err1 != nil || err2 != nil || want.Kind != got.Kind || x < 0 || y < 0 {
		return equal(want, got)
	}
	return max(x-y, y-x) <= int64((c.lag+2*time.Millisecond+unit-1)/unit)
}

// samePending compares replies with pending stream entries. Each has four elements, of which the third is its idle time.
func (c *comparer) samePending(want, got reply.Value) bool {
	if !sameHead(want, got) {
		return false
	}
	a, b := want.Elems, got.Elems
	if len(a) == 4 && a[2].Kind == ':' {
		return equal(a[0], b[0]) && equal(a[1], b[1]) && c.sameTime(a[2], b[2], time.Millisecond) && equal(a[3], b[3])
	}
	return slices.EqualFunc(a, b, c.samePending)
}

// validDraw reports whether evald has drawn members of randomKey, each with its own value. Only a negative count allows repeats.
func (c *comparer) validDraw(name string, args []string, got reply.Value) bool {
	size, repeats := 1, len(args) > 2 && strings.HasPrefix(args[2], "-")
	if hasWord(args, "WITHVALUES", "WITHSCORES") {
		size = 2
	}
	seen := map[string]bool{}
	for drawn := range slices.Chunk(texts(got), size) {
		value, exists := c.members[drawn[0]]
		if !exists || seen[drawn[0]] && !repeats || size == 2 && drawn[1] != value {
			return false
		}
		seen[drawn[0]] = true
		if name == "spop" {
			delete(c.members, drawn[0])
		}
	}
	return true
}

// texts lists the scalars of a reply that are not null.
func texts(v reply.Value) (list []string) {
	if !v.IsAggregate() && !v.IsNull() {
		return []string{v.Text}
	}
	for _, e := range v.Elems {
		list = append(list, texts(e)...)
	}
	return list
}
