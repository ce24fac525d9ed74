package server

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/logs"
)

// TestMistakesAreLogged loads scripts and a library with mistakes. They load all the same, and the log tells each once.
func TestMistakesAreLogged(t *testing.T) {
	var log syncBuffer
	s := startServer(t, func(o *Options) { o.Log = logs.New(&log) })
	c := newWire(t, s.Dial())
	load := func(args ...string) {
		t.Helper()
		words := make([][]byte, len(args))
		for i, a := range args {
			words[i] = []byte(a)
		}
		c.sendArgs(words...)
		if r := c.read(); strings.HasPrefix(r, "-") {
			t.Errorf("%q: %s", args, r)
		}
	}
	load("SCRIPT", "LOAD", "local a = 1 return 1")
	load("SCRIPT", "LOAD", "return redis.call('GTE', KEYS[1])")
	load("SCRIPT", "LOAD", "return redis.call('GTE', KEYS[1])")
	load("FUNCTION", "LOAD", "#!lua name=shop\nredis.register_function('f', function() return amuont end)")
	for deadline := time.Now().Add(time.Minute); !strings.Contains(log.String(), "shop"); {
		if time.Now().After(deadline) {
			t.Fatalf("the log says nothing:\n%s", log.String())
		}
		c.send("PING")
		c.read()
	}
	for text, want := range map[string]int{"has problems": 2, "there is no command GTE: did you mean GET?": 1, "undefined variable 'amuont'": 1} {
		if n := strings.Count(log.String(), text); n != want {
			t.Errorf("%q stands %d times in the log, want %d:\n%s", text, n, want, log.String())
		}
	}
}
