package server

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// startOnDisk starts a server whose inline commits wait for m.disk. later lets time pass until the clients that have read
// so far no longer count as readers.
func startOnDisk(t *testing.T) (s *Server, m *memoryStore, later func()) {
	t.Helper()
	var clock atomic.Int64
	clock.Store(1e15)
	m = newMemoryStore()
	m.disk = make(chan bool)
	s = startServer(t, func(o *Options) {
		o.OpenStore = func(string, string) (Store, error) { return m, nil }
		o.Clock = clock.Load
	})
	return s, m, func() { clock.Add(readersGone * 1000) }
}

// TestSlowDiskDoesNotStopTheLoop: while the loop's goroutine waits for the disk, another one answers readers. The writer gets
// its reply when the disk has moved.
func TestSlowDiskDoesNotStopTheLoop(t *testing.T) {
	s, m, later := startOnDisk(t)
	writer, reader := newWire(t, s.Dial()), newWire(t, s.Dial())
	for range 5 {
		later()
		writer.send("INCR k")
		seq := <-m.commits
		if got := reader.do("GET other"); got != "(nil)" { // answered while the disk stands
			t.Fatal(got)
		}
		if m.Durable() >= seq {
			t.Fatal("durable on a disk that stands still")
		}
		writer.silent(reader)
		m.disk <- true
		writer.read()
	}
	if got := reader.do("GET k"); got != `"5"` {
		t.Fatal(got)
	}
	later()
	for range 5 { // on a quick disk the loop keeps its goroutine
		writer.send("INCR k")
		<-m.commits
		m.disk <- true
		writer.read()
	}
	if got := reader.do("GET k"); got != `"10"` {
		t.Fatal(got)
	}
}

// TestSlowDiskHoldsTurnsBehindIt: what is written while the disk stands is acknowledged in order, and the end of the server waits for the disk.
func TestSlowDiskHoldsTurnsBehindIt(t *testing.T) {
	s, m, later := startOnDisk(t)
	first, second, reader := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	later()
	first.send("SET a 1")
	<-m.commits
	reader.do("GET other") // another goroutine runs the loop
	second.send("GET a")   // sees what is not durable
	second.silent(reader)
	m.disk <- true
	if got := first.read() + " " + second.read(); got != `OK "1"` {
		t.Fatal(got)
	}
	later()
	first.send("SET a 2")
	<-m.commits
	closed := make(chan struct{})
	go func() {
		s.Close()
		close(closed)
	}()
	m.disk <- true
	if got := first.read(); got != "OK" {
		t.Fatal(got)
	}
	<-closed
}

// TestNoInlineSyncBesideReaders: while clients read, the store syncs every turn beside the loop.
func TestNoInlineSyncBesideReaders(t *testing.T) {
	s, m, later := startOnDisk(t)
	writer, reader := newWire(t, s.Dial()), newWire(t, s.Dial())
	later()
	reader.do("GET other")
	for range 5 {
		writer.send("INCR k")
		<-m.commits
		reader.do("GET other")
		m.sync()
		writer.read()
	}
	later()
	writer.send("INCR k")
	<-m.commits
	m.disk <- true
	writer.read()

	later()
	go writer.conn.Write([]byte("*2\r\n$3\r\nGET\r\n$5\r\nother\r\n*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n")) // who sends both at once waits for the disk
	<-m.commits
	m.disk <- true
	if got := writer.read() + " " + writer.read(); got != "(nil) 7" {
		t.Error(got)
	}
}

// TestTheEndSendsEveryReply: those of a last turn too.
func TestTheEndSendsEveryReply(t *testing.T) {
	s, m, _ := startOnDisk(t) // the clock stands: who has read is still there
	newWire(t, s.Dial()).do("GET other")
	var writers []*wire
	for range 24 {
		w := newWire(t, s.Dial())
		w.send("INCR k")
		<-m.commits
		writers = append(writers, w)
	}
	go s.Close()
	for i, w := range writers {
		if got, want := w.read(), fmt.Sprint(i+1); got != want {
			t.Errorf("client %d: %s", i, got)
		}
	}
}
