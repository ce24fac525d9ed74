package server

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/server/poll"
)

// If short and long commands are ready, the short ones run first. In the next turn it is the others' turn, even if short ones
// are ready again.
func TestShortCommandsRunFirst(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	long, short := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	id := func(w *wire) uint64 {
		n, err := strconv.ParseUint(w.do("CLIENT ID"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	longID, shortID := id(long), id(short)
	for _, tt := range []struct {
		owed int64
		want string
	}{{0, `["short" "long"]`}, {1, `["long" "short"]`}} {
		s.Do(func() {
			s.clients.byID[longID].flags |= isSlow
			s.clients.byID[shortID].flags &^= isSlow // the machine may be busy
			long.send("RPUSH order long")
			short.send("RPUSH order short")
			var ready []poll.Event
			for len(ready) < 2 {
				ready, _ = s.sockets.Wait(ready[:0], 1000)
			}
			s.sched.owed = tt.owed
			s.sched.serve(ready)
		})
		long.read()
		short.read()
		if got := short.do("LRANGE order 0 -1"); got != tt.want {
			t.Errorf("with %d ns owed to long commands the order is %s, want %s", tt.owed, got, tt.want)
		}
		short.do("DEL order")
	}
}

// A client that always has more to send must not keep others from their long commands.
func TestLongCommandsTakeTurns(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	busy, other := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	busy.do("PING")
	other.do("PING")
	s.Do(func() {
		clock, passed := s.env.Nanotime, int64(0)
		defer func() { s.env.Nanotime = clock }()
		s.env.Nanotime = func() int64 { passed += longCommand; return clock() + passed } // the commands are long
		clients := slices.Clone(s.clients.all)                                           // busy is the first
		other.send("RPUSH order other")
		for range 2 {
			busy.send("RPUSH order busy")
			var ready []poll.Event
			for len(ready) < 2 {
				ready, _ = s.sockets.Wait(ready[:0], 1000)
			}
			for i, c := range clients {
				c.flags |= isSlow
				ready[i].FD = c.socket.FD()
			}
			s.sched.serve(ready)
		}
	})
	busy.read()
	busy.read()
	if got, want := busy.do("LRANGE order 0 -1"), `["busy" "other" "busy"]`; got != want {
		t.Errorf("the order is %s, want %s", got, want)
	}
}

func TestShortFirst(t *testing.T) {
	s := &Server{}
	s.sched.clients = &s.clients
	s.clients.byFD = []*conn{{flags: isSlow}, {}, nil, {flags: isSlow}, {}, {flags: isSlow}}
	events := []poll.Event{{FD: 0}, {FD: 1}, {FD: 2}, {FD: 3}, {FD: 9}, {FD: 4}, {FD: 5}} // 2 and 9 are no clients
	short := s.sched.shortFirst(events)
	var order []int
	for _, ev := range events {
		order = append(order, ev.FD)
	}
	if want := []int{1, 2, 9, 4, 0, 3, 5}; short != 4 || !slices.Equal(order, want) {
		t.Errorf("%d short ones in %v, want 4 in %v", short, order, want)
	}
}

// A storm of connections must not hold up those who are connected.
func TestConnectionsAreAcceptedInPortions(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	newWire(t, dialNet(t, s.Addr())).do("PING")
	s.Do(func() {
		for range 3 * maxAccepts {
			dialNet(t, s.Addr())
		}
		ready, _ := s.sockets.Wait(nil, 1000)
		s.sched.serve(ready)
		if n := len(s.clients.all) - 1; n == 0 || n > maxAccepts {
			t.Errorf("%d connections were accepted in one turn", n)
		}
	})
}

// A huge command that arrives must not hold up the others.
func TestMuchInputIsLong(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	c := dialNet(t, s.Addr())
	if _, err := c.Write([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000\r\n" + strings.Repeat("x", 400_000))); err != nil {
		t.Fatal(err)
	}
	s.await(t, "the client to count as slow", func() bool { return len(s.clients.all) > 0 && s.clients.all[0].flags&isSlow != 0 })
}
