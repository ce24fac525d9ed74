package diff

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// The functions of the table redis treat odd arguments as those of Redis 8.8 do.
func TestLuaAPIArguments(t *testing.T) {
	c, peer := proctest.Dial(t, proctest.Start(t, proctest.Build(t))), proctest.Dial(t, redistest.Redis88.Start(t))
	for _, name := range []string{"acl_check_cmd", "log", "set_repl", "setresp", "sha1hex", "status_reply", "error_reply",
		"replicate_commands", "breakpoint", "debug", "call", "pcall"} {
		for _, args := range []string{"", "nil", "{}", "true", "2", "9", "-1", "2.5", "3.5", "'2'", "'x'", "9, 'x'", "-1, 'x'", "'1', 'x'",
			"3.5, 'x'", "-0.5, 'x'", "0, {}", "'get'", "'get', 'k'", "'get', 'k', 'l'", "'get', {}", "'object'", "'object', 'x'",
			"'object', 'encoding'"} {
			script := "return redis." + name + "(" + args + ")"
			want := peer.Try("EVAL", script, "0")
			if strings.Contains(want, "Wrong number of args for redis.acl_check_cmd") { // see docs/reference/compatibility.md
				want = peer.Try("EVAL", "return true", "0")
			}
			if got := c.Try("EVAL", script, "0"); got != want {
				t.Errorf("%s: got %s, want %s", script, got, want)
			}
		}
	}
}

func TestListsWithHoles(t *testing.T) {
	source, err := os.ReadFile("../../scripting/testdata/holes.lua")
	if err != nil {
		t.Fatal(err)
	}
	for name, addr := range map[string]string{"evald": proctest.Start(t, proctest.Build(t)), "Redis": redistest.Redis88.Start(t)} {
		c := proctest.Dial(t, addr)
		c.Do("FUNCTION", "LOAD", "#!lua name=holes\n"+string(source)+"redis.register_function('holes', holes)")
		for n := 1; n <= 300; n += 1 + n/34*30 {
			for hole := 1; hole <= n; hole += 1 + n/34*6 {
				for _, call := range [][]string{{"FCALL", "holes"}, {"EVAL", string(source) + "return holes(KEYS, ARGV)"}} {
					args := slices.Concat(call[1:], []string{strconv.Itoa(n)}, slices.Repeat([]string{strconv.Itoa(hole)}, 2*n))
					if got := c.Try(call[0], args...); got != "same" {
						t.Fatalf("%s on %s: %s", call[0], name, got)
					}
				}
			}
		}
	}
}
