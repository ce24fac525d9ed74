//go:build !luaeager

package modules

// Compiled loops write to stored values directly. Undo, the WAL and replicas must still see every byte.

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const writesHead = `#!lua name=writes
local module = redis.register_module{}
local T = module.type{name = 'written', fields = {'n'}}
local function digest(v) return redis.sha1hex(v:buffer(1):read() .. v:buffer(2):read() .. v.n) end
module.command{syntax = 'W.DIGEST key', flags = {'no-writes'}, callback = function(key) return digest(T.open(key)) end}
module.command{syntax = 'W.NEW key size:integer', callback = function(key, size) T.create(key):buffer(2):resize(size) end}
module.command{syntax = 'W.BUMP key [FAIL]', callback = function(key, fail)
  local a = T.open(key):buffer(2):array('u8', 0, 200)
  for i = 1, #a do a[i] = (a[i] + 1) % 256 end
  module.check(not fail, 'UNDONE')
end}
`

// writeCommand returns a command that writes through two overlapping arrays and their buffer, and does something else in between.
func writeCommand(rng *rand.Rand, n int) string {
	view := func() string {
		i := rng.IntN(6)
		stride := []int{1, 2, 4, 4, 4, 8}[i] + []int{0, 0, 1, 3, 9}[rng.IntN(5)]
		return fmt.Sprintf("b:array('%s', %d, nil, %d)", strings.Fields("u8 u16 u32 i32 f32 f64")[i], rng.IntN(70), stride)
	}
	writes := []string{"x[(from + i) % #x + 1] = sum", "y[#y - (from + i) % #y] = sum", "b:set_u32((from + 3 * i) % (size - 3), sum * 65793)"}
	rng.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	between := []string{"", "b:resize(size + 2000)", "b:resize(size - 90) b:resize(size)", "v:buffer(1):resize(i % 50)", "v.n = i",
		"redis.call('W.BUMP', key)", "redis.pcall('W.BUMP', key, 'FAIL')", "redis.call('COPY', key, 'copy', 'REPLACE')",
		"sum = sum + v:memo(digest):byte(1)", "for _ = 1, 1000 do end"}
	return fmt.Sprintf(`module.command{syntax = 'W.RUN%d key from:integer fail:integer', callback = function(key, from, fail)
  local v = T.open(key)
  local b = v:buffer(2)
  local x, y, bytes, size, sum = %s, %s, b:array('u8'), b:size(), 0
  for i = 1, 300 do
    sum = (sum + from + i + bytes[(from + i) %% size + 1]) %% 251
    %s
    if i %% 97 == 0 then %s end
  end
  if b:size() ~= size then b:resize(size) end
  module.check(fail == 0, 'UNDONE')
  return sum
end}
`, n, view(), view(), strings.Join(writes[:1+rng.IntN(3)], " "), between[n%len(between)])
}

func TestCompiledWrites(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { testCompiledWrites(t, rand.New(rand.NewPCG(uint64(seed), 1))) })
	}
}

func testCompiledWrites(t *testing.T, rng *rand.Rand) {
	const commands = 30
	source, keys := writesHead, []string{"copy", "small", "edge", "large", "huge"}
	for n := range commands {
		source += writeCommand(rng, n)
	}
	s := evaldtest.StartWith(t, evaldtest.Options{OpenStore: disk.Open,
		Config: map[string]string{"appendfsync": "no", "enable-debug-command": "yes"}})
	c, other, model, replica := dial(t, s.Addr()), dial(t, s.Addr()), serve(t), serve(t)
	model.Want("OK", "CONFIG SET lua-compile no")
	for _, c := range []conn{c, model} {
		c.Want("writes", "FUNCTION LOAD", source)
		for i, size := range []string{"200", "230", "1000", "5001", "20000"} {
			c.Want("nil", "W.NEW", keys[i], size)
		}
	}
	agrees := func(c conn, when string) {
		for _, key := range keys {
			if got, want := c.Try("W.DIGEST", key), model.Try("W.DIGEST", key); got != want || len(want) != 40 {
				t.Fatalf("digest of %s %s = %s, want %s", key, when, got, want)
			}
		}
	}
	replicated := func() {
		n := c.Try("INCR mark")
		proctest.Await(t, "the replica", func() bool { return replica.Try("GET mark") == n })
		agrees(replica, "on the replica")
	}
	replica.Want("OK", "REPLICAOF "+strings.Replace(c.Addr, ":", " ", 1))
	replicated()
	c.play("W.NEW other 300 => nil\nDEBUG SET-ASIDE-AFTER 30 => OK")
	for round := range 200 {
		fail := rng.IntN(2)
		line := fmt.Sprintf("W.RUN%d %s %d %d", rng.IntN(commands), keys[1+rng.IntN(4)], rng.IntN(20000), fail)
		c.Send(line)
		other.Want("nil", "W.BUMP other")
		got, want := proctest.Text(c.Receive()), model.Try(line)
		if got != want || strings.Contains(got, "ERR") && !strings.Contains(got, "UNDONE") {
			t.Fatalf("%s = %s, want %s without an error", line, got, want)
		}
		agrees(c, "after "+line)
		if round%20 == 19 {
			replicated()
		}
	}
	if strings.Contains(c.Try("INFO"), "lua_compile_status:active") && c.Number("lua_compile_traces") == 0 {
		t.Error("no loop was compiled")
	}
	if c.Number("turns_beside_scripts") == 0 {
		t.Error("no command was preempted")
	}
	replica.Want("OK", "REPLICAOF NO ONE")
	check(t, s.Restart())
	agrees(dial(t, s.Addr()), "after a restart")
}
