package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// A node is one machine of the cluster: a network, a disk, and the process that runs now.
type node struct {
	index int
	addr  string
	dir   string   // its disk
	args  []string // of evald serve
	start func(args ...string) *exec.Cmd

	cmd    *exec.Cmd
	done   chan struct{}
	killed bool // by the test
	log    log
}

// log keeps the end of what a process writes.
type log struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (n *node) run() error {
	n.cmd, n.done, n.killed = n.start(n.args...), make(chan struct{}), false
	n.cmd.Stdout, n.cmd.Stderr = &n.log, &n.log
	if err := n.cmd.Start(); err != nil {
		return err
	}
	go func(cmd *exec.Cmd, done chan struct{}) { _ = cmd.Wait(); close(done) }(n.cmd, n.done)
	return nil
}

// ended reports whether the process has ended by itself.
func (n *node) ended() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

func (n *node) kill() {
	n.killed = !n.ended() || n.killed
	n.signal(syscall.SIGKILL)
	<-n.done
}

// stop shuts the node down.
func (n *node) stop() {
	n.killed = true
	_ = n.cmd.Process.Signal(syscall.SIGTERM)
	<-n.done
}

// signal reaches all processes of the machine.
func (n *node) signal(s syscall.Signal) {
	if !n.ended() {
		_ = syscall.Kill(-n.cmd.Process.Pid, s)
	}
}

// wipe empties the disk of a node that does not run.
func (n *node) wipe(t testing.TB) {
	names, err := filepath.Glob(filepath.Join(n.dir, "*"))
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(name))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// ask sends one command on a connection of its own.
func (n *node) ask(args ...string) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c, err := respclient.Dial(ctx, n.addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	return c.Do(args...)
}

// describe says what the node thinks of itself.
func (n *node) describe() string {
	var list []string
	for _, question := range [][]string{{"ROLE"}, {"DBSIZE"}, {"DEBUG", "DIGEST"}, {"INFO", "replication"}} {
		v, err := n.ask(question...)
		list = append(list, fmt.Sprintf("%s: %v %v", question, v, err))
	}
	return strings.Join(list, "\n")
}

// runID identifies the node's present server. It is "" if the node does not answer.
func (n *node) runID() string {
	info, _ := n.ask("INFO", "server")
	_, rest, _ := strings.Cut(info.String(), "run_id:")
	id, _, _ := strings.Cut(rest, "\r")
	return id
}

// leads reports whether the node says that it leads, and how many nodes vote beside it.
func (n *node) leads() (leads bool, others int) {
	v, err := n.ask("ROLE")
	if err != nil || len(v.Array()) < 3 || v.Array()[0].String() != "master" {
		return false, 0
	}
	return true, len(v.Array()[2].Array())
}

// whole returns an error unless all nodes serve, one leads, and the others vote.
func whole(nodes []*node) error {
	leaders := 0
	for _, n := range nodes {
		if _, err := n.ask("DBSIZE"); err != nil {
			return fmt.Errorf("node %d: %w", n.index, err)
		}
		if leads, others := n.leads(); leads {
			leaders++
			if others != len(nodes)-1 {
				return fmt.Errorf("only %d nodes vote beside the leader", others)
			}
		}
	}
	if leaders != 1 {
		return fmt.Errorf("%d nodes lead", leaders)
	}
	return nil
}

// equal returns an error unless the cluster is whole and all nodes have the same data. No client may write meanwhile.
func equal(nodes []*node) error {
	digests := map[string]bool{}
	for _, n := range nodes {
		v, err := n.ask("DEBUG", "DIGEST")
		if err != nil {
			return fmt.Errorf("node %d: %w", n.index, err)
		}
		digests[v.String()] = true
	}
	if len(digests) != 1 {
		return fmt.Errorf("there are %d different digests", len(digests))
	}
	return whole(nodes)
}

// tail returns the last lines of a text.
func tail(text string, lines int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
