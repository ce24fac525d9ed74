package server

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
)

// settled reports what a new client is told when it sends line: its reply, or "" if that waits for a commit.
func settled(t *testing.T, s *Server, line string) string {
	t.Helper()
	w := newWire(t, s.Dial())
	var c *conn
	s.Do(func() { c = s.clients.all[len(s.clients.all)-1] })
	w.send(line)
	ran, told := false, false
	for !ran {
		s.Do(func() { ran = c.last != nil || c.received > 0 && c.in.Pending() == 0 })
	}
	s.Do(func() {}) // the next turn: this one's output has been sent
	s.Do(func() { told = c.transport.Unsent() > 0 })
	if !told {
		w.conn.Close()
		return ""
	}
	return w.read()
}

// TestUnsavedSettingsAreNotTold sends every command to two servers that differ only in users, scripts and libraries whose commit is under
// way in the one. It must not reply otherwise than the other, which never had them. A diagnostic reply differs anyway, and must not name them.
func TestUnsavedSettingsAreNotTold(t *testing.T) {
	t.Run("own user", func(t *testing.T) { testUnsavedSettings(t, "default") })
	t.Run("another user", func(t *testing.T) { testUnsavedSettings(t, "bob") })
}

func testUnsavedSettings(t *testing.T, restricted string) {
	const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // of "return 1"
	words := []string{"bob", sha, "lib", "f", "lib.tell", "default"}
	// Commands that stop or watch the connection or the server, and what takes long.
	without := strings.Fields("shutdown client|pause client|reply client|kill debug|sleep monitor blpop brpop blmove brpoplpush blmpop bzpopmin bzpopmax bzmpop " +
		"xread xreadgroup wait waitaof migrate quit backup save bgsave bgrewriteaof config|rewrite debug")
	statistics := strings.Fields("acl|log slowlog|get commandlog|get script|stats command command|docs command|info command|list")

	m := newMemoryStore()
	m.auto = true
	with, never := startStored(t, m), startServer(t, nil)
	m.mu.Lock()
	m.auto = false
	m.mu.Unlock()
	a := newWire(t, with.Dial())
	for _, line := range []string{"ACL SETUSER bob on >pw ~* +@all", "ACL SETUSER " + restricted + " -@dangerous", "SCRIPT LOAD 'return 1'",
		"FUNCTION LOAD \"#!lua name=lib\nredis.register_function('f', function() return 1 end)\nredis.register_command{name='lib.tell', arity=-1, callback=function() return 1 end}\""} {
		a.send(line)
	}
	with.await(t, "the library", func() bool { return with.table.Lookup([]byte("lib.tell")) != nil })
	lines := []string{"AUTH bob pw", "HELLO 2 AUTH bob pw", "ACL DRYRUN bob GET k", "EVAL 'return redis.sha1hex(1)' 0", "FCALL f 0", "LIB.TELL", "INFO memory",
		"REPLICAOF NO ONE"}
	for _, spec := range never.table.All() {
		name := strings.ReplaceAll(spec.FullName(), "|", " ")
		if slices.Contains(without, spec.FullName()) || spec.Parent() != nil && slices.Contains(without, spec.Parent().FullName()) || spec.Flags&command.Write != 0 {
			continue
		}
		if slices.Contains([]string{"replicaof", "slaveof", "sync", "psync"}, name) { // they would dial the word, or send no reply
			continue
		}
		least := max(spec.Arity, -spec.Arity) - len(strings.Fields(name))
		if least == 0 {
			lines = append(lines, name)
		}
		for _, word := range words {
			lines = append(lines, name+" "+word+strings.Repeat(" 0", max(0, least-1)))
		}
	}
	told := 0
	for _, line := range lines {
		got := settled(t, with, line)
		if got == "" {
			continue
		}
		told++
		want := settled(t, never, line)
		if spec, _ := never.table.Resolve(bytes.Fields([]byte(line))); spec != nil && spec.IsDiagnostic() {
			names := func(word string) bool { return strings.Count(got, word) > strings.Count(want, word) }
			if slices.Contains(statistics, spec.FullName()) || !slices.ContainsFunc([]string{"bob", sha, "lib.tell"}, names) {
				continue
			}
		}
		if got != want {
			t.Errorf("%s tells before the commit: %.200s\nwithout the change: %.200s", line, got, want)
		}
	}
	t.Logf("%d commands, %d answered before the commit", len(lines), told)
}

// TestAbortedExecWaits: that EXEC aborts tells of another client's write.
func TestAbortedExecWaits(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	a, b, c := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	b.do("WATCH new")
	b.do("MULTI")
	a.send("SET new v")
	<-m.commits
	b.send("EXEC")
	b.silent(c)
	m.sync()
	if got := b.read(); got != "(nil array)" {
		t.Error(got)
	}
}

// TestUndoneSettingsHoldNothing: a library whose transaction was undone is never committed, so nobody may wait for it.
// The script runs long enough to be preempted.
func TestUndoneSettingsHoldNothing(t *testing.T) {
	m := newMemoryStore()
	s := startStored(t, m)
	w := newWire(t, s.Dial())
	w.do("CONFIG SET multi-rollback yes")
	w.do("MULTI")
	w.do("FUNCTION LOAD \"#!lua name=lib\nredis.register_function('f', function() return 1 end)\"")
	w.do("EVAL 'local began = os.clock() while os.clock() - began < 0.2 do end return redis.error_reply(\"no\")' 0")
	if got := w.do("EXEC"); !strings.HasPrefix(got, "-EXECABORT") {
		t.Fatal(got)
	}
	if got := w.do("FUNCTION LIST") + w.do("GET k"); got != "[](nil)" {
		t.Error(got)
	}
}
