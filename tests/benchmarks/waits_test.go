package benchmarks

// The longest wait of a lock script while the server does something large on other keys.

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const toggleLock = `if redis.call('SET', KEYS[1], 'me', 'NX', 'PX', 30000) then return 1 end return redis.call('DEL', KEYS[1])`

// A subject is a server or a Raft group with a client.
type subject struct {
	*measure.Server
	follower string // address; "" without a group
	table    *waitTable
}

// A waitTable collects a column for each server, since the servers run one after the other.
type waitTable struct {
	rows, columns []string
	cells         map[[2]string]string
}

func (w *waitTable) set(row, column, cell string) {
	if !slices.Contains(w.rows, row) {
		w.rows = append(w.rows, row)
	}
	if !slices.Contains(w.columns, column) {
		w.columns = append(w.columns, column)
	}
	w.cells[[2]string{row, column}] = cell
}

func (w *waitTable) print() {
	fmt.Println("\nThe longest wait in ms, and in brackets the operation's own time:")
	measure.Header("operation | " + strings.Join(w.columns, " | "))
	for _, row := range w.rows {
		cells := []any{row}
		for _, column := range w.columns {
			cells = append(cells, cmp.Or(w.cells[[2]string{row, column}], "-"))
		}
		measure.Row(cells...)
	}
}

// waits takes rows such as "group, ZPOPMIN" or "evald, whole server".
func waits(t *testing.T) {
	table := &waitTable{cells: map[[2]string]string{}}
	defer table.print()
	c := measure.Config{Fsync: "everysec", Redis: []string{"--repl-diskless-sync-delay", "0"}}
	for _, program := range append(measure.Programs("redis88"), "group") {
		scope(t, func(t *testing.T) {
			s := &subject{table: table}
			if program == "group" {
				group := proctest.StartCluster(t, measure.Evald(t), 3, proctest.DefaultTimeouts)
				leader := group.Leader(t)
				s.Server, s.follower = measure.Connect(t, measure.Program{Name: program}, group.Addrs[leader]), group.Addrs[(leader+1)%3]
			} else {
				s.Server = c.Start(t, program)
			}
			s.commands()
			if measure.Selected(s.Name, "whole server") {
				s.wholeServer(measure.Scaled(2_000_000))
			}
		})
	}
}

// repeat runs a call for i from 1 to n.
func (s *subject) repeat(n int, call string) { fill(s.Server, 1, n, "redis.call("+call+")") }

// probe repeats a command until ctx ends, and returns its longest wait.
func (s *subject) probe(ctx context.Context, c *respclient.Client, args ...string) (longest time.Duration) {
	for pace := time.Tick(testwait.Workload(time.Millisecond)); ctx.Err() == nil; <-pace {
		began := time.Now()
		if _, err := c.Do(args...); err != nil && !strings.HasPrefix(err.Error(), "MOVED") { // a follower that lags redirects
			s.TB.Errorf("%s: %v", args[0], err)
			break
		}
		longest = max(longest, time.Since(began))
	}
	return longest
}

// row records how long work takes, and the longest waits of a lock and of a follower's reader, until a second later.
func (s *subject) row(what string, work func()) {
	ctx, stop := context.WithCancel(s.TB.Context())
	defer stop()
	var probes sync.WaitGroup
	var lock, read time.Duration
	c := client(s.TB, s.Addr)
	probes.Go(func() { lock = s.probe(ctx, c, "EVAL", toggleLock, "1", "lock") })
	if s.follower != "" {
		c := client(s.TB, s.follower)
		_, err := c.Do("READONLY")
		must(s.TB, err)
		probes.Go(func() { read = s.probe(ctx, c, "GET", "unchanged") })
	}
	began := time.Now()
	work()
	took := time.Since(began)
	s.Do("BLPOP", "nothing", "1")
	stop()
	probes.Wait()
	s.table.set(what, s.Name, fmt.Sprintf("%d (%d)", lock.Milliseconds(), took.Milliseconds()))
	if s.follower != "" {
		s.table.set(what, "GET on a follower", fmt.Sprint(read.Milliseconds()))
	}
}

// raw sends a command on a new connection, and discards the reply without parsing it: that would compete for the CPU.
func (s *subject) raw(args ...string) {
	c := proctest.Dial(s.TB, s.Addr).Conn
	defer c.Close()
	_, _ = c.Write(respclient.AppendCommand(respclient.AppendCommand(nil, args...), "QUIT"))
	r := bufio.NewReaderSize(c, 1<<16)
	if first, _ := r.Peek(1); string(first) == "-" {
		line, _ := r.ReadString('\n')
		s.TB.Errorf("%s: %s", args[0], line)
	}
	_, _ = io.Copy(io.Discard, r)
}

// commands measures commands on a million elements, or on five million. Those of one group run in order on the same value.
// Their texts name the rows, so they must all differ.
func (s *subject) commands() {
	const zset = "'ZADD', 'k', i, 'member:' .. i"
	for _, group := range []struct {
		size     int
		fill     string
		commands []string
	}{
		{5e6, zset, []string{"ZREMRANGEBYRANK k 0 999999"}},
		{1e6, zset, []string{"ZRANGE k 0 -1 WITHSCORES", "ZUNIONSTORE to 1 k", "ZRANGESTORE to k 0 -1", "ZPOPMIN to 1000000", "DUMP k",
			"ZREMRANGEBYSCORE k 0 500000"}},
		{1e6, "'RPUSH', 'k', 'element:' .. i", []string{"LRANGE k 0 -1", "LPOS k none", "LINSERT k BEFORE element:1000000 x", "LREM k 0 x",
			"SORT k ALPHA STORE to", "LPOP to 500000", "COPY k to REPLACE", "LTRIM to 500000 -1", "LTRIM k -1000 -1"}},
		{1e6, "'XADD', 'k', i, 'field', 'value:' .. i", []string{"XRANGE k - +", "COPY k to DB 0", "XGROUP CREATE to g 0",
			"XREADGROUP GROUP g c STREAMS to >", "XGROUP DESTROY to g", "XTRIM to MINID 500000", "XTRIM k MAXLEN 1000"}},
		{1e6, "'SADD', 'k', 'member:' .. i", []string{"SMEMBERS k", "SUNIONSTORE to k", "SINTERCARD 2 k to", "SPOP k 500000"}},
		{1e6, "'HSET', 'k', 'field:' .. i, 'value:' .. i", []string{"HGETALL k", "COPY k to", "RENAME to k", "DEL k"}},
	} {
		if !slices.ContainsFunc(group.commands, func(line string) bool { return measure.Selected(s.Name, line) }) {
			continue
		}
		s.repeat(measure.Scaled(group.size), group.fill)
		s.Do("BLPOP", "nothing", "2")
		for _, line := range group.commands {
			s.row(line, func() { s.raw(strings.Fields(line)...) })
		}
		s.Do("FLUSHALL")
	}
}

// until polls a condition, however long it takes.
func (s *subject) until(done func() bool) {
	for !done() {
		s.Do("BLPOP", "nothing", "0.1")
	}
}

func (s *subject) keys() int {
	n, _ := strconv.Atoi(s.Try("DBSIZE"))
	return n
}

// wholeServer measures what concerns all of n keys.
func (s *subject) wholeServer(n int) {
	s.row(fmt.Sprintf("growth to %d keys", n), func() { s.repeat(n, "'SET', 'session:' .. i, 'user:' .. i, 'EX', 86400 + i % 1000") })
	s.row("backup", func() {
		s.until(func() bool { s.Send("BGSAVE"); return s.Receive().Kind != '-' }) // Redis refuses during a rewrite
		s.until(func() bool { return s.Section("persistence").Float("rdb_bgsave_in_progress") == 0 })
	})
	s.row("full sync", s.fullSync)

	at := time.Now().Add(2*time.Second + time.Duration(n/4)*8*time.Microsecond)
	s.repeat(n/4, fmt.Sprintf("'PEXPIREAT', 'session:' .. i, '%d'", at.UnixMilli()))
	s.until(func() bool { return time.Until(at) < 200*time.Millisecond })
	s.row("expiry of a quarter", func() { // Redis samples, and leaves most of them for minutes
		s.until(func() bool { return s.keys() <= n-n/4+1 || time.Since(at) > testwait.Workload(30*time.Second) })
	})

	limit := s.Section("memory").Float("used_memory") * 3 / 4
	s.row("eviction of a quarter", func() {
		s.Do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", strconv.Itoa(int(limit)))
		s.until(func() bool { return s.keys() < n*6/10 || s.Section("memory").Float("used_memory") <= limit*1.01 })
	})
	s.Do("CONFIG", "SET", "maxmemory", "0")

	s.row("FLUSHALL, until the memory has returned or for a minute", func() {
		s.Do("FLUSHALL", "ASYNC")
		end := time.Now().Add(time.Minute)
		s.until(func() bool { return s.Section("memory").Float("used_memory_rss") < 100<<20 || time.Now().After(end) })
	})
	s.table.set("RSS after that", s.Name, fmt.Sprint(s.Section("memory").Int("used_memory_rss")>>20, " MB"))
}

// fullSync receives a snapshot as a Redis replica does.
func (s *subject) fullSync() {
	c := proctest.Dial(s.TB, s.Addr).Conn
	defer c.Close()
	_, _ = c.Write(respclient.AppendCommand(nil, "PSYNC", "?", "-1"))
	for r := bufio.NewReaderSize(c, 1<<16); ; {
		line, err := r.ReadString('\n')
		if err != nil || line[0] == '-' {
			s.TB.Fatalf("full sync: %q, %v", line, err)
		}
		if size, err := strconv.Atoi(strings.TrimSpace(line[1:])); line[0] == '$' && err == nil {
			if _, err := r.Discard(size); err != nil {
				s.TB.Fatal(err)
			}
			return
		}
	}
}
