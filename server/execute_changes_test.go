package server

import (
	"io"
	"strings"
	"testing"
)

// Dispatch skips the checks for states that the client and the server are not in. A change must apply from the next command on.
func TestChangesApplyWithinAPipeline(t *testing.T) {
	const script = `EVAL "return redis.call('GET', 'k')" 0`
	const library = `FUNCTION LOAD "#!lua name=l\nredis.register_module{}.command{syntax = 'MY.ONE', callback = function() return 1 end}"`
	for name, steps := range map[string][][2]string{
		"commands": {{"GET k", "(nil)"}, {"ACL SETUSER default -get", "OK"}, {"GET k", "-NOPERM"}, {script, "-ERR ACL failure"},
			{"ACL SETUSER default +@all", "OK"}, {"GET k", "(nil)"}, {script, "(nil)"}},
		"keys": {{script, "(nil)"}, {"ACL SETUSER default resetkeys ~a", "OK"}, {"GET a", "(nil)"}, {"GET k", "-NOPERM"},
			{script, "-ERR ACL failure"}},
		"channels": {{"PUBLISH c m", "0"}, {"ACL SETUSER default resetchannels", "OK"}, {"PUBLISH c m", "-NOPERM"}},
		"login":    {{"CONFIG SET requirepass p", "OK"}, {"GET k", "(nil)"}, {"RESET", "RESET"}, {"GET k", "-NOAUTH"}},
		"memory": {{"SET k 1", "OK"}, {"CONFIG SET maxmemory 1", "OK"}, {"SET k 2", "-OOM"}, {"CONFIG SET maxmemory 0", "OK"},
			{"SET k 3", "OK"}},
		"subscription": {{"GET k", "(nil)"}, {"SUBSCRIBE c", "["}, {"GET k", "-ERR Can't execute"}},
		"monitor":      {{"GET k", "(nil)"}, {"MONITOR", "OK"}, {"GET k", "-ERR Replica can't"}},
		"table":        {{"MY.ONE", "-ERR unknown"}, {library, `"l"`}, {"MY.ONE", "1"}, {"FUNCTION FLUSH", "OK"}, {"MY.ONE", "-ERR unknown"}},
		"slow log": {{"CONFIG SET slowlog-log-slower-than -1", "OK"}, {"SLOWLOG RESET", "OK"}, {"GET k", "(nil)"}, {"SLOWLOG LEN", "0"},
			{"CONFIG SET slowlog-log-slower-than 0", "OK"}, {"GET k", "(nil)"}, {"SLOWLOG LEN", "2"}},
		"large requests": {{"CONFIG SET commandlog-request-larger-than 100", "OK"}, {"GET " + strings.Repeat("k", 90), "(nil)"},
			{"COMMANDLOG LEN LARGE-REQUEST", "1"}},
		"large replies": {{"SETRANGE k 99 x", "100"}, {"CONFIG SET commandlog-reply-larger-than 100", "OK"}, {"GET k", `"`},
			{"COMMANDLOG LEN LARGE-REPLY", "1"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, pipeline := newWire(t, startServer(t, nil).Dial()), ""
			for _, step := range steps {
				pipeline += step[0] + "\r\n"
			}
			go io.WriteString(c.conn, pipeline)
			for i, step := range steps {
				if got := c.read(); !strings.HasPrefix(got, step[1]) {
					t.Errorf("command %d, %s = %s, want %s", i, step[0], got, step[1])
				}
			}
		})
	}
}

func TestPermissionsChangeWhileAScriptIsPreempted(t *testing.T) {
	s := startServer(t, nil)
	slow := startSlow(t, s, "local function get() return redis.call('GET', 'k') end get()", "return get()")
	newWire(t, s.Dial()).expect("ACL SETUSER default -get", "OK")
	if got := slow.end(); !strings.HasPrefix(got, "-ERR ACL failure") {
		t.Errorf("the script replied %s, want an ACL failure", got)
	}
}
