package modules

// Roaring bitmaps, against the Go library and against the C module.

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

var roaringModule = flag.String("roaring", "", "the `path` of libredis-roaring.so")

func redisRoaring(t *testing.T, args ...string) conn {
	if *roaringModule == "" {
		t.Skip("needs redis-roaring: make roaring")
	}
	return dial(t, redistest.Redis88.Start(t, append(args, "--loadmodule", *roaringModule, "--repl-diskless-sync-delay", "0")...))
}

// The replies are those of redis-roaring at its tag v1.7.4, which reports the version 1.7.3.
const roaringReplies = `R.SETBIT a 2147483647 1 => 0
	TYPE a => reroaring
	R.SETBIT a 4294967296 1 => ERR invalid offset: must be an unsigned 32 bit integer
	R.SETBIT a x 1 => ERR invalid offset: must be an unsigned 32 bit integer
	R.SETBIT a 1 2 => ERR invalid value: must be either 0 or 1
	R64.GETBIT a 1 => WRONGTYPE...
	R64.SETINTARRAY b 18446744073709551615 9223372036854775807 +007 => OK
	R64.GETINTARRAY b => [7 9223372036854775807 18446744073709551615]
	R64.SETBIT b 18446744073709551616 1 => ERR invalid offset: must be an unsigned 64 bit integer
	R.SETBITARRAY c 01x1 => OK
	R.GETBITARRAY c => 0101
	R.BITOP NOT d c 5 => 4
	COMMAND GETKEYS R.BITOP NOT d c 5 => [d c]
	COMMAND GETKEYS R.BITOP OR d c e => [d c e]
	R.BITOP NAND d c c => ERR syntax error
	R.BITOP AND d c => ERR wrong number of arguments for 'R.BITOP' command
	R.CONTAINS c missing => Roaring: key does not exist
	R.STAT c JSON => ...{"type":"bitmap","cardinality":"2","number_of_containers":"1","max_value":"3","min_value":"1",...
	EXPIRE c 100 => 1
	R.BITOP OR c c d => 6
	PERSIST c => 1
	EXPIRE c 100 => 1
	R.SETINTARRAY c 1 => OK
	TTL c => -1
	R.SETFULL full => OK
	R.BITCOUNT full => 4294967296
	R.RANGEINTARRAY full 0 100000000 => Roaring: range too large: maximum 100000000 elements`

func TestRoaringReplies(t *testing.T) {
	c := serve(t)
	c.play(roaringReplies)
	c.play(`R.GETINTARRAY full => Roaring: range too large...
		R.GETBITARRAY full => Roaring: range too large...
		R.RANGEINTARRAY full 0 99999999 => ...query-max-memory...
		R.RANGEINTARRAY a 0 4294967295 => [2147483647]
		R.BITPOS full 0 => -1
		R64.SETFULL huge => Roaring: range too large...
		R64.SETRANGE huge 0 99999999999 => Roaring: range too large...
		R64.BITOP NOT b b => Roaring: range too large...
		EXISTS huge => 0
		R.SETBIT zero 5 0 => 0
		R.BITCOUNT zero => 0
		R.SETRANGE e 1 2 => OK
		R.BITOP NOT e e 4294967295 => 4294967295`)
	if size := number(t, c.Try("MEMORY USAGE a")); size > 200 {
		t.Errorf("one bit takes %v bytes", size)
	}
}

// bitmapModel makes random commands, and knows their replies.
type bitmapModel struct {
	*rand.Rand
	wide bool
	keys map[string]*roaring64.Bitmap
}

var bitmapKeys = []string{"a", "b", "c"}

func newBitmapModel(seed uint64) *bitmapModel {
	m := &bitmapModel{Rand: rand.New(rand.NewPCG(seed, 85)), wide: seed%2 == 1, keys: map[string]*roaring64.Bitmap{}}
	for _, key := range bitmapKeys {
		m.keys[key] = roaring64.New()
	}
	return m
}

func (m *bitmapModel) prefix() string { return map[bool]string{false: "R.", true: "R64."}[m.wide] }

func (m *bitmapModel) start(servers ...conn) {
	for _, c := range servers {
		c.Try("FLUSHALL")
		for _, key := range bitmapKeys {
			c.Want("OK", m.prefix()+"SETRANGE", key, "0", "0")
		}
	}
}

func (m *bitmapModel) integer() uint64 {
	bases := []uint64{0, 0, 0, 60000, 1 << 17, 1<<32 - 1<<14 - 1}
	if m.wide {
		bases = append(bases, 1<<32-5, 1<<53-5, 1<<63-5, math.MaxUint64-1<<14)
	}
	if m.IntN(3) > 0 {
		bases = bases[:5]
	}
	return bases[m.IntN(len(bases))] + m.Uint64N([]uint64{10, 1 << 13}[m.IntN(2)])
}

// integers often come near the 4,096 at which a container changes its form.
func (m *bitmapModel) integers() *roaring64.Bitmap {
	b, first := roaring64.New(), m.integer()
	if m.IntN(3) == 0 {
		for i := range 4094 + m.Uint64N(5) {
			b.Add(first + 2*i)
		}
		return b
	}
	for range 1 + m.IntN(20) {
		b.Add(m.integer())
	}
	return b
}

func spell(list []uint64) string { return strings.Trim(fmt.Sprint(list), "[]") }

func digit(on bool) int { return map[bool]int{true: 1}[on] }

func combineBitmaps(op string, x, y, z *roaring64.Bitmap) *roaring64.Bitmap {
	or, and, xor, without := roaring64.Or, roaring64.And, roaring64.Xor, roaring64.AndNot
	return map[string]*roaring64.Bitmap{"AND": and(and(x, y), z), "OR": or(or(x, y), z), "XOR": xor(xor(x, y), z),
		"ANDOR": and(x, or(y, z)), "DIFF": without(x, or(y, z)), "DIFF1": without(or(y, z), x),
		"ONE": without(xor(xor(x, y), z), and(and(x, y), z))}[op]
}

// write returns a command without its prefix, and its reply.
func (m *bitmapModel) write(key string) (line string, want any) {
	b, n, list := m.keys[key], m.integer(), m.integers()
	x, y, z := bitmapKeys[m.IntN(3)], bitmapKeys[m.IntN(3)], bitmapKeys[m.IntN(3)]
	switch m.IntN(13) {
	case 0, 1:
		return fmt.Sprint("SETBIT ", key, " ", n, " 1"), digit(!b.CheckedAdd(n))
	case 2, 3:
		if !b.IsEmpty() {
			n, _ = b.Select(m.Uint64N(b.GetCardinality()))
		}
		return fmt.Sprint("SETBIT ", key, " ", n, " 0"), digit(b.CheckedRemove(n))
	case 4:
		m.keys[key] = list
		return "SETINTARRAY " + key + " " + spell(list.ToArray()), "OK"
	case 5:
		b.Or(list)
		return "APPENDINTARRAY " + key + " " + spell(list.ToArray()), "OK"
	case 6:
		m.keys[key] = roaring64.AndNot(b, list)
		return "CLEARBITS " + key + " " + spell(list.ToArray()) + " COUNT", b.AndCardinality(list)
	case 7:
		end := n + m.Uint64N(map[bool]uint64{true: 150_000, false: 5000}[n < 1<<20])
		if end > n {
			b.AddRange(n, end)
		}
		return fmt.Sprint("SETRANGE ", key, " ", n, " ", end), "OK"
	case 8:
		m.keys[key] = roaring64.AndNot(m.keys[x], m.keys[y])
		return "DIFF " + key + " " + x + " " + y, "OK"
	case 9:
		source, last := m.keys[x], n%(1<<18)
		if source.IsEmpty() || source.Maximum() < 1<<20 {
			m.keys[key] = roaring64.Flip(source, 0, roaring64.Or(source, roaring64.BitmapOf(last)).Maximum()+1)
			return fmt.Sprint("BITOP NOT ", key, " ", x, " ", last), m.keys[key].GetCardinality()
		}
		return "OPTIMIZE " + key, "OK"
	}
	op := strings.Fields("AND OR XOR ANDOR DIFF DIFF1 ONE")[m.IntN(7)]
	m.keys[key] = combineBitmaps(op, m.keys[x], m.keys[y], m.keys[z])
	words := []string{"BITOP", op, key, x, y, z}
	if m.IntN(2) == 0 { // many sources take another path. These do not change the result
		neutral := map[string][]string{"AND": {y, z}, "XOR": {y, y, "absent"}, "ONE": {"absent", "absent"}}[op]
		if neutral == nil {
			neutral = []string{y, "absent"}
		}
		words = append(words, slices.Repeat(neutral, 3)...)
	}
	return strings.Join(words, " "), m.keys[key].GetCardinality()
}

// reads returns commands without their prefix, and their replies.
func (m *bitmapModel) reads(key string) map[string]any {
	b, n, other := m.keys[key], m.integer(), bitmapKeys[m.IntN(3)]
	all, absent, common := b.ToArray(), 0, b.AndCardinality(m.keys[other])
	for absent < len(all) && all[absent] == uint64(absent) {
		absent++
	}
	from, subset := m.IntN(len(all)+1), common == m.keys[other].GetCardinality()
	reads := map[string]any{"BITCOUNT " + key: len(all), "BITPOS " + key + " 0": absent, "MIN " + key: -1, "MAX " + key: -1,
		fmt.Sprint("GETBITS ", key, " ", n, " ", n+1):              []int{digit(b.Contains(n)), digit(b.Contains(n + 1))},
		fmt.Sprint("RANGEINTARRAY ", key, " ", from, " ", from+19): all[from:min(from+20, len(all))],
		"CONTAINS " + key + " " + other:                            digit(common > 0),
		"CONTAINS " + key + " " + other + " ALL":                   digit(subset),
		"CONTAINS " + key + " " + other + " ALL_STRICT":            digit(subset && common < uint64(len(all))),
	}
	if len(all) > 0 {
		reads["MIN "+key], reads["MAX "+key] = all[0], all[len(all)-1]
	}
	return reads
}

// dumped reads a key's payload with the Go library.
func (m *bitmapModel) dumped(c conn, key string) *roaring64.Bitmap {
	v, err := rdb.Decode([]byte(c.Try("DUMP", key)))
	check(c.TB, err)
	portable, b := v.Module.Fields[0].String, roaring64.New()
	if !m.wide { // as the only bucket of a wide one
		portable = append([]byte{0: 1, 11: 0}, portable[1:]...)
	}
	_, err = b.ReadFrom(bytes.NewReader(portable))
	check(c.TB, err)
	return b
}

func TestRoaringAgainstTheLibrary(t *testing.T) {
	testtier.Slow(t)
	c := serve(t)
	for seed := range testseed.Range(uint64(2)) {
		m := newBitmapModel(seed)
		m.start(c)
		for step := 0; step < 500 && !t.Failed(); step++ {
			key := bitmapKeys[m.IntN(3)]
			line, want := m.write(key)
			c.Want(fmt.Sprint(want), m.prefix()+line)
			if m.IntN(10) == 0 {
				c.Want("OK", "RESTORE", key, "0", c.Try("DUMP", key), "REPLACE")
			}
			for read, want := range m.reads(key) {
				c.Want(fmt.Sprint(want), m.prefix()+read)
			}
			if !slices.Equal(m.dumped(c, key).ToArray(), m.keys[key].ToArray()) {
				t.Fatalf("seed %d, step %d: the payload differs after %.80s", seed, step, line)
			}
		}
	}
}

// A corrupt payload is refused, or gives a consistent bitmap.
func TestRoaringCorruptPayloads(t *testing.T) {
	testtier.Slow(t)
	c, rng := serve(t), rand.New(rand.NewPCG(1, 2))
	for _, prefix := range []string{"R.", "R64."} {
		c.play("FLUSHALL => OK\n" + prefix + "SETINTARRAY k 1 5 9 70000 4000000000 => OK\n" + prefix + "SETRANGE k 196600 196700 => OK")
		v, err := rdb.Decode([]byte(c.Try("DUMP k")))
		check(t, err)
		good, refused := v.Module.Fields[0].String, 0
		for range 1500 {
			bad := slices.Clone(good)[:len(good)-rng.IntN(20)/19]
			bad[rng.IntN(len(bad))] = []byte{0, 1, 255, byte(rng.Uint32())}[rng.IntN(4)]
			v.Module.Fields[0].String = bad
			if got := c.Try("RESTORE copy 0", string(new(rdb.Writer).Module(*v.Module)), "REPLACE"); got != "OK" {
				refused++
				continue
			}
			members := strings.Fields(strings.Trim(c.Try(prefix+"GETINTARRAY copy"), "[]"))
			if c.Try(prefix+"BITCOUNT copy") != fmt.Sprint(len(members)) {
				t.Fatalf("%x gives an inconsistent bitmap", bad)
			}
		}
		if refused < 500 {
			t.Errorf("only %d payloads were refused", refused)
		}
	}
}

func TestRoaringAgainstTheModule(t *testing.T) {
	theirs, ours := redisRoaring(t), serve(t)
	theirs.play(roaringReplies)
	for seed := range testseed.Range(uint64(2)) {
		m := newBitmapModel(seed)
		m.start(theirs, ours)
		for step := 0; step < 500 && !t.Failed(); step++ {
			key := bitmapKeys[m.IntN(3)]
			line, _ := m.write(key)
			ours.Want(theirs.Try(m.prefix()+line), m.prefix()+line)
			if way := m.IntN(10); way < 2 {
				from, to := []conn{ours, theirs}[way], []conn{theirs, ours}[way]
				to.Want("OK", "RESTORE", key, "0", from.Try("DUMP", key), "REPLACE")
			}
			reads := m.reads(key)
			reads["JACCARD a b"] = nil
			for read := range reads {
				ours.Want(theirs.Try(m.prefix()+read), m.prefix()+read)
			}
		}
	}
}

func replicateBitmaps(t *testing.T, primary, replica conn) {
	for seed := range uint64(2) {
		m := newBitmapModel(seed)
		m.start(primary)
		replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
		for range 10 {
			for range 20 {
				line, _ := m.write(bitmapKeys[m.IntN(3)])
				primary.Try(m.prefix() + line)
			}
			replica.follow(primary)
			for _, key := range bitmapKeys {
				for read, want := range m.reads(key) {
					replica.Want(fmt.Sprint(want), m.prefix()+read)
				}
			}
		}
		replica.Want("OK", "REPLICAOF NO ONE")
	}
}

func TestRoaringReachesAReplica(t *testing.T) {
	testtier.Slow(t)
	replicateBitmaps(t, serve(t), serve(t))
}

func TestRoaringMigration(t *testing.T) {
	theirs, ours, bin := redisRoaring(t), serve(t), proctest.Build(t)
	ours.Want("OK", "CONFIG SET repl-protect-replicas no") // the second round overwrites a replica that has been a primary
	replicateBitmaps(t, ours, theirs)
	replicateBitmaps(t, theirs, ours)
	theirs.play("R.SETFULL full => OK\nR.SETINTARRAY few 1 70000 => OK\nR.SETBIT empty 1 1 => 0\nR.CLEAR empty => 1")
	target := serve(t)
	proctest.Tool(t, bin, "", "migrate", "--from", theirs.Addr, "--to", target.Addr)
	target.play("R.BITCOUNT full => 4294967296\nR.GETINTARRAY few => [1 70000]\nTYPE empty => reroaring")
}

func TestBitPositionsAndMerge(t *testing.T) {
	c := serve(t)
	c.Want("lab", "FUNCTION LOAD", lab)
	const bits = "local b = module.buffer(9) b:set_bits_at(module.array('u8', {71, 0, 9, 9}), true) "
	const steps = "local function every(n) return module.array('u32', 30000 / n):fill(n):accumulate() end "
	for code, want := range map[string]string{
		bits + "return b:bit_positions('i64'):list()":                                                   "[0 9 71]",
		bits + "b:set_bits_at(module.array('i32', {9}), false) return b:bit_positions('u16'):list()":    "[0 71]",
		bits + "pcall(b.set_bits_at, b, module.array('u8', {1, 72}), true) return b:count_bits()":       "3",
		bits + "b:set_bits_at(module.array('i32', {-1}), true)":                                         "...outside the buffer...",
		bits + "b:set_bits_at(b:array('u8'), true)":                                                     "...outside of this buffer...",
		"module.buffer(33):bit_positions('u8')":                                                         "...holds every position...",
		"return module.array('i32', {-3, 1}):merge(module.array('i32', {-4, 1, 2}), 'bxor'):list()":     "[-4 -3 2]",
		steps + "return {#every(2):merge(every(3), 'band'), #every(2):merge(every(3), 'bor')}":          "[5000 20000]",
		steps + "return {every(2):merge(every(3), 'bandnot'):sum(), #every(3):merge(every(1), 'bxor')}": "[150000000 20000]",
		"module.array('u8', 1):merge(module.array('u16', 1), 'bor')":                                    "...same integer type...",
	} {
		c.Want(want, "LAB k", code)
	}
}

// Earlier releases let a library use these names.
func TestOwnModuleNamedRoaring(t *testing.T) {
	c := serve(t)
	c.Want("roaring", "FUNCTION LOAD", `#!lua name=roaring
		local m = redis.register_module{name = 'roaring', category = 'roaring'}
		local T = m.type{name = 'reroaring', fields = {'n'}}
		m.command{syntax = 'R.MAX key', callback = function(key) local v = T.open(key) or T.create(key); v.n = v.n + 1; return v.n end}`)
	c.play("R.MAX k => 1\nR.SETBIT k 1 1 => ERR ...version...\nR.SETBIT b 7 1 => 0\nR.MIN b => 7\nR.MAX b => ERR ...version...")
	c.Want("OK", "RESTORE copy 0", c.Try("DUMP k"))
	c.Want("2", "R.MAX copy")
}
