package benchmarks

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	stringShape = `redis.call('SET', string.format('key:%012d', i), string.format('%032d', i))`
	zsetShape   = `redis.call('ZADD', 'z', i * 7919 % 1000003, string.format('m%09d', i))`
	hashShape   = `local a = {}
		for f = 0, 9 do a[#a + 1] = 'field' .. f; a[#a + 1] = 'value:' .. i * f end
		redis.call('HSET', 'h:' .. i, unpack(a))`
	// Of ten keys four are strings, two of these with an expiry, two are hashes, and one each is a list, a set, a sorted set and a stream.
	// A collection has 10 elements or, one in a thousand, 1000. One sorted set has a million members.
	mixedShape = `local k, n, a = i % 10, i % 10000 < 10 and 1000 or 10, {}
		if k < 2 then
			redis.call('SET', 's:' .. i, string.format('%032d', i), 'EX', 1000000 + i)
		elseif k < 4 then
			redis.call('SET', 's:' .. i, string.format('%032d', i))
		elseif k < 6 then
			for f = 1, n do a[#a + 1] = 'field' .. f; a[#a + 1] = 'value:' .. i * f end
			redis.call('HSET', 'h:' .. i, unpack(a))
		elseif k < 9 then
			for f = 1, n do
				if k == 8 then a[#a + 1] = i * f % 1000 end
				a[#a + 1] = 'item:' .. i * f
			end
			redis.call(k == 6 and 'RPUSH' or k == 7 and 'SADD' or 'ZADD', 'c:' .. i, unpack(a))
		else
			for f = 1, n do redis.call('XADD', 'x:' .. i, f .. '-1', 'event', 'e' .. i, 'amount', f) end
		end
		if i < 1000000 then ` + zsetShape + ` end`
)

// startup measures the time from the start of a process to its first PONG, with the files in the page cache. Redis loads an RDB file.
func startup(t *testing.T) {
	table := measure.NewTable("shape | keys", measure.Names(t, "redis88"), measure.Lower("ms"), measure.Lower("MB"))
	for _, shape := range []struct {
		name, statement string
		n               int
	}{{"strings1m", stringShape, 1e6}, {"hashes1m", hashShape, 1e6}, {"zset1m", zsetShape, 1e6}, {"mixed1m", mixedShape, 1e6},
		{"strings10m", stringShape, 1e7}, {"mixed10m", mixedShape, 1e7}} {
		section(t, func(t *testing.T) {
			var restarts []func() []float64
			keys := ""
			for _, program := range measure.Programs("redis88") {
				p, port, dir := measure.Find(t, program), proctest.FreePort(t), t.TempDir()
				addr, args := "127.0.0.1:"+port, []string{"--port", port, "--bind", "127.0.0.1", "--dir", dir, "--save", ""}
				if p.Evald {
					args = []string{"serve", "--addr", addr, "--dir", dir}
				}
				stop := launch(t, addr, p.Path, args...)
				s := measure.Connect(t, p, addr)
				if fill(s, 0, measure.Scaled(shape.n)-1, shape.statement); !p.Evald {
					s.Do("SAVE")
				}
				keys = s.Try("DBSIZE")
				stop()
				restarts = append(restarts, func() []float64 {
					bytes, began := readFiles(t, dir), time.Now()
					defer launch(t, addr, p.Path, args...)()
					took := time.Since(began)
					proctest.Dial(t, addr).Want(keys, "DBSIZE")
					return []float64{measure.Millis(took), float64(bytes) / (1 << 20)}
				})
			}
			table.Row(measure.Alternate(measure.Rounds(5), restarts, func(run func() []float64, _ int) []float64 { return run() }), shape.name, keys)
		}, shape.name)
	}
}

// readFiles brings a directory into the page cache, and returns its size.
func readFiles(t *testing.T, dir string) (bytes int64) {
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		n, err := io.Copy(io.Discard, f)
		bytes += n
		return err
	}))
	return bytes
}

// launch runs any command that serves at addr, and returns at its first PONG. It asks on one connection and only every 10 ms, which
// takes next to no CPU time from a server that loads. stop shuts the server down cleanly.
func launch(t *testing.T, addr, program string, args ...string) (stop func()) {
	var log strings.Builder
	cmd, ended := proctest.Command(program, args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	go func() { cmd.Wait(); close(ended) }()
	stop = func() { cmd.Process.Signal(syscall.SIGTERM); <-ended }
	t.Cleanup(stop)
	var c *respclient.Client
	for {
		if c == nil {
			c, _ = respclient.Dial(t.Context(), addr)
		}
		if c != nil {
			if _, err := c.Do("PING"); err == nil {
				c.Close()
				return stop
			}
		}
		select {
		case <-time.After(testwait.Workload(10 * time.Millisecond)):
		case <-ended:
			t.Fatalf("the server ended:\n%s", &log)
		}
	}
}
