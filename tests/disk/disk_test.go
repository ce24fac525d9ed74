// Package disk tests real processes on small disks: that space comes back, and that a full disk always has a way out. The disks are
// tmpfs mounts, so the tests are skipped without permission to mount.
package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

const (
	kb = 1 << 10
	mb = 1 << 20

	recoveryTime = time.Minute      // from deleting the data until writes are accepted
	replyTime    = testwait.Timeout // for a pipeline, a start, a shutdown or an election
)

func build(t *testing.T) string { return proctest.Build(t) }

// noise is incompressible. Values are slices of it, so a ledger of them takes no memory.
var noise = sync.OnceValue(func() string {
	b := make([]byte, 64*mb)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
})

// A service is one server or a Raft group, with a disk for each node, and a client's connection to it.
type service struct {
	t     *testing.T
	bin   string
	args  []string
	sizes []int // of the disks, in bytes
	dirs  []string
	nodes []*proctest.Process
	group *proctest.Cluster // nil for one server

	socket net.Conn
	client *respclient.Client // nil: not connected
}

// serve starts a node on a disk of each size. args are further arguments of `evald serve`.
func serve(t *testing.T, bin string, sizes []int, args ...string) *service {
	s := &service{t: t, bin: bin, args: args, sizes: sizes}
	if len(sizes) > 1 {
		s.group = proctest.NewCluster(t, bin, len(sizes), args...)
		s.nodes = s.group.Nodes
	} else {
		s.nodes = make([]*proctest.Process, 1)
	}
	for i, size := range sizes {
		if s.group != nil {
			s.dirs = append(s.dirs, s.group.Dir(i))
		} else {
			s.dirs = append(s.dirs, t.TempDir())
		}
		proctest.MountDisk(t, s.dirs[i], size)
	}
	t.Cleanup(s.close)
	s.start(s.all()...)
	if s.group != nil {
		s.group.AwaitWhole(t)
	}
	return s
}

func (s *service) close() {
	s.disconnect()
	if s.t.Failed() {
		for i, dir := range s.dirs {
			usage, _ := proctest.Command("sh", "-c", `cd "$0" && df -k . && du -ak . | sort -rn | head -80`, dir).CombinedOutput()
			s.t.Logf("the disk of node %d:\n%s", i, usage)
		}
	}
	if p := s.nodes[0]; s.group == nil && p != nil { // a group does this itself
		if s.t.Failed() {
			p.Signal(syscall.SIGQUIT) // its log gets the stacks
			<-p.Done
		}
		p.Kill()
		if log := p.Log(); s.t.Failed() || strings.Contains(log, "panic") {
			s.t.Errorf("the server's log:\n%s", log)
		}
	}
}

func (s *service) all() (nodes []int) {
	for i := range s.nodes {
		nodes = append(nodes, i)
	}
	return nodes
}

func (s *service) start(nodes ...int) {
	s.t.Helper()
	if s.group != nil {
		for _, i := range nodes {
			s.group.Start(s.t, i)
		}
		return
	}
	p, err := proctest.Run(s.bin, append([]string{"--dir", s.dirs[0]}, s.args...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.nodes[0] = p
	if err := p.Ready(replyTime); err != nil {
		s.t.Fatal(err)
	}
}

// restart ends nodes with a signal, and starts them again.
func (s *service) restart(signal syscall.Signal, nodes ...int) {
	s.t.Helper()
	s.checkRunning()
	for _, i := range nodes {
		s.nodes[i].Signal(signal)
	}
	s.revive(nodes...)
}

// revive waits for the end of nodes that have got a signal, and starts them again.
func (s *service) revive(nodes ...int) {
	s.t.Helper()
	s.disconnect()
	for _, i := range nodes {
		select {
		case <-s.nodes[i].Done:
		case <-time.After(replyTime):
			s.nodes[i].Signal(syscall.SIGQUIT) // its log gets the stacks
			<-s.nodes[i].Done
			s.t.Fatalf("node %d has not shut down after %v", i, replyTime)
		}
		if log := s.nodes[i].Log(); strings.Contains(log, "panic") {
			s.t.Fatalf("node %d has panicked", i)
		}
	}
	s.start(nodes...)
}

func (s *service) checkRunning() {
	s.t.Helper()
	for i, p := range s.nodes {
		select {
		case <-p.Done:
			s.t.Fatalf("node %d has exited by itself", i)
		default:
		}
	}
}

func (s *service) leader() int {
	if s.group == nil {
		return 0
	}
	return s.group.Leader(s.t)
}

func (s *service) connect() {
	s.t.Helper()
	if s.client != nil {
		return
	}
	s.checkRunning()
	socket, err := net.Dial("tcp", s.nodes[s.leader()].Addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.socket, s.client = socket, respclient.New(socket)
}

func (s *service) disconnect() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

// A result is a reply, or the error that has ended the connection.
type result struct {
	resp.Value
	err error
}

func (r result) is(codes ...string) bool {
	var reply respclient.Error
	for _, code := range codes {
		if errors.As(r.err, &reply) && strings.HasPrefix(string(reply), code) {
			return true
		}
	}
	return false
}

func (r result) refused() bool {
	return r.is("MISCONF", "EXECABORT Transaction discarded because of: MISCONF")
}

func (r result) redirected() bool { return r.is("MOVED", "CLUSTERDOWN", "TRYAGAIN", "LOADING") }
func (r result) unknown() bool    { return r.err != nil && !r.is("") }

func (r result) String() string {
	if r.err != nil {
		return r.err.Error()
	}
	return r.Value.String()
}

// pipeline sends commands to the leader, once, and returns a result for each.
func (s *service) pipeline(commands ...[]string) []result {
	s.t.Helper()
	s.connect()
	_ = s.socket.SetDeadline(time.Now().Add(replyTime))
	for _, c := range commands {
		s.client.Send(c...)
	}
	results, lost, moved := make([]result, len(commands)), s.client.Flush(), false
	for i := range results {
		r := &results[i]
		if r.err = lost; lost == nil {
			r.Value, r.err = s.client.Receive()
		}
		if timeout := net.Error(nil); errors.As(r.err, &timeout) && timeout.Timeout() && lost == nil && !s.lacksMajority() {
			s.t.Fatalf("no reply to %s within %v", brief(commands[i]), replyTime)
		}
		if r.unknown() {
			lost = r.err
		}
		moved = moved || r.redirected()
	}
	if lost != nil || moved {
		s.disconnect()
	}
	return results
}

// lacksMajority reports whether one node of a group has stopped, and a follower reports a full disk or waits for a snapshot that does not
// fit. Writes that are in flight then wait for either to return. So does the leader's INFO, which is why all nodes are asked at once.
func (s *service) lacksMajority() bool {
	running, full := 0, make(chan bool, len(s.nodes))
	for i, p := range s.nodes {
		select {
		case <-p.Done:
		default:
			if running++; s.group == nil {
				return false
			}
			go func() {
				info, _ := s.group.Do(i, "INFO", "persistence", "replication")
				full <- strings.Contains(info, "role:slave") && (strings.Contains(info, "store_refusing_writes:1") ||
					strings.Contains(info, "still catching up") && strings.Contains(p.Log(), "more free space"))
			}()
		}
	}
	for range running {
		if <-full {
			return running < len(s.nodes)
		}
	}
	return false
}

// do runs a command that may be repeated. Only a group may need several attempts, while its leader changes.
func (s *service) do(args ...string) (r result) {
	s.t.Helper()
	s.within(replyTime, "a leader's reply to "+brief(args), func() bool {
		r = s.pipeline(args)[0]
		return s.group == nil || !r.unknown() && !r.redirected()
	})
	return r
}

// must is do for a command that must succeed.
func (s *service) must(args ...string) result {
	s.t.Helper()
	r := s.do(args...)
	if r.err != nil {
		s.t.Fatalf("%s: %v", brief(args), r.err)
	}
	return r
}

func (s *service) want(want string, args ...string) {
	s.t.Helper()
	if got := s.do(args...).String(); got != want {
		s.t.Fatalf("%s = %.200q, want %.200q", brief(args), got, want)
	}
}

// within polls until done returns true. All nodes must keep running.
func (s *service) within(limit time.Duration, what string, done func() bool) {
	s.t.Helper()
	for range testwait.PollsWithin(limit) {
		if done() {
			return
		}
		s.checkRunning()
	}
	s.t.Fatalf("waited %v for %s", limit, what)
}

const valueBytes = 32 * kb

// nth returns the key and the value that write and fill use for the nth write.
func nth(prefix string, n int) (key, value string) {
	at := n * valueBytes % (len(noise()) - valueBytes)
	return fmt.Sprint(prefix, n), noise()[at : at+valueBytes]
}

// write stores so many bytes under keys with a prefix. It repeats refused writes until recoveryTime has passed.
func (s *service) write(prefix string, bytes int) {
	s.t.Helper()
	n := 0
	s.within(recoveryTime, fmt.Sprintf("room for %d KB", bytes/kb), func() bool {
		for ; n*valueBytes < bytes; n++ {
			key, value := nth(prefix, n)
			if r := s.do("SET", key, value); r.refused() {
				return false
			} else if r.err != nil {
				s.t.Fatalf("SET %s: %v", key, r.err)
			}
		}
		return true
	})
}

// untilFull calls write until the service has refused it for half a second. A shorter refusal may only be waiting for a flush.
func (s *service) untilFull(write func() (accepted bool)) {
	s.t.Helper()
	last := time.Now()
	s.within(2*recoveryTime, "a full disk", func() bool {
		for write() {
			last = time.Now()
		}
		return time.Since(last) > testwait.Workload(500*time.Millisecond)
	})
}

// brief shortens a command for a message.
func brief(args []string) string {
	var words []string
	for _, a := range args[:min(len(args), 5)] {
		if len(a) > 100 || strings.ContainsFunc(a, func(r rune) bool { return r < ' ' || r > '~' }) {
			a = fmt.Sprintf("<%d bytes>", len(a))
		}
		words = append(words, a)
	}
	return strings.Join(words, " ")
}
