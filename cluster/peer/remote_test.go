package peer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func echo(c net.Conn) {
	go func() {
		defer c.Close()
		_, _ = io.Copy(c, c)
	}()
}

func mustEcho(t *testing.T, c net.Conn, err error) {
	t.Helper()
	got := make([]byte, 4)
	if err == nil {
		defer c.Close()
		if _, err = io.WriteString(c, "PING"); err == nil {
			_, err = io.ReadFull(c, got)
		}
	}
	if string(got) != "PING" {
		t.Errorf("echo = %q, %v; want PING", got, err)
	}
}

// reaches waits until a message of each class gets from one node to another.
func reaches(t *testing.T, from, to *node) {
	t.Helper()
	for _, kind := range []raftpb.MessageType{raftpb.MsgHeartbeat, raftpb.MsgApp} {
		testwait.For(t, kind.String()+" to arrive", func() bool {
			from.Send([]*raftpb.Message{{Type: &kind, From: &from.ID, To: &to.ID}})
			return len(to.messages) > 0 && (<-to.messages).GetType() == kind
		})
	}
}

func pair(t *testing.T) (a, b *node) {
	a, b = newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	for _, n := range []*node{a, b} {
		n.store = writeStore(t, 1)
		n.Attach(n)
		n.Accept(echo)
		n.AcceptShards(echo)
	}
	return a, b
}

// Everything works in both directions although only one node can dial.
func TestOneWorkingDirection(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	a.Members([]cluster.Node{b.member()})
	outdated := a.member()
	outdated.Port = freePort(t)
	b.Members([]cluster.Node{outdated})
	reaches(t, b, a)
	testwait.For(t, "a snapshot", func() bool { return b.FetchCopy(1) == nil })
	c, err := b.Dial(1)
	mustEcho(t, c, err)

	c, err = a.DialNode(t.Context(), b.member())
	mustEcho(t, c, err)
	c, err = b.DialBulk(t.Context(), outdated)
	mustEcho(t, c, err)
}

func TestOldPeerIsRefused(t *testing.T) {
	t.Parallel()
	const want = "a rolling upgrade starts from 0.7.0"
	for _, version := range []byte{1, refusedProtocol} {
		var logged atomic.Bool
		a := newNode(t, 1, freePort(t), func(o *Options) {
			o.Logf = func(format string, args ...any) {
				logged.CompareAndSwap(false, strings.Contains(fmt.Sprintf(format, args...), want))
			}
		})
		old := newNode(t, 2, freePort(t), func(o *Options) { o.newest = version })
		for _, n := range []*node{a, old} {
			n.AcceptShards(echo)
		}

		var answer hello
		err := old.reach(t.Context(), t.Context(), a.member(), func(c *secured) error {
			return errors.Join(writeJSON(c, hello{Self: old.Self, Want: wantShard}), readJSON(c, &answer), c.Close())
		})
		if version == refusedProtocol && !strings.Contains(answer.Refusal, want) { // protocol 1 has no way to tell
			t.Errorf("a dialer of protocol %d is told %q (%v), want %q", version, answer.Refusal, err, want)
		}
		testwait.For(t, "the refusal in the log", logged.Load)

		if _, err := a.DialNode(t.Context(), old.member()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("dial a node of protocol %d: %v, want %q", version, err, want)
		}
	}
}

func TestManyStreamsAndASlowReader(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	a, b := pair(t)
	var lookups atomic.Int32
	a.names.Lookup = func(string) ([]string, error) {
		if lookups.Add(1) > 1 {
			<-t.Context().Done() // DNS has gone silent
		}
		return []string{"127.0.0.1"}, nil
	}
	a.Members([]cluster.Node{{ID: 2, Host: "b.test", Port: b.Port}})
	slow, err := a.Dial(2)
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	_ = slow.SetWriteDeadline(time.Now().Add(testwait.Workload(time.Second)))
	if n, err := slow.Write(make([]byte, 256<<20)); err == nil {
		t.Fatalf("%d bytes were buffered for a stream that is not read", n)
	}
	var clients sync.WaitGroup
	for range 3000 {
		clients.Go(func() {
			c, err := a.Dial(2)
			mustEcho(t, c, err)
		})
	}
	clients.Wait()
	r, _ := a.member2()
	ch, _ := r.channel(classStreams)
	testwait.For(t, "only the slow stream to be left", func() bool { return ch.mux.count() == 1 && ch.mux.session.NumStreams() == 1 })
}

func (n *node) member2() (*remote, error) { return n.Transport.member(2) }

// A write that is held up in the network is delivered only if its client has not left meanwhile.
func TestAbandonedWriteDoesNotArrive(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	got := make(chan string, 10)
	b.Accept(func(c net.Conn) {
		defer c.Close()
		for buf := make([]byte, 100); ; {
			n, err := c.Read(buf)
			if got <- string(buf[:n]); err != nil {
				return
			}
		}
	})
	cable := newCable(t, b)
	a.Members([]cluster.Node{{ID: 2, Host: "127.0.0.1", Port: cable.port}})
	for _, leaves := range []bool{false, true} {
		c, err := a.Dial(2)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(c, "first")
		<-got
		cable.Pause()
		_, _ = io.WriteString(c, "late")
		time.Sleep(testwait.Workload(100 * time.Millisecond)) // the client's timeout
		if leaves {
			c.(*stream).Abort()
		}
		time.Sleep(testwait.Workload(4*maxLateness + 2*c.(*stream).RoundTrip())) // the rest of the outage
		cable.Resume()
		all := <-got
		if want := map[bool]string{false: "late", true: ""}[leaves]; all != want {
			t.Errorf("client leaves: %v; the server read %q, want %q", leaves, all, want)
		}
		if c.Close(); !leaves {
			<-got
		}
	}
}

// The heartbeats of the other channels must not hide one that is stuck.
func TestStuckChannelIsReset(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	a, b := pair(t)
	a.Members([]cluster.Node{b.member()})
	reaches(t, a, b)
	r, _ := a.member2()
	log, _ := r.channel(classLog)
	control, _ := r.channel(classControl)
	b.Tune(0, 0) // the default limits of silence
	log.writing.Lock()
	b.log.await(t, "the log connection with "+a.Self.Addr()+" makes no progress")
	log.writing.Unlock()
	reaches(t, a, b)
	if now, _ := r.channel(classControl); now != control || b.Stalls() != 1 {
		t.Errorf("the control channel was replaced (%v), or %d stalls are counted instead of 1", now != control, b.Stalls())
	}
}

func TestCopiedDirectoryIsRefusedByOthers(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	b.Members([]cluster.Node{a.member()})
	reaches(t, b, a)
	clone := newNode(t, 2, freePort(t), func(o *Options) { o.Self.Port = b.Port })
	clone.Members([]cluster.Node{a.member()})
	clone.log.await(t, "another process with the identity of "+b.Self.Addr())
	reaches(t, a, b)
}

func TestMisdirectedCallReachesNoShard(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	b.AcceptShards(func(c net.Conn) {
		if n, _ := c.Read(make([]byte, 1)); n > 0 {
			t.Error("the call was served")
		}
	})
	a.names.Lookup = func(string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	_, err := a.DialNode(t.Context(), cluster.Node{ID: 3, Host: "c.test", Port: b.Port})
	if err == nil || !strings.Contains(err.Error(), "which is the node "+b.Self.Addr()) {
		t.Errorf("got %v, want the name of the node that answered", err)
	}
}

type retainer struct {
	*node
	checkpoints, reports atomic.Int32
}

func (r *retainer) Checkpoint(dir string) (uint64, error) {
	r.checkpoints.Add(1)
	return r.node.Checkpoint(dir)
}

func (r *retainer) RetainLog(_, _ uint64) { r.reports.Add(1) }

// A snapshot of one file takes 25 minutes, and its connection breaks every 11.
func TestSnapshotOutlastsEveryTimeout(t *testing.T) {
	store, from, to := writeStore(t, 24), t.TempDir(), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		sender := &Transport{opts: Options{Dir: from}, ctx: t.Context(), out: map[uint64]*outCopy{}}
		r := &retainer{node: &node{store: store}}
		sender.self.Store(&Self{})
		sender.replica.Store(new(Replica(r)))
		sender.Tune(0, 16<<10)
		start, err := time.Now(), errors.New("not begun")
		for attempt := 0; err != nil && attempt < 4; attempt++ {
			near, far := net.Pipe()
			var sending sync.WaitGroup
			sending.Go(func() { sender.sendCopy(far, cluster.Node{ID: 2}) })
			breaks := time.AfterFunc(11*time.Minute, func() { near.Close() })
			_, err = receiveCopy(near, to, nil)
			breaks.Stop()
			sending.Wait()
		}
		if took := time.Since(start); err != nil || took < 25*time.Minute || took > 26*time.Minute || r.checkpoints.Load() != 1 {
			t.Fatalf("after %v and %d checkpoints: %v; want one transfer of 25.6 minutes", took, r.checkpoints.Load(), err)
		}
		if r.reports.Load() < 300 {
			t.Errorf("the replica heard %d times of the progress", r.reports.Load())
		}
		<-time.After(2 * copyWatch)
	})
	compare(t, filepath.Join(to, "store"), store)
}

func TestCorruptPartIsFetchedAgain(t *testing.T) {
	dir, path := t.TempDir(), filepath.Join(writeStore(t, 1), "a")
	if err := os.WriteFile(filepath.Join(dir, "a"+partial), bytes.Repeat([]byte{9}, 1000), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, corrupt := range []bool{true, false} {
		near, far := net.Pipe()
		_, parts := receivedFiles(dir)
		go func() { _ = sendFile(far, path, parts["a"]) }()
		var f copiedFile
		if err := errors.Join(readJSON(near, &f), receiveFile(near, dir, f)); (err != nil) != corrupt {
			t.Fatalf("with a corrupt part: %v; error %v", corrupt, err)
		}
	}
	compare(t, dir, filepath.Dir(path))
}

func FuzzChannel(f *testing.F) {
	c := &channel{}
	c.enqueue(framePing, nil)
	c.enqueue(frameData, appendMessage(nil, message(1, 2, 3, "x")))
	f.Add(c.pending)
	f.Fuzz(func(t *testing.T, data []byte) {
		c := newChannel(&secured{reader: bufio.NewReader(bytes.NewReader(data))}, classLog, true, "", time.Now())
		if n, _ := io.Copy(io.Discard, struct{ io.Reader }{c}); n > int64(len(data)) {
			t.Errorf("%d bytes were read from %d", n, len(data))
		}
	})
}
