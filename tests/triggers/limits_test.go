package triggers

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestPausesFailNoCallback stops a real process, for longer than the limit, while it is busy with callbacks.
func TestPausesFailNoCallback(t *testing.T) {
	testtier.Slow(t)
	p := proctest.StartNode(t, proctest.Build(t), "--appendfsync", "no",
		"--set", "trigger-max-runtime=50", "--set", "busy-reply-threshold=50")
	l := &lab{t: t, conns: map[string]*respclient.Client{"": proctest.DialClient(t, p.Addr)}}
	l.play(`load a
  local function work() local t = os.clock() repeat until os.clock() > t + 0.001 end
  local later = redis.register_timer{name = 'later', retries = 0, callback = work}
  redis.register_trigger{name = 'first', prefix = 'k', callback = function(e)
    work() later.after(e.key, 0) redis.call('INCR', 'n')
  end}
  redis.register_trigger{name = 'second', prefix = 'n', callback = work}`)
	const pauses, writes = 8, 20
	c, other := l.conn(""), proctest.DialClient(t, p.Addr)
	for round := range pauses {
		for i := range writes {
			c.Send("SET", fmt.Sprint("k", round, "-", i), "v", "PX", "1")
		}
		must(t, c.Flush())
		for i := range writes {
			if _, err := c.Receive(); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				p.Signal(syscall.SIGSTOP)
				other.Send("GET", "unrelated")
				must(t, other.Flush())
				time.Sleep(testwait.Workload(70 * time.Millisecond))
				p.Signal(syscall.SIGCONT)
				_, err := other.Receive()
				must(t, err)
			}
		}
	}
	l.play(fmt.Sprintf("await GET n => %d\nTRIGGER LIST => [[...errors 0 ...] [...errors 0 ...] [...errors 0 ...]]", 2*pauses*writes))
}

func (l *lab) stat(name string) int {
	l.t.Helper()
	m := regexp.MustCompile(`(?m)^` + name + `:(\d+)`).FindStringSubmatch(show(l.conn("").Do("INFO")))
	if m == nil {
		l.t.Fatalf("INFO has no %s", name)
	}
	n, _ := strconv.Atoi(m[1])
	return n
}

func TestConsumerGetsAllOfATrimmingPipeline(t *testing.T) {
	const entries = 10_000
	l := newLab(t, false)
	l.play("load a\n  redis.register_consumer{name = 'c', prefix = 's', callback = function(e) redis.call('INCR', 'total') end}")
	c := l.conn("")
	for range entries {
		c.Send("XADD", "s", "MAXLEN", "100", "*", "cents", "1")
	}
	must(t, c.Flush())
	for range entries {
		_, err := c.Receive()
		must(t, err)
	}
	l.play(fmt.Sprintf("advance 0s\nGET total => %d\nXADD s MAXLEN 100 * cents 1\nXLEN s => 100", entries))
}

const failingEviction = `load a
  redis.register_trigger{name = 'out', prefix = 'k', on = {'evict', 'expire'}, callback = function(e) e:odl() end}
`

func TestFailingEvictionTriggerStopsEviction(t *testing.T) {
	l := newLab(t, false)
	l.play(failingEviction + `EVAL "for i = 1, 800 do redis.call('SET', 'k' .. i, string.rep('x', 10000)) end" 0`)
	l.play(fmt.Sprintf("CONFIG SET maxmemory-policy allkeys-lru maxmemory %d", l.stat("used_memory")-100_000))
	l.play("await SET new 1 => -OOM ...\nSET new 1 => -OOM ...")
	kept, dropped, evicted := l.stat("dead_letters"), l.stat("dead_letters_dropped"), l.stat("evicted_keys")
	if evicted == 0 || evicted > 80 || kept != evicted || dropped != 0 {
		t.Errorf("of %d evictions among 800 keys, %d have a dead letter and %d are dropped", evicted, kept, dropped)
	}
	l.play("TRIGGER PAUSE out\nawait SET new 1 => OK")
}

func TestLimitedLettersLetEvictionContinue(t *testing.T) {
	for _, size := range []int{100, 10_000} {
		l := newLab(t, false)
		l.play(fmt.Sprint("CONFIG SET trigger-dead-letter-max-memory ", 25*size))
		l.play(failingEviction + fmt.Sprintf(`EVAL "for i = 1, 800 do redis.call('SET', 'k' .. i, string.rep('x', %d)) end" 0`, size))
		l.play(fmt.Sprintf("CONFIG SET maxmemory-policy allkeys-lru maxmemory %d", l.stat("used_memory")))
		for i := range 200 {
			_, err := l.conn("").Do("SET", fmt.Sprint("knew", i), strings.Repeat("y", size))
			must(t, err)
		}
		keys, err := l.conn("").Do("DBSIZE")
		must(t, err)
		kept, dropped, evicted := l.stat("dead_letters"), l.stat("dead_letters_dropped"), l.stat("evicted_keys")
		if keys.Integer() < 600 || kept == 0 || dropped == 0 || kept+dropped != evicted {
			t.Errorf("values of %d bytes: %d keys are left; of %d evictions, %d have a dead letter and %d are dropped",
				size, keys.Integer(), evicted, kept, dropped)
		}
	}
}

// TestStoreFullOfDeadLettersRecovers gives a server more dead letters than maxmemory, and a limit for them.
func TestStoreFullOfDeadLettersRecovers(t *testing.T) {
	testtier.Slow(t)
	bin, dir := proctest.Build(t), t.TempDir()
	run := func(script string, args ...string) {
		p := proctest.StartNode(t, bin, append([]string{"--dir", dir}, args...)...)
		defer p.Kill()
		(&lab{t: t, conns: map[string]*respclient.Client{"": proctest.DialClient(t, p.Addr)}}).play(script)
	}
	run(failingEviction + `EVAL "for i = 1, 200 do redis.call('SET', 'k' .. i, string.rep('x', 50000), 'PX', 1) end" 0
await TRIGGER LIST => ...dead_letters 200 ...
SET kept 1`)
	run("TRIGGER LIST => ...dead_letters 200 ...", "--set", "trigger-dead-letter-max-memory=1mb")
	run("SET new 1 => OK\nGET kept => 1\nTRIGGER LIST => !...dead_letters 0 ...\nDEBUG CHECK => OK",
		"--set", "maxmemory=10mb", "--set", "maxmemory-policy=allkeys-lru", "--set", "enable-debug-command=yes",
		"--set", "trigger-dead-letter-max-memory=200kb")
}
