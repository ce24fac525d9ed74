package latency

// The servers under measurement, and what the kernel knows about their processes.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/certtest"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/wire/reply"
)

type subject struct {
	t             *testing.T
	name          string
	addr, tlsAddr string
	pid           int
	evald         bool
	c             *respclient.Client
}

func needBinary(t *testing.T) {
	if *binary == "" {
		t.Skip("a benchmark: make bench-latency")
	}
}

func names() []string { return append([]string{"evald"}, strings.Split(*peers, ",")...) }

// start runs a server with an empty directory until the test ends. With an authority it has a TLS port too.
func start(t *testing.T, name, fsync string, ca *certtest.Authority) *subject {
	s, parameters := &subject{t: t, name: filepath.Base(name)}, map[string]string{}
	if ca != nil {
		parameters = ca.Parameters()
		parameters["tls-port"] = proctest.FreePort(t)
		s.tlsAddr = "127.0.0.1:" + parameters["tls-port"]
	}
	args := []string{"--dir", t.TempDir(), "--appendfsync", fsync}
	if i := slices.IndexFunc(redistest.Peers, func(p redistest.Peer) bool { return p.Name == name }); i >= 0 {
		for name, value := range parameters {
			args = append(args, "--"+name, value)
		}
		s.addr = redistest.Peers[i].Start(t, append(args, "--appendonly", "yes")...)
	} else {
		parameters["enable-debug-command"] = "yes"
		for name, value := range parameters {
			args = append(args, "--set", name+"="+value)
		}
		if name == "evald" {
			name = *binary
		}
		p, err := proctest.Run(name, args...)
		if err != nil {
			t.Fatalf("%v; a peer is redis70, redis88, valkey91 or the path of an evald", err)
		}
		t.Cleanup(p.Kill)
		if err := p.Ready(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		s.addr, s.evald = p.Addr, true
	}
	var err error
	if s.c, err = respclient.Dial(t.Context(), s.addr); err != nil {
		t.Fatal(err)
	}
	s.pid = int(s.info("server").Int("process_id"))
	t.Cleanup(func() { s.c.Close(); s.signal(syscall.SIGCONT) })
	return s
}

func (s *subject) do(words ...string) string {
	v, err := s.c.Do(words...)
	if err != nil {
		s.t.Errorf("%s: %s: %v", s.name, words[0], err)
	}
	return v.String()
}

func (s *subject) info(section string) reply.Info { return reply.ParseInfo(s.do("INFO", section)) }

// fill writes the counters of the rate limiter, and waits for the background work that follows.
func (s *subject) fill() {
	const batch = 500
	for first := 0; first < keyspace; first += batch {
		s.do("EVAL", "for i = ARGV[1], ARGV[1] + ARGV[2] - 1 do redis.call('SET', 'limit:' .. i, 1, 'PX', 3600000) end", "0",
			strconv.Itoa(first), strconv.Itoa(batch))
	}
	if s.evald {
		s.do("SAVE")
	}
	s.settle()
}

func (s *subject) settle() {
	proctest.Await(s.t, "the background work", func() bool {
		info := s.info("persistence")
		return info.Int("aof_rewrite_in_progress")+info.Int("aof_rewrite_scheduled")+info.Int("store_compacting") == 0
	})
}

func (s *subject) startMaintenance() {
	if !s.evald {
		_, _ = s.c.Do("BGREWRITEAOF") // refused if one is already running
		return
	}
	if _, err := s.c.Do("DEBUG", "MAINTENANCE"); err != nil { // releases up to 0.3.0 can only flush
		s.do("BGSAVE")
	}
}

// maintenance returns the counters of evald's background work.
func (s *subject) maintenance() map[string]int64 {
	if !s.evald {
		return nil
	}
	info := s.info("persistence")
	cycles, _ := strconv.ParseInt(regexp.MustCompile(`cycles (\d+)`).FindStringSubmatch(s.do("MEMORY", "MALLOC-STATS"))[1], 10, 64)
	return map[string]int64{"store_flushes": info.Int("store_flushes"), "store_compactions": info.Int("store_compactions"),
		"GC cycles": cycles}
}

func (s *subject) signal(sig syscall.Signal) { _ = syscall.Kill(s.pid, sig) }

// cpu returns the CPU time of all threads, without that of child processes.
func (s *subject) cpu() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^s.pid<<3|2), &t); err != nil { // what clock_getcpuclockid returns
		s.t.Error(err)
	}
	return time.Duration(t.Nano())
}

func (s *subject) resetPeak() {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.pid), []byte("5"), 0); err != nil {
		s.t.Error(err)
	}
}

// peakMB returns the largest RSS since resetPeak, with the pages of the executable.
func (s *subject) peakMB() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	if err != nil {
		s.t.Fatal(err)
	}
	kb, _ := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	return kb / 1024
}
