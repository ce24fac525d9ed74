package server

import (
	"fmt"
	"strings"
	"testing"
)

// TestHotPathAllocs: from parsed bytes to written reply nothing is allocated. It drives the loop's own functions on the test's
// goroutine, in place of the loop.
func TestHotPathAllocs(t *testing.T) {
	s, err := New(Options{Addr: "none", Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.closeAll() })
	sharedBundle() // a new server reads it in the background, and AllocsPerRun counts every goroutine
	s.tick()
	c := s.newConn()
	run := func(lines string) {
		buf := []byte(nil)
		for _, line := range strings.Split(lines, "\n") {
			words := strings.Fields(line)
			buf = fmt.Appendf(buf, "*%d\r\n", len(words))
			for _, w := range words {
				buf = fmt.Appendf(buf, "$%d\r\n%s\r\n", len(w), w)
			}
		}
		turn := func() {
			c.in.Feed(buf)
			s.process(c)
			for c.flags&isResumed != 0 { // the machine was busy with something else
				s.sched.resume()
			}
			c.out.Discard()
			clear(s.clients.dirty)
			s.clients.dirty, c.flags = s.clients.dirty[:0], c.flags&^dirtyOut
			s.commit()
		}
		turn()
		if n := testing.AllocsPerRun(200, turn); n != 0 {
			t.Errorf("%.20q: %v allocations, want 0", lines, n)
		}
	}
	run("SET k 1\nSET key:000001 value")
	run("GET k\nGET key:000001\nGET missing")
	run("HSET h f v")
	run("HGET h f\nHGET h missing")
	run("ZADD z 1.5 m")
	run("ZSCORE z m")
	run("INCR k")
	run("TIME")
	run("TIME\nTIME\nTIME")
	run("PING")
	run("EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0") // NOSCRIPT: an error costs nothing either

	for i := 0; !c.DB.OutgrowsCache(); i++ {
		s.execute(c, [][]byte{[]byte("INCR"), fmt.Append(nil, i)})
	}
	get := []byte("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
	c.in.Feed(get)
	conns, arrivals := []*conn{c, c}, []arrival{{c: c, data: get}, {c: c, data: get}}
	if n := testing.AllocsPerRun(200, func() { prefetchFirst(conns); prefetchArrivals(arrivals) }); n != 0 {
		t.Errorf("prefetching: %v allocations, want 0", n)
	}
}

// BenchmarkCommand is one command from received bytes to the reply in the output buffer.
func BenchmarkCommand(b *testing.B) {
	for _, line := range []string{"SET key:000000000001 xxx", "GET key:000000000001", "PING", "INCR n", "HSET h f v", "ZADD z 1 m", "LPUSH l a", "SADD s a", "SETRANGE big 100000 x", "SETRANGE mid 3000 x", "EVALSHA a42059b356c875f0717db19a51f6aaca9ae659ea 0"} {
		b.Run(strings.Fields(line)[0], func(b *testing.B) {
			s, err := New(Options{Addr: "none", Dir: b.TempDir()})
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { s.closeAll() })
			s.tick()
			c := s.newConn()
			words := strings.Fields(line)
			buf := fmt.Appendf(nil, "*%d\r\n", len(words))
			for _, w := range words {
				buf = fmt.Appendf(buf, "$%d\r\n%s\r\n", len(w), w)
			}
			b.ReportAllocs()
			for b.Loop() {
				c.in.Feed(buf)
				s.process(c)
				c.out.Discard()
				s.commit()
			}
		})
	}
}
