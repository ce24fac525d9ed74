package server

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/logs"
)

// limitFiles sets the process's limit of open files until the test ends, or undo is called.
func limitFiles(t *testing.T, n uint64) (undo func()) {
	t.Helper()
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: n, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	undo = func() {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(undo)
	return undo
}

// TestMaxClientsFollowsTheLimit starts under a limit of open files that is too low for maxclients.
func TestMaxClientsFollowsTheLimit(t *testing.T) {
	limitFiles(t, 400)
	var said lines
	s := startServer(t, func(o *Options) {
		o.Log, o.StoreFiles, o.Config["http-port"], o.Config["io-threads"] = logs.New(&said), 62, "1", "3"
	})
	w := newWire(t, s.Dial())
	for _, step := range [][2]string{
		{"CONFIG GET maxclients", `["maxclients" "200"]`},
		{"CONFIG SET maxclients 201", "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - The operating system is not able to handle the specified number of clients, try with 200"},
		{"CONFIG SET maxclients 200", "OK"},
	} {
		if got := w.do(step[0]); got != step[1] {
			t.Errorf("%s: %s", step[0], got)
		}
	}
	if said.count("maxclients=200 requested=10000") != 1 {
		t.Error(said.buf.String())
	}
}

// TestNoDescriptorLeft lets a client come when the process has no descriptor left: the loop says so once, does not look at the listening
// socket in every turn, and takes the client when there is one again.
func TestNoDescriptorLeft(t *testing.T) {
	var said lines
	s := startServer(t, func(o *Options) { o.Addr, o.Log = "127.0.0.1:0", logs.New(&said) })
	w := newWire(t, s.Dial())
	var late net.Conn
	var allow func()
	s.Do(func() { // the loop does not accept meanwhile
		late = dialNet(t, s.Addr())
		allow = limitFiles(t, 1)
	})
	for yielding := false; !yielding; {
		w.do("PING")
		s.Do(func() { yielding = s.listeners.All[0].Suspended })
	}
	for range 20 {
		s.Do(s.listeners.Resume)
		w.do("PING")
	}
	if n := said.count("cannot accept pending connections"); n != 1 {
		t.Errorf("said %d times", n)
	}
	allow()
	if got := newWire(t, late).do("PING"); got != "PONG" {
		t.Error(got)
	}
}
