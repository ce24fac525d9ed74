package generated

// Programs in the three languages watch a board with their drivers' default settings, through board.watch() and through the
// generated watch. Each prints its name and the top score. After every fault they must subscribe again, print nothing for the value
// that they have seen, and then print the next one.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

// watchers are the running programs.
type watchers struct {
	t     *testing.T
	board *client.Board
	nodes []string
	want  map[string]string // what each watcher must have printed
	score int

	mu  sync.Mutex
	got map[string]string
}

func watchPrograms(t *testing.T) map[string][]string {
	program := filepath.Join(t.TempDir(), "live")
	command(t, ".", nil, "go", "build", "-overlay", overlay(t), "-o", program, "live/main.go")
	buildTS(t)
	programs := map[string][]string{"go go-generated": {program}, "ioredis node-redis ts-generated": {"node", "live.mjs"}}
	for i, python := range pythons(t, "redis.asyncio.cluster") {
		buildPython(t, python)
		programs[strings.ReplaceAll("py#-threads py#-asyncio py#-generated", "#", strconv.Itoa(i))] = []string{python, "live.py"}
	}
	return programs
}

func startWatchers(t *testing.T, programs map[string][]string, mode, addr string, nodes []string) *watchers {
	rdb := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: []string{addr}, IsClusterMode: mode == "cluster"})
	t.Cleanup(func() { rdb.Close() })
	w := &watchers{t: t, nodes: nodes, want: map[string]string{}, got: map[string]string{},
		board: client.NewBoard(client.New(rdb, client.Options{Prefix: "app"}), "größe", "top", client.BoardOptions{})}
	programs = maps.Clone(programs)
	maps.DeleteFunc(programs, func(_ string, args []string) bool { // redis-py 4.3 cannot reload its slots while a node is down
		return mode == "cluster" && slices.Contains(args, "live.py") &&
			command(t, ".", nil, args[0], "-c", "import redis; print(redis.VERSION[0])") == "4\n"
	})
	for names := range programs {
		for name := range strings.FieldsSeq(names) {
			w.want[name] = ""
		}
	}
	w.submit()
	w.start(programs, mode, addr)
	return w
}

func (w *watchers) start(programs map[string][]string, mode, addr string) {
	t := w.t
	for names, args := range programs {
		cmd, stderr := proctest.Command(args[0], append(args[1:len(args):len(args)], mode, addr)...), new(bytes.Buffer)
		if name, _, _ := strings.Cut(names, "-"); strings.HasPrefix(name, "py") {
			cmd.Args = append(cmd.Args, name)
		}
		cmd.Env, cmd.Stderr = append(os.Environ(), "PYTHONPATH=../../clients/python/src"), stderr
		out, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		go w.collect(out)
		t.Cleanup(func() {
			cmd.Process.Kill()
			if cmd.Wait(); t.Failed() {
				t.Logf("%s: %s", names, stderr.Bytes()[max(0, stderr.Len()-3000):])
			}
		})
	}
}

func (w *watchers) collect(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		name, text, _ := strings.Cut(lines.Text(), " ")
		w.mu.Lock()
		w.got[name] += text + " "
		w.mu.Unlock()
	}
}

func (w *watchers) set(member string, score int) {
	proctest.Eventually(w.t, func() error {
		_, err := w.board.Submit(w.t.Context(), member, float64(score), client.Set, "")
		return err
	})
}

func (w *watchers) submit() {
	w.score++
	w.set("ann", w.score)
	for name := range w.want {
		w.want[name] += fmt.Sprint(w.score, " ")
	}
}

func (w *watchers) await() {
	w.t.Helper()
	proctest.Eventually(w.t, func() (err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for name, want := range w.want {
			if w.got[name] != want {
				err = errors.Join(err, fmt.Errorf("%s has printed %q, want %q", name, w.got[name], want))
			}
		}
		return err
	})
}

// survive causes a fault, waits until every watcher has been sent the old value again, and then writes a new one.
func (w *watchers) survive(name string, fault func()) {
	w.t.Helper()
	w.await()
	for _, addr := range w.nodes {
		proctest.Do(addr, "CONFIG", "RESETSTAT")
	}
	w.t.Log(name)
	fault()
	proctest.Eventually(w.t, func() error {
		sent := 0
		for _, addr := range w.nodes {
			info, _ := proctest.Do(addr, "INFO", "stats")
			sent += int(reply.ParseInfo(info).Int("live_messages"))
		}
		if sent < len(w.want) {
			w.mu.Lock()
			defer w.mu.Unlock()
			return fmt.Errorf("%d of %d watchers have subscribed again; they have printed %q", sent, len(w.want), w.got)
		}
		return nil
	})
	w.submit()
	w.await()
}

func TestWatch(t *testing.T) {
	t.Parallel()
	bin, programs := proctest.Build(t), watchPrograms(t)
	t.Run("one server", func(t *testing.T) {
		addr, dir := "127.0.0.1:"+proctest.FreePort(t), t.TempDir()
		start := func() *proctest.Process {
			p, err := proctest.RunAt(bin, addr, "--dir", dir)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(p.Kill)
			return p
		}
		p, proxy := start(), tcpproxy.Start(t, addr, tcpproxy.Options{})
		w := startWatchers(t, programs, "plain", proxy.Addr, []string{addr})
		w.await()
		w.mu.Lock()
		for _, name := range []string{"go-error", "ts-error", "py0-error"} {
			if !strings.Contains(w.got[name], "count must be") {
				t.Errorf("%s: got %q, want the function's error", name, w.got[name])
			}
		}
		w.mu.Unlock()
		w.set("bob", 0) // it changes lb_top's reply, but not the first row
		for name := range w.want {
			if strings.HasSuffix(name, "generated") {
				w.want[name] += "1 "
			}
		}
		w.survive("CLIENT KILL", func() { proctest.Do(addr, "CLIENT", "KILL", "TYPE", "pubsub") })
		w.survive("kill -9", func() { p.Kill(); start() })
		w.survive("silence", proxy.Silence)
	})
	for _, mode := range []string{"plain", "cluster"} {
		t.Run("Raft group, "+mode, func(t *testing.T) {
			c := proctest.StartCluster(t, bin, 3)
			w := startWatchers(t, programs, mode, c.Addrs[(c.Leader(t)+1)%3], c.Addrs)
			leader := c.Leader(t)
			w.survive("kill -9 of the leader", c.Nodes[leader].Kill)
			c.Start(t, leader)
			c.AwaitWhole(t)
			w.survive("FAILOVER", func() {
				if _, err := c.Do((c.Leader(t)+1)%3, "CLUSTER", "FAILOVER"); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
	t.Run("shards", func(t *testing.T) {
		s, from := proctest.StartShards(t, bin, 2, 3), 0
		var nodes []string
		for i := range 6 {
			nodes = append(nodes, s.Addr(i%2, i/2))
		}
		w, slot := startWatchers(t, programs, "cluster", nodes[0], nodes), strconv.Itoa(int(engine.Slot([]byte("größe"))))
		if _, err := proctest.Do(s.LeaderAddr(t, 0), "EXISTS", "größe"); err != nil {
			from = 1
		}
		w.survive("slot move", func() {
			id, _ := proctest.Do(s.LeaderAddr(t, 1-from), "CLUSTER", "MYID")
			proctest.Eventually(t, func() error {
				_, err := proctest.Do(s.LeaderAddr(t, from), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", id)
				return err
			})
			proctest.Eventually(t, func() error {
				_, err := proctest.Do(s.LeaderAddr(t, 1-from), "EXISTS", "größe")
				return err
			})
		})
		w.survive("kill -9 of the leader", func() { s.KillShard(t, s.LeaderAddr(t, 1-from)) })
	})
}

// A client of one address cannot follow MOVED. The programs must not retry for ever.
func TestWatchOnAnotherShard(t *testing.T) {
	s := proctest.StartShards(t, proctest.Build(t), 2, 1)
	other := s.Addr(0, 0)
	if _, err := proctest.Do(other, "EXISTS", "größe"); err == nil {
		other = s.Addr(1, 0)
	}
	w := &watchers{t: t, got: map[string]string{}}
	w.start(watchPrograms(t), "plain", other)
	for _, name := range []string{"go-error", "ts-error", "py0-error"} {
		proctest.Await(t, name, func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return strings.Contains(w.got[name], fmt.Sprint(engine.Slot([]byte("größe")), " 127.0.0.1:"))
		})
	}
}

// Redis accepts the subscription and stays silent. The programs must not wait for ever.
func TestWatchOnRedis(t *testing.T) {
	w := startWatchers(t, watchPrograms(t), "plain", redistest.Start(t), nil)
	for _, name := range []string{"go-error", "ts-error", "py0-error"} {
		proctest.Await(t, name, func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return strings.Contains(w.got[name], "the server has no live queries")
		})
	}
}
