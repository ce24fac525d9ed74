package scale

// The longest wait of a lock script while the server does something large on other keys: make bench-waits.

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

var (
	waitsOn  = flag.String("waits", "", "what TestWaits measures, separated by commas: evald, group, peer")
	sessions = flag.Int("keys", 2_000_000, "keys for the rows of TestWaits that concern the whole server; 0 leaves them out")
	onlyRows = flag.String("commands", ".", "a regular expression for the commands that TestWaits measures")
)

const lockScript = `if redis.call('SET', KEYS[1], 'me', 'NX', 'PX', 30000) then return 1 end return redis.call('DEL', KEYS[1])`

// A subject is a server or a Raft group with a client.
type subject struct {
	conn
	name, addr string
	follower   string // address; "" without a group
}

func TestWaits(t *testing.T) {
	if *waitsOn == "" {
		t.Skip("run by make bench-waits")
	}
	if *binary == "" {
		*binary = proctest.Build(t)
	}
	for name := range strings.SplitSeq(*waitsOn, ",") {
		t.Run(name, func(t *testing.T) {
			s := &subject{name: name}
			switch name {
			case "evald":
				s.addr = proctest.StartNode(t, *binary, "--appendfsync=everysec").Addr
			case "group":
				c := proctest.StartCluster(t, *binary, 3)
				leader := c.Leader(t)
				s.addr, s.follower = c.Addrs[leader], c.Addrs[(leader+1)%3]
			default:
				s.addr = redistest.StartServer(t, *peer, "--appendonly", "yes", "--appendfsync", "everysec", "--repl-diskless-sync-delay", "0")
			}
			s.conn = dial(t, s.addr)
			s.commands()
			if *sessions > 0 {
				s.wholeServer(*sessions)
			}
		})
	}
}

// repeat runs a call for i from 1 to n, in short scripts.
func (s *subject) repeat(n int, call string) {
	const step, pipeline = 500, 20
	script := "for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do redis.call(" + call + ") end"
	for from := 1; from <= n; {
		var batch [][]string
		for ; len(batch) < pipeline && from <= n; from += step {
			batch = append(batch, []string{"EVAL", script, "0", strconv.Itoa(from), strconv.Itoa(min(n, from+step-1))})
		}
		s.DoAll(batch...)
	}
}

// probe repeats a command until ctx ends, and returns its longest wait.
func (s *subject) probe(ctx context.Context, c conn, args ...string) (longest time.Duration) {
	for pace := time.Tick(time.Millisecond); ctx.Err() == nil; <-pace {
		began := time.Now()
		c.SendAll(args)
		if v := c.Receive(); v.Kind == '-' && !strings.HasPrefix(v.Text, "MOVED") { // a follower that lags redirects
			s.TB.Errorf("%s: %s", args[0], v.Text)
			break
		}
		longest = max(longest, time.Since(began))
	}
	return longest
}

// measure prints how long work takes, and the longest waits of a lock and of a follower's reader, until a second later.
func (s *subject) measure(what string, work func()) {
	ctx, stop := context.WithCancel(s.TB.Context())
	defer stop()
	var probes sync.WaitGroup
	var lock, read time.Duration
	c := dial(s.TB, s.addr)
	probes.Go(func() { lock = s.probe(ctx, c, "EVAL", lockScript, "1", "lock") })
	if s.follower != "" {
		c := dial(s.TB, s.follower)
		c.Do("READONLY")
		probes.Go(func() { read = s.probe(ctx, c, "GET", "unchanged") })
	}
	began := time.Now()
	work()
	took := time.Since(began)
	s.Do("BLPOP nothing 1")
	stop()
	probes.Wait()
	fmt.Printf("| %s | %s | lock %d ms | follower %d ms | took %d ms |\n", s.name, what, lock.Milliseconds(), read.Milliseconds(),
		took.Milliseconds())
}

// raw sends a command on a new connection, and discards the reply without parsing it: that would compete for the CPU.
func (s *subject) raw(args ...string) {
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.TB.Fatal(err)
	}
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
		{1e6, "'XADD', 'k', i, 'field', 'value:' .. i", []string{"XRANGE k - +", "COPY k to", "XGROUP CREATE to g 0",
			"XREADGROUP GROUP g c STREAMS to >", "XGROUP DESTROY to g", "XTRIM to MINID 500000", "XTRIM k MAXLEN 1000"}},
		{1e6, "'SADD', 'k', 'member:' .. i", []string{"SMEMBERS k", "SUNIONSTORE to k", "SINTERCARD 2 k to", "SPOP k 500000"}},
		{1e6, "'HSET', 'k', 'field:' .. i, 'value:' .. i", []string{"HGETALL k", "COPY k to", "RENAME to k", "DEL k"}},
	} {
		if wanted := regexp.MustCompile(*onlyRows); !wanted.MatchString(strings.Join(group.commands, "\n")) {
			continue
		}
		s.repeat(group.size, group.fill)
		s.Do("BLPOP nothing 2")
		for _, line := range group.commands {
			s.measure(line, func() { s.raw(strings.Fields(line)...) })
		}
		s.Do("FLUSHALL")
	}
}

// until polls a condition, however long it takes.
func (s *subject) until(done func() bool) {
	for !done() {
		s.Do("BLPOP nothing 0.1")
	}
}

func (s *subject) keys() int {
	n, _ := strconv.Atoi(s.Do("DBSIZE").Text)
	return n
}

// wholeServer measures what concerns all of n keys.
func (s *subject) wholeServer(n int) {
	s.measure(fmt.Sprintf("growth to %d keys", n), func() { s.repeat(n, "'SET', 'session:' .. i, 'user:' .. i, 'EX', 86400 + i % 1000") })
	s.measure("backup", func() {
		s.until(func() bool { return strings.HasPrefix(s.Try("BGSAVE"), "Background") }) // Redis refuses during a rewrite
		s.until(func() bool { return s.Number("rdb_bgsave_in_progress") == 0 })
	})
	s.measure("full sync", s.fullSync)

	at := time.Now().Add(2*time.Second + time.Duration(n/4)*8*time.Microsecond)
	s.repeat(n/4, fmt.Sprintf("'PEXPIREAT', 'session:' .. i, '%d'", at.UnixMilli()))
	s.until(func() bool { return time.Until(at) < 200*time.Millisecond })
	s.measure("expiry of a quarter", func() { // Redis samples, and leaves most of them for minutes
		s.until(func() bool { return s.keys() <= n-n/4+1 || time.Since(at) > 30*time.Second })
	})

	limit := s.Number("used_memory") * 3 / 4
	s.measure("eviction of a quarter", func() {
		s.Do("CONFIG SET maxmemory-policy allkeys-lru maxmemory", strconv.Itoa(int(limit)))
		s.until(func() bool { return s.keys() < n*6/10 || s.Number("used_memory") <= limit*1.01 })
	})
	s.Do("CONFIG SET maxmemory 0")

	s.measure("FLUSHALL, until the memory has returned or for a minute", func() {
		s.Do("FLUSHALL ASYNC")
		end := time.Now().Add(time.Minute)
		s.until(func() bool { return s.Number("used_memory_rss") < 100<<20 || time.Now().After(end) })
	})
	fmt.Printf("| %s | RSS then | %.0f MB |\n", s.name, s.Number("used_memory_rss")/(1<<20))
}

// fullSync receives a snapshot as a Redis replica does.
func (s *subject) fullSync() {
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.TB.Fatal(err)
	}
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
