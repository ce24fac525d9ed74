package sweep

// The data that a row needs, and its requests. In a case, these words are replaced:
//
//	$hash, $list, ...    a random key of that fixture; $hash2 and $hash3 are the next ones, which share half of their members
//	$dst                 a random key that no fixture has
//	$m, $m2, $k          members of the key: two names, and an integer
//	$i, $id, $n          an index, that index + 1, and the number of elements
//	$offset              a byte offset in a string, at which an element fits
//	$v, $e               a new random string value, and a new element
//	$r, $at, $atms       a random number over a million, and times in the future
//	$serial, $previous   a number that grows with each call on the key, and that of the last call
//	$lon, $lat           a random position
//	$dump:FIXTURE        the payload of a key
//	$script:NAME         the SHA1 of a script; $source:NAME is its text
//	$vector              a random vector of four FP32 numbers
//	$reply               the last string or number in the replies to the case's setup

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
)

var scripts = map[string]string{
	"get":     "return redis.call('GET', KEYS[1])",
	"all":     "return redis.call('HGETALL', KEYS[1])",
	"capped":  "redis.call('LPUSH', KEYS[1], ARGV[1]) return redis.call('LTRIM', KEYS[1], 0, 99)",
	"session": "redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]) return redis.call('EXPIRE', KEYS[1], ARGV[3])",
}

const library = `#!lua name=sweep
redis.register_function('put', function(keys, args) return redis.call('SET', keys[1], args[1]) end)
redis.register_function{function_name = 'fetch', flags = {'no-writes'}, callback = function(keys) return redis.call('GET', keys[1]) end}`

// noise is the source of values: random letters and digits, so that neither compression nor deltas make a write free.
var noise = sync.OnceValue(func() string {
	const letters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	r, b := rand.New(rand.NewPCG(1, 1)), make([]byte, 16<<20)
	for i := range b {
		b[i] = letters[r.IntN(len(letters))]
	}
	return string(b)
})

var (
	stringFixtures     = []string{"str", "volatile", "counter", "bits", "zeros"}
	collectionFixtures = []string{"hash", "timed", "list", "numbers", "set", "integers", "zset", "lex", "geo", "hll", "stream", "pending"}
)

// A generator makes the same requests for every server.
type generator struct {
	size     size
	rng      *rand.Rand
	fixtures []string
	keys     int
	payloads []string // by key, for $dump
	reply    string   // for $reply
	calls    []int    // by key
	compiled map[string]func() string

	key, dst, index, number, offset int // of the current call
}

func newGenerator(r row) *generator {
	g := &generator{size: r.size, rng: rand.New(rand.NewPCG(2, 2)), keys: r.size.strings, compiled: map[string]func() string{}}
	for _, w := range r.words() {
		name := fixtureOf(w)
		if name != "" && !slices.Contains(g.fixtures, name) {
			g.fixtures = append(g.fixtures, name)
		}
		if slices.Contains(collectionFixtures, name) {
			g.keys = r.size.keys
		}
	}
	g.calls = make([]int, g.keys)
	return g
}

// isPlaceholder is false for a JSON path.
func isPlaceholder(word string) bool {
	return len(word) > 1 && word[0] == '$' && 'a' <= word[1] && word[1] <= 'z'
}

func fixtureOf(word string) string {
	name := strings.TrimRight(strings.TrimPrefix(strings.TrimPrefix(word, "$"), "dump:"), "23")
	if isPlaceholder(word) && (slices.Contains(stringFixtures, name) || slices.Contains(collectionFixtures, name)) {
		return name
	}
	return ""
}

func (g *generator) value(n int) string {
	at := g.rng.IntN(len(noise()) - n)
	return noise()[at : at+n]
}

func (g *generator) memberNumber(key, i int) int {
	n := g.size.elements
	return (key*n/2 + i%n) % max(g.keys*n/2, n)
}

func (g *generator) member(key, i int) string {
	return g.name("member", g.memberNumber(key, i))
}

func (g *generator) name(prefix string, number int) string {
	return prefix + ":" + strconv.Itoa(number) + noise()[:g.size.padding]
}

func (g *generator) degrees(from float64) string {
	return strconv.FormatFloat(from+g.rng.Float64(), 'f', 5, 64)
}

// fill calls send with the commands that create one key of a fixture.
func (g *generator) fill(fixture string, k int, send func(words ...string)) {
	key, n := g.name(fixture, k), g.size.elements
	each := func(element func(i int) []string, words ...string) {
		for i := range n {
			words = append(words, element(i)...)
		}
		send(words...)
	}
	shuffled := func(i int) string { return strconv.Itoa((i*7919 + k) % n) }
	member := func(i int) []string { return []string{g.member(k, i)} }
	switch fixture {
	case "str":
		send("SET", key, g.value(g.size.text))
	case "volatile":
		send("SET", key, g.value(g.size.text), "EX", "100000")
	case "counter":
		send("SET", key, "1")
	case "bits":
		send("SET", key, g.value(g.size.bitmap))
	case "zeros":
		send("SETBIT", key, strconv.Itoa(8*g.size.bitmap-1), "1")
	case "hash", "timed":
		each(func(i int) []string { return []string{g.member(k, i), g.value(g.size.element)} }, "HSET", key)
		if fixture == "timed" {
			each(member, "HEXPIRE", key, "100000", "FIELDS", strconv.Itoa(n))
		}
	case "list":
		each(func(int) []string { return []string{g.value(g.size.element)} }, "RPUSH", key)
	case "numbers":
		order := g.rng.Perm(n)
		each(func(i int) []string { return []string{strconv.Itoa(order[i])} }, "RPUSH", key)
	case "set":
		each(member, "SADD", key)
	case "hll":
		each(member, "PFADD", key)
	case "integers":
		each(func(i int) []string { return []string{strconv.Itoa(g.memberNumber(k, i))} }, "SADD", key)
	case "zset":
		each(func(i int) []string { return []string{shuffled(i), g.member(k, i)} }, "ZADD", key)
	case "lex":
		each(func(i int) []string { return []string{"0", g.member(k, i)} }, "ZADD", key)
	case "geo":
		each(func(i int) []string { return []string{g.degrees(10), g.degrees(45), g.member(k, i)} }, "GEOADD", key)
	case "stream", "pending":
		for i := range n {
			send("XADD", key, strconv.Itoa(i+1), "field", g.value(g.size.element))
		}
		if fixture == "pending" {
			send("XGROUP", "CREATE", key, "g", "0")
			send("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">")
		}
	}
}

func (g *generator) nextCall() {
	g.key, g.dst, g.index = g.rng.IntN(g.keys), g.rng.IntN(g.keys), g.rng.IntN(g.size.elements)
	g.number, g.offset = 1e6+g.rng.IntN(1e6), g.rng.IntN(max(g.size.text-g.size.element, 1))
	g.calls[g.key]++
}

// words returns a command of the current call.
func (g *generator) words(template []string) []string {
	words := slices.Clone(template)
	for i, w := range words {
		if isPlaceholder(w) {
			if g.compiled[w] == nil {
				g.compiled[w] = g.compile(w)
			}
			words[i] = g.compiled[w]()
		}
	}
	return words
}

func (g *generator) compile(word string) func() string {
	kind, name, _ := strings.Cut(word, ":")
	if fixture := fixtureOf(word); fixture != "" && kind != "$dump" {
		next := strings.IndexByte("23", word[len(word)-1]) + 1
		return func() string { return g.name(fixture, (g.key+next)%g.keys) }
	}
	number := func(f func() int) func() string { return func() string { return strconv.Itoa(f()) } }
	sha := fmt.Sprintf("%x", sha1.Sum([]byte(scripts[name])))
	f := map[string]func() string{
		"$dst":      func() string { return g.name("dst", g.dst) },
		"$m":        func() string { return g.member(g.key, g.index) },
		"$m2":       func() string { return g.member(g.key, g.index+g.size.elements/2) },
		"$k":        number(func() int { return g.memberNumber(g.key, g.index) }),
		"$i":        number(func() int { return g.index }),
		"$id":       number(func() int { return g.index + 1 }),
		"$n":        number(func() int { return g.size.elements }),
		"$offset":   number(func() int { return g.offset }),
		"$v":        func() string { return g.value(g.size.text) },
		"$e":        func() string { return g.value(g.size.element) },
		"$r":        number(func() int { return g.number }),
		"$at":       number(func() int { return 4e9 + g.number }),
		"$atms":     number(func() int { return 4e12 + g.number }),
		"$serial":   number(func() int { return g.size.elements + g.calls[g.key] }),
		"$previous": number(func() int { return g.size.elements + g.calls[g.key] - 1 }),
		"$lon":      func() string { return g.degrees(10) },
		"$lat":      func() string { return g.degrees(45) },
		"$dump":     func() string { return g.payloads[g.key] },
		"$script":   func() string { return sha },
		"$vector":   func() string { return g.value(3) + "?" + g.value(3) + "?" + g.value(3) + "?" + g.value(3) + "?" },
		"$reply":    func() string { return g.reply },
		"$source":   func() string { return scripts[name] },
	}[kind]
	if f == nil {
		panic("a case has the unknown word " + word)
	}
	return f
}
