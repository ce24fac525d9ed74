package triggers

import (
	"flag"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/wire/reply"
)

var (
	binary   = flag.String("binary", "", "the executable that TestMeasure measures")
	baseline = flag.String("baseline", "", "an executable without triggers, to compare with")
)

const measured = `load m
  local function index(key, old, new)
    if old == new then return end
    if old then redis.call('SREM', 'state:' .. old, key) end
    redis.call('SADD', 'state:' .. new, key)
  end
  redis.register_trigger{name = 'index', prefix = 'order:', callback = function(e) index(e.key, e:old('state'), e:new('state')) end}
  redis.register_function('both', function(keys, args)
    local old = redis.call('HGET', keys[1], 'state')
    redis.call('HSET', keys[1], 'state', args[1])
    index(keys[1], old, args[1])
  end)
  local timer = redis.register_timer{name = 'timer', callback = function(e) redis.call('INCR', e.key) end}
  redis.register_function('body', function(keys) redis.call('INCR', keys[1]) end)
  redis.register_function('arm', function(keys) timer.after(keys[1], 0) end)
  for i = 1, 100 do redis.register_trigger{name = 't' .. i, prefix = 'table' .. i .. ':', callback = log} end
TRIGGER PAUSE timer`

// meter is a server process under measurement.
type meter struct {
	*lab
	addr string
}

func newMeter(t *testing.T, bin, script string, args ...string) meter {
	p, err := proctest.Run(bin, args...)
	must(t, err)
	t.Cleanup(p.Kill)
	must(t, p.Ready(time.Minute))
	m := meter{&lab{t: t, conns: map[string]*respclient.Client{"": proctest.DialClient(t, p.Addr)}}, p.Addr}
	m.play(script)
	return m
}

// info adds up the fields of INFO that match a pattern.
func (m meter) info(fields string) (sum float64) {
	for _, f := range regexp.MustCompile(`(?m)^(?:`+fields+`):(\S+)`).FindAllStringSubmatch(show(m.conn("").Do("INFO")), -1) {
		n, _ := strconv.ParseFloat(f[1], 64)
		sum += n
	}
	return sum
}

// pipeline prepares n commands, with a number below keys for # and a changing state for $. They go in batches of 500.
func (m meter) pipeline(n, keys int, line string) (run func()) {
	const depth = 500
	batches := make([][]byte, n/depth)
	for i := range n {
		text := strings.Replace(strings.Replace(line, "#", fmt.Sprintf("%07d", i%keys), 1), "$", "ab"[i/keys%2:][:1], 1)
		batches[i/depth] = respclient.AppendCommand(batches[i/depth], strings.Fields(text)...)
	}
	return func() {
		c, err := net.Dial("tcp", m.addr)
		must(m.t, err)
		defer c.Close()
		var counter reply.Counter
		buf, kept := make([]byte, 1<<16), 0
		for _, batch := range batches {
			_, err := c.Write(batch)
			must(m.t, err)
			for left := depth; left > 0; {
				n, err := c.Read(buf[kept:])
				must(m.t, err)
				used, replies, _ := counter.Feed(buf[:kept+n])
				kept, left = copy(buf, buf[used:kept+n]), left-replies
			}
		}
		if counter.Errors > 0 {
			m.t.Fatal(counter.FirstError)
		}
	}
}

// timed returns a function that gives the elapsed and the server's CPU seconds of run.
func (m meter) timed(prepare, run func()) func() [2]float64 {
	const cpu = "used_cpu_sys|used_cpu_user"
	return func() [2]float64 {
		prepare()
		before, start := m.info(cpu), time.Now()
		run()
		return [2]float64{time.Since(start).Seconds(), m.info(cpu) - before}
	}
}

const calls = 100_000

func (m meter) commands(keys int, line string) func() [2]float64 {
	return m.timed(func() {}, m.pipeline(calls, keys, line))
}

func (m meter) timers() func() [2]float64 {
	return m.timed(m.pipeline(calls, calls, "FCALL arm 1 count:#"), func() {
		m.play("TRIGGER RESUME timer")
		for tick := time.Tick(2 * time.Millisecond); !strings.Contains(show(m.conn("").Do("TRIGGER", "LIST", "timer")), " jobs 0 "); {
			<-tick
		}
		m.play("TRIGGER PAUSE timer")
	})
}

// compare alternates two workloads, and prints the speed of the first relative to the second.
func compare(name, target string, rounds int, a, b func() [2]float64) {
	var speed, cpu, rate []float64
	for range rounds {
		x, y := a(), b()
		speed, cpu, rate = append(speed, y[0]/x[0]), append(cpu, y[1]/x[1]), append(rate, calls/x[0])
	}
	median := func(list []float64) float64 { slices.Sort(list); return list[rounds/2] }
	fmt.Printf("%-44s %8.0f/s  %.2fx, by CPU time %.2fx (target %s)\n", name, median(rate), median(speed), median(cpu), target)
}

func TestMeasure(t *testing.T) {
	if *binary == "" {
		t.Skip("a measurement: make bench-triggers")
	}
	const write = "HSET other:# state $"
	t.Run("unwatched", func(t *testing.T) {
		writes := func(bin, script string) func() [2]float64 {
			return newMeter(t, bin, script, "--in-memory").commands(1000, write)
		}
		if *baseline != "" {
			compare("no registrations against the baseline", "0.99x", 21, writes(*binary, ""), writes(*baseline, ""))
		}
		compare("100 other prefixes against none", "0.97x", 21, writes(*binary, measured), writes(*binary, ""))
	})
	for _, mode := range [][]string{{"memory", "--in-memory"}, {"disk", "--dir", t.TempDir(), "--appendfsync", "always"}} {
		t.Run(mode[0], func(t *testing.T) {
			m := newMeter(t, *binary, measured, mode[1:]...)
			compare(mode[0]+": index trigger against one FCALL", "0.8x", 7,
				m.commands(1000, "HSET order:# state $"), m.commands(1000, "FCALL both 1 other:# $"))
			compare(mode[0]+": timers against pipelined FCALLs", "1x", 7, m.timers(), m.commands(calls, "FCALL body 1 count:#"))
		})
	}
	t.Run("size", func(t *testing.T) {
		m := newMeter(t, *binary, measured, "--in-memory")
		used, rss := m.info("used_memory"), m.info("used_memory_rss")
		m.pipeline(1e6, 1e6, "FCALL arm 1 seat:{hall}:#")()
		fmt.Printf("a million timers with keys of 19 bytes: %.0f bytes each, %.0f of RSS (target 150)\n",
			(m.info("used_memory")-used)/1e6, (m.info("used_memory_rss")-rss)/1e6)
	})
}
