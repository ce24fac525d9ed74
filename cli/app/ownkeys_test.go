package app

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testtier"
)

// interpose returns the address of a proxy to addr. It calls meanwhile once, before it forwards the first request that contains word.
func interpose(t *testing.T, addr, word string, meanwhile func()) string {
	meanwhile = sync.OnceFunc(meanwhile)
	return tcpproxy.Start(t, addr, tcpproxy.Options{BeforeRequest: func(chunk []byte) {
		if bytes.Contains(chunk, []byte(word)) {
			meanwhile()
		}
	}}).Addr
}

func TestToolsDeleteOnlyTheirKeys(t *testing.T) {
	toolsDeleteOnlyTheirKeys(t, func(t *testing.T) string {
		s, err := server.New(server.Options{Addr: "127.0.0.1:0", Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(s.Close)
		return s.Addr()
	})
}

func TestCleanupOnRedis(t *testing.T) {
	testtier.Slow(t)
	toolsDeleteOnlyTheirKeys(t, func(t *testing.T) string { return redistest.Start(t) })
}

// The tools write the keys mine and mine:undeclared, and read the key read. Another client writes while they run.
func toolsDeleteOnlyTheirKeys(t *testing.T, start func(*testing.T) string) {
	const script = "redis.call('GET', KEYS[2]) redis.call('INCR', KEYS[1] .. ':undeclared') return redis.call('INCR', KEYS[1])"
	const at, theirs = "1700000000.0 [0 a:1] ", "read theirs theirs:undeclared"
	const call = at + `"eval" "` + script + `" "2" "mine" "read"` + "\n"
	const test = "function() assert(redis.call('EVAL', [==[" + script + "]==], 2, 'mine', 'read') == 1) end)\n"
	dir := t.TempDir()
	for name, text := range map[string]string{"log": call, "s.lua": script, "s_test.lua": "test('a', " + test + "test('b', " + test,
		"flush.log": call + at + "\"flushdb\"\n" + at + "\"multi\"\n" + call + at + "\"FLUSHALL\"\n" + call + at + "\"exec\"\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const against = "bench --monitor log --dir . --against . --rounds 8 --requests 50 --threshold run=100000%"
	for _, c := range []struct {
		command            string
		disturbed          bool
		output, keys, mine string
	}{
		{"bench --monitor log --rounds 3 --addr", false, "", "mine mine:undeclared", "1"},
		{"bench --monitor flush.log --rounds 3 --addr", true, "another client may have", "mine mine:undeclared " + theirs, "9"},
		{"bench --monitor log --rounds 3 --flush --addr", true, "", "mine mine:undeclared", "1"},
		{against + " --addr", false, "8 pairs", "", ""},
		{against + " --addr", true, "another client may have", "mine mine:undeclared " + theirs, "900"},
		{against + " --flush --addr", true, "8 pairs", "", ""},
		{"verify --monitor flush.log --addr", false, "0 of 5 calls and 0 of 2 keys differ", "", ""},
		{"verify --monitor log --addr", true, "keeps 3 keys", theirs, ""},
		{"verify --monitor flush.log --addr", true, "3 of 5 keys differ", theirs, ""},
		{"verify --monitor log --flush --addr", true, "3 of 5 keys differ", "", ""},
		{"test --redis", true, "2 passed", theirs, ""},
		{"test --flush --redis", true, "2 passed", "", ""},
	} {
		t.Run(c.command, func(t *testing.T) {
			server := start(t)
			do := func(args ...string) (words []string) {
				conn, err := respclient.Dial(t.Context(), server)
				if err != nil {
					t.Error(err)
					return nil
				}
				defer conn.Close()
				list, err := conn.Do(args...)
				if err != nil {
					t.Error(err)
				}
				for _, e := range list.Array() {
					words = append(words, e.String())
				}
				return words
			}
			addr := server
			if c.disturbed {
				addr = interpose(t, server, "mine", func() {
					do("MSET", "read", "1", "theirs", "1")
					do("EVAL", "redis.call('SET', 'theirs:undeclared', 1)", "0")
					do("GET", "mine")
				})
			}
			tool := exec.Command("evald", append(strings.Fields(c.command), addr)...)
			tool.Dir = dir
			out, err := tool.CombinedOutput()
			if differs := c.disturbed && tool.Args[1] == "verify"; (err != nil) != differs || !strings.Contains(string(out), c.output) {
				t.Errorf("got %v, want %q in\n%s", err, c.output, out)
			}
			if got := strings.Join(slices.Sorted(slices.Values(do("KEYS", "*"))), " "); got != c.keys {
				t.Errorf("keys afterwards = %q, want %q", got, c.keys)
			}
			if got := strings.Join(do("MGET", "mine"), ""); got != c.mine {
				t.Errorf("calls since the last cleanup = %q, want %q", got, c.mine)
			}
		})
	}
}
