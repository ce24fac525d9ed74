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
	w.do("DEL fenced-fenced_set{report}") // the user's data
	// Earlier releases stored plain keys.
	w.do("MSET lock:{old}:fence 5 fence:{old} 5 fair:{old}:seq 5 leader:{old}:epoch 5")
	w.do("SET lock:{old} token EX 1000")
	want := sortedKeys(w)
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",
		"volatile-random", "volatile-ttl"} {
		evictAll(t, w, policy)
		if got := sortedKeys(w); got != want {
			t.Fatalf("%s leaves\n%s\nwant\n%s", policy, got, want)
		}
		w = restarted(t, m, nil)
	}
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
