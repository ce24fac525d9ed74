package server

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// evictAll evicts every key that the policy may evict.
func evictAll(t *testing.T, w *wire, policy string) {
	t.Helper()
	w.do("SET ordinary v EX 1000")
	w.do("CONFIG SET maxmemory-eviction-tenacity 100 maxmemory 1 maxmemory-policy " + policy)
	if got := w.do("SET more v"); !strings.HasPrefix(got, "-OOM") {
		t.Fatalf("%s: a write with nothing left to evict: %s", policy, got)
	}
	w.do("CONFIG SET maxmemory 0")
	if got := w.do("TYPE ordinary"); got != "none" {
		t.Fatalf("%s has left an ordinary key: %s", policy, got)
	}
}

func sortedKeys(w *wire) string {
	return w.do(`EVAL "local k = redis.call('KEYS', '*') table.sort(k) return table.concat(k, ' ')" 0`)
}

func TestBundledLocksAreNotEvicted(t *testing.T) {
	calls := []string{
		"FCALL sem_acquire 2 s weights a 5 2 60000", "FCALL rl_concurrency 1 calls a 5 60000",
		"FCALL fairlock_acquire 4 f queue alive seq a 60000 60000", "FCALL fairlock_acquire 4 f queue alive seq b 60000 60000",
		"FCALL rwlock_read 3 readers w waiting a 60000", "FCALL rwlock_write 3 readers w waiting b 60000 60000",
	}
	_, lib, _ := scripts.LookupFunction("lock_acquire")
	for _, f := range lib.Functions { // under names that no prefix covers
		calls = append(calls, strings.ReplaceAll(f.Example, ":{", "-"+f.Name+"{"))
	}
	m := newMemoryStore()
	m.auto = true
	w := restarted(t, m, nil)
	for _, call := range calls {
		if got := w.do(call); strings.HasPrefix(got, "-") && got != "-1" {
			t.Fatalf("%s: %s", call, got)
		}
	}
	// Earlier releases stored plain keys.
	w.do("MSET lock:{old}:fence 5 fence:{old} 5 fair:{old}:seq 5 leader:{old}:epoch 5")
	w.do("SET lock:{old} token EX 1000")
	wantKept(t, m, w, sortedKeys(w))
}

// wantKept checks which keys each policy leaves, with a restart after the first.
func wantKept(t *testing.T, m *memoryStore, w *wire, want string) {
	t.Helper()
	for i, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "volatile-lru", "volatile-lfu",
		"volatile-random", "volatile-ttl", "volatile-lrm"} {
		evictAll(t, w, policy)
		if got := sortedKeys(w); got != want {
			t.Fatalf("%s leaves\n%s\nwant\n%s", policy, got, want)
		}
		if i == 0 {
			w = restarted(t, m, nil)
		}
	}
}

// storeIrreplaceable makes every kind of key that is not a lock's and cannot be rebuilt. rename changes the names in a command.
func storeIrreplaceable(t *testing.T, w *wire, rename *strings.Replacer) {
	t.Helper()
	const (
		queue = " 5 q:{a}:ready q:{a}:delayed q:{a}:leased q:{a}:body q:{a}:dead "
		dense = " lb:{a}:d lb:{a}:d:info lb:{a}:d:scores "
		plain = " lb:{a}:p lb:{a}:p:info "
		first = " lb:{a}:o lb:{a}:o:info lb:{a}:o:scores " // adopted from the first release
		bloom = "FCALL bloom_add 2 bloom:{a}:a bloom:{a}:b 1000 3 3600000 "
	)
	for _, call := range []string{
		bloom + "x", "DEBUG CLOCK STEP 3600001000", bloom + "y",
		"FCALL queue_add" + queue + "dies 0 0 1 p", "FCALL queue_add" + queue + "runs 0 0 1 p", "FCALL queue_add" + queue + "waits 0 0 1 p",
		"FCALL queue_add" + queue + "later 3600000 0 1 p", "FCALL queue_lease" + queue + "2 3600000", "FCALL queue_nack" + queue + "dies 1 0",
		"FCALL lb_create 3" + dense + "desc dense first 0 4102444800000", "FCALL lb_submit 3" + dense + "ann 1",
		"FCALL lb_rollover 6" + dense + "lb:{a}:r lb:{a}:r:info lb:{a}:r:scores 3600000", "FCALL lb_submit 3" + dense + "bob 2",
		"FCALL lb_create 2" + plain, "FCALL lb_submit_many 2" + plain + "best 1 ann 1 1 bob 2",
		"FCALL lb_create 2 lb:{a}:m lb:{a}:m:info", "FCALL lb_merge 4 lb:{a}:m lb:{a}:m:info" + plain + "sum 1",
		"FCALL lb_rollover 4" + plain + "lb:{a}:t lb:{a}:t:info 0 1",
		"HSET lb:{a}:o:info order desc ranks dense ties first parts df", "FCALL lb_create 3" + first + "desc dense first",
		"FCALL lb_submit 3" + first + "ann 1",
		"SET stock:{a} 5", "FCALL stock_reserve 3 stock:{a} stock:{a}:holds stock:{a}:qty cart 1 3600000",
		"FCALL balance_top_up 1 prepaid:{a} pay 5", "FCALL balance_reserve 3 prepaid:{a} prepaid:{a}:holds prepaid:{a}:costs x 1 3600000",
		"FCALL balance_checkout 4 prepaid:{a} prepaid:{a}:holds prepaid:{a}:costs prepaid:{a}:order:y y 1 try print 3600000 3600000",
		"FCALL idem_begin 1 idem:{a} try print 3600000", "FCALL idem_begin 1 idem:{b} try print 3600000",
		"FCALL idem_complete 1 idem:{b} try 200 " + strings.Repeat("x", 5000) + " 3600000",
		"FCALL seq_block 1 seq:{a} 1", "FCALL id_snowflake 1 id:{a} 1 1", "FCALL once 1 once:{a} 3600000",
		"FCALL dedup_seen 1 seen:{a} x 3600000", "FCALL counter_bounded 1 count:{a} 1 0 9 3600000 0",
		"FCALL counter_decay 1 decay:{a} 1 3600000", "FCALL hot_hit 2 hot:{a} hot:{a}:errors x 1 9 3600000",
		"FCALL rl_reserve 3 rl:{a} rl:{a}:holds rl:{a}:costs call 5 100 1 3600000 3600000",
		"FCALL cache_wb_put 2 wb:{a} wb:{a}:dirty 7 v 0", "FCALL fenced_set 2 f fenced:{a} 1 v 3600000", "DEL f",
	} {
		if got := w.do(rename.Replace(call)); strings.HasPrefix(got, "-") {
			t.Fatalf("%.200s: %s", call, got)
		}
	}
}

func TestIrreplaceableKeysAreNotEvicted(t *testing.T) {
	for name, rename := range map[string]*strings.Replacer{
		"any name": strings.NewReplacer(":{", "-{", ":info", "-info"), "default names": strings.NewReplacer(), "a prefix": prefixed("shop:"),
	} {
		t.Run(name, func(t *testing.T) {
			m, w := startWithStore(t)
			storeIrreplaceable(t, w, rename)
			wantInfo(t, w, "protected_keys", w.do("DBSIZE"))
			wantInfo(t, w, "recognized_keys", "0")
			wantKept(t, m, w, sortedKeys(w))
		})
	}
}

func startWithStore(t *testing.T) (*memoryStore, *wire) {
	m := newMemoryStore()
	m.auto = true
	return m, restarted(t, m, nil)
}

func wantInfo(t *testing.T, w *wire, field, want string) {
	t.Helper()
	if got := regexp.MustCompile(field + `:(\d+)`).FindStringSubmatch(w.do("INFO memory"))[1]; got != want {
		t.Errorf("INFO has %s:%s, want %s", field, got, want)
	}
}

// prefixed puts a client's prefix before the keys of storeIrreplaceable. Bounded counters and hot items keep their names.
func prefixed(prefix string) *strings.Replacer {
	var pairs []string
	for _, kind := range strings.Fields("q lb bloom stock idem seq id once seen decay wb fenced prepaid rl") {
		pairs = append(pairs, " "+kind+":{", " "+prefix+kind+":{")
	}
	return strings.NewReplacer(pairs...)
}

func TestPlainWritesAreEvictable(t *testing.T) {
	m, w := startWithStore(t)
	write := func() {
		for _, command := range []string{
			"SET stock:{1} 5", "SET seq:{1} 5", "INCR count:{1}", "SET mail:once:{1} 1", "SET fenced:{1} v", "ZADD q:{1}:ready 1 a",
			"ZADD feed:seen:{1} 1 a", "EXPIRE feed:seen:{1} 1000", "ZADD game:lb:{1}:top 1 a", "HSET idem:{1} print 1 state 2 token 3",
			"HSET top:info ties 1 order 1 ranks 1 cap 1 expire_at 1", "ZADD top 1 a", "SET shop:lock:{1} me EX 1000",
			`EVAL "redis.call('SET', 'stock:{2}', 5)" 0`,
		} {
			if got := w.do(command); strings.HasPrefix(got, "-") {
				t.Fatalf("%s: %s", command, got)
			}
		}
	}
	write()
	wantKept(t, m, w, `""`)
	w = restarted(t, m, nil)
	write()
	wantKept(t, m, restarted(t, m, nil), `""`)
}

// Each admitted write adds an evictable key, faster than a short round of eviction can find them all.
func TestProtectedDataCannotOutgrowMaxmemory(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.do(`EVAL "for i = 1, 200000 do redis.call('SET', 'epoch:{' .. i .. '}', 1) end" 0`)
	var used int
	fmt.Sscan(regexp.MustCompile(`used_memory:(\d+)`).FindStringSubmatch(w.do("INFO memory"))[1], &used)
	w.do(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory-eviction-tenacity 0 maxmemory ", used+1<<20))
	const size = 50_000
	for i := range (used/4 + 1<<20) / size {
		got := w.do(fmt.Sprintf("MSET fence:{%d} %s a%[1]d 1 b%[1]d 1 c%[1]d 1", i, strings.Repeat("x", size)))
		if strings.HasPrefix(got, "-OOM") {
			return
		}
	}
	t.Error("protected keys exceed maxmemory by a quarter, and writes are still admitted")
}

func TestProtect(t *testing.T) {
	const pin = `EVAL "redis.call('SET', 'k', 1) assert(redis.protect('k'))" 0`
	for name, c := range map[string]struct {
		commands []string
		left     string
	}{
		"overwritten": {[]string{pin, "SET k longer EX 1000", "DEBUG RELOAD"}, "k"},
		"deleted":     {[]string{pin, "DEL k", "SET k 1"}, ""},
		"flushed":     {[]string{pin, "FLUSHALL", "SET k 1"}, ""},
		"renamed":     {[]string{pin, "RENAME k other", "SET k 1"}, ""},
		"not written": {[]string{"SET k 1", `EVAL "redis.call('SET', 'own', 1) redis.protect('k')" 0`}, ""},
		"rolled back": {[]string{"SET k 1", `EVAL "redis.call('INCR', 'k') redis.protect('k') redis.rollback()" 0`}, ""},
		"DEL undone":  {[]string{pin, `EVAL "redis.call('DEL', 'k') redis.rollback()" 0`}, "k"},
		"restored":    {[]string{pin, `EVAL "redis.call('RESTORE', 'k', 0, redis.call('DUMP', 'k'), 'REPLACE')" 0`}, "k"},
		"replaced":    {[]string{pin, "SET o 1", `EVAL "redis.call('RESTORE', 'k', 0, redis.call('DUMP', 'o'), 'REPLACE')" 0`}, ""},
		"grown":       {[]string{pin, "SETRANGE k 100000 x", "EXPIRE k 1000", "SET k 1"}, "k"},
		"prefix gone": {[]string{"CONFIG SET maxmemory-protect k", pin, "SET k2 1", "CONFIG SET maxmemory-protect ''"}, "k"},
		"prefixes":    {[]string{"MSET a:1 1 b:1 1 c:1 1 lock:{x} 1", "CONFIG SET maxmemory-protect 'a: b:'"}, "a:1 b:1"},
	} {
		w := newWire(t, startServer(t, nil).Dial())
		for _, command := range c.commands {
			w.do(command)
		}
		evictAll(t, w, "allkeys-lru")
		if got := strings.Trim(sortedKeys(w), `"`); got != c.left {
			t.Errorf("%s: eviction leaves %q, want %q", name, got, c.left)
		}
	}
}

func TestEvictionAmongManyProtectedKeys(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.do(`EVAL "for i = 1, 20000 do redis.call('SET', 'fence:{' .. i .. '}', 1, 'EX', 1000) end" 0`)
	for _, policy := range slices.Repeat([]string{"allkeys-lru", "volatile-random"}, 2) {
		evictAll(t, w, policy)
	}
}

func TestProtectedMemoryInInfo(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	field := func(name string) (n int) {
		fmt.Sscan(regexp.MustCompile(name + `:(\d+)`).FindStringSubmatch(w.do("INFO memory"))[1], &n)
		return n
	}
	w.do("SETRANGE ordinary 500000 x")
	w.do("SETRANGE lock:{a} 10000 x")
	w.do(`EVAL "redis.call('HSET', 'h', 'f', string.rep('x', 20000)) redis.protect('h')" 0`)
	if keys, size := field("protected_keys"), field("used_memory_protected"); keys != 2 || size < 30000 || size > 35000 {
		t.Errorf("%d keys of %d bytes, want 2 of a little over 30000", keys, size)
	}
	w.do("DEL lock:{a} h")
	if keys, size := field("protected_keys"), field("used_memory_protected"); keys != 0 || size != 0 {
		t.Errorf("%d keys of %d bytes after DEL", keys, size)
	}
}
