package modules

import (
	encoding "encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// The replies are those of Redis 8.8.
const vectorSetReplies = `VADD v VALUES 3 1 2 4 a => 1
	VADD v VALUES 3 -1 0.5 3 b SETATTR '{"n":3,"s":"ab"}' => 1
	VADD v VALUES 3 0 0 0 z => 1
	VADD v VALUES 3 1 2 3 b => 0
	VADD v VALUES 2 1 2 c => ERR Vector dimension mismatch - got 2 but set has 3
	VADD v VALUES 3 1 x 2 c => ERR invalid vector specification
	VADD v VALUES 3 1 2 3 c BIN => ERR asked quantization mismatch with existing vector set
	VEMB v b RAW => [int8 *U... 3.74165... 0.80178...]
	VSIM v ELE a => [a b z]
	VSIM v ELE a EPSILON 0.49 WITHATTRIBS => [a nil b {"n":3,"s":"ab"}]
	VSIM v ELE a FILTER '.n ** 2 == 9 and "a" in .s' => [b]
	VSIM v ELE a FILTER '1 or .missing' => []
	VSIM v ELE a FILTER '.n +' => ERR syntax error in FILTER expression near: .n +
	VRANGE v (a + => [b z]
	VREM v a => 1
	VSIM v VALUES 3 1 2 4 => [b z]
	VRANDMEMBER v -3 => [... ... ...]
	VADD r REDUCE 2 VALUES 5 1 2 3 4 7 a NOQUANT => 1
	VEMB r a => [7.6026... 2.2360...]
	TYPE r => vectorset
	VREM r a => 1
	EXISTS r => 0`

func TestVectorSet(t *testing.T) {
	c := serve(t)
	c.play(vectorSetReplies)
	c.play(`VADD new VALUES 2 inf 1 a => ERR invalid vector specification
		VADD new VALUES 2 nan 1 a => ERR invalid vector specification
		EXISTS new => 0
		CONFIG SET query-max-memory 1mb => OK
		VRANDMEMBER v -9000000000 => ...query-max-memory...`)
	c.Want("OK", "RESTORE copy 0", c.Try("DUMP v"))
	c.Want(c.Try("VSIM v ELE b WITHSCORES WITHATTRIBS"), "VSIM copy ELE b WITHSCORES WITHATTRIBS")
}

// A filter reads an attribute whatever the others contain.
func filterBesideOddAttributes(c conn) {
	deep := strings.Repeat("[", 1100) + strings.Repeat("]", 1100)
	values := []string{`"\ud83d"`, `"\ude00 \ud83d\ude00"`, `"\x"`, `"\"n\":4,}\\\ud83d"`, `{"n":4,"m":["]\ud83d"]}`, deep, `1.2.3`}
	for _, odd := range values {
		for _, attributes := range []string{`{"odd":` + odd + `,"n":3,"l":["a,"]}`, ` { "l" : ["a,"] , "n" : 3 , "odd" : ` + odd + ` } `} {
			c.Try("DEL odd")
			c.Want("1", "VADD odd VALUES 2 1 2 a SETATTR", attributes)
			for filter, want := range map[string]string{`.n == 3 and "a," in .l`: "[a]", ".n == 4": "[]", "1 or .m": "[]"} {
				if got := c.Try("VSIM odd ELE a FILTER", filter); got != want {
					c.TB.Errorf("FILTER %s on %.60s = %s, want %s", filter, attributes, got, want)
				}
			}
		}
	}
	c.Want("1", "VSETATTR odd a", `{"\ud83d":1,"s":"cut \\\ud83d","o":[{}],"n":3,"open":"`)
	for filter, want := range map[string]string{`"cut" in .s and .n == 3`: "[a]", "1 or .o": "[]", "1 or .open": "[]"} {
		c.Want(want, "VSIM odd ELE a FILTER", filter)
	}
	c.Want("1", "DEL odd")
}

func TestFilterBesideOddAttributes(t *testing.T) { filterBesideOddAttributes(serve(t)) }

// nearlyEqual compares two replies, and allows for the rounding of quantized vectors.
func nearlyEqual(a, b reply.Value) bool {
	x, errA := strconv.ParseFloat(a.Text, 64)
	y, errB := strconv.ParseFloat(b.Text, 64)
	return a.Kind == b.Kind && a.IsNull() == b.IsNull() && slices.EqualFunc(a.Elems, b.Elems, nearlyEqual) &&
		(a.Text == b.Text || errA == nil && errB == nil && math.Abs(x-y) < 0.01)
}

// byName sorts a VSIM reply with scores by its elements, because ties come in any order.
func byName(v reply.Value) reply.Value {
	pairs := slices.Collect(slices.Chunk(v.Elems, 2))
	slices.SortFunc(pairs, func(a, b []reply.Value) int { return strings.Compare(a[0].Text, b[0].Text) })
	v.Elems = slices.Concat(pairs...)
	return v
}

type vectorCommands struct{ *rand.Rand }

func (g vectorCommands) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g vectorCommands) filter(depth int) string {
	if depth == 0 {
		return g.pick(".n", ".n", ".s", ".l", ".t", "2", "-1", "0.5", `"ab"`, `"2"`, `[1, "b"]`, "null ") // Redis refuses "null)"
	}
	operator := g.pick("+", "-", "*", "/", "%", "**", "<", "<=", ">", ">=", "==", "!=", "and", "or", "&&", "||", "in")
	return fmt.Sprintf(g.pick("%s", "%s", "(%s)", "!(%s)"), g.filter(g.IntN(depth))+" "+operator+" "+g.filter(g.IntN(depth)))
}

func (g vectorCommands) next(writes bool) string {
	key, element, vector := g.pick("NOQUANT", "Q8", "BIN", "reduced"), fmt.Sprint("e", g.IntN(12)), "VALUES 9"
	for range 9 {
		vector += fmt.Sprintf(" %.6f", g.Float64()-0.5)
	}
	attributes := fmt.Sprintf(`'{"n":%d,"%s":"%s","l":[2,"ab"],"t":%s}'`, g.IntN(4), g.pick("s", "s", "x"), g.pick("a", "ab", "2", ""),
		g.pick("true", "false", "null"))
	add := "VADD K V E " + key
	if key == "reduced" {
		add = "VADD K REDUCE 6 V E NOQUANT"
	}
	line := g.pick("VCARD K", "VDIM K", "VEMB K E", "VGETATTR K E", "VISMEMBER K E", "VSIM NOQUANT V COUNT 3 WITHATTRIBS TRUTH",
		"VSIM K "+g.pick("V", "ELE E")+" COUNT 99 TRUTH WITHSCORES", "VSIM K V COUNT 99 TRUTH FILTER '"+g.filter(3)+"' WITHSCORES",
		"VSIM reduced V EPSILON 0.4 TRUTH", "VSIM NOQUANT V "+g.pick("COUNT 0", "EF x", "COUNT", "EPSILON -1"),
		"VRANGE K "+g.pick("-", "[e2", "(e2", "+", "x")+" "+g.pick("+", "[e5", "(e5", "(e1", "-")+g.pick("", " 2", " 0", " -1"))
	if writes {
		line = g.pick(add, add, add+" SETATTR "+attributes, add+g.pick(" M 3", " X", " EF 0", " CAS"), "VREM K E", "VSETATTR K E "+attributes,
			"VSETATTR K E ''")
	}
	words := strings.Split(line, " ")
	for i, word := range words {
		if text, ok := map[string]string{"K": key, "E": element, "V": vector}[word]; ok {
			words[i] = text
		}
	}
	return strings.Join(words, " ")
}

func (g vectorCommands) compare(a, b conn, n int, writes bool) {
	a.TB.Helper()
	for range n {
		line := g.next(writes && g.IntN(3) == 0)
		a.Send(line)
		b.Send(line)
		x, y := a.Receive(), b.Receive()
		if strings.HasSuffix(line, "WITHSCORES") {
			x, y = byName(x), byName(y)
		}
		if !nearlyEqual(x, y) {
			a.TB.Fatalf("%s\n%c %s\n%c %s", line, x.Kind, proctest.Text(x), y.Kind, proctest.Text(y))
		}
	}
}

func TestVectorSetsAgainstRedis(t *testing.T) {
	testtier.Slow(t)
	bin, dir, back := proctest.Build(t), t.TempDir(), t.TempDir()
	theirs, ours := dial(t, redistest.Redis88.Start(t, "--dir", dir, "--repl-diskless-sync-delay", "0")), serve(t)
	filterBesideOddAttributes(theirs)
	theirs.play(vectorSetReplies + "\nFLUSHALL => OK")
	g := vectorCommands{rand.New(rand.NewPCG(1, 2))}
	for _, protocol := range []string{"3", "2"} {
		ours.Try("HELLO", protocol)
		theirs.Try("HELLO", protocol)
		g.compare(ours, theirs, 3000, true)
	}
	for _, way := range [][2]conn{{theirs, ours}, {ours, theirs}} {
		from, to := way[0], way[1]
		to.Try("FLUSHALL")
		for _, key := range []string{"NOQUANT", "Q8", "BIN", "reduced"} {
			to.Want("OK", "RESTORE", key, "0", from.Try("DUMP", key))
		}
		g.compare(ours, theirs, 300, true)
		to.Want("OK", "REPLICAOF "+strings.Replace(from.Addr, ":", " ", 1))
		for round := range 2 { // the snapshot, then the stream
			for range 200 * round {
				if line := g.next(true); from.Try(line) == "0" && from == theirs && strings.HasPrefix(line, "VADD") {
					from.Try("VREM", strings.Fields(line)[1], regexp.MustCompile(`e\d+`).FindString(line)) // Redis replicates no replacement
				}
			}
			mark := from.Try("INCR mark")
			proctest.Await(t, "the replica", func() bool { return to.Try("GET mark") == mark })
			g.compare(ours, theirs, 200, false)
		}
		to.Want("OK", "REPLICAOF NO ONE")
	}
	theirs.Want("OK", "SAVE")
	ours.Try("FLUSHALL")
	proctest.Tool(t, bin, "", "import", "--to", ours.Addr, dir+"/dump.rdb")
	proctest.Tool(t, bin, "", "export", "--addr", ours.Addr, "--rdb", back+"/dump.rdb")
	g.compare(dial(t, redistest.Redis88.Start(t, "--dir", back)), theirs, 300, true)

	ours.addVectors(0, 3000, 16)
	theirs.Want("OK", "RESTORE large 0", ours.Try("DUMP large"))
	if got := theirs.recall(16); got < 0.95 {
		t.Errorf("recall of Redis on an exported graph = %.2f, want at least 0.95", got)
	}
}

// clusteredVector returns vector i, which lies near one of 100 centres.
func clusteredVector(i, dimensions int) string {
	centre, noise := rand.New(rand.NewPCG(uint64(i%100), 1)), rand.New(rand.NewPCG(uint64(i), 2))
	var b []byte
	for range dimensions {
		b = encoding.LittleEndian.AppendUint32(b, math.Float32bits(float32(centre.NormFloat64()+noise.NormFloat64()/2)))
	}
	return string(b)
}

func (c conn) addVectors(from, to, dimensions int) {
	for first := from; first < to; first += 100 {
		for i := first; i < first+100; i++ {
			c.Send("VADD large FP32", clusteredVector(i, dimensions), strconv.Itoa(i))
		}
		for range 100 {
			if got := proctest.Text(c.Receive()); got != "1" {
				c.TB.Fatal(got)
			}
		}
	}
}

func (c conn) recall(dimensions int) (share float64) {
	const queries = 50
	for i := range queries {
		query := clusteredVector(1e9+i, dimensions)
		exact := strings.Fields(strings.Trim(c.Try("VSIM large FP32", query, "TRUTH"), "[]"))
		for _, found := range strings.Fields(strings.Trim(c.Try("VSIM large FP32", query), "[]")) {
			if slices.Contains(exact, found) {
				share += 0.1 / queries
			}
		}
	}
	return share
}

// Earlier releases let a library use the name.
func TestOwnTypeNamedVectorSet(t *testing.T) {
	c := serve(t)
	c.Want("mine", "FUNCTION LOAD", `#!lua name=mine
		local m = redis.register_module{}
		local T = m.type{name = 'vectorset', fields = {'n'}}
		m.command{syntax = 'MY.INCR key', callback = function(key) local v = T.open(key) or T.create(key); v.n = v.n + 1; return v.n end}`)
	c.play("MY.INCR k => 1\nVADD k VALUES 1 1 x => ERR ...version...\nVADD v VALUES 1 1 x => 1\nMY.INCR v => ERR ...version...")
	c.Want("OK", "RESTORE copy 0", c.Try("DUMP k"))
	c.Want("2", "MY.INCR copy")
}
