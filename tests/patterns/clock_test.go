package patterns

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// redisClock is a wall clock for redis-server that only the tests move, as DEBUG CLOCK is for evald. See testdata/clock.c.
type redisClock struct {
	micros *atomic.Int64 // shared with the server
	env    []string      // makes a server use this clock
}

// newRedisClock keeps its files in dir. It returns nil where the library cannot be preloaded.
func newRedisClock(dir string) (*redisClock, error) {
	if _, err := exec.LookPath("cc"); err != nil || runtime.GOOS != "linux" {
		return nil, nil
	}
	library := filepath.Join(dir, "clock.so")
	if out, err := exec.Command("cc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, "testdata/clock.c").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the clock: %w\n%s", err, out)
	}
	file, err := os.Create(filepath.Join(dir, "clock"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(8); err != nil {
		return nil, err
	}
	shared, err := syscall.Mmap(int(file.Fd()), 0, 8, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	micros := (*atomic.Int64)(unsafe.Pointer(&shared[0]))
	micros.Store(time.Now().UnixMicro())
	return &redisClock{micros, []string{"LD_PRELOAD=" + library, "CLOCK_FILE=" + file.Name()}}, nil
}

// The other tests use TTLs of a few milliseconds, which would expire between two calls on a clock that runs.
func TestOnlyTheTestsMoveTheClock(t *testing.T) {
	eachServer(t, func(t *testing.T, c *caller) {
		if c.server.clock == 0 {
			t.Skip("needs Linux and a C compiler to stop the clock of Redis")
		}
		start := c.now()
		c.rdb.Set(ctx, "k", "v", time.Millisecond)
		if ttl, now := c.rdb.PTTL(ctx, "k").Val(), c.now(); ttl != time.Millisecond || now != start {
			t.Fatalf("the TTL is %v after %d microseconds", ttl, now-start)
		}
		c.tick(2000)
		if n, now := c.rdb.Exists(ctx, "k").Val(), c.now(); n != 0 || now != start+2000 {
			t.Fatalf("%d keys exist after %d microseconds", n, now-start)
		}
	})
}
