package server

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/resp"
)

type testSink chan string

func (k testSink) replies(b []byte) { k <- string(b) }
func (k testSink) closed()          { k <- "closed" }

func TestInternalClient(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.do("ACL SETUSER job on ~job:* +@all")
	sink := make(testSink, 100)
	var c *conn
	s.Do(func() { c = s.newInternalClient("job", s.acl.users["job"], sink) })
	submit := func(lines ...string) {
		s.Do(func() {
			for _, line := range lines {
				words, _ := resp.SplitWords([]byte(line))
				s.clients.submit(c, words...)
			}
		})
	}
	expect := func(pattern string) {
		t.Helper()
		for got := ""; !regexp.MustCompile("(?s)^" + pattern + "$").MatchString(got); {
			select {
			case b := <-sink:
				got += strings.ReplaceAll(b, "\r\n", " ")
			case <-time.After(20 * time.Second):
				t.Fatalf("got %q, want %s", got, pattern)
			}
		}
	}
	submit("INCR job:n", "SET other 1", "MULTI", "INCR job:n", "EXEC")
	expect(`:1 -NOPERM .* \+OK \+QUEUED \*1 :2 `)

	submit("BLPOP job:q 0")
	submit("INCR job:n")
	w.do("RPUSH job:q x")
	expect(`\*2 \$5 job:q \$1 x :3 `)

	// A command that is submitted while the client's script is preempted runs after it.
	submit(`EVAL "while true do end" 0`)
	for preempted := false; !preempted; {
		s.Do(func() { preempted = c.executing() })
	}
	submit("INCR job:n")
	w.do("SCRIPT KILL")
	expect(`-ERR Script killed.* :4 `)

	w.do("ACL DELUSER job")
	expect("closed")
}
