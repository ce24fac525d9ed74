package server

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/tests/testutil/testwait"
)

type testSink struct {
	transport.None
	got chan string
}

func (k testSink) Close(bool) { k.got <- "closed" }

func (k testSink) Send(b []byte) (int, error) {
	k.got <- string(b)
	return len(b), nil
}

func TestInternalClient(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.do("ACL SETUSER job on ~job:* +@all")
	sink := testSink{got: make(chan string, 100)}
	var c *conn
	s.Do(func() { c = s.newInternalClient("job", s.acl.Users["job"], sink) })
	submit := func(lines ...string) {
		s.Do(func() {
			for _, line := range lines {
				words, _ := quote.Split(nil, []byte(line))
				c.in.Feed(respclient.AppendCommand(nil, words...))
				c.in.Keep()
			}
			if !c.stopped() {
				s.clients.resumeLater(c)
			}
		})
	}
	expect := func(pattern string) {
		t.Helper()
		for got := ""; !regexp.MustCompile("(?s)^" + pattern + "$").MatchString(got); {
			select {
			case b := <-sink.got:
				got += strings.ReplaceAll(b, "\r\n", " ")
			case <-time.After(testwait.Timeout):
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

	// The command behind a preempted script runs after it.
	submit(`EVAL "while true do end" 0`, "INCR job:n")
	for preempted := false; !preempted; {
		s.Do(func() { preempted = c.executing() })
	}
	w.do("SCRIPT KILL")
	expect(`-ERR Script killed.* :4 `)

	w.do("ACL DELUSER job")
	expect("closed")
}
