package monitoring

import (
	"crypto/rand"
	"flag"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/server"
	"github.com/evald/evald/server/metrics"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var alerts = flag.Bool("alerts", false, "cause the condition of every alert, and see a real Prometheus fire it")

func TestEveryAlertIsTestedAndDocumented(t *testing.T) {
	for file, quote := range map[string]string{"alerts_test.go": `"`, docs + "operate/monitoring.md": "`"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(readRules(t)), -1) {
			if !strings.Contains(string(text), quote+m[1]+quote) {
				t.Errorf("%s lacks %s", file, m[1])
			}
		}
	}
}

func TestAlerts(t *testing.T) {
	if !*alerts {
		t.Skip("run by make alerts")
	}
	t.Run("server", serverAlerts)
	t.Run("cluster", clusterAlerts)
	t.Run("jobs", jobAlerts)
	t.Run("archive", archiveAlerts)
	t.Run("bug", bugAlert)
}

// connect returns a function that runs a command. It ignores the reply: most conditions are caused by errors.
func connect(t *testing.T, addr string) func(args ...string) {
	c := proctest.DialClient(t, addr)
	return func(args ...string) { c.Do(args...) }
}

func serverAlerts(t *testing.T) {
	bin, dir, port := proctest.Build(t), t.TempDir(), proctest.FreePort(t)
	proctest.SmallDisk(t, dir)
	s := proctest.StartNode(t, bin, "--dir", dir, "--set", "http-port="+port, "--set", "enable-debug-command=yes",
		"--set", "busy-reply-threshold=10")
	p := startPrometheus(t, port)
	p.fires(t, "EvaldDown", s.Kill, nil)
	p.fires(t, "EvaldRestarted", func() { s.Restart() }, nil)
	do, other := connect(t, s.Addr), connect(t, s.Addr)
	p.fires(t, "EvaldScriptFails", nil, func() { do("EVAL", "error('no')", "0") })
	p.fires(t, "EvaldScriptKilled", func() { go other("EVAL", "while true do end", "0") }, func() { do("SCRIPT", "KILL") })
	p.fires(t, "EvaldLoopBusy", nil, func() { do("DEBUG", "SLEEP", "0.5") }) // the gaps between polls must stay below a tenth
	p.fires(t, "EvaldClockOffset", func() { do("DEBUG", "CLOCK", "STEP", "60000000") }, nil)
	p.fires(t, "EvaldLinkDown", func() { do("REPLICAOF", "127.0.0.1", port) }, nil) // its own HTTP port
	do("REPLICAOF", "NO", "ONE")
	p.fires(t, "EvaldCallIDsRefused", func() { do("CONFIG", "SET", "call-id-max-memory", "1") }, func() {
		do("FCALL", "seq_block@"+rand.Text(), "1", "numbers", "1")
	})
	p.fires(t, "EvaldClientsRefused", func() {
		do("CONFIG", "SET", "maxclients", "2")
		connect(t, s.Addr)("PING")
	}, nil)
	write := func() { do("SET", rand.Text(), strings.Repeat("x", 10_000)) }
	p.fires(t, "EvaldMemoryHigh", func() { do("CONFIG", "SET", "maxmemory", "6mb") }, write)
	p.fires(t, "EvaldEvicts", func() { do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") }, write)
	p.fires(t, "EvaldDiskFillsUp", func() { os.WriteFile(dir+"/growth", make([]byte, 12<<20), 0o600) }, nil)
	p.fires(t, "EvaldRefusesWrites", func() { proctest.FillDisk(t, dir) }, nil)
	p.fires(t, "EvaldSaveFailed", func() { do("BGSAVE") }, nil)
}

// failingConsumer turns each entry of the stream "failing" into a dead letter.
const failingConsumer = "#!lua name=failing\n" +
	"redis.register_consumer{name = 'failing', prefix = 'failing', retries = 0, callback = function() error('no') end}"

func jobAlerts(t *testing.T) {
	port := proctest.FreePort(t)
	do := connect(t, proctest.Start(t, proctest.Build(t), "--set", "http-port="+port))
	do("FUNCTION", "LOAD", failingConsumer)
	do("TRIGGER", "PAUSE", "failing")
	p := startPrometheus(t, port)
	p.fires(t, "EvaldJobsLag", func() { do("XADD", "failing", "*", "f", "v") }, nil)
	p.fires(t, "EvaldDeadLetters", func() { do("TRIGGER", "RESUME", "failing") }, nil)
}

func archiveAlerts(t *testing.T) {
	port, archive := proctest.FreePort(t), t.TempDir()+"/archive"
	s := proctest.StartNode(t, proctest.Build(t), "--set", "http-port="+port, "--set", "archive-url=file://"+archive,
		"--set", "archive-buffer-size=1mb")
	p := startPrometheus(t, port)
	s.AwaitLog(t, "Archived a checkpoint")
	do := connect(t, s.Addr)
	p.fires(t, "EvaldArchiveBehind", func() { os.Rename(archive, archive+".away") }, nil)
	p.fires(t, "EvaldArchiveGap", nil, func() { do("SET", "k", strings.Repeat("x", 500_000)) })
}

func clusterAlerts(t *testing.T) {
	c := proctest.NewCluster(t, proctest.Build(t), 3)
	var ports []string
	for i := range c.Addrs {
		proctest.SmallDisk(t, c.Dir(i))
		ports = append(ports, proctest.FreePort(t))
		c.Start(t, i, "--set", "http-port="+ports[i])
	}
	c.AwaitWhole(t)
	p := startPrometheus(t, ports...)
	write := func() { c.Do(c.Leader(t), "INCR", "n") }
	follower := (c.Leader(t) + 1) % 3
	p.fires(t, "EvaldFollowerBehind", func() {
		proctest.FillDisk(t, c.Dir(follower))
		value := make([]byte, 500_000)
		for range 10 { // more than the follower's reserve takes, even as a compressed snapshot
			rand.Read(value)
			c.Do(c.Leader(t), "SET", rand.Text(), string(value))
		}
	}, write)
	p.fires(t, "EvaldPeerUnreachable", func() { p.fires(t, "EvaldFollowerSilent", c.Nodes[follower].Kill, nil) }, nil)
	leader := c.Leader(t)
	last := c.Nodes[3-leader-follower]
	p.fires(t, "EvaldCommitsSlow", nil, func() {
		last.Signal(syscall.SIGSTOP)
		time.AfterFunc(testwait.Workload(200*time.Millisecond), func() { last.Signal(syscall.SIGCONT) })
		write()
	})
	p.fires(t, "EvaldCommitsStalled", func() {
		c.Want(t, leader, "OK", "CONFIG", "SET", "cluster-election-timeout", "10000") // so the leader outlasts the alert's delay
		last.Signal(syscall.SIGSTOP)
		proctest.Dial(t, c.Addrs[leader]).Send("SET stalled v")
	}, nil)
	p.fires(t, "EvaldNoLeader", last.Kill, nil)
}

// bugAlert plants a panic in the random number generator of a server in this process.
func bugAlert(t *testing.T) {
	var planted atomic.Bool
	s, err := server.New(server.Options{Addr: "127.0.0.1:" + proctest.FreePort(t), Dir: t.TempDir(), Guest: true,
		Random: func() uint64 {
			if planted.Swap(false) {
				panic("planted")
			}
			return 1
		}})
	if err != nil {
		t.Fatal(err)
	}
	do := connect(t, s.Addr())
	s.Start()
	defer s.Close()
	port := proctest.FreePort(t)
	number, _ := strconv.Atoi(port)
	site, err := metrics.Listen(metrics.Options{Port: number, Bind: []string{"127.0.0.1"}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	site.Show(s)
	startPrometheus(t, port).fires(t, "EvaldInternalError", func() {
		do("SADD", "s", "a", "b")
		planted.Store(true)
		do("SRANDMEMBER", "s")
	}, nil)
}
