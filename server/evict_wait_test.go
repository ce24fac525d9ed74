package server

// Writes to a full cache whose eviction is held up by a preempted script.

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

const countEvictions = `FUNCTION LOAD "#!lua name=count\nredis.register_trigger{name = 'count', prefix = 'blob:', on = {'evict'}, ` +
	`callback = function() redis.call('INCR', 'lock:{evicted}') end}"`

// overfill lowers maxmemory so far that the next write needs an eviction.
func overfill(s *Server) {
	s.Do(func() {
		s.config.MaxMemory = int(s.memory.used()) - 4*blobSize
		_ = s.memory.applyLimit()
	})
}

func TestWritesWaitForEvictionThatAScriptHoldsUp(t *testing.T) {
	for name, c := range map[string]struct{ setup, holds string }{
		"trigger": {countEvictions, "redis.call('GET', 'lock:{evicted}')"},
		"keys":    {"PING", "for i = 0, 199 do redis.call('EXISTS', 'blob:' .. i) end"},
	} {
		t.Run(name, func(t *testing.T) {
			port := proctest.FreePort(t)
			s := startServer(t, func(o *Options) {
				o.Config["rest-port"], o.Config["rest-max-requests"] = port, fewRequests
				o.Config["maxmemory-policy"], o.Config["busy-reply-threshold"] = "allkeys-lru", "600000"
			})
			w := newWire(t, s.Dial())
			w.do(c.setup)
			w.expect("ACL SETUSER app on >pw ~* +@all", "OK")
			flood(w, 200, setBlob)
			plain, tx, queued := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
			eval, shebang := newWire(t, s.Dial()), newWire(t, s.Dial())
			queued.queue("SET queued v")
			tx.expect("MULTI", "OK")
			script := startSlow(t, s, c.holds, "return 7")
			s.await(t, "the script to have read its keys", func() bool { return s.table.Find([]byte("pubsub|numsub")).Usage().Calls > 0 })
			overfill(s)
			writes := map[*wire][2]string{
				plain:   {"SET plain v", "OK"},
				tx:      {"SET tx v", "QUEUED"},
				queued:  {"EXEC", "[OK]"},
				eval:    {`EVAL "return redis.pcall('SET', 'eval', 'v')" 0`, "OK"},
				shebang: {`EVAL "#!lua\nreturn redis.call('SET', 'shebang', 'v')" 0`, "OK"},
			}
			for client, write := range writes {
				client.send(write[0])
			}
			http, response := newRESTClient(t, port), make(chan string, 1)
			go func() { response <- http.post("/", `["SET", "http", "v"]`) }()
			s.await(t, "the writes", func() bool {
				return len(s.preempt.waits) > len(writes) || s.table.Find([]byte("set")).Usage().Rejected > 0
			})
			w.expect("GET other", "(nil)")
			w.expect("DEL other", "0")
			w.expect(`EVAL "return redis.call('EXISTS', 'other')" 0`, "0")
			script.end()
			for client, write := range writes {
				if got := client.read(); got != write[1] {
					t.Errorf("%s got %s, want %s", write[0], got, write[1])
				}
			}
			if got := <-response; !strings.HasPrefix(got, "200 ") {
				t.Errorf("the HTTP request got %s", got)
			}
			if n := infoField(w, "stats", "evicted_keys"); n == 0 || n > 50 {
				t.Errorf("%d keys were evicted, want a few", n)
			}
		})
	}
}

// Without evictable keys, the end of the script would change nothing.
func TestWritesDoNotWaitForEvictionThatCannotHelp(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory-policy"] = "volatile-lru" })
	w := newWire(t, s.Dial())
	flood(w, 20, setBlob)
	script := startSlow(t, s, "redis.call('EXISTS', 'blob:0')", "return 7")
	overfill(s)
	if admitted := flood(w, 1, func(int) string { return "SET k v" }); admitted != 0 {
		t.Error("a write was admitted above maxmemory")
	}
	script.end()
}
