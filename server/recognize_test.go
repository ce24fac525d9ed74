package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// unmark leaves a store as an earlier release has written it.
func unmark(m *memoryStore) {
	const rowMarked = 4
	delete(m.rows, "!recognized")
	for name, value := range m.rows {
		if name[0] == 'k' {
			m.rows[name] = value[:1] + string([]byte{value[1] &^ rowMarked}) + value[2:]
		}
	}
}

// restoreAll replaces every key by its payload, as an import does. The argument says whether the names descend.
const restoreAll = `EVAL "local keys, values = redis.call('KEYS', '*'), {}
	table.sort(keys, function(a, b) if ARGV[1] == 'down' then return b < a end return a < b end)
	for i, k in ipairs(keys) do values[i] = {math.max(0, redis.call('PTTL', k)), redis.call('DUMP', k)} redis.call('DEL', k) end
	for i, k in ipairs(keys) do redis.call('RESTORE', k, values[i][1], values[i][2], 'NOATTRIBUTES') end" 0 `

// arrivals are the ways in which keys get to a server without their marks. Each returns that server.
func arrivals() map[string]func(*testing.T, *memoryStore, *wire) *wire {
	restore := func(order string) func(*testing.T, *memoryStore, *wire) *wire {
		return func(t *testing.T, _ *memoryStore, w *wire) *wire {
			if got := w.do(strings.ReplaceAll(restoreAll, "\n", " ") + order); strings.HasPrefix(got, "-") {
				t.Fatal(got)
			}
			return w
		}
	}
	return map[string]func(*testing.T, *memoryStore, *wire) *wire{
		"older store": func(t *testing.T, m *memoryStore, _ *wire) *wire {
			unmark(m)
			return restarted(t, m, nil)
		},
		"RESTORE": restore("up"), "RESTORE in reverse": restore("down"),
	}
}

func TestUnmarkedKeysAreRecognizedOnce(t *testing.T) {
	for route, arrive := range arrivals() {
		for _, prefix := range []string{"", "shop:eu:"} {
			t.Run(route+"/"+prefix, func(t *testing.T) {
				m, w := startWithStore(t)
				rename := prefixed(prefix)
				storeIrreplaceable(t, w, rename)
				w.do(rename.Replace("HSET lb:{a}:o:meta ann text")) // only the first release wrote this part
				_, locks, _ := scripts.LookupFunction("lock_acquire")
				for _, f := range locks.Functions {
					if f.Name == "lock_acquire" || f.Name == "fence_check" || f.Name == "leader_campaign" {
						w.do(strings.NewReplacer(" lock:", " "+prefix+"lock:", " fence:", " "+prefix+"fence:", " leader:", " "+prefix+"leader:",
							" 10000", " 3600000", " 30000", " 3600000").Replace(f.Example))
					}
				}
				want, count := sortedKeys(w), w.do("DBSIZE")
				w = arrive(t, m, w)
				wantInfo(t, w, "recognized_keys", count)
				w.do("SET " + prefix + "seq:{later} 1")
				w = restarted(t, m, nil)
				wantInfo(t, w, "recognized_keys", "0")
				wantKept(t, m, w, want)
			})
		}
	}
}

func TestRecognitionTellsBundledKeysFromOthers(t *testing.T) {
	for route, arrive := range arrivals() {
		t.Run(route, func(t *testing.T) {
			m, w := startWithStore(t)
			for _, call := range []string{
				"FCALL idem_begin 1 order try print 3600000", "FCALL lb_create 3 top top:info top:scores desc dense",
				"FCALL lb_submit 3 top top:info top:scores ann 1", "FCALL seq_block 1 id:{orders} 1",
				"HSET user:id:{7} name ann", "HSET id:{7} name ann", "SET search:q:{shoes} 1", "SET q:{shoes} '<p>red</p>'",
				"SET page:stock:{7} '<p>only 3 left</p>'", "SET page:stock:{8} 3 EX 3600", "SET likes:count:{7} 1", "ZADD news:hot:{eu} 1 a",
				"ZADD user:7 1 a", "HSET user:7:info order 1", "SET cache:count:{7} 1", "ZADD shop:sess:lb:{ann}:idx 1 a", "SET door:lock:{7} open",
				"SET mail:once:{7} 1", "ZADD feed:seen:{7} 1 a",
				"FCALL cache_cas 1 cache:{a} 0 v 3600000", "FCALL rl_gcra 1 rl:{a} 2 10 3600000 1",
				"FCALL rl_gcra 1 rl:count:gcra:{a} 2 10 3600000 1", "FCALL rl_token_bucket 1 rl:{b} 10 1 3600000 1",
				"FCALL sess_create 2 sess:{u}:1 sess:{u}:idx 1 3600000 3600000 5 oldest",
			} {
				if got := w.do(call); strings.HasPrefix(got, "-") {
					t.Fatalf("%s: %s", call, got)
				}
			}
			w = arrive(t, m, w)
			evictAll(t, w, "allkeys-lru")
			if got, want := strings.Trim(sortedKeys(w), `"`), "id:{orders} order top top:info top:scores"; got != want {
				t.Errorf("eviction leaves %q, want %q", got, want)
			}
		})
	}
}

func TestRecognizedKeysAreLogged(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	var log bytes.Buffer
	var uptime int64
	r := recognizer{ks: s.ks, log: slog.New(slog.NewTextHandler(&log, nil)), uptime: &uptime}
	for _, step := range []struct {
		at      int64
		restore string
		lines   int
	}{{100, "a", 0}, {900, "b", 0}, {1800, "", 0}, {1900, "", 1}, {2000, "c", 1}, {9000, "", 1}, {61_900, "", 2}, {200_000, "", 2}} {
		if step.restore != "" {
			w.do(`EVAL "redis.call('SET', 'n', 1) redis.call('RESTORE', ARGV[1], 0, redis.call('DUMP', 'n'))" 0 seq:{` + step.restore + "}")
		}
		uptime = step.at
		s.Do(r.report)
		if got := strings.Count(log.String(), "\n"); got != step.lines {
			t.Fatalf("%d lines at %d ms, want %d:\n%s", got, step.at, step.lines, &log)
		}
	}
	if first, second, _ := strings.Cut(log.String(), "\n"); !strings.HasSuffix(first, "keys=2") || !strings.HasSuffix(second, "keys=1\n") {
		t.Errorf("want 2 keys and then 1:\n%s", &log)
	}
}
